// The replicated key-value store: applies commands to an ordered Store, in memory or on disk.
//
//   ASPEN_TRY(auto machine, kv::StateMachine::open(store::open_memory()));
//   ASPEN_TRY(auto replies, machine->apply(entries));   // one batch, whatever the number of entries
//   ASPEN_TRY(WriteReply reply, decode_write_reply(replies[0]));
//   ASPEN_TRY(GetReply got, machine->get({.key = "key"}));
//
// Replies are remembered per session (command.h), in memory for reading and in the Store in the same batch
// as the changes they report, so that after a crash, a restart or a restored snapshot a retried command
// is still applied once. How things lie in the Store is in layout.h.
//
// Invariants: what the Store holds is always the state after exactly applied() entries; equal logs give
// equal states, however apply() cut them into spans.
// Thread safety: as raft::StateMachine; reads belong to the engine thread.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>

#include "core/kv/audit.h"
#include "core/kv/change.h"
#include "core/kv/command.h"
#include "core/kv/index_read.h"
#include "core/kv/leases.h"
#include "core/kv/limits.h"
#include "core/kv/quotas.h"
#include "core/kv/range_read.h"
#include "core/kv/read.h"
#include "core/kv/revision.h"
#include "core/kv/session_table.h"
#include "core/kv/unfinished_restore.h"
#include "core/raft/state_machine.h"
#include "core/store/store.h"

namespace aspen::kv {

class Extension;

class StateMachine final : public raft::StateMachine {
 public:
  // Takes the whole store. Errors: CORRUPT; UNSUPPORTED when another version of the format wrote it; IO.
  // Without an extension it cannot apply steps.
  static Result<std::unique_ptr<StateMachine>> open(std::unique_ptr<store::Store> store,
                                                    const Extension* extension = nullptr);

  // Requires: the first entry follows applied(). Errors: UNSUPPORTED for a command that this build cannot
  // decode, CORRUPT for one that is newer than the cluster version; none of the entries is stored then.
  Result<std::vector<Bytes>> apply(std::span<const raft::EntryPtr> entries) override;
  void apply_ahead(std::span<const raft::EntryPtr> entries) override;
  // Covers the records that commands name by key, not those of ranges, leases or steps.
  std::move_only_function<void()> prefetch(std::span<const raft::EntryPtr> entries) override;
  bool ready() const override { return store_->ready(); }
  Result<> check_room() const override { return store_->check_room(); }
  Result<> check_room_for_data(size_t bytes) const override { return store_->check_room_for_data(bytes); }
  // What can go should: history, too.
  std::optional<uint64_t> little_room(size_t coming) const override { return store_->little_room(coming); }
  raft::Index applied() const override { return applied_.load(std::memory_order_acquire); }
  // Log time: of the last entry applied.
  WallNs last_time() const { return last_time_; }
  Result<raft::Index> flush() override;

  // The oldest revision that can be read.
  uint64_t compacted() const { return compacted_; }
  uint32_t cluster_version() const { return cluster_version_; }
  // In snapshots, since it was opened.
  uint64_t received_bytes() const { return received_bytes_; }

  // Of the records that commands have superseded or erased, since it was opened.
  uint64_t superseded_bytes() const { return superseded_bytes_; }

  Audit& audit() { return audit_; }
  const Audit& audit() const { return audit_; }
  raft::Index unrepeatable() const override { return audit_.refused(); }
  // Asked when a command meets damage. With true, the command fails and apply() goes on. That is right only
  // if there is no other copy. It may run on a worker thread, while the engine thread waits.
  std::function<bool()> refuses_at_damage;
  // Closes the store, and takes the state of the one that `open` then returns. False while the store is
  // shared. After an error the machine has no state.
  Result<bool> replace_store(const std::function<Result<std::unique_ptr<store::Store>>()>& open);

  // Reads that take `rows` go through that view of store() (Store::cached, Store::prefetch), if it is not
  // null.
  const store::Store& store() const { return *store_; }
  // For whoever uses it beyond this turn, or on another thread. May be called from any thread.
  std::shared_ptr<const store::Store> shared_store() const { return share_store(); }
  // A snapshot of it.
  std::shared_ptr<const store::Reader> rows() const;
  layout::Generation generation(Keyspace keyspace) const { return {generation_, keyspace}; }

  // Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED (validate_key); COMPACTED.
  Result<GetReply> get(const GetRequest& request, Keyspace keyspace = Keyspace::user,
                       const store::Reader* rows = nullptr) const;
  // A page that passes over limits::kRangeRowsMax keys, or marks of erased ones, in a step.
  Result<RangePage> begin_range(const RangeRequest& request, Keyspace keyspace = Keyspace::user,
                                const store::Reader* rows = nullptr) const;
  Result<RangeReply> range(const RangeRequest& request, Keyspace keyspace = Keyspace::user) const;

  // Called at the end of every apply() that did something, with all that it changed. A restored snapshot is
  // not among that: then `after` of the next call is not `upto` of the one before. Null: nobody asks.
  using OnChanges = std::function<void(Changes)>;
  void on_changes(OnChanges listener, Keyspace keyspace = Keyspace::user) {
    on_changes_[keyspace] = std::move(listener);
  }

  // Called at the end of every apply() that granted leases or ended some, in this order. A restored snapshot
  // is not among that. Null: nobody asks.
  struct LeaseNews {
    LeaseId id;
    DurationNs ttl;                       // 0: it has ended
    std::optional<DurationNs> ends = {};  // of a put lease; there is no news when one ends
  };
  using OnLeases = std::function<void(const std::vector<LeaseNews>&)>;
  void on_leases(OnLeases listener, Keyspace keyspace = Keyspace::user) {
    on_leases_[keyspace] = std::move(listener);
  }

  // Called at the end of every apply() whose steps gave signals (StepContext). Some may be spurious.
  using OnSignals = std::function<void(const std::vector<Bytes>&)>;
  void on_signals(OnSignals listener) { on_signals_ = std::move(listener); }
  const Extension* extension() const { return extension_; }
  // As Extension::next_due. Requires: an extension.
  Result<WallNs> next_due() const;

  // Changes from the revision `from` on, made from what is kept of them: whole revisions, as many as their
  // keys and values make `bytes_max`, at least one. Nothing when the store is not there yet. The previous
  // records are in only `with_previous`. It ends earlier after many small changes. Events of keys outside
  // `wanted` have no records. Errors: COMPACTED.
  Result<Changes> changes(uint64_t from, size_t bytes_max, bool with_previous,
                          Keyspace keyspace = Keyspace::user, const store::KeyRange& wanted = {}) const;

  // Errors: NOT_FOUND.
  Result<Lease> lease(LeaseId id, Keyspace keyspace = Keyspace::user) const {
    return find_lease(*store_, {generation_, keyspace}, id);
  }
  Result<std::vector<Bytes>> lease_keys(LeaseId id, const KeyPage& page,
                                        Keyspace keyspace = Keyspace::user) const {
    return keys_of_lease(*store_, {generation_, keyspace}, id, page);
  }
  // Those with a higher id than `after`, by id.
  Result<std::vector<Lease>> leases(LeaseId after, size_t limit, Keyspace keyspace = Keyspace::user) const {
    return list_leases(*store_, {generation_, keyspace}, after, limit);
  }
  const ShareCounts& lease_counts(Keyspace keyspace) const { return leases_[keyspace]; }
  // Whose the session is, all zero: anybody's; nullopt: it is not open.
  std::optional<NodeId> session_owner(SessionId id) const { return sessions_.owner(id); }
  std::vector<Quota> quotas() const { return quotas_.all(); }
  std::vector<Quota> quotas_over(BytesView name) const { return quotas_.over(name); }
  // Some have keys that are not counted yet.
  bool counting_quotas() const { return !quotas_.counting().empty(); }

  const Indexes& indexes() const { return indexes_; }
  // Errors: NOT_FOUND, also of an index that is still being built (index_read.h).
  // A step, likewise.
  Result<IndexScanReply> scan(const IndexScanRequest& request, size_t marks_max = limits::kRangeRowsMax,
                              const store::Reader* rows = nullptr) const;

  // Work for a worker thread that performs the read and discards the result, to bring its rows into the
  // cache.
  using WarmUp = std::move_only_function<void()>;
  WarmUp warm_up(GetRequest request, Keyspace keyspace) const;
  WarmUp warm_up(RangeRequest request, Keyspace keyspace) const;
  WarmUp warm_up(const IndexScanRequest& request) const;

