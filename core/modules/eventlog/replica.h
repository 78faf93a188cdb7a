// A member's part in one log: its Raft group, its storage, and the leader's duties.
// A damaged page is fetched from another replica.
//
// Thread safety: none; the engine thread.
#pragma once

#include <atomic>

#include "core/module/history.h"
#include "core/modules/eventlog/catalog.h"
#include "core/modules/eventlog/hosting.h"
#include "core/modules/eventlog/machine.h"
#include "core/modules/eventlog/originals.h"
#include "core/modules/eventlog/router.h"
#include "core/replicas/replica.h"

namespace aspen::eventlog {

class Host;

class Replica final : public replicas::Replica {
 public:
  Replica(Host& host, const replicas::Entry& entry);

  // In replica_requests.cc.
  rt::Task<Result<Reply>> handle(rt::Cx& cx, const module::Caller& caller, const Request& request);
  rt::Task<Result<>> scrub(rt::Cx& cx);
  // While its group is quiet a replica has no timers. This has it look at its disk and its duties once.
  void nudge();

  uint64_t id() const { return log_.id(); }
  bool is_sealed();
  bool wants_scrub(TimeNs now) { return now >= scrub_after_ && group() != nullptr; }
  void report(module::Counters& counters) override;

  using StoragePtr = std::shared_ptr<Storage>;
  // Null while it is not open.
  StoragePtr storage() { return group() != nullptr ? storage_ : nullptr; }
  // Nothing unless it leads, and has applied what its predecessors committed.
  std::optional<Mark> end_as_leader();
  uint64_t received_bytes() override { return group() != nullptr ? storage_->received_bytes.load() : 0; }
  // At most kChunkPages, also after the replica has closed. Damaged ones are repaired first.
  rt::Task<Result<Pages>> read_pages(rt::Cx& cx, StoragePtr storage, uint64_t page, uint64_t end_page);

  uint64_t stored_bytes() override;
  // Of its records, with those that it has proposed.
  uint64_t size();
  std::optional<uint64_t> reported_size;  // to the store, by this leader (admission.h)

  // It is open and has a state, but knows no leader.
  bool lacks_leader();
  // The entries of its Raft log that it has not applied. Requires: it is open.
  std::vector<raft::EntryPtr> unapplied();
  // A page that it needs has no intact copy on any replica.
  bool is_beyond_repair();

 private:
  // `storage_` may be used only while it is there.
  node::Group* group() override;
  Durability durability() const { return log_.first_settings.durability; }
  const std::string& name() const { return log_.name; }

  rt::Task<Result<>> serve(rt::Cx& cx, node::GroupSpec spec) override;
  rt::Task<Result<>> close(rt::Cx& cx) override;
  rt::Task<Result<>> forbid_founding(rt::Cx& cx) override;
  void on_update() override;
  rt::Task<Result<>> open(rt::Cx& cx, node::GroupSpec spec);
  void on_applied();
  // Also while it waits for its turn to open.
  bool is_quiet();
  rt::Task<Result<>> watch(rt::Cx& cx);
  rt::Task<Result<>> tend_disk(rt::Cx& cx, StoragePtr storage);
  void check_space();
  bool must_spare_disk();

  // In replica_upkeep.cc.
  rt::Task<Result<>> keep_up(rt::Cx& cx) override;
  rt::Task<Result<>> await_work(rt::Cx& cx) override;
  rt::Task<Result<>> repair(rt::Cx& cx, StoragePtr storage, uint64_t page);
  rt::Task<Result<>> catch_up_with_trims(rt::Cx& cx);
  rt::Task<Result<>> apply_retention(rt::Cx& cx);
  // Records before this time are too old.
  rt::Task<WallNs> age_limit(rt::Cx& cx);
  rt::Task<Result<>> update_entry(rt::Cx& cx);
  rt::Task<Result<uint64_t>> verify(rt::Cx& cx, uint64_t from) override;
  std::optional<raft::Member> partner();
  rt::Task<Result<>> outlive(rt::Cx& cx, raft::Member other);
  rt::Task<Result<bool>> is_lost(rt::Cx& cx);

  // In replica_requests.cc.
  Redirect redirect();
  Result<node::Group*> leading();
  rt::Task<Result<Bytes>> propose(rt::Cx& cx, Bytes command, raft::Driver::Adds adds);
  // Returns when this member, as the leader, has applied all that was acknowledged before.
  rt::Task<Result<>> confirm(rt::Cx& cx);
  rt::Task<Result<Found>> find(rt::Cx& cx, Query query);
  rt::Task<Result<Reply>> serve(rt::Cx& cx, const module::Caller& caller, const Write& write);
  rt::Task<Result<Reply>> serve(rt::Cx& cx, const Read& read);
  rt::Task<Result<Reply>> serve(rt::Cx& cx, const Describe& describe);
  rt::Task<Result<Reply>> serve(rt::Cx& cx, const Export& wanted);
  rt::Task<Result<Reply>> serve(rt::Cx& cx, const Fetch& fetch);
  rt::Task<Result<Reply>> hand_over(rt::Cx& cx, NodeId except);
  rt::Task<Result<Reply>> remove(rt::Cx& cx, NodeId node);

  // In replica_resends.cc.
  rt::Task<Result<Reply>> serve_with_remarks(rt::Cx& cx, const module::Caller& caller, const Write& write);
  rt::Task<Result<Remark>> compare(rt::Cx& cx, uint64_t session, const Append& append, Appended skipped);
  void report_forgotten_producers(const Write& write);

  Host& host_;
  Entry log_;
  Originals originals_{[this](rt::Cx& cx, Query query) { return find(cx, query); }};
  uint64_t proposed_bytes_ = 0;
  bool changed_leader_ = false;  // once, after a power cut

  // Of one opening. A worker thread sets the first three, `machine_` last.
  StoragePtr storage_;
  raft::PeerId founder_ = raft::kNobody;  // this node's incarnation, if it founds the group now
  std::atomic<const raft::StateMachine*> machine_ = nullptr;
  std::shared_ptr<MachineSignals> signals_;
  std::optional<Result<>> opened_;

  rt::Notify work_;     // for watch()
  rt::Notify upkeep_;   // for await_work()
  rt::Notify changed_;  // for readers at the end of the log
  TimeNs sync_due_ = kNever;
  TimeNs checkpoint_after_ = 0;
  TimeNs space_checked_ = 0;
  TimeNs repair_after_ = 0;
  TimeNs trims_after_ = 0;
  TimeNs lost_since_ = kNever;
  TimeNs scrub_after_ = 0;
  uint64_t scrub_page_ = 0;
  std::set<uint64_t> beyond_repair_;
  WallNs oldest_time_ = 0;          // no record that is kept is older
  std::optional<module::Gap> gap_;  // of the log's last restore, once it has been read
  Storage::Pin export_pin_;
  TimeNs export_until_ = 0;
};

inline Replica& as_log(replicas::Replica& replica) {
  return static_cast<Replica&>(replica);
}

}  // namespace aspen::eventlog
