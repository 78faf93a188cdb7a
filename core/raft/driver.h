// Runs one Core on an engine thread: gives it time, writes its log, applies what it commits, answers those
// who proposed or asked to read.
//
// Work happens once per turn of the executor, so that whatever arrived meanwhile shares one append to every
// follower, one disk sync and one batch for the state machine. While a sync is in flight further turns go
// on; their writes form the next batch (law 5).
//
// Order of durability (core.h): a write's messages_after_sync and synced() follow its sync, in the order the
// effects were taken. Effects without a write keep that order too: they queue behind writes in flight.
//
// Snapshots. Sending: the state machine's copy at its applied index is handed to the Transport, which streams
// it and reports back by snapshot_sent(). Receiving: the transport asks receive_snapshot() and feeds the
// sink it gets. When the stream breaks, both ends keep what they have for the next one
// (unfinished_snapshots.h). While the state is being replaced the core is frozen: it hears nothing and says
// nothing.
//
// A log or state that has hardly room on its disk (check_room of both): the leader refuses commands, a
// follower takes no entries, as if they were lost; both go on voting.
//
// A majority must not come so far: it could not take the commands that give room back either. Followers take
// what they are sent, so they tell the leader when their room is little, and it refuses data for which it, or
// a follower that it needs, has none.
//
// A member whose disk is in such trouble, or holds up a write or the state machine for several elections, had
// better not lead: it asks another to take over, again and again, and does not campaign first. trouble() says
// what it is, and so does the log. A member that is Standing::slow does the same.
//
// What is committed is applied a bounded step in each turn. While the state machine's disk is behind
// (StateMachine::ready) it waits, with who proposed it and who reads; the log and the votes go on. When
// limits::kProposalsQueuedBytesMax of it wait, this member takes no more entries, as when its log has no
// room.
//
// A state machine that finds its disk full (OVERLOADED) keeps what it has in memory, and is flushed later; a
// snapshot for which there is no room is refused, and comes again. A
// member whose log lacks what it has acknowledged, because its files were put back, stops.
//
// Failure: an error of the log store or the state machine stops the driver for good (fail-stop): it answers
// everything that waits with that error, sends nothing more, and tells `on_failure`.
//
// Damage: the log does not depend on the state. So the owner may let a member with a damaged state go on. It
// votes and stores entries, but avoids leading and sends no snapshot. If applying fails, it halts until the
// state is replaced (driver_damage.cc).
//
// Thread safety: none; the executor's thread. A callback may run inside the call it was given to, when there
// is nothing to wait for; it may call the driver, but not destroy it.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <memory>

#include "core/raft/apply_pool.h"
#include "core/raft/core.h"
#include "core/raft/lag.h"
#include "core/raft/limits.h"
#include "core/raft/log_clock.h"
#include "core/raft/log_store.h"
#include "core/raft/state_machine.h"
#include "core/raft/unfinished_snapshots.h"
#include "core/rt/offload.h"

namespace aspen::raft {

// Carries messages to other members. Losing or reordering them is allowed, duplicating too.
class Transport {
 public:
  virtual ~Transport() = default;
  virtual void send(const Message& message) = 0;
  // Streams `source` after `offer` to offer.to, from the chunk on that the receiver wants, then calls
  // Driver::snapshot_sent.
  virtual void send_snapshot(Message offer, std::shared_ptr<SnapshotSource> source) = 0;
};

struct DriverOptions {
  Options core;
  size_t log_bytes_max = limits::kLogBytesMax;  // compaction starts here and keeps half
  size_t log_entries_max = limits::kLogEntriesMax;
  // Commands count as stored once written, before LogJournal::sync, so a power cut may lose committed ones.
  // The state machine's flush() must sync the journal first.
  bool lazy_sync = false;
  std::function<void(const Status&)> on_state;  // role, term, leader or configuration changed
  std::function<void(const Error&)> on_failure;
  std::function<void()> on_wake = {};  // Driver::quiet() has ended
};

// How a read comes to be linearizable.
enum class ReadKind : uint8_t {
  index,   // at the leader, which asks a majority whether it still leads
  lease,   // at the leader; asks nobody while a lease lasts (Options::lease_reads), else as `index`
  member,  // at any member: it asks the leader for the index, and serves the read itself
};

class Driver {
 public:
  using Reply = std::move_only_function<void(Result<Bytes>)>;
  using ReadReady = std::move_only_function<void(Result<>)>;

