#include "layers/fuse/rows.hpp"

#include <charconv>

namespace layers::fuse {
namespace {

constexpr size_t kDigits = 16;
constexpr size_t kDigestBytes = 64;

class RowReader {
 public:
  explicit RowReader(const aspen::Entry& row) : key_(row.key), rest_(row.value) {}

  void require(bool valid) const {
    if (!valid) throw Errno(EIO, "the key `" + key_ + "` does not hold a row of a volume");
  }
  std::string_view take(size_t count) {
    require(rest_.size() >= count);
    return std::exchange(rest_, rest_.substr(count)).substr(0, count);
  }
  uint64_t number() {
    const std::string_view bytes = take(8);
    uint64_t value = 0;
    for (size_t i = 0; i < 8; ++i) value |= uint64_t{static_cast<unsigned char>(bytes[i])} << (8 * i);
    return value;
  }
  std::string_view rest() const { return rest_; }

 private:
  const std::string& key_;
  std::string_view rest_;
};

}  // namespace

std::string encode_number(uint64_t number) {
  std::string bytes(8, '\0');
  for (size_t i = 0; i < 8; ++i) bytes[i] = static_cast<char>(number >> (8 * i));
  return bytes;
}

uint64_t decode_number(const aspen::Entry& row) {
  return RowReader(row).number();
}

std::string Attributes::encode() const {
  std::string bytes;
  for (const uint64_t field :
       {mode | uint64_t{format} << 32, uid, gid, links, size, device, parent, content_version, large})
    bytes += encode_number(field);
  for (const int64_t time : {atime_ns, mtime_ns, ctime_ns}) bytes += encode_number(time);
  if (!overwrite) return bytes + target;
  bytes += encode_number(overwrite->content_version) + encode_number(overwrite->time_ns);
  for (const auto& [start, end] : overwrite->ranges) bytes += encode_number(start) + encode_number(end);
  return bytes;
}

Attributes Attributes::decode(const aspen::Entry& row) {
  RowReader reader(row);
  Attributes a;
  for (uint64_t* field :
       {&a.mode, &a.uid, &a.gid, &a.links, &a.size, &a.device, &a.parent, &a.content_version, &a.large})
    *field = reader.number();
  a.format = static_cast<uint32_t>(a.mode >> 32);
  a.mode &= UINT32_MAX;
  for (int64_t* time : {&a.atime_ns, &a.mtime_ns, &a.ctime_ns}) *time = static_cast<int64_t>(reader.number());
  if (S_ISREG(a.mode) && !reader.rest().empty()) {
    a.overwrite = {reader.number(), static_cast<int64_t>(reader.number())};
    while (!reader.rest().empty()) {
      const uint64_t start = reader.number(), end = reader.number();
      reader.require(start < end);
      a.overwrite->ranges.emplace_back(start, end);
    }
  }
  a.target = reader.rest();
  reader.require(a.size <= kFileBytesMax && a.mode <= (S_IFMT | ALLPERMS) && a.format <= kFormatMax);
  return a;
}

uint64_t Chunk::patches_end() const {
  return patches.empty() ? 0 : patches.rbegin()->first + patches.rbegin()->second.size();
}

uint64_t Chunk::patch_bytes() const {
  uint64_t bytes = 0;
  for (const auto& [offset, data] : patches) bytes += 2 * sizeof offset + data.size();
  return bytes;
}

Chunk Chunk::clipped(uint64_t size_max) const {
  if (size_max == 0) return {};
  Chunk kept{digest, std::min(blob_bytes, size_max)};
  kept.tail = tail.substr(0, size_max - kept.blob_bytes);
  for (const auto& [offset, data] : patches) {
    if (offset < size_max) kept.patches[offset] = data.substr(0, size_max - offset);
  }
  return kept;
}

std::string Chunk::encode() const {
  std::string bytes = encode_number(blob_bytes | uint64_t{patches.size()} << 32) + digest;
  for (const auto& [offset, data] : patches)
    bytes += encode_number(offset) + encode_number(data.size()) + data;
  return bytes + tail;
}

Chunk Chunk::decode(const aspen::Entry& row) {
  RowReader reader(row);
  Chunk chunk;
  const uint64_t sizes = reader.number();
  chunk.blob_bytes = sizes & UINT32_MAX;
  if (chunk.blob_bytes != 0) chunk.digest = reader.take(kDigestBytes);
  for (uint64_t patches = sizes >> 32; patches != 0; --patches) {
    const uint64_t offset = reader.number(), size = reader.number();
    reader.require(offset >= chunk.patches_end() && offset < kChunkBytes && size != 0);
    chunk.patches[offset] = reader.take(size);
  }
  chunk.tail = reader.rest();
  reader.require(chunk.blob_bytes <= kChunkBytes && chunk.size() <= kChunkBytes);
  return chunk;
}

std::string Link::encode() const {
  return encode_number(id) + encode_number(type);
}

Link Link::decode(const aspen::Entry& row) {
  RowReader reader(row);
  const Link link{reader.number(), reader.number()};
  reader.require(link.id > kRoot);
  return link;
}

std::string encode_locks(const LockSet& locks) {
  std::string bytes;
  for (const FileLock& lock : locks) {
    for (const uint64_t field :
         std::initializer_list<uint64_t>{lock.type, lock.bsd, lock.closing, lock.start, lock.end, lock.owner,
                                         lock.pid, lock.waiting_since_ns})
      bytes += encode_number(field);
  }
  return bytes;
}

void decode_locks(const aspen::Entry& row, LockSet& locks) {
  FileLock lock{.file = Layout::last_number(row.key.substr(0, row.key.rfind('/'))),
                .mount = Layout::last_number(row.key)};
  for (RowReader reader(row); !reader.rest().empty(); locks.push_back(lock)) {
    const uint64_t type = reader.number(), bsd = reader.number(), closing = reader.number();
    for (uint64_t* field : {&lock.start, &lock.end, &lock.owner, &lock.pid, &lock.waiting_since_ns})
      *field = reader.number();
    reader.require((type == FileLock::kShared || type == FileLock::kExclusive) && bsd <= 1 && closing <= 1 &&
                   lock.start < lock.end);
    lock.type = static_cast<FileLock::Type>(type);
    lock.bsd = bsd != 0;
    lock.closing = closing != 0;
  }
}

uint64_t random_id() {
  std::random_device random;
  return uint64_t{random()} << 32 | random();
}

std::string Layout::new_id(uint32_t format) {
  const std::string mark = format == 1 ? "" : std::string(kFormatMark) + std::to_string(format) + "-";
  return mark + digits(random_id()).substr(mark.size());
}

bool Layout::is_chunk(std::string_view key) const {
  key.remove_prefix(std::min(key.size(), home_.size() + kDigits));
  return key.starts_with("/i/") && key.size() == 3 + kDigits + 1 + kDigits;
}

std::string Layout::digits(uint64_t number) {
  std::string text(kDigits, '0');
  for (size_t i = kDigits; number != 0; number >>= 4) text[--i] = "0123456789abcdef"[number & 15];
  return text;
}

uint64_t Layout::last_number(std::string_view key) {
  key.remove_prefix(key.size() - std::min(key.size(), kDigits));
  uint64_t number = 0;
  std::from_chars(key.begin(), key.end(), number, 16);
  return number;
}

}  // namespace layers::fuse
