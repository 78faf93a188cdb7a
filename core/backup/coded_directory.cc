#include "core/backup/coded_directory.h"

#include "core/backup/backup_manifest.h"
#include "core/backup/buffered_file.h"
#include "core/base/hash.h"

namespace aspen::node {
namespace {

constexpr size_t kFileSizeBytes = 8;
constexpr size_t kIdentityBytes = kFileSizeBytes + sizeof(Hash);
constexpr size_t kShardFileBytesMax = kBackupFileBytes + kBackupChunkBytesMax;

Bytes hashed(std::string_view domain, std::initializer_list<BytesView> parts) {
  const Hash made = hash(domain, parts);
  return {made.begin(), made.end()};
}

Bytes seal_of(std::string_view file, BytesView bytes) {
  return hashed("aspen/backup-shard/1", {file, bytes});
}

Bytes identity_of(BytesView content) {
  Bytes size;
  for (size_t i = 0; i < kFileSizeBytes; ++i) size += static_cast<char>(content.size() >> (8 * i));
  return size + hashed("aspen/backup-file/1", {content});
}

}  // namespace

std::optional<module::ErasureCode> CodedDirectory::code_of(const std::vector<std::string>& names) {
  std::map<std::string, size_t> counts;
  for (const std::string& name : names) {
    if (const auto file = module::ErasureCode::parse_file(name)) ++counts[file->code.text()];
  }
  if (counts.empty()) return std::nullopt;
  const auto most = std::ranges::max_element(counts, {}, [](const auto& one) { return one.second; });
  return *module::ErasureCode::parse(most->first);
}

Result<std::vector<std::string>> CodedDirectory::list() const {
  ASPEN_TRY(const std::vector<std::string> below, below_->list());
  std::set<std::string> names;
  for (const std::string& name : below) {
    const auto file = module::ErasureCode::parse_file(name);
    names.insert(file && file->code == code_ ? file->name : name);
  }
  return std::vector(names.begin(), names.end());
}

Result<std::unique_ptr<journal::File>> CodedDirectory::create(const std::string& name) {
  ASPEN_CHECK(emit());
  pending_name_ = name;
  pending_ = std::make_shared<Bytes>();
  return std::make_unique<BufferedFile>(pending_);
}

Result<> CodedDirectory::emit() {
  const std::shared_ptr<Bytes> content = std::exchange(pending_, nullptr);
  if (content == nullptr) return {};
  const Bytes identity = identity_of(*content);
  for (uint32_t number = 0; number < code_.shards(); ++number) {
    const std::string name = code_.file(pending_name_, number);
    Bytes bytes = (content->empty() ? Bytes() : code_.piece(*content, number)) + identity;
    bytes += seal_of(name, bytes);
    ASPEN_TRY(const auto file, below_->create(name));
    ASPEN_CHECK(file->write(0, bytes));
    ASPEN_CHECK(file->sync());
  }
  return {};
}

Result<Bytes> CodedDirectory::read_shard(const std::string& file) {
  ASPEN_TRY(const auto opened, below_->open(file));
  ASPEN_TRY(const uint64_t size, opened->size());
  if (size < kIdentityBytes + sizeof(Hash) || size > kShardFileBytesMax)
    return fail(Code::CORRUPT, "{}/{} has the wrong size", path_, file);
  Bytes bytes(size, '\0');
  ASPEN_CHECK(opened->read(0, bytes));
  const Bytes seal = bytes.substr(size - sizeof(Hash));
  bytes.resize(size - sizeof(Hash));
  if (seal != seal_of(file, bytes)) return fail(Code::CORRUPT, "{}/{} does not match its hash", path_, file);
  return bytes;
}

Result<std::unique_ptr<journal::File>> CodedDirectory::open(const std::string& name) {
  std::map<Bytes, std::map<uint32_t, Bytes>> versions{{}};  // the pieces, by their file's size and hash
  std::string problem = "the others are of another backup";
  for (uint32_t number = 0; number < code_.shards(); ++number) {
    Result<Bytes> shard = read_shard(code_.file(name, number));
    if (!shard) {
      problem = shard.error().message;
      continue;
    }
    const Bytes identity = shard->substr(shard->size() - kIdentityBytes);
    shard->resize(shard->size() - kIdentityBytes);
    versions[identity][number] = *std::move(shard);
  }
  auto& [identity, pieces] =
      *std::ranges::max_element(versions, {}, [](const auto& one) { return one.second.size(); });
  if (pieces.size() < code_.data) {
    return fail(Code::CORRUPT,
                "{}/{} has {} good shards and needs {} ({}); add the shards from its other disks", path_,
                name, pieces.size(), code_.data, problem);
  }
  for (uint32_t number = 0; number < code_.shards(); ++number) {
    if (!pieces.contains(number)) unusable_.insert(code_.file(name, number));
  }
  pieces.erase(std::next(pieces.begin(), code_.data), pieces.end());
  uint64_t size = 0;
  for (size_t i = 0; i < kFileSizeBytes; ++i) size |= uint64_t{byte_data(identity)[i]} << (8 * i);
  if (size > kShardFileBytesMax) return fail(Code::CORRUPT, "{}/{} has the wrong size", path_, name);
  ASPEN_TRY(Bytes content, code_.join(pieces, size));
  return std::make_unique<BufferedFile>(std::make_shared<Bytes>(std::move(content)));
}

Result<> CodedDirectory::rename(const std::string& from, const std::string& to) {
  if (pending_ == nullptr || pending_name_ != from)
    return fail(Code::UNSUPPORTED, "the shards of {} are written already", from);
  pending_name_ = to;
  return {};
}

Result<> CodedDirectory::remove(const std::string& name) {
  if (pending_name_ == name) pending_ = nullptr;
  // A file that was never written whole lacks some.
  for (uint32_t number = 0; number < code_.shards(); ++number) (void)below_->remove(code_.file(name, number));
  return {};
}

Result<> CodedDirectory::sync() {
  ASPEN_CHECK(emit());
  return below_->sync();
}

}  // namespace aspen::node
