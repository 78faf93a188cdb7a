// The logs of all groups of a node, in its one journal: written together, synced once, read again after a
// crash.
//
// Each group is a user of the journal; log_record.h says what its records are. What this class knows of a
// group is where its entries are (LogIndex), not the entries.
//
//   ASPEN_TRY(auto logs, LogJournal::open(directory, {.random = random}));
//   ASPEN_CHECK(logs->create(kGroup, fresh_peer));              // if it is not there
//   ASPEN_TRY(Durable durable, logs->load(kGroup));
//   ASPEN_CHECK(logs->write(batches));                          // of several groups: one sync
//
// After a crash each group's log is what it was after some of its writes, in order, those that were synced at
// least; of the last one a first part may be there: its hard state, its truncation, some of its entries.
//
// Retention. A group needs its entries, and its latest record with all that is not an entry (LogIndex). When
// the journal has more segments than twice what all logs take and kLogsDeadSegmentsMax, or half of its most,
// the logs that need the oldest one are written again at the end, so that a group in which nothing happens
// keeps nobody's records. That goes in slices, in proportion to what is written, and when nothing is. A log
// that is written on meanwhile is begun again, and in the end copied in one piece. Logs that nobody cuts, of
// closed groups, would leave no room for that: crowded() says so before.
//
// Room. The journal writes into blocks that exist. The next segment is made when half of the last one is
// used; when that fails, for want of room on the disk, short_of_room() says so: the other half is left for
// votes and what is under way, and new commands are to be refused. A write that finds no room changes
// nothing.
//
// Failure: a write that fails leaves open what the disk has, so every later one fails too; open again. Damage
// that verify() finds is reported and changes nothing.
//
// Thread safety: any thread; calls wait for each other. They block on the disk.
#pragma once

#include <algorithm>
#include <atomic>
#include <map>
#include <memory>
#include <mutex>

#include "core/journal/journal.h"
#include "core/journal/limits.h"
#include "core/raft/limits.h"
#include "core/raft/log_replay.h"

namespace aspen::raft {

// What is to be written of one group, in this order.
struct LogWrite {
  std::optional<HardState> hard_state = {};
  Index truncate_from = 0;  // not 0: the entries at and above it are removed
  std::vector<EntryPtr> entries = {};
  std::optional<SnapshotMeta> compact = {};  // the entries up to its index are removed
  std::optional<SnapshotMeta> reset = {};    // every entry is, and the log starts after its index
  bool lazy = false;                         // only entries, which need not be durable before the next sync()
};

struct LogJournalOptions {
  std::function<uint64_t()> random;  // journal::Options
  size_t segment_bytes = limits::kJournalSegmentBytes;
  size_t bytes_max = limits::kLogsBytesMax;
  size_t move_bytes = limits::kLogMoveBytes;
  bool writes_end_file = false;  // journal/end_file.h
};

class LogAppender;

class LogJournal {
 public:
  // Reads everything. Errors: CORRUPT, UNSUPPORTED, IO.
  static Result<std::unique_ptr<LogJournal>> open(journal::Directory& directory, LogJournalOptions options);
  ~LogJournal();

  std::vector<GroupId> groups() const;
  // Nothing when the journal has no such group.
  std::optional<PeerId> peer(GroupId group) const;
  // Begins the log of a group, durably. Requires: there is none. Errors: IO, LIMIT_EXCEEDED.
  Result<> create(GroupId group, PeerId peer);
  // Ends it, durably: it is not there any more, and may be begun anew. Requires: it is there, and nothing of
  // it is being written.
  Result<> erase(GroupId group);
  // What is durable of its log. Requires, as of all that follow: the group is there. Errors: CORRUPT, IO.
  Result<Durable> load(GroupId group);
  // The same, but what open() has read is kept for load().
  Result<Durable> peek(GroupId group);

  struct Batch {
    GroupId group;
    std::vector<LogWrite> writes;
    bool refused = false;  // for want of room on the disk: nothing of it was written, it may be tried again
  };
  // In order, and durable when it returns, but for those that are refused. Errors: IO; OVERLOADED when the
  // journal is full.
  Result<> write(std::span<Batch> batches);
  // Makes the lazy writes durable. Errors: IO.
  Result<> sync();

