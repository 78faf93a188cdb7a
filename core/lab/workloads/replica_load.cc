#include "core/lab/workloads/replica_load.h"

#include <fmt/ranges.h>

#include <ranges>

#include "core/lab/operations/part.h"
#include "core/modules/copies/copies.h"
#include "core/modules/monitor/monitor.h"
#include "core/modules/placement/placement.h"
#include "core/modules/stores/stores.h"

namespace aspen::lab {
namespace {

constexpr const char* kMovedStore = "moved";
constexpr size_t kDoomedMax = 2;
constexpr DurationNs kOperatorPatience = 5 * kSecond;

rt::Task<Result<>> require_health(rt::Cx& cx, Visit at) {
  ASPEN_CO_TRY(const monitor::Health health, co_await operations::module_at<monitor::Monitor>(at).health(cx));
  if (health.state == monitor::HealthState::healthy) co_return Result<>();
  co_return fail(Code::UNAVAILABLE, "{}", fmt::to_string(fmt::join(health.problems, "; ")));
}

}  // namespace

void ReplicaLoad::begin(DurationNs time, const VisitBody& body) {
  const auto token = std::make_shared<bool>();
  busy_ = token;
  outcome_ = fail(Code::UNAVAILABLE, "the operator's member is down");
  lab::visit(world_, cluster_, cluster_.member(0), random_, time, "operator",
             [this, token, body](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
               const Result<> outcome = co_await body(cx, at);
               if (!at.dead()) outcome_ = outcome;
               co_return Result<>();
             });
}

bool ReplicaLoad::insist(const char* what, const VisitBody& body) {
  constexpr int kAttemptsMax = 60;
  for (int attempt = 0; attempt < kAttemptsMax && !world_.violation(); ++attempt) {
    begin(kOperatorPatience, body);
    if (world_.run_until([this] { return busy_.expired(); }, 2 * kOperatorPatience) && outcome_) return true;
    world_.run_for(kSecond / 2);
  }
  world_.violate("replicas",
                 fmt::format("cannot {}: {}", what, outcome_ ? "" : outcome_.error().to_string()));
  return false;
}

node::Group* ReplicaLoad::leader() {
  for (Machine* machine : cluster_.machines()) {
    if (machine->engine() == nullptr) continue;
    for (const node::Group* group : machine->engine()->groups()->all()) {
      if (group->leads()) return machine->engine()->groups()->find(group->id());
    }
  }
  return nullptr;
}

void ReplicaLoad::start() {
  for (Machine* machine : cluster_.machines()) ids_.push_back(machine->engine()->id());
  const auto create = [](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await operations::module_at<stores::Stores>(at).create(cx, kMovedStore, 3));
    co_return Result<>();
  };
  const auto write = [](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    ASPEN_CO_TRY(const node::StoreClient store, co_await operations::open_store(cx, at, kMovedStore));
    ASPEN_CO_CHECK(co_await store.router->write(cx, {.transaction = {.then = {{.key = "key"}}}}));
    co_return Result<>();
  };
  if (!insist("create the store", create) || !insist("become healthy", require_health)) return;
  cluster_.crash(1 + random_.below(ids_.size() - 1), DiskCrash::power_cut);  // it may miss the write
  if (!insist("write", write)) return;
  observer_ = std::make_shared<ReplicaObserver>(world_, *leader(), ids_);
  for (Machine* machine : cluster_.machines()) follow(*machine);
  observer_->note("acknowledged", ids_[0]);
}

// Some leaders lose their power before others hear of their change.
void ReplicaLoad::follow(Machine& machine) {
  observer_->observe(machine);
  machine.after_turn = [this, &machine, observer = std::weak_ptr(observer_), others = machine.after_turn] {
    others();
    if (observer.expired() || !observer_->observe(machine) || stopped_ || !random_.chance(0.1)) return;
    world_.events().after(0, [this, &machine] {
      if (const auto member = cluster_.index_of(machine)) cluster_.crash(*member, DiskCrash::power_cut);
    });
  };
}