  // What a driver goes on with: the log, brought in line with the state machine (a restore that it has not
  // heard of). Blocks on the disk; on any thread, while nobody else uses the two. Errors: CORRUPT, IO.
  // With `may_halt`, a state that is older than the log is no error, and the driver begins halted.
  static Result<Durable> load(LogStore& log, const StateMachine& machine, bool may_halt = false);
  // `durable` is from load(). All references outlive the driver. `background` is for what takes long
  // (flushes, snapshots) and must not delay the log.
  Driver(rt::Executor& executor, rt::Lane& background, LogStore& log, StateMachine& machine,
         Transport& transport, DriverOptions options, Durable durable);
  ~Driver();

  // The first member of a new group. Requires: an empty log.
  void bootstrap(const Member& self);
  bool empty() const;
  // As Core's. Errors: UNAVAILABLE; OVERLOADED on a full disk.
  Result<> force_sole_voter(const Member& self, Term term);

  void step(Message message);
  // The state machine's reply once the command is applied, or an error. NOT_LEADER and SHUTDOWN say in
  // `applied` whether the command may still take effect. Those that add nothing may give room back: they are
  // taken also while the state's disk is full, as many bytes as a log should have.
  enum class Adds : uint8_t { data, nothing };
  void propose(Bytes command, Reply reply, Adds adds = Adds::data);
  // Keeps proposed commands out of the log until then, or until release(). A hold is never extended.
  void hold(TimeNs until);
  void release();
  // Calls back when a read of the state machine is linearizable. NOT_LEADER when this member cannot say: it
  // does not lead, or, for ReadKind::member, no leader answers it.
  void read(ReadKind kind, ReadReady ready);
  // Calls back when the change is committed.
  void change_members(std::vector<Member> members, ReadReady done, ChangeVia via = ChangeVia::least);
  uint64_t ask_members();  // as Core::ask_members
  Result<> transfer_leadership(PeerId to);
  void campaign_early();  // as Core::campaign_early
  // As Core's. A driver that has failed is not quiet.
  bool quiet() const { return core_.quiet() && !failure_; }
  void end_quiet();
  void check_quiet();
  // Before the transport is taken away.
  void say_farewell();
  void not_sent(const Message& append) { core_.not_sent(append); }
  void unreachable(PeerId peer) { core_.unreachable(peer); }
  // What send_snapshot() was given, and what became of it.
  void snapshot_sent(const Message& offer, std::shared_ptr<SnapshotSource> source, const Result<>& result);

  // Errors: UNAVAILABLE when the offer is stale, not the leader's, or another one is being received; IO. Feed
  // the sink on the background lane, from the chunk on that it has not; then install_snapshot, which finishes
  // it, resets the log and reports.
  Result<IncomingSnapshot> receive_snapshot(const Message& offer);
  // Instead of install_snapshot, when the stream broke. The next one may go on, unless the sink is null.
  void abandon_snapshot(const Message& offer, IncomingSnapshot incoming);
  // The state machine's store failed in a source or a sink of a snapshot, or the log was found damaged: this
  // member stops, as when they fail in its own hands.
  void storage_failed(const Error& error) { fail_stop(error); }
  // The same for a read of the state, unless it has met damage with which the member goes on.
  void read_failed(const Error& error);
  // Whether the member goes on after the state has met that damage. `halts`: nothing can be applied any more.
  std::function<bool(const Error&, bool halts)> survives_damage;
  // What is wrong with the state; empty: nothing.
  void set_damage(std::string damage);
  const std::string& damage() const { return damage_; }
  bool halted() const { return halted_; }
  // While a copy of the state is made, nothing is applied and no snapshot is taken over.
  void pause(bool paused);
  bool paused() const { return paused_; }
  // The state may be replaced by one of an entry from its own applied() up to this.
  Index known_commit() const {
    return committed_.empty() ? core_.status().applied : committed_.back()->index;
  }
  void state_replaced();
  // This member is one no more, and stops.
  void removed(const Error& error) { fail_stop(error); }
  void install_snapshot(Message offer, std::shared_ptr<SnapshotSink> sink,
                        std::move_only_function<void(Result<>)> done);

