//   block := entry*, u32 offset of every 16th entry, u32 number of those, u8 compression, u32 checksum
//   entry := varint bytes shared with the key before, varint other bytes of the key, varint bytes of the
//   value,
//            those other bytes, the value
//   key   := the store's key, u8 type, 7 bytes of sequence
#include "core/store/table_blocks.h"

#include "core/base/mutant.h"

namespace aspen::store {
namespace {

constexpr size_t kRestartInterval = 16;
constexpr size_t kKeyTrailerBytes = 8;
constexpr size_t kBlockEntriesMax = 4096;  // a block ends after 4 KiB
constexpr size_t kTableKeyBytesMax = 1U << 16U;
constexpr char kErasure = 0, kValue = 1;

Bytes fixed32(uint64_t number) {
  Bytes bytes;
  for (unsigned shift = 0; shift < 32; shift += 8) bytes.push_back(static_cast<char>(number >> shift));
  return bytes;
}

std::optional<uint64_t> take_varint(BytesView& rest) {
  uint64_t number = 0;
  for (unsigned shift = 0; shift < 32 && !rest.empty(); shift += 7) {
    const auto byte = static_cast<uint8_t>(rest.front());
    rest.remove_prefix(1);
    number |= uint64_t{byte & 0x7fU} << shift;
    if (byte < 0x80) return number;
  }
  return std::nullopt;
}

// `key` is that of the entry before, and becomes this one's.
std::optional<TableRow> take_entry(BytesView& rest, Bytes& key) {
  const auto shared = take_varint(rest), own = take_varint(rest), size = take_varint(rest);
  if (!shared || !own || !size || *shared > key.size() || *own + *size > rest.size()) return std::nullopt;
  if (*shared + *own < kKeyTrailerBytes || *shared + *own > kTableKeyBytesMax) return std::nullopt;
  key.resize(*shared);
  key += rest.substr(0, *own);
  const BytesView value = rest.substr(*own, *size);
  rest.remove_prefix(*own + *size);
  const char type = key[key.size() - kKeyTrailerBytes];
  if (type != kErasure && type != kValue) return std::nullopt;
  return TableRow{key.substr(0, key.size() - kKeyTrailerBytes),
                  type == kValue ? std::optional(value) : std::nullopt};
}

// Only the index has a block's size, so this looks for the block's end after each entry. Empty: it is
// damaged.
std::vector<TableRow> take_block(BytesView& table, BlockHash hash) {
  std::vector<TableRow> rows;
  Bytes key, restarts;
  for (BytesView rest = table; rows.size() < kBlockEntriesMax;) {
    if (rows.size() % kRestartInterval == 0) restarts += fixed32(table.size() - rest.size());
    std::optional<TableRow> row = take_entry(rest, key);
    if (!row) break;
    rows.push_back(*std::move(row));
    const Bytes end = restarts + fixed32(restarts.size() / sizeof(uint32_t));
    if (!rest.starts_with(end)) continue;
    const size_t size = table.size() - rest.size() + end.size();
    const Bytes trailer = '\0' + fixed32(hash(table.data(), size));
    if (!table.substr(size).starts_with(trailer) && !ASPEN_MUTANT("salvage-trusts-blocks")) continue;
    table.remove_prefix(std::min(table.size(), size + trailer.size()));
    return rows;
  }
  return {};
}

}  // namespace

std::vector<TableRow> leading_rows(BytesView table, BytesView last_key, BlockHash hash) {
  std::vector<TableRow> rows;
  while (rows.empty() || rows.back().key < last_key) {
    std::vector<TableRow> block = take_block(table, hash);
    if (block.empty()) break;
    for (TableRow& row : block) {
      if (rows.empty() || rows.back().key < row.key) rows.push_back(std::move(row));
    }
  }
  return rows;
}

}  // namespace aspen::store
