#include "core/store/manifest_copy.h"

#include <algorithm>
#include <cstdio>
#include <cstring>
#include <filesystem>

#include "core/base/crc32c.h"
#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/store/rocks_env.h"

namespace aspen::store {
namespace {

using rocksdb::IOStatus;

constexpr std::string_view kManifestPrefix = "MANIFEST-";
constexpr const char* kManifestCopy = "MANIFEST.copy";
constexpr const char* kNextManifestCopy = "MANIFEST.copy.new";

struct CopyRecordHead {
  uint32_t size = 0;
  uint32_t crc = 0;
};

// A failed write ends the copy, which then is a shorter prefix.
class CopiedManifest final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  CopiedManifest(std::unique_ptr<rocksdb::FSWritableFile> file, const std::filesystem::path& path)
      : FSWritableFileOwnerWrapper(std::move(file)), unsynced_(path.filename()) {
    const std::string copy = path.parent_path() / kNextManifestCopy;
    (void)rocks_env()->NewWritableFile(copy, &copy_, {});
    write_record();
  }

  IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                  rocksdb::IODebugContext* debug) override {
    unsynced_.append(data.data(), data.size());
    return or_end_copy(target()->Append(data, options, debug));
  }
  IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                  const rocksdb::DataVerificationInfo& /*checksum*/,
                  rocksdb::IODebugContext* debug) override {
    return Append(data, options, debug);
  }
  IOStatus Sync(const rocksdb::IOOptions& options, rocksdb::IODebugContext* debug) override {
    IOStatus status = or_end_copy(target()->Sync(options, debug));
    write_record();
    return status;
  }

 private:
  IOStatus or_end_copy(IOStatus status) {
    if (!status.ok()) copy_.reset();
    return status;
  }

  void write_record() {
    const Bytes bytes = std::exchange(unsynced_, {});
    if (copy_ == nullptr || bytes.empty()) return;
    const CopyRecordHead head{static_cast<uint32_t>(bytes.size()), crc32c(bytes)};
    Bytes record(sizeof head, '\0');
    std::memcpy(record.data(), &head, sizeof head);
    if (!copy_->Append(record + bytes).ok()) copy_.reset();
  }

  std::unique_ptr<rocksdb::WritableFile> copy_;
  Bytes unsynced_;
};

// Empty where the intact records end.
BytesView take_copy_record(BytesView& rest) {
  CopyRecordHead head;
  if (rest.size() < sizeof head) return {};
  std::memcpy(&head, rest.data(), sizeof head);
  const BytesView bytes = rest.substr(sizeof head, head.size);
  if (bytes.size() != head.size || crc32c(bytes) != head.crc) return {};
  rest.remove_prefix(sizeof head + bytes.size());
  return bytes;
}

Bytes readable_part(const std::string& path) {
  Bytes content;
  (void)rocksdb::ReadFileToString(rocks_env(), path, &content);
  return content;
}

struct MendedManifest {
  std::string path;
  Bytes content;
};

// Nothing if the manifest is intact, or has no copy.
std::optional<MendedManifest> mended_manifest(const std::string& directory) {
  const Bytes records = readable_part(directory + "/" + kManifestCopy);
  BytesView rest = records;
  const std::string name(take_copy_record(rest));
  if (name.empty() || readable_part(directory + "/CURRENT") != name + '\n') return std::nullopt;
  MendedManifest mended{.path = directory + "/" + name, .content = {}};
  for (BytesView part; !(part = take_copy_record(rest)).empty();) mended.content += part;

  Bytes found;
  const rocksdb::Status read = rocksdb::ReadFileToString(rocks_env(), mended.path, &found);
  const bool is_known = read.ok() || read.IsPathNotFound() || read.ToString().contains(std::strerror(EIO));
  if (!is_known || found.starts_with(mended.content)) return std::nullopt;
  mended.content += BytesView(found).substr(std::min(found.size(), mended.content.size()));
  return mended;
}

void write_again(const std::string& path, const Bytes& content) {
  const std::string unfinished = std::filesystem::path(path).parent_path() / "mended";
  if (rocksdb::WriteStringToFile(rocks_env(), content, unfinished, true).ok() &&
      std::rename(unfinished.c_str(), path.c_str()) == 0)
    log(LogLevel::error, "{} was damaged, and is written again", path);
}

// CURRENT only names the manifest, so it can be made again if there is just one.
void mend_current_file(const std::string& directory) {
  std::vector<std::string> names;
  if (!rocks_env()->GetChildren(directory, &names).ok()) return;
  if (std::ranges::none_of(names, [](const std::string& name) { return name.ends_with(".sst"); })) return;
  std::erase_if(names, [](const std::string& name) { return !name.starts_with(kManifestPrefix); });
  if (names.size() == 1 && readable_part(directory + "/CURRENT") != names.front() + '\n')
    write_again(directory + "/CURRENT", names.front() + '\n');
}

}  // namespace

void copy_if_manifest(const std::string& path, std::unique_ptr<rocksdb::FSWritableFile>& file) {
  if (std::filesystem::path(path).filename().string().starts_with(kManifestPrefix))
    file = std::make_unique<CopiedManifest>(std::move(file), path);
}

void publish_manifest_copy(const std::string& path) {
  if (!path.ends_with("/CURRENT")) return;
  const std::filesystem::path directory = std::filesystem::path(path).parent_path();
  (void)std::rename((directory / kNextManifestCopy).c_str(), (directory / kManifestCopy).c_str());
}

Result<> check_manifest(const std::string& directory) {
  if (const auto mended = mended_manifest(directory))
    return fail(Code::CORRUPT, "{} is damaged; a start writes it again from its copy", mended->path);
  return {};
}

void mend_manifest(const std::string& directory) {
  mend_current_file(directory);
  if (ASPEN_MUTANT("store-manifest-not-mended")) return;
  if (const auto mended = mended_manifest(directory)) write_again(mended->path, mended->content);
}

}  // namespace aspen::store