  // A slice of what is better done before it is needed; returns whether more is to be done. Errors: IO, when
  // the journal takes no more records.
  Result<bool> maintain();
  bool short_of_room() const { return short_of_room_; }
  // The logs have so much of the journal that soon none could be moved, or are moved too slowly: new commands
  // are to be refused.
  bool crowded() const { return crowded_; }
  // What each group may have, so that all fit into the journal, once half of that is used.
  size_t share_bytes() const {
    return half_full_ ? bytes_max_ / 4 / std::max<size_t>(1, group_count_) : SIZE_MAX;
  }
  size_t bytes_max() const { return bytes_max_; }

  // Reads about `bytes` on from where the last call stopped, from the beginning again after the end, and
  // compares each entry with its chain. Returns false at the end. Errors: CORRUPT naming the group, the entry
  // and the file; IO.
  Result<bool> verify(size_t bytes);

  journal::Stats stats() const;
  size_t segments() const;

 private:
  struct Group {
    LogIndex index;
    std::optional<Durable> recovered;  // read by open(), until it is asked for or out of date
    size_t weighed = 0;                // its part of live_bytes_
  };
  // A log that is written again: what has its new places, and where the old entries are read.
  struct Move {
    GroupId group;
    LogIndex index = {};
    std::optional<journal::Cursor> cursor = {};
    std::string file = {};  // that the cursor stands in
    RecordJoiner joiner = {};
  };
  // What verify() has still to look at.
  struct Verification {
    journal::Cursor cursor;
    RecordJoiner joiner;
    GroupId group = 0;  // of the last record
  };

  LogJournal(std::unique_ptr<journal::Journal> journal, const LogJournalOptions& options)
      : journal_(std::move(journal)),
        segment_bytes_(options.segment_bytes),
        bytes_max_(options.bytes_max),
        move_bytes_(options.move_bytes) {}
  Result<> recover();
  Result<LogReplay::Log> read(GroupId group) const;
  Result<> check_usable() const;
  Result<> sync_lazy();
  Result<> or_stop(Result<> result);
  Result<> find_room(uint64_t record_bytes);
  Result<> find_room(std::span<Batch> batches);
  Result<> append(std::span<const Batch> batches);
  Result<> append(LogAppender& out, GroupId group, const LogWrite& write);
  Result<> release(std::span<const Batch> batches);
  void reweigh(Group& group);
  size_t weigh();
  std::vector<GroupId> that_need_before(uint64_t sequence) const;
  Result<bool> move_slowest(size_t bytes);
  Result<bool> move_some(const std::vector<GroupId>& groups, size_t& bytes);
  Result<bool> move(GroupId group, size_t& bytes);
  Result<> copy_entry(LogAppender& out, Index at);
  void written_on(GroupId group);
  void miss_room(const Error& error);
  Result<> verify_record(const journal::Entry& record);
  Result<> check_entry(GroupId group, Index index, const RecordJoiner::Joined& joined) const;
  std::string file_of(uint64_t sequence) const { return journal_->file_of(sequence); }

  mutable std::mutex mutex_;
  std::unique_ptr<journal::Journal> journal_;
  const size_t segment_bytes_;
  const size_t bytes_max_;
  const size_t move_bytes_;
  std::map<GroupId, Group> groups_;
  size_t live_bytes_ = 0;
  int passes_unloaded_ = 0;  // of verify(), since a recovered log was last asked for
  std::optional<Verification> verification_;
  std::optional<Move> move_;
  int moves_broken_ = 0;   // since one was finished
  bool unsynced_ = false;  // there are lazy writes, which cursors do not see
  std::optional<Error> failure_;
  std::atomic<bool> short_of_room_{false};
  std::atomic<size_t> group_count_{0};
  std::atomic<bool> half_full_{false};
  std::atomic<bool> crowded_{false};
};

}  // namespace aspen::raft
