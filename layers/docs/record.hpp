// How a document is stored. Its keys are PREFIX NAME, and then:
//
//   #aNN       a snapshot, in pieces
//   #cNUMBER   chunks with the changes since then, numbered from `first` to before `next`
//   #h         the Record
//
// The record sorts last, so one range read gives it together with the chunks that a reader lacks.
#pragma once

#include "layers/docs/automerge.hpp"

namespace layers::docs {

struct Record {
  std::string id;  // new each time that the name is created
  // New whenever the snapshot differs from the earlier one plus the chunks, so that readers must load it.
  std::string epoch;
  Heads heads;
  uint64_t changes = 0;
  uint64_t waiting = 0;
  uint64_t first = 0;
  uint64_t next = 0;
  uint64_t snapshot_bytes = 0;
  uint64_t chunk_bytes = 0;

  // Errors: kCorrupt.
  static Record decode(const std::string& name, std::string_view value);
  std::string encode() const;
  // What callers see of it.
  Json info(const std::string& name) const;
};

class Keys {
 public:
  // Errors: kInvalidArgument, if the name is not valid.
  Keys(const std::string& prefix, const std::string& name);

  // The name in a key of any document, or nothing if it is another key.
  static std::optional<std::string> name_in(std::string_view prefix, std::string_view key);

  std::string start() const { return stem_ + "#"; }
  std::string piece(size_t number) const;
  std::string chunk(uint64_t number) const;
  std::string record() const { return stem_ + "#h"; }
  std::string end() const { return stem_ + "$"; }

 private:
  std::string stem_;
};

aspen::Error not_found(const std::string& name);
aspen::Error damaged(const std::string& name, const std::string& cause);
// Throws kFenced unless `wanted` is empty or the record's id.
void check_id(const std::string& name, const Record& record, const std::string& wanted);

}  // namespace layers::docs
