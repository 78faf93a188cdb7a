// One replica's copy of a log: the state, the newest pages in memory, and the rest in files.
//
// The Raft log makes an append durable. Applying it only fills pages in memory; a worker writes them, and a
// checkpoint syncs them, after which the Raft log may be cut. So an append costs one sync, shared with all
// other groups of the node, and memory does not grow with the log.
//
// Thread safety: any thread. The functions marked "blocks" use the disk, and wait for each other.
#pragma once

#include <atomic>
#include <deque>
#include <mutex>

#include "core/modules/eventlog/files.h"
#include "core/modules/eventlog/protocol.h"
#include "core/raft/state_machine.h"

namespace aspen::eventlog {

class Storage : public std::enable_shared_from_this<Storage> {
 public:
  // `sync_journal` makes the Raft log durable, which no checkpoint may be ahead of. Requires: the pages of
  // `state` are in `files`.
  Storage(std::unique_ptr<Files> files, State state, std::function<Result<>()> sync_journal);

  std::vector<Bytes> apply(std::span<const raft::EntryPtr> entries);
  template <typename F>
  auto inspect(F look) const {
    const std::lock_guard lock(mutex_);
    return look(state_);
  }

  // A view that loads from the disk blocks. One that does not fails with UNAVAILABLE instead.
  enum class Source : uint8_t { memory, disk };
  View view(Source source);
  // Errors: CORRUPT, which notes the page as damaged; UNAVAILABLE if it is not kept; IO. Blocks.
  Result<Page> read_page(uint64_t number);
  // At most kChunkPages, up to the next multiple of that. Errors: those of read_page(). Blocks.
  Result<Pages> read_pages(uint64_t number, uint64_t end);

  // Pages from `number` on are not removed while the result lives.
  using Pin = std::shared_ptr<const uint64_t>;
  Pin pin(uint64_t number);

  size_t unwritten_bytes() const;
  // Whether a checkpoint would remove a segment, or follows one that failed.
  bool wants_checkpoint() const;
  // These three block. Errors: those of Files.
  Result<> write_pages();
  Result<raft::Index> checkpoint();
  // The same, unless the state has only passed a few entries that are no commands.
  Result<raft::Index> flush();
  // Whether it has open files, or pages in memory.
  bool holds_resources() const;
  // Gives them up, for a log that is idle. Blocks. Errors: those of Files.
  Result<> release_resources();
  // Removes pages that the group has released, before this replica has applied that. Blocks.
  Result<> remove_released(uint64_t first_page);
  // Errors: OVERLOADED, after a write that failed.
  Result<> check_room() const;

  // Checks up to `count` pages from `number` on, and returns the next. At the end it checks the checkpoint,
  // and returns 0. Blocks.
  uint64_t scrub(uint64_t number, uint64_t count);
  std::vector<uint64_t> damaged() const;
  // The damage found since the last call.
  std::vector<std::string> take_reports();
  // Errors: CORRUPT if `page` is not intact either; those of Files. Blocks.
  Result<> repair(uint64_t number, BytesView page);

  // Writes pages of a snapshot to their places. Blocks.
  Result<> put_pages(uint64_t number, BytesView pages);
  // Replaces the state durably. Requires: its pages are written. Blocks.
  Result<> install(State state);

  const Geometry geometry;
  std::atomic<uint64_t> received_bytes = 0;  // by put_pages()
  std::atomic<bool> refuses_pages = false;   // writing new ones fails with OVERLOADED

 private:
  Page recent_page(uint64_t number) const;
  // These two require mutex_.
  uint64_t oldest_needed(uint64_t first_page) const;
  void note_damage(const Error& error);
  // These require disk_mutex_.
  Result<> write_recent();
  Result<> write_new(uint64_t number, BytesView pages);
  Result<> save(BytesView state, uint64_t first_page);
  Result<> remove_before(uint64_t first_page);
  Result<> noted(Result<> result);

  std::mutex disk_mutex_;  // taken before mutex_
  const std::unique_ptr<Files> files_;
  const std::function<Result<>()> sync_journal_;

  mutable std::mutex mutex_;
  State state_;
  Page tail_;                // of state_, once a reader has asked
  std::deque<Page> recent_;  // the last full pages
  // These two change under both mutexes.
  uint64_t written_;      // the pages below are in the files
  uint64_t removed_ = 0;  // the pages below may be gone
  std::vector<std::weak_ptr<const uint64_t>> pins_;
  std::set<uint64_t> damaged_;
  std::vector<std::string> reports_;
  std::optional<Error> no_room_;
  bool has_read_ = false;       // from a file that may still be open
  raft::Index saved_;           // the last checkpoint's
  raft::Index changed_at_ = 0;  // the last command's
};

}  // namespace aspen::eventlog
