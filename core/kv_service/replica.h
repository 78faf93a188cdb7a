// A member's copy of the store: the group that carries it (group.h) and the applied state. On the leader it
// also keeps the history short, the indexes growing and the quotas counted.
//
// Thread safety: none; the engine thread.
#pragma once

#include <memory>

#include "core/group/group.h"
#include "core/group/log_host.h"
#include "core/group/platform.h"
#include "core/kv/compaction_policy.h"
#include "core/kv/history_holds.h"
#include "core/kv/state_machine.h"
#include "core/kv_service/cluster_version.h"
#include "core/kv_service/replica_leases.h"
#include "core/kv_service/scrubber.h"
#include "core/module/schema.h"

namespace aspen::node {

struct ReplicaOptions {
  GroupOptions group;      // its id is the store's
  size_t cache_bytes = 0;  // as NodeOptions::cache_bytes
  bool member_reads = false;
  kv::CompactionPolicy::Options history = {};
  const module::Schema* schema = nullptr;
  uint64_t object_capacity_bytes = 0;  // as NodeOptions'
  bool mends = false;                  // of the default store: it does not stop when it meets damage
};

class Replica {
 public:
  // Opens or creates its log, and the state in `home`. What it is given outlives it, and `region` is closed
  // before it goes. Blocks on the disk.
  static Result<std::unique_ptr<Replica>> open(Platform& platform, rt::Region& region, Home& home,
                                               GroupLinks& links, LogHost& logs, ReplicaOptions options);
  // Of a named store, whose group and machine are in Groups. They and the lanes outlive it, and the lanes
  // finish their work before the machine goes.
  struct Lanes {
    std::shared_ptr<rt::Lane> background;
    std::shared_ptr<rt::Lane> reads;
    std::shared_ptr<rt::Lane> prefetch;
    std::shared_ptr<raft::ApplyPool> apply;
    static Lanes open(Platform& platform);
  };
  static std::unique_ptr<Replica> over(rt::Executor& executor, Group& group, GroupLinks& links, Lanes lanes,
                                       const Home& home, ReplicaOptions options);

  ~Replica();

  // The leader's housekeeping; runs until cancelled.
  rt::Task<Result<>> keep(rt::Cx& cx);

  struct ReadOptions {
    bool lease = false;  // the leader's lease will do
    bool here = false;   // at this member, whoever leads; as ReplicaOptions::member_reads
  };
  // Calls back when the state may be read, linearizably. Errors: as raft::Driver::read.
  void read(ReadOptions options, raft::Driver::ReadReady ready);
  // As kv::HistoryHolds::hold; 0 stands for the newest revision. Errors: NOT_LEADER.
  Result<> hold_history(uint64_t revision, TimeNs now);
  // Whether the command, if it is proposed now, should say that it forgets.
  bool forgets(const kv::Command& command) const;
  // Adds the cause to a COMPACTED, if it may be a disk.
  void explain_compaction(Error& error) const;

  // Likewise, its Command::objects_bytes_max. Errors: as ClusterVersion::require.
  Result<uint64_t> objects_bytes_max(const kv::Command& command);
  // As kv::Quotas::over. It may be stale.
  std::vector<kv::Quota> quotas_over(BytesView name) {
    return driver().replacing() ? std::vector<kv::Quota>() : machine_->quotas_over(name);
  }

  uint64_t object_capacity_bytes() const { return options_.object_capacity_bytes; }
  const module::Schema& schema() const { return *options_.schema; }
  Group& group() { return *group_; }
  raft::Driver& driver() { return group_->driver(); }
  kv::StateMachine& machine() { return *machine_; }
  ReplicaLeases& leases(kv::Keyspace keyspace) { return *leases_[keyspace]; }
  Scrubber& scrubber() { return *scrubber_; }
  // The default store's log has every entry, so the state can be made again from it.
  bool can_rebuild() const;
  ClusterVersion& version() { return *version_; }
  rt::Lane& background() { return *lanes_.background; }
  // For reads that miss the cache. Applying has another lane, so that it never waits for them.
  rt::Lane& read_lane() { return *lanes_.reads; }

 private:
  Replica(Lanes lanes, const Home& home, ReplicaOptions options);
  void attach(rt::Executor& executor, Group& group, GroupLinks& links);
  bool survives(const Error& damage, bool halts);
  void keep_history(TimeNs now);
  rt::Task<Result<>> save_compaction(rt::Cx& cx);
  void take_steps();

  ReplicaOptions options_;
  // Destroyed in reverse: the lane finishes what it runs while everything it uses is still there.
  std::unique_ptr<kv::StateMachine> own_machine_;  // of the default store, as own_group_
  kv::StateMachine* machine_ = nullptr;
  Lanes lanes_;
  // While this member leads.
  struct History {
    kv::CompactionPolicy usual;
    kv::CompactionPolicy with_little_room;
    raft::Term term = 0;
    bool ignores_holds = false;  // in the lab
    kv::HistoryHolds holds = {};
  };
  // Null unless this member leads.
  History* history(TimeNs now);
  std::optional<History> history_;
  bool compacting_ = false;  // one was proposed and is not answered yet
  bool history_is_short_ = false;
  uint64_t saved_compaction_ = 0;
  TimeNs save_after_ = 0;
  raft::Index applied_before_ = 0;  // the last look at that
  raft::Index refused_ = 0;         // as the scrubber was told
  bool stepping_ = false;           // likewise a step of an index or a quota
  uint64_t objects_bytes_ = 0;
  raft::Index objects_bytes_at_ = 0;
  std::unique_ptr<Group> own_group_;
  Group* group_ = nullptr;
  kv::PerKeyspace<std::optional<ReplicaLeases>> leases_;
  std::optional<ClusterVersion> version_;
  std::optional<Scrubber> scrubber_;
};

}  // namespace aspen::node
