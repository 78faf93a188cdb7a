#include "core/journal/end_file.h"

#include "core/base/crc32c.h"

namespace aspen::journal {
namespace {

constexpr const char* kEndFileName = "END";

void append_little_endian(Bytes& out, uint64_t number, size_t bytes) {
  for (size_t i = 0; i < bytes; ++i) out.push_back(static_cast<char>(number >> (8 * i)));
}

Bytes encode_end(uint64_t journal, uint64_t sequence) {
  Bytes bytes;
  for (const uint64_t number : {journal, sequence}) append_little_endian(bytes, number, sizeof(number));
  append_little_endian(bytes, crc32c(bytes), sizeof(uint32_t));
  return bytes;
}

bool has_end_file(const Directory& directory) {
  return std::ranges::count(directory.list().value_or(std::vector<std::string>()), kEndFileName) > 0;
}

}  // namespace

uint64_t EndFile::read(Directory& directory, uint64_t journal) {
  if (!has_end_file(directory)) return 0;
  const auto file = directory.open(kEndFileName);
  Bytes bytes = encode_end(0, 0);
  if (!file || !(*file)->read(0, bytes)) return 0;
  uint64_t sequence = 0;
  for (size_t i = 0; i < sizeof(sequence); ++i)
    sequence |= uint64_t{byte_data(bytes)[sizeof(journal) + i]} << (8 * i);
  return bytes == encode_end(journal, sequence) ? sequence : 0;
}

void EndFile::open(Directory& directory, uint64_t journal) {
  journal_ = journal;
  file_ = (has_end_file(directory) ? directory.open(kEndFileName) : directory.create(kEndFileName))
              .value_or(nullptr);
}

void EndFile::write(uint64_t sequence) {
  if (file_ != nullptr) (void)file_->write(0, encode_end(journal_, sequence));
}

}  // namespace aspen::journal
