#include "core/kv_service/replica.h"

#include <sched.h>

#include "core/base/buggify.h"
#include "core/base/limit_settings.h"
#include "core/base/log.h"
#include "core/base/loss.h"
#include "core/base/mutant.h"
#include "core/group/protocol.h"
#include "core/module/steps/limits.h"
#include "core/module/steps/step.h"
#include "core/rt/blocking.h"

namespace aspen::node {
namespace {

std::shared_ptr<raft::ApplyPool> apply_pool_of(Platform& platform) {
  constexpr int kApplyingThreadsMax = 8;  // with the engine thread
  if (auto shared = platform.apply_pool.lock()) return shared;
  cpu_set_t cpus{};
  if (platform.loop() != nullptr) sched_getaffinity(0, sizeof cpus, &cpus);
  const auto workers = static_cast<size_t>(std::clamp(CPU_COUNT(&cpus), 1, kApplyingThreadsMax) - 1);
  auto threads = workers > 0 ? std::make_unique<rt::BlockingPool>(*platform.loop(), workers) : nullptr;
  const auto pool = std::make_shared<raft::ApplyPool>(platform.executor(), std::move(threads), workers);
  platform.apply_pool = pool;
  return pool;
}

// Whether the history has to give way.
bool is_too_little(std::optional<uint64_t> room) {
  constexpr uint64_t kHistoryFreeMib = 1024;
  return room && *room <= limit_setting(LimitSetting::history_free_mib, kHistoryFreeMib) << 20U;
}

}  // namespace

Replica::Lanes Replica::Lanes::open(Platform& platform) {
  return {platform.open_lane(LaneUse::background), platform.open_lane(LaneUse::background),
          platform.open_lane(LaneUse::background), apply_pool_of(platform)};
}

Replica::Replica(Lanes lanes, const Home& home, ReplicaOptions options)
    : options_(std::move(options)), lanes_(std::move(lanes)) {
  if (options_.object_capacity_bytes == 0)
    options_.object_capacity_bytes =
        home.disk_bytes() != 0 ? home.disk_bytes() / 2 : coord::kAllObjectsBytesMax;
}

Result<std::unique_ptr<Replica>> Replica::open(Platform& platform, rt::Region& region, Home& home,
                                               GroupLinks& links, LogHost& logs, ReplicaOptions options) {
  std::unique_ptr<Replica> replica(new Replica(Lanes::open(platform), home, std::move(options)));
  ASPEN_TRY(auto state_db, home.open_state(replica->options_.cache_bytes));
  ASPEN_TRY(replica->own_machine_,
            kv::StateMachine::open(std::move(state_db), &replica->schema().extension()));
  kv::StateMachine& machine = *replica->own_machine_;
  // The format version must be on disk before the log has commands that an older build would skip.
  if (machine.applied() == 0) ASPEN_CHECK(machine.flush());
  replica->options_.group.id = kStoreGroup;
  const raft::PeerId fresh = fresh_peer(platform.executor().env());
  ASPEN_TRY(Group::Log log, Group::open_log(logs.writer(), kStoreGroup, fresh, machine));
  const Group::Ground ground{platform.executor(), region, replica->background(), links};
  replica->own_group_ = std::make_unique<Group>(ground, machine, replica->options_.group, std::move(log));
  replica->attach(platform.executor(), *replica->own_group_, links);
  return replica;
}

std::unique_ptr<Replica> Replica::over(rt::Executor& executor, Group& group, GroupLinks& links, Lanes lanes,
                                       const Home& home, ReplicaOptions options) {
  std::unique_ptr<Replica> replica(new Replica(std::move(lanes), home, std::move(options)));
  replica->attach(executor, group, links);
  return replica;
}

void Replica::attach(rt::Executor& executor, Group& group, GroupLinks& links) {
  group_ = &group;
  machine_ = &static_cast<kv::StateMachine&>(group.machine());
  driver().prefetch_on(*lanes_.prefetch);
  driver().apply_in(lanes_.apply);
  for (kv::Keyspace keyspace : kv::kKeyspaces) {
    leases_[keyspace].emplace(
        executor, driver(), *machine_, keyspace,
        [this](const kv::Command& command) { return forgets(command); },
        [this] { return version_->require(kv::kClusterVersionAgeing).has_value(); });
  }
  version_.emplace(group, links, *machine_);
}

void Replica::read(ReadOptions options, raft::Driver::ReadReady ready) {
  raft::ReadKind kind = options.lease ? raft::ReadKind::lease : raft::ReadKind::index;
  bool leads = group_->leads();
  if (!leads && (options.here || options_.member_reads)) kind = raft::ReadKind::member;
  driver().read(kind, std::move(ready));
}

bool Replica::forgets(const kv::Command& command) const {
  if (!kv::may_forget(command)) return false;
  if (ASPEN_BUGGIFY("node-erasing-forgets")) return true;
  // Who wants to keep all can until nothing else helps.
  const std::optional<uint64_t> room = group_->driver().little_room();
  return room && (*room == 0 || (is_too_little(room) && !options_.history.keeps_all()));
}

void Replica::explain_compaction(Error& error) const {
  const raft::Driver& driver = group_->driver();
  if (error.code == Code::COMPACTED &&
      (is_too_little(driver.little_room()) || is_too_little(driver.core().followers_room(-1))))
    error.message += " (history is short, because a member is low on disk space)";
}

Replica::History* Replica::history(TimeNs now) {
  constexpr kv::CompactionPolicy::Options kWithLittleRoom = {.keep_time = 10 * kSecond, .revisions_min = 2};
  constexpr raft::Term kFirstLeadersTerm = 1;
  if (!group_->leads() || driver().replacing()) {
    history_.reset();
    return nullptr;
  }
  if (!history_) {
    const bool little = ASPEN_BUGGIFY("node-history-short");
    const kv::CompactionPolicy::Options usual =
        little ? kv::CompactionPolicy::Options{.keep_revisions = 1} : options_.history;
    history_.emplace(kv::CompactionPolicy(usual),
                     kv::CompactionPolicy(usual.keeps_all() ? usual : kWithLittleRoom), kFirstLeadersTerm,
                     little);
  }
  // Earlier leaders' holds are unknown. Only tests keep history by revisions alone, and they do not wait.
  const raft::Term term = driver().core().term();
  if (term > std::exchange(history_->term, term) && options_.history.keep_time != 0 &&
      !ASPEN_MUTANT("node-new-leader-forgets-holds"))
    history_->holds.hold(0, now);
  return &*history_;
}

Result<> Replica::hold_history(uint64_t revision, TimeNs now) {
  History* kept = history(now);
  if (kept == nullptr) return fail(Code::NOT_LEADER, "this member is not the leader");
  kept->holds.hold(revision != 0 ? revision : machine_->applied(), now);
  return {};
}

// The leader lets go of what is older than the options say, unless a branch holds it. With little room on the
// disks it keeps only the last seconds, which reads and transactions under way need.
void Replica::keep_history(TimeNs now) {
  History* kept = history(now);
  if (kept == nullptr) return;
  const uint64_t applied = machine_->applied();
  const uint64_t compacted = machine_->compacted();
  kept->usual.sample(applied, now);
  kept->with_little_room.sample(applied, now);
  kept->holds.sample(applied, now);
  std::optional<uint64_t> to = kept->usual.due(applied, compacted, now);
  const bool low = is_too_little(driver().little_room());
  // Without patience, also a follower counts that the majority does not need.
  const bool some_disk_is_low = low || is_too_little(driver().core().followers_room(/*patience=*/-1));
  // That follower may need a snapshot beside its old state, which would not fit this disk either.
  const bool too_large_to_copy = some_disk_is_low && machine_->little_room(machine_->store().stored_bytes());
  if (!to && (low || too_large_to_copy)) {
    to = kept->with_little_room.due(applied, compacted, now);
    if (to && !std::exchange(history_is_short_, true))
      report_loss("a member is low on disk space, so a store keeps only 10 s of history; free some space");
  }
  if (!some_disk_is_low) history_is_short_ = false;
  if (to && !kept->ignores_holds && (!some_disk_is_low || ASPEN_MUTANT("node-branch-holds-a-full-disk"))) {
    to = std::min(*to, kept->holds.compactable(applied, now));
    if (*to <= compacted) return;
  }
  if (!to || compacting_) return;
  compacting_ = true;
  kv::Command command{.kind = kv::Command::Kind::compact, .revision = *to};
  driver().propose(
      kv::encode(command), [this](const Result<Bytes>&) { compacting_ = false; },
      raft::Driver::Adds::nothing);
}

Result<uint64_t> Replica::objects_bytes_max(const kv::Command& command) {
  constexpr uint64_t kInFlightBytes = uint64_t{256} << 20;  // that earlier proposals may still add
  constexpr uint64_t kCrowdedCapacityMin = uint64_t{2} << 30;
  if (kv::version_needed(command) < kv::kClusterVersionSteps || kv::steps_of(command.transaction).empty() ||
      driver().replacing())
    return 0;
  if (objects_bytes_at_ != machine_->applied()) {
    ASPEN_TRY(const kv::GetReply row,
              machine_->get({.key = coord::stored_bytes_key()}, kv::Keyspace::system));
    objects_bytes_ = row.record ? coord::from_sortable(row.record->value) : 0;
    objects_bytes_at_ = row.revision;
  }
  // A sole member raises the version only on demand, and the older limits on finished jobs are near.
  if (objects_bytes_ >= kInFlightBytes) (void)version_->require(kv::kClusterVersionAgeing);
  uint64_t capacity = options_.object_capacity_bytes;
  // Jobs keep their results by this figure, so it must not promise room that other data has taken.
  if (const std::optional<uint64_t> room = driver().little_room())
    capacity = std::min(capacity, std::max(objects_bytes_ + *room + kInFlightBytes, kCrowdedCapacityMin));
  if (objects_bytes_ + kInFlightBytes < std::min(capacity / 2, coord::kAllObjectsBytesMax)) return 0;
  const Result<> supported = version_->require(kv::kClusterVersionTeams);
  if (!supported && supported.error().code == Code::UNSUPPORTED) return 0;
  ASPEN_CHECK(supported);
  return capacity;
}

// The leader has quotas counted, indexes built, and dropped ones erased, a step after the other: as soon as
// one is done the next is proposed, so that the rest of the log gets its turn in between.
void Replica::take_steps() {
  if (stepping_ || !group_->leads() || driver().replacing()) return;
  kv::Command step{.kind = kv::Command::Kind::quota_step,
                   .rows_max = ASPEN_BUGGIFY("node-step-small") ? 1u : 0u};
  if (!machine_->counting_quotas()) {
    if (machine_->indexes().working(machine_->cluster_version()) == nullptr) return;
    step.kind = kv::Command::Kind::index_step;
  }
  stepping_ = true;
  driver().propose(kv::encode(step), [this](const Result<Bytes>& reply) {
    stepping_ = false;
    if (reply) take_steps();
  });
}

// What was compacted gives its room back when that is saved. With little room it does not wait for others.
rt::Task<Result<>> Replica::save_compaction(rt::Cx& cx) {
  if (driver().replacing()) co_return Result<>();  // another thread writes the machine meanwhile
  const uint64_t compacted = machine_->compacted();
  if (compacted == saved_compaction_ || !machine_->little_room(0)) co_return Result<>();
  auto saved = co_await background().run(cx, [machine = machine_] { return machine->flush(); });
  if (saved) saved_compaction_ = compacted;
  co_return cx.checkpoint();
}

rt::Task<Result<>> Replica::keep(rt::Cx& cx) {
  const bool is_default = own_group_ != nullptr;  // Groups keeps the others' groups
  const int step = is_default ? 1 : 4;
  for (int round = 0;; round += step) {
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), step * kHousekeepingPeriod)));
    if (is_default) group_->keep(cx.now());
    version_->keep();
    take_steps();
    if (round % 8 != 0) continue;
    keep_history(cx.now());
    ASPEN_CO_CHECK(co_await save_compaction(cx));
    if (is_default) group_->transport().connect_members();
    if (group_->leads() && ASPEN_BUGGIFY("node-leader-hands-over")) {
      (void)driver().transfer_leadership(raft::kNobody);
    }
  }
}

}  // namespace aspen::node
