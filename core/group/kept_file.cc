#include "core/group/kept_file.h"

#include <algorithm>

#include "core/base/hash.h"

namespace aspen::node {
namespace {

Bytes kept_checksum(BytesView content) {
  return Bytes(hash_view(hash("aspen/kept-file/1", {content})));
}

Result<Bytes> read_checked(journal::Directory& directory, const std::string& name) {
  ASPEN_TRY(const auto file, directory.open(name));
  ASPEN_TRY(const uint64_t size, file->size());
  Bytes bytes(std::min<uint64_t>(size, kKeptFileBytesMax + sizeof(Hash)), '\0');
  ASPEN_CHECK(file->read(0, bytes));
  Bytes content = bytes.substr(std::min(bytes.size(), sizeof(Hash)));
  if (bytes.starts_with(kept_checksum(content))) return content;
  return fail(Code::CORRUPT, "the file {} does not match its checksum", name);
}

}  // namespace

// A directory cannot rename onto a file, so the new one stands alone for a moment.
Result<Bytes> read_kept_file(journal::Directory& directory, const std::string& name) {
  ASPEN_TRY(const std::vector<std::string> names, directory.list());
  if (std::ranges::count(names, name) > 0) return read_checked(directory, name);
  if (std::ranges::count(names, name + ".new") == 0) return Bytes();
  Result<Bytes> next = read_checked(directory, name + ".new");
  return next || next.error().code != Code::CORRUPT ? next : Bytes();  // the first write was cut short
}

Result<> write_kept_file(journal::Directory& directory, const std::string& name, BytesView content) {
  const std::string next = name + ".new";
  ASPEN_TRY(const std::vector<std::string> names, directory.list());
  bool exists = std::ranges::count(names, name) > 0;
  if (std::ranges::count(names, next) > 0) {
    const bool current = !exists && read_checked(directory, next);
    ASPEN_CHECK(current ? directory.rename(next, name) : directory.remove(next));
    ASPEN_CHECK(directory.sync());
    exists |= current;
  }
  ASPEN_TRY(const auto file, directory.create(next));
  ASPEN_CHECK(file->write_synced(0, kept_checksum(content).append(content)));
  ASPEN_CHECK(directory.sync());
  if (exists) ASPEN_CHECK(directory.remove(name));
  ASPEN_CHECK(directory.rename(next, name));
  return directory.sync();
}

}  // namespace aspen::node