void ReplicaLoad::visit(Random& random) {
  if (!observer_ || !busy_.expired()) return;
  const uint64_t what = random.below(10);
  if (what < 3) return move();
  if (what < 5) {
    const size_t member = 1 + random.below(ids_.size() - 1);
    if (doomed_.size() < kDoomedMax) doomed_.insert(member);
    if (doomed_.contains(member)) begin(random.exponential(kOperatorPatience), removal(member));
    return;
  }
  begin(kSecond, [this, before = observer_->committed()](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await require_health(cx, at));
    if (!at.dead() && observer_->committed() == before) world_.events().after(0, [this] { harm(); });
    co_return Result<>();
  });
}

void ReplicaLoad::place(const std::vector<NodeId>& members) {
  placement::MoveOptions pins;
  for (const NodeId& member : members) pins.to.push_back(member.to_string());
  begin(kOperatorPatience, [pins](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    auto& placement = operations::module_at<placement::Placement>(at);
    // The pins come first if they fit, so that the right replicas stay.
    (void)co_await placement.move(cx, "store", kMovedStore, pins);
    ASPEN_CO_CHECK(co_await operations::module_at<stores::Stores>(at).set_replicas(
        cx, kMovedStore, static_cast<uint32_t>(pins.to.size())));
    ASPEN_CO_CHECK(co_await placement.move(cx, "store", kMovedStore, pins));
    co_return Result<>();
  });
}

// A group of two would need a recovery if its damaged replica restarted.
void ReplicaLoad::move() {
  const size_t count = observer_->has_rot() || random_.chance(0.6) ? 3 : 1 + random_.below(4);
  std::set<NodeId> members;
  while (members.size() < count) {
    if (const size_t member = random_.below(ids_.size()); !doomed_.contains(member))
      members.insert(ids_[member]);
  }
  place({members.begin(), members.end()});
}

VisitBody ReplicaLoad::removal(size_t member) {
  cluster_.expect_removal(member);
  return [id = ids_[member]](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await operations::module_at<copies::Copies>(at).remove_member(cx, id, false));
    co_return Result<>();
  };
}

void ReplicaLoad::harm() {
  const std::vector<raft::Member>& replicas = observer_->committed().members;
  const auto votes = [](const raft::Member& one) { return one.role == raft::MemberRole::voter; };
  if (stopped_ || !observer_->is_at_rest() || replicas.size() < 3 || !std::ranges::all_of(replicas, votes))
    return;
  const NodeId id = replicas[random_.below(replicas.size())].node;
  const auto member = static_cast<size_t>(std::ranges::find(ids_, id) - ids_.begin());
  if (!cluster_.is_data_member(member)) return;
  Machine& machine = cluster_.member(member);
  if (random_.chance(0.5)) {
    const auto stored = [](const auto& file) {
      return file.first.starts_with(ReplicaObserver::kFolder) ? file.second.synced : 0;
    };
    machine.disk().flip_bit(std::ranges::max_element(machine.disk().files(), {}, stored)->first);
    observer_->observe_disk(machine, id);
    if (random_.chance(0.5)) place({id});
    return;
  }
  cluster_.crash(member, DiskCrash::power_cut);
  if (doomed_.size() < kDoomedMax && random_.chance(0.4)) {
    cluster_.keep_off(member, true);
    doomed_.insert(member);
    observer_->note("destroyed", id);
    return begin(2 * kOperatorPatience, removal(member));
  }
  machine.wipe();
  if (random_.chance(0.5)) ASPEN_ASSERT(machine.disk().look()->remove(ReplicaObserver::kFolder));
  machine.disk().crash(DiskCrash::process_kill);
  observer_->note("wiped", id);
}

void ReplicaLoad::stop() {
  stopped_ = true;
  cluster_.heal();
  world_.run_until([this] { return busy_.expired(); }, 20 * kOperatorPatience);
  for (const size_t member : doomed_) insist("remove a member", removal(member));
  for (const size_t member : std::views::reverse(doomed_)) cluster_.retire(member);
}

void ReplicaLoad::finish() {
  insist("read the store's key", [](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    ASPEN_CO_TRY(const node::StoreClient store, co_await operations::open_store(cx, at, kMovedStore));
    ASPEN_CO_TRY(const kv::GetReply reply, co_await store.router->get(cx, {.key = "key"}));
    co_return reply.record ? Result<>() : fail(Code::NOT_FOUND, "it is gone");
  });
}

}  // namespace aspen::lab