  // Sources and sinks must not outlive the state machine.
  Result<std::unique_ptr<raft::SnapshotSource>> snapshot() override;
  Result<std::unique_ptr<raft::SnapshotSink>> restore(const raft::SnapshotMeta& meta) override;
  // The same for a store that begins with the state of another one, at meta.index, which is not before what
  // the snapshot stands for: between the two nothing happened. Records, leases (as of their checkpoint),
  // quotas and indexes are taken over. Sessions are not: their clients belong to the other store, and a
  // command that is sent again in a session that is unknown is refused. What was before meta.index counts as
  // compacted.
  Result<std::unique_ptr<raft::SnapshotSink>> begin_with(const raft::SnapshotMeta& meta);
  // Applies commands to a state that has just begun so, before it has a log. restored() then stands for the
  // result.
  Result<> amend(const std::vector<Command>& commands);
  std::optional<raft::SnapshotMeta> restored() const override { return restored_; }
  Result<Bytes> fingerprint() override;

 private:
  class Sink;
  struct Span;
  // Entries that are in the store, and of which nobody has heard yet.
  struct Stored {
    std::vector<Bytes> replies;
    PerKeyspace<std::vector<ChangeSet>> changes;
    PerKeyspace<std::vector<LeaseNews>> leases;
    std::vector<Bytes> signals;
  };
  // What prefetch() leaves for the next apply().
  struct Prefetched {
    raft::Index first = 0;
    std::vector<Result<Command>> commands;  // one per entry, so that none is decoded twice
    std::unique_ptr<store::Reader> rows;    // set by the worker
  };

  explicit StateMachine(std::unique_ptr<store::Store> store) : store_(std::move(store)) {}
  std::shared_ptr<store::Store> share_store() const;
  Result<> create();
  Result<> load();
  Result<> erase_other_generations();
  Result<> forget_unfinished();

  Result<Stored> store_entries(std::span<const raft::EntryPtr> entries);
  // Errors: of the store; one about the command is its reply.
  Result<Bytes> apply_entry(const raft::Entry& entry, const Result<Command>& command, Span& span);
  Result<Bytes> apply_in_session(const Command& command, const raft::Entry& entry, Span& span);
  Result<Bytes> apply_command(const Command& command, const raft::Entry& entry, Span& span);
  Result<Bytes> carry_out(const Command& command, WallNs now, Revision& revision, Span& span);
  Result<Bytes> run_step(const Op& step, Span& span);
  Result<> finish(Revision& revision, Span& span);
  Result<uint64_t> compact(uint64_t to, Revision& revision);
  Result<uint64_t> grant_lease(const Command& command, WallNs now, Revision& revision);
  Result<> check_revision(uint64_t revision) const;
  static Result<Command> decode(const raft::Entry& entry);

  mutable std::mutex replacing_;  // of store_, which only the engine thread changes
  std::shared_ptr<store::Store> store_;
  Audit audit_;
  uint64_t superseded_bytes_ = 0;
  std::shared_ptr<Prefetched> prefetched_;
  std::optional<Result<Stored>> stored_ahead_;  // by apply_ahead()
  uint32_t generation_ = 0;
  uint32_t last_generation_ = 0;  // the highest ever given to a sink
  std::atomic<raft::Index> applied_ = 0;
  WallNs last_time_ = 0;
  std::optional<raft::SnapshotMeta> restored_;
  // Begun before the last start, and not gone on with yet. It goes when the state has come as far without it.
  std::optional<UnfinishedRestore> unfinished_;
  uint64_t compacted_ = 0;
  std::atomic<uint64_t> written_compacted_ = 0;  // as the store has it
  // What the store may drop: what was compacted before its last flush, so that no crash brings back a state
  // that needs it.
  const std::shared_ptr<std::atomic<uint64_t>> obsolete_below_ = std::make_shared<std::atomic<uint64_t>>(0);
  std::atomic<uint32_t> cluster_version_ = kClusterVersionFirst;  // a restore sets it on another thread
  std::atomic<uint64_t> received_bytes_ = 0;
  PerKeyspace<ShareCounts> leases_ = {};
  Quotas quotas_;
  Indexes indexes_;
  SessionTable sessions_;
  PerKeyspace<OnChanges> on_changes_;
  PerKeyspace<OnLeases> on_leases_;
  OnSignals on_signals_;
  const Extension* extension_ = nullptr;
};

}  // namespace aspen::kv
