// What the rows of the directory layer (kv_service/directories.h) must make up, whoever changed them
// meanwhile.
//
// Thread safety: values.
#pragma once

#include <map>

#include "core/kv/types.h"
#include "core/kv_service/directories.h"

namespace aspen::lab {

struct Room {
  Bytes prefix;  // empty: not known
  Bytes layer;
  std::map<Bytes, Bytes> rows = {};  // without the prefix

  bool operator==(const Room&) const = default;
};
using DirectoryTree = std::map<node::DirectoryPath, Room>;

// Of all rows under the byte fe, in order. An error says what cannot be: a number of two directories, or of
// none; a directory in one that is not there, or in itself; rows of a directory that is not there.
Result<DirectoryTree> read_directories(const std::vector<kv::KeyRecord>& rows);

}  // namespace aspen::lab
