#include "core/modules/blob/files.h"

#include "core/base/model_event.h"
#include "core/base/mutant.h"
#include "core/modules/blob/limits.h"

namespace aspen::blob {
namespace {

constexpr const char* kUploadSuffix = ".upload";

// Syncing on the way keeps the last sync short.
Result<> write_chunk(journal::File& file, uint64_t offset, BytesView chunk) {
  ASPEN_CHECK(file.write(offset, chunk));
  return (offset + chunk.size()) / kSyncBytes > offset / kSyncBytes ? file.sync() : Result<>();
}

Result<> verify_shard(const journal::File& file, const std::string& name, const std::string& path,
                      const std::function<bool()>& stop, Verified& verified) {
  Layout layout = Shard::of_file(name)->layout({name.substr(0, kDigestSize), 0, kChunkBytes});
  ASPEN_TRY(layout.size, file.size());
  verified.bytes += layout.size;
  for (size_t chunk = 0; chunk < layout.chunks() && !stop(); ++chunk) {
    ASPEN_TRY(const Bytes bytes, read_file(file, layout.offset(chunk), layout.length(chunk)));
    if (!layout.matches(chunk, bytes)) {
      return fail(Code::CORRUPT,
                  "{}/{} does not match its hashes; a running member repairs it from other shards", path,
                  name);
    }
  }
  return {};
}

}  // namespace

std::string_view without_part_suffix(std::string_view name) {
  return name.ends_with(kPartSuffix) ? name.substr(0, name.rfind('.')) : name;
}

Result<Bytes> read_file(const journal::File& file, uint64_t offset, size_t length) {
  Bytes bytes;
  Result<size_t> got;
  bytes.resize_and_overwrite(length, [&](char* data, size_t) {
    got = file.read(offset, {data, length});
    return got.value_or(0);
  });
  ASPEN_CHECK(got);
  return bytes;
}

Files::Files(const module::Context& context)
    : context_(context),
      loading_(context.background),
      reads_(context.disk->open_lane()),
      writes_(context.disk->open_lane()) {}

rt::Task<Result<>> Files::load(rt::Cx& cx) {
  if (loaded_) co_return Result<>();
  ASPEN_CO_TRY(const auto guard, co_await loading_.lock(cx));
  if (loaded_) co_return Result<>();
  ASPEN_CO_TRY(for_reads_, context_.disk->open_files(kDirectoryName));
  ASPEN_CO_TRY(for_writes_, context_.disk->open_files(kDirectoryName));
  std::map<std::string, uint64_t> sizes;
  const auto list = [&]() -> Result<> {
    ASPEN_TRY(const std::vector<std::string> names, for_writes_->list());
    for (const std::string& name : names) {
      if (name.ends_with(kUploadSuffix)) (void)for_writes_->remove(name);
      if (!is_digest(without_part_suffix(name)) && !Shard::of_file(without_part_suffix(name))) continue;
      const auto file = for_writes_->open(name);
      sizes[name] = file ? (*file)->size().value_or(0) : 0;
    }
    return {};
  };
  ASPEN_CO_CHECK(co_await writes_->run(cx, list));
  for (const auto& [name, size] : sizes) {
    account(name, size);
    keep_unlisted(name);
    ASPEN_MODEL_EVENT("blob {} store {}", name, context_.identity.id().to_string());
  }
  loaded_ = true;
  co_return Result<>();
}

std::vector<std::string> Files::names_of(const std::string& digest) const {
  std::vector<std::string> names;
  for (auto it = held_.lower_bound(digest); it != held_.end() && it->first.starts_with(digest); ++it)
    names.push_back(it->first);
  return names;
}

std::vector<Shard> Files::shards_of(const std::string& digest) const {
  std::vector<Shard> shards;
  for (const std::string& name : names_of(digest)) {
    if (const std::optional<Shard> shard = Shard::of_file(name)) shards.push_back(*shard);
  }
  return shards;
}

void Files::account(const std::string& name, uint64_t size) {
  Held& held = held_[name];
  ASPEN_ASSERT(used_bytes_ >= held.size);
  used_bytes_ += size - held.size;
  held = {size, context_.executor.now(), held.keep_until};
}

void Files::forget(const std::string& name) {
  account(name, 0);
  held_.erase(name);
}

void Files::remove(const std::string& name) {
  if (!has(name)) return;
  ASPEN_ASSERT(name.ends_with(kUploadSuffix) || is_locked(name));
  forget(name);
  ASPEN_MODEL_EVENT("blob {} delete {}", name, context_.identity.id().to_string());
  // A file that stays is found at the next start.
  (void)writes_->submit([this, name] { (void)for_writes_->remove(name); }, [] {});
}

rt::Task<Result<>> Files::settle(rt::Cx& cx) {
  return writes_->run(cx, [] { return Result<>(); });
}

Result<> Files::clear_name(const std::string& name) {
  return for_writes_->open(name) ? for_writes_->remove(name) : Result<>();
}

uint64_t Files::capacity_bytes() const {
  uint64_t available = context_.disk->available_bytes();
  if (available == UINT64_MAX) return capacity_bytes_;
  if (ASPEN_MUTANT("disk-reserve-ignored")) available = context_.disk->free_bytes();
  return std::min(capacity_bytes_, used_bytes_ - std::min(used_bytes_, unwritten_bytes_) + available);
}

Result<> Files::check_space(uint64_t bytes, double share) const {
  const std::string node = context_.identity.id().short_string();
  if (held_.size() > files_max()) {
    return fail(Code::QUOTA_EXCEEDED,
                "node {} holds {} blobs, which is the limit; collect some, add members, or raise blobs in "
                "its ASPEN_LIMITS",
                node, files_max());
  }
  const uint64_t capacity = capacity_bytes();
  if (static_cast<double>(used_bytes_ + bytes) <= share * static_cast<double>(capacity)) return {};
  const bool configured = capacity == capacity_bytes_;
  return fail(Code::QUOTA_EXCEEDED,
              "node {} has no space for the blob: {}{} of {} bytes are used; unpin and collect blobs, or {}",
              node, configured ? "" : "its disk is full, except for the store's reserve, and ", used_bytes_,
              capacity, configured ? "raise its capacity" : "free disk space");
}

rt::Task<Result<>> Files::grow(rt::Cx& cx, std::string name, uint64_t bytes,
                               std::function<Result<>()> write) {
  if (bytes > 0) ASPEN_CO_CHECK(check_space(bytes));
  account(name, held_[name].size + bytes);
  unwritten_bytes_ += bytes;
  const Result<> written = co_await writes_->run(cx, std::move(write));
  unwritten_bytes_ -= bytes;
  co_return written;
}

rt::Task<Result<Files::Lock>> Files::lock(rt::Cx& cx, std::string digest) {
  while (!locked_.insert(digest).second) ASPEN_CO_CHECK(co_await unlocked_.wait(cx));
  co_return Lock(this, [digest](Files* files) {
    files->locked_.erase(digest);
    files->unlocked_.notify_all();
  });
}

rt::Task<Result<Bytes>> Files::read(rt::Cx& cx, std::string name, uint64_t offset, size_t length) {
  const auto absent = [this] {
    return fail(Code::NOT_FOUND, "node {} has no copy", context_.identity.id().short_string());
  };
  if (!has(name)) co_return absent();
  Result<Bytes> bytes = co_await reads_->run(cx, [&]() -> Result<Bytes> {
    ASPEN_TRY(const auto file, for_reads_->open(name));
    return read_file(*file, offset, length);
  });
  if (!bytes && !has(name)) co_return absent();
  co_return bytes;
}

rt::Task<Result<>> Files::install(rt::Cx& cx, journal::File& file, std::string from, const Layout& layout) {
  ASPEN_ASSERT(is_locked(layout.digest));
  ASPEN_TEST_ASSERT(!has(layout.digest));  // a crash before the rename would lose that copy
  const auto sync_and_rename = [&]() -> Result<> {
    if (!ASPEN_MUTANT("blob-not-synced")) ASPEN_CHECK(file.sync());
    ASPEN_CHECK(clear_name(layout.digest));
    ASPEN_CHECK(for_writes_->rename(from, layout.digest));
    Result<> synced = for_writes_->sync();
    if (!synced) (void)for_writes_->remove(layout.digest);  // a later sync would not make the name durable
    return synced;
  };
  ASPEN_CO_CHECK(co_await writes_->run(cx, sync_and_rename));
  forget(from);
  account(layout.digest, layout.size);
  ASPEN_MODEL_EVENT("blob {} store {}", layout.digest, context_.identity.id().to_string());
  co_return Result<>();
}

rt::Task<Result<size_t>> Files::fill(rt::Cx& cx, journal::File& file, const std::string& name,
                                     const Layout& layout, ChunkSource source) {
  size_t written = 0;
  std::optional<Error> missing;
  for (size_t chunk = 0; chunk < layout.chunks(); ++chunk) {
    const uint64_t offset = layout.offset(chunk);
    const auto check = [&]() -> Result<bool> {
      const Result<Bytes> bytes = read_file(file, offset, layout.length(chunk));
      return bytes && layout.matches(chunk, *bytes);
    };
    ASPEN_CO_TRY(const bool intact, co_await writes_->run(cx, check));
    if (intact) continue;
    const Result<Chunk> bytes = co_await source(cx, chunk);
    if (!bytes) missing = bytes.error();
    if (!bytes && missing->code == Code::CORRUPT) continue;  // the other chunks may still be repairable
    if (!bytes) break;
    const uint64_t end = std::max(held_[name].size, offset + (*bytes)->size());
    const auto write = [&] { return write_chunk(file, offset, **bytes); };
    ASPEN_CO_CHECK(co_await grow(cx, name, end - held_[name].size, write));
    ++written;
  }
  if (missing) co_return std::unexpected(*missing);
  co_return written;
}

rt::Task<Result<size_t>> Files::mend(rt::Cx& cx, const Layout& layout, ChunkSource source) {
  ASPEN_ASSERT(is_locked(layout.digest));
  const bool in_place = has(layout.digest);
  const std::string name = in_place ? layout.digest : layout.digest + kPartSuffix;
  const bool known = has(name);
  const auto open = [&]() -> Result<std::unique_ptr<journal::File>> {
    if (known) {
      auto file = for_writes_->open(name);
      if (file) return file;
      ASPEN_TRY(const auto names, for_writes_->list());
      if (std::ranges::binary_search(names, name)) return file;
      return nullptr;
    }
    ASPEN_CHECK(clear_name(name));
    return for_writes_->create(name);
  };
  ASPEN_CO_TRY(const auto file, co_await writes_->run(cx, open));
  if (file == nullptr) {  // somebody has deleted it
    forget(name);
    co_return co_await mend(cx, layout, std::move(source));
  }
  if (!known) account(name, 0);
  Result<size_t> written = co_await fill(cx, *file, name, layout, std::move(source));
  Result<> durable;
  if (written && in_place) {
    durable = co_await writes_->run(cx, [&]() -> Result<> {
      ASPEN_CHECK(file->sync());
      return for_writes_->sync();
    });
  } else if (written) {
    durable = co_await install(cx, *file, name, layout);
  }
  if (!durable) written = std::unexpected(durable.error());
  // After a failed sync, what reads back correctly may not be on the disk.
  if (!written && !in_place &&
      (written.error().code == Code::IO || written.error().code == Code::QUOTA_EXCEEDED))
    remove(name);
  co_return written;
}

Files::Draft::Draft(Files& files, size_t chunk_bytes)
    : files_(files),
      name_(fmt::format("{}{}", files.context_.executor.env().random_u64(), kUploadSuffix)),
      indexer_(chunk_bytes) {
  files_.account(name_, 0);
}

Files::Draft::~Draft() {
  file_.reset();
  files_.remove(name_);
}

Result<> Files::Draft::create() {
  if (file_ != nullptr) return {};
  ASPEN_TRY(file_, files_.for_writes_->create(name_));
  return {};
}

rt::Task<Result<>> Files::Draft::append(rt::Cx& cx, BytesView chunk) {
  const uint64_t offset = size();
  co_return co_await files_.grow(cx, name_, chunk.size(), [&]() -> Result<> {
    ASPEN_CHECK(indexer_.add(chunk));
    ASPEN_CHECK(create());
    return write_chunk(*file_, offset, chunk);
  });
}

rt::Task<Result<>> Files::Draft::install(rt::Cx& cx, const Layout& layout) {
  if (layout.size == 0) ASPEN_CO_CHECK(co_await files_.writes_->run(cx, [this] { return create(); }));
  if (!files_.has(layout.digest)) co_return co_await files_.install(cx, *file_, name_, layout);
  // Replacing the existing file would take two steps, and a crash between them would lose it.
  const auto from_draft = [&](rt::Cx& task, size_t chunk) -> rt::Task<Result<Chunk>> {
    ASPEN_CO_TRY(Bytes bytes, co_await files_.read(task, name_, layout.offset(chunk), layout.length(chunk)));
    co_return std::make_shared<Bytes>(std::move(bytes));
  };
  ASPEN_CO_CHECK(co_await files_.mend(cx, layout, from_draft));
  co_return Result<>();
}

Result<Verified> verify_files(journal::Directory& directory, const std::string& path,
                              const std::function<bool()>& stop) {
  Verified verified;
  const auto check = [&](const std::string& name) -> Result<> {
    ASPEN_TRY(const auto file, directory.open(name));
    if (!is_digest(name)) return verify_shard(*file, name, path, stop, verified);
    Hasher hasher;
    for (uint64_t offset = 0; !stop(); offset += kChunkBytes) {
      ASPEN_TRY(const Bytes bytes, read_file(*file, offset, kChunkBytes));
      hasher.add(bytes);
      verified.bytes += bytes.size();
      if (bytes.size() < kChunkBytes) break;
    }
    if (hasher.digest() == name) return {};
    return fail(Code::CORRUPT,
                "{}/{} does not match its digest; a running member repairs it from another copy, or put the "
                "blob again",
                path, name);
  };
  ASPEN_TRY(const std::vector<std::string> names, directory.list());
  for (const std::string& name : names) {
    if (!is_digest(name) && !Shard::of_file(name)) continue;
    ++verified.blobs;
    if (const Result<> checked = check(name); !checked) verified.problems.push_back(checked.error());
    if (stop()) return fail(Code::CANCELLED, "the check was cancelled");
  }
  return verified;
}

}  // namespace aspen::blob
