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

Result<std::unique_ptr<kv::StateMachine>> open_machine(Home& home, const ReplicaOptions& options) {
  ASPEN_TRY(auto rows, home.open_state(options.cache_bytes));
  return kv::StateMachine::open(std::move(rows), &options.schema->extension());
}

// Whether the log has every entry, or names another member that holds the state.
Result<bool> has_second_source(raft::LogJournal& logs) {
  const std::optional<raft::PeerId> self = logs.peer(kStoreGroup);
  if (!self) return false;
  ASPEN_TRY(raft::Durable log, logs.load(kStoreGroup));
  if (log.snapshot.index == 0) return !log.entries.empty();
  for (const raft::EntryPtr& entry : log.entries) {
    if (entry->kind != raft::EntryKind::config) continue;
    ASPEN_TRY(log.snapshot.config, raft::decode_config(entry->data));
  }
  return std::ranges::any_of(log.snapshot.config.members, [&](const raft::Member& one) {
    return one.peer != *self && one.role == raft::MemberRole::voter;
  });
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
  const bool mends = replica->options_.mends;
  const auto may_mend = [&] { return mends && has_second_source(logs.writer().logs()).value_or(false); };
  auto opened = open_machine(home, replica->options_);
  if (!opened && opened.error().code == Code::CORRUPT && may_mend()) {
    log(LogLevel::error, "the state is set aside, and will be made again: {}", opened.error().message);
    ASPEN_CHECK(home.open_state_copy());
    ASPEN_CHECK(home.replace_state());
    opened = open_machine(home, replica->options_);
  }
  ASPEN_TRY(replica->own_machine_, std::move(opened));
  kv::StateMachine& machine = *replica->own_machine_;
  // The format version must be on disk before the log has commands that an older build would skip.
  if (machine.applied() == 0) ASPEN_CHECK(machine.flush());
  replica->options_.group.id = kStoreGroup;
  const raft::PeerId fresh = fresh_peer(platform.executor().env());
  Result<Group::Log> fitting = Group::open_log(logs.writer(), kStoreGroup, fresh, machine);
  if (!fitting && fitting.error().code == Code::CORRUPT && may_mend())
    fitting = Group::open_log(logs.writer(), kStoreGroup, fresh, machine, true);
  ASPEN_TRY(Group::Log log, std::move(fitting));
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
  scrubber_.emplace(group, *machine_, background());
  driver().survives_damage = std::bind_front(&Replica::survives, this);
  machine_->refuses_at_damage = [this] { return group_->is_alone() && !can_rebuild(); };
  if (own_group_ == nullptr)
    group.check_resignation = [this, &executor] { return scrubber_->vouch(executor.now()); };
  saved_compaction_ = machine_->compacted();
  refused_ = machine_->unrepeatable();
}

Replica::~Replica() {
  if (group_ == nullptr) return;
  driver().survives_damage = nullptr;
  group_->check_resignation = nullptr;
  machine_->refuses_at_damage = nullptr;
}

bool Replica::can_rebuild() const {
  return own_group_ != nullptr && group_->driver().core().first_index() == 1;
}

// A named store's replica is dropped and copied again (core/replicas), whether it stops or not.
bool Replica::survives(const Error& damage, bool halts) {
  const bool is_mended = own_group_ != nullptr ? options_.mends || scrubber_->damage() : !halts;
  const bool goes_on = group_->is_alone() ? !halts || can_rebuild() : is_mended;
  if (goes_on) scrubber_->note(damage);
  return goes_on;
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
  kept->usual.sample_bytes(applied, machine_->superseded_bytes(), now);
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
    if (*to <= compacted) to.reset();
  }
  // No backup or snapshot could be made with it.
  if (const uint64_t lost = scrubber_->losses().history_until;
      lost > compacted && !compacting_ && !can_rebuild()) {
    report_loss("the history up to revision {} is compacted, because a value in it is damaged", lost);
    to = std::max(to.value_or(0), lost);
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
  if (stepping_ || !group_->leads() || driver().replacing() || scrubber_->damage()) return;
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

// What was compacted gives its room back when that is saved. A quiet store would not be saved for long.
rt::Task<Result<>> Replica::save_compaction(rt::Cx& cx) {
  constexpr raft::Index kQuietEntries = 16;  // between two calls
  constexpr DurationNs kSavePause = 20 * kSecond;
  if (driver().replacing()) co_return Result<>();  // another thread writes the machine meanwhile
  const uint64_t compacted = machine_->compacted();
  const bool is_urgent = machine_->little_room(0) || scrubber_->damage();
  const bool is_quiet =
      machine_->applied() - std::exchange(applied_before_, machine_->applied()) <= kQuietEntries;
  if (compacted == saved_compaction_ || driver().halted()) co_return Result<>();
  if (!is_urgent && (!is_quiet || cx.now() < save_after_)) co_return Result<>();
  save_after_ = cx.after(kSavePause);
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
    if (!driver().replacing() && machine_->unrepeatable() > std::exchange(refused_, machine_->unrepeatable()))
      scrubber_->note({Code::CORRUPT, fmt::format("log entry {} has met damage, and was refused", refused_)});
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