  Status status() const;
  const Core& core() const { return core_; }
  // From now on, commands are stamped by a LogClock instead of the wall clock.
  void use_log_clock() { log_clock_.emplace(); }
  // From now on, StateMachine::prefetch runs on this lane before each step of applying. The lane must be
  // destroyed before the state machine.
  void prefetch_on(rt::Lane& lane) { prefetch_lane_ = &lane; }
  // From now on, steps of applying may run beside those of other groups. Requires: prefetch_on().
  void apply_in(std::shared_ptr<ApplyPool> pool) { pool_ = std::move(pool); }
  // The time with which a command would be proposed now.
  WallNs stamp();
  const Standing& standing() const { return log_.standing(); }
  // A follower that applies commits late or not at all. Readers are better off at its leader.
  bool behind() const;
  // After a restart, the state may still lack much that it had before.
  bool rewound() const { return installing_ || machine_.applied() < applied_before_; }
  // About so much was applied before the restart. The state gets there without a leader.
  void recall_commit(Index index, Term term);
  // The leader as this member knows it; nobody once it has failed and hears nothing any more.
  PeerId leader() const { return failure_ ? kNobody : core_.leader(); }
  const std::optional<Error>& failure() const { return failure_; }
  // For how many bytes of data this member, and a majority that it leads, have room; nothing: for plenty.
  // For decisions that cannot be taken back: a follower that is away for a moment still counts.
  std::optional<uint64_t> little_room() const;
  // What is wrong with this member's disk; empty: nothing.
  const std::string& trouble() const { return trouble_; }
  // While it is replaced by a snapshot, the state machine must not be read.
  bool replacing() const { return installing_; }
  // A snapshot is on its way here.
  bool receiving() const { return receiving_ || installing_; }

  // Answers everything that waits with SHUTDOWN, makes the state durable and calls `done`. The driver must
  // not be used afterwards.
  void close(std::move_only_function<void()> done);

 private:
  // Shared by the lanes it passes through.
  struct Install {
    Message offer;
    std::shared_ptr<SnapshotSink> sink;
    std::move_only_function<void(Result<>)> done;
  };
  struct Write {
    LogWrite log;
    uint64_t token;
    std::vector<Message> messages_after_sync;
  };

  void wake();
  Result<> check_memory(const Message& message) const;
  bool takes(const std::vector<EntryPtr>& entries);
  bool takes_without_room(size_t bytes);
  void turn();
  void propose_queued();
  void start_reads();
  void start_reads(ReadKind kind);
  std::vector<ReadReady>& queued(ReadKind kind) { return reads_[static_cast<size_t>(kind)]; }
  void read_by_lease();
  void take_effects();
  void send(std::vector<Message>& messages);
  void send_snapshot(Message offer);
  void start_write();
  void write_done(std::vector<Write> writes, const Result<>& result);
  void apply();
  void apply_some(size_t most);
  std::vector<EntryPtr> next_entries(size_t most) const;
  void adapt_step(DurationNs took);
  ApplyPool::Step pooled_step();
  bool start_prefetch(ApplyPool::Work work, size_t entries);
  Result<> check_room() const;
  Result<> check_room_for_data(size_t bytes) const;
  std::optional<uint64_t> own_room() const { return machine_.little_room(committed_bytes_); }
  Result<> check_room_for_log() const;
  Result<> check_log() const;
  std::string find_trouble() const;
  bool write_is_stalled() const;
  void look_after_disk();
  void serve_reads();
  // But for what is known to be committed up to there.
  void reject_waiting(const Error& error, Index committed = 0);
  static Error not_leader(Applied applied);
  bool log_is_over(size_t times) const;
  Index compactable() const;
  void maybe_compact();
  void compact_done(const Result<Index>& durable);
  void compact_ended(const Result<>& result);
  bool given_up_on_close(const Result<>& result) const;
  void begin_install();
  void install_done(const std::shared_ptr<Install>& install, const Result<>& result);
  bool survives(const Error& error, bool halts) const;
  bool may_apply() const { return !halted_ && !paused_ && machine_.ready(); }
  Result<> check_may_add(const std::vector<Member>& members) const;
  void skip_applied();
  size_t held_bytes_max() const;
  void fail_stop(const Error& error);
  void finish_close();
  bool frozen() const { return installing_ || failure_.has_value() || closing_; }

