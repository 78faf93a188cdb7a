// A member's copies: one plain file per blob in DIR/blobs, named by its digest.
//
//   DIGEST        complete; it was synced before it got this name
//   DIGEST.part   a copy being fetched, which survives a restart
//   DIGEST.K+M.N  a shard (erasure.h), which has a .part likewise
//   NUMBER.upload a blob being received, whose digest is not known yet
//
// Reads have a worker thread of their own, so they never wait for a sync.
// Thread safety: none; the engine thread.
#pragma once

#include <set>

#include "core/module/disk.h"
#include "core/module/module.h"
#include "core/modules/blob/erasure.h"
#include "core/rt/mutex.h"
#include "core/rt/notify.h"

namespace aspen::blob {

inline constexpr const char* kDirectoryName = "blobs";
inline constexpr const char* kPartSuffix = ".part";

using Chunk = std::shared_ptr<Bytes>;
using ChunkSource = std::function<rt::Task<Result<Chunk>>(rt::Cx&, size_t chunk)>;

std::string_view without_part_suffix(std::string_view name);
// Fewer bytes than `length` only where the file ends.
Result<Bytes> read_file(const journal::File& file, uint64_t offset, size_t length);

class Files {
 public:
  struct Held {
    uint64_t size = 0;
    TimeNs used = 0;        // last read or written
    TimeNs keep_until = 0;  // even if the catalog does not list it
    TimeNs open_until = 0;  // a reader has it open
  };
  explicit Files(const module::Context& context);

  // Lists the directory, unless that has succeeded before. Required by all that follows.
  rt::Task<Result<>> load(rt::Cx& cx);
  bool has(const std::string& name) const { return held_.contains(name); }
  const std::map<std::string, Held>& all() const { return held_; }
  // All files of a blob, and the complete shards among them.
  std::vector<std::string> names_of(const std::string& digest) const;
  std::vector<Shard> shards_of(const std::string& digest) const;
  uint64_t used_bytes() const { return used_bytes_; }
  // The configured capacity, or what the disk has space for beside the store's reserve if that is less.
  uint64_t capacity_bytes() const;
  void set_capacity(uint64_t bytes) { capacity_bytes_ = bytes; }
  // Whether `bytes` more stay within `share` of the capacity. Errors: QUOTA_EXCEEDED.
  Result<> check_space(uint64_t bytes, double share = 1) const;

  // Whoever creates or deletes a blob's file, or changes this member's place among its holders, holds this.
  using Lock = std::unique_ptr<Files, std::function<void(Files*)>>;
  rt::Task<Result<Lock>> lock(rt::Cx& cx, std::string digest);

  // Unverified. Errors: NOT_FOUND, IO.
  rt::Task<Result<Bytes>> read(rt::Cx& cx, std::string name, uint64_t offset, size_t length);
  void touch(const std::string& name) {
    if (has(name)) held_[name].used = context_.executor.now();
  }
  void note_reader(const std::string& digest) {
    for (const std::string& name : names_of(digest))
      held_[name].open_until = context_.executor.now() + kReaderNoticeTime;
  }
  void keep_unlisted(const std::string& name) {
    if (has(name)) held_[name].keep_until = context_.executor.now() + kUnlistedTime;
  }
  // Makes the blob's file complete, correct and durable, taking the missing and damaged chunks from
  // `source`. An existing file is repaired in place. Returns the number of chunks written.
  rt::Task<Result<size_t>> mend(rt::Cx& cx, const Layout& layout, ChunkSource source);
  // Forgets the file at once, and deletes it before any later write.
  void remove(const std::string& name);
  // Waits for earlier removals.
  rt::Task<Result<>> settle(rt::Cx& cx);

  // A new blob. Its file is removed unless it is installed.
  class Draft {
   public:
    Draft(Files& files, size_t chunk_bytes);
    ~Draft();
    Draft(const Draft&) = delete;
    Draft& operator=(const Draft&) = delete;

    uint64_t size() const { return indexer_.size(); }
    rt::Task<Result<>> append(rt::Cx& cx, BytesView chunk);
    Layout finish() { return indexer_.finish(); }
    // Durable when it returns. Requires: the blob's lock.
    rt::Task<Result<>> install(rt::Cx& cx, const Layout& layout);

   private:
    Result<> create();

    Files& files_;
    std::string name_;
    Indexer indexer_;
    std::unique_ptr<journal::File> file_;
  };

 private:
  rt::Task<Result<size_t>> fill(rt::Cx& cx, journal::File& file, const std::string& name,
                                const Layout& layout, ChunkSource source);
  rt::Task<Result<>> install(rt::Cx& cx, journal::File& file, std::string from, const Layout& layout);
  // Runs `write` on the lane. Until it ends, `bytes` count as taken, though the disk may still show them
  // free.
  rt::Task<Result<>> grow(rt::Cx& cx, std::string name, uint64_t bytes, std::function<Result<>()> write);
  bool is_locked(const std::string& name) const { return locked_.contains(name.substr(0, kDigestSize)); }
  Result<> clear_name(const std::string& name);
  void account(const std::string& name, uint64_t size);
  void forget(const std::string& name);

  module::Context context_;
  rt::Mutex loading_;
  bool loaded_ = false;
  std::map<std::string, Held> held_;
  uint64_t used_bytes_ = 0;
  uint64_t unwritten_bytes_ = 0;  // of those
  uint64_t capacity_bytes_ = UINT64_MAX;
  std::set<std::string> locked_;
  rt::Notify unlocked_;
  // Each is used by one lane. The lanes come last, so that they finish first.
  std::unique_ptr<journal::Directory> for_reads_, for_writes_;
  std::unique_ptr<rt::Lane> reads_, writes_;
};

// For `aspen verify`: hashes every complete file of a directory. Blocks.
struct Verified {
  uint64_t blobs = 0;
  uint64_t bytes = 0;
  std::vector<Error> problems = {};
};
Result<Verified> verify_files(journal::Directory& directory, const std::string& path,
                              const std::function<bool()>& stop);

}  // namespace aspen::blob