  rt::Executor& executor_;
  rt::Lane& background_;
  LogStore& log_;
  StateMachine& machine_;
  Transport& transport_;
  DriverOptions options_;
  Core core_;
  Index applied_before_ = core_.last_index();  // the restart, at most
  Lag lag_;                                    // by awake_
  rt::Deferred turn_;
  rt::Deferred apply_later_{[this] { wake(); }};
  rt::Timer timer_;

  std::optional<LogClock> log_clock_;
  std::deque<std::pair<Bytes, Reply>> proposals_;  // not yet given to the core
  size_t proposals_bytes_ = 0;
  TimeNs held_until_ = 0;
  size_t uncommitted_bytes_ = 0;    // of those that this leader has given to the core
  std::deque<EntryPtr> committed_;  // not yet applied
  size_t committed_bytes_ = 0;
  std::shared_ptr<ApplyPool> pool_;
  ApplyPool::Applier applier_{[this] { return pooled_step(); }};
  rt::Lane* prefetch_lane_ = nullptr;
  std::shared_ptr<bool> prefetching_;   // set while the lane works; its completion may outlive the driver
  size_t prefetched_ = 0;               // the first so many of committed_ are the next step
  size_t apply_step_;                   // entries
  TimeNs turned_at_;                    // the last turn
  TimeNs expected_at_ = kNever;         // the next one, at the latest
  DurationNs awake_ = 0;                // how long turns have gone on, without the pauses of the process
  DurationNs applied_at_ = 0;           // by awake_: the state machine was ready, or had nothing to do
  std::map<Index, Reply> waiting_;      // given to the core, not yet applied
  std::map<Index, ReadReady> changes_;  // membership changes not yet committed
  std::array<std::vector<ReadReady>, 3> reads_;             // by kind, not yet given to the core
  std::map<uint64_t, std::vector<ReadReady>> rounds_;       // given to the core
  std::multimap<Index, std::vector<ReadReady>> confirmed_;  // wait for the index to be applied
  uint64_t next_round_ = 1;

  std::vector<Write> writes_;
  bool write_in_flight_ = false;
  DurationNs write_began_ = 0;  // by awake_
  bool compacting_ = false;
  TimeNs compact_after_ = 0;
  UnfinishedSnapshots unfinished_;
  bool receiving_ = false;
  bool installing_ = false;
  std::shared_ptr<Install> install_;  // waits for the writes in flight
  bool closing_ = false;
  bool was_leader_ = false;
  uint64_t wakes_ = 0;         // that on_wake was called for
  size_t roomless_bytes_ = 0;  // of entries taken since the state has no room
  std::string damage_;
  bool halted_ = machine_.applied() + 1 < core_.first_index();
  bool paused_ = false;
  const size_t queued_bytes_max_;
  std::string trouble_;
  DurationNs troubled_at_ = 0;  // by awake_
  TimeNs hand_over_after_ = 0;
  std::optional<Error> failure_;
  std::move_only_function<void()> closed_;
};

}  // namespace aspen::raft
