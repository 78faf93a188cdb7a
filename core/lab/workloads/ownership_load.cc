#include "core/lab/workloads/ownership_load.h"

#include "core/module/scope_work.h"
#include "core/modules/daemon/services.h"
#include "core/modules/scope/scopes.h"

namespace aspen::lab {
namespace {

constexpr size_t kWatchedJobsMax = 40;

}  // namespace

rt::Task<Result<>> OwnershipLoad::host(rt::Cx& cx, Visit at) {
  if (at.dead()) co_return Result<>();
  auto& daemons = at.engine->modules().get<daemon::Daemons>();
  ASPEN_CO_TRY(const uint64_t registration, co_await daemons.register_kind(cx, kOwnedKind));
  while (!at.dead()) {
    ASPEN_CO_TRY(const auto batch, co_await daemons.next_work(cx, registration));
    if (at.dead() || batch.empty()) break;
    for (const daemon::Work& work : batch) {
      if (work.kind == daemon::WorkKind::process && work.event == daemon::EventKind::down)
        told_[work.source.substr(0, work.source.find('.'))].insert(work.position);
      daemons.answer(registration, work.id, "");
    }
  }
  co_return Result<>();
}

void OwnershipLoad::start_hosts() {
  for (Machine* machine : cluster_.machines()) {
    const auto known = hosts_.find(machine->index());
    if ((known != hosts_.end() && known->second == machine->incarnation()) ||
        !lab::visit(world_, cluster_, *machine, Random(0), kNever, "host",
                    std::bind_front(&OwnershipLoad::host, this)))
      continue;
    hosts_[machine->index()] = machine->incarnation();
    for (const char* kind : {kOwnedKind, kFamilyKind, kLinkedKind, kStageKind})
      lab::visit(world_, cluster_, *machine, Random(0), kNever, "worker",
                 [this, kind](rt::Cx& cx, Visit at) { return work_on(cx, at, kind); });
  }
}

void OwnershipLoad::visit(Random& random) {
  start_hosts();
  lab::visit(world_, cluster_, random, "owner", [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    if (at.dead() || stopped_) co_return Result<>();
    const uint64_t choice = at.random.below(10);
    if (choice > 5) co_return Result<>();
    co_return co_await (choice < 2 ? own_tree(cx, at) : choice < 3 ? link_jobs(cx, at) : check_order(cx, at));
  });
}

rt::Task<Result<>> OwnershipLoad::own_tree(rt::Cx& cx, Visit at) {
  auto& scopes = at.engine->modules().get<scope::Scopes>();
  module::SystemStore& store = *at.engine->modules().get<daemon::Daemons>().services().node.store;
  ASPEN_CO_TRY(const bool knows_descendants, co_await store.has_version(cx, kv::kClusterVersionDescendants));
  if (!knows_descendants || at.dead()) co_return Result<>();
  const std::string tree = fmt::format("{}/", ++last_number_);
  const bool has_deadline = at.random.chance(0.25);
  ASPEN_CO_TRY(
      const uint64_t root,
      co_await scopes.open(cx, {.lease = kOwnerLease, .deadline = has_deadline ? kOwnedDeadline : 0}));
  if (at.dead()) co_return Result<>();
  if (has_deadline) timed_leaves_.insert(tree);
  std::vector<uint64_t> opened{root};
  Result<> used = co_await fill(cx, at, root, tree, opened);
  if (at.dead() || has_deadline) co_return used;
  if (used) used = co_await cx.sleep(static_cast<DurationNs>(at.random.below(1500)) * kMillisecond);
  if (used && !at.dead() && at.random.chance(0.4)) {
    used = co_await scopes.finish(cx, root);
    if (used && !at.dead()) used = co_await check_gone(cx, at, tree);
  }
  for (const uint64_t scope : opened) {
    if (!at.dead()) scopes.close(scope);
  }
  co_return used;
}

rt::Task<Result<>> OwnershipLoad::fill(rt::Cx& cx, Visit& at, uint64_t scope, std::string path,
                                       std::vector<uint64_t>& opened) {
  const bool is_timed = !at.dead() && timed_leaves_.contains(path);
  for (uint64_t left = 1 + at.random.below(2); left > 0 && !at.dead(); --left)
    ASPEN_CO_CHECK(co_await add_item(cx, at, scope, path));
  for (int i = 0; i < 2 && opened.size() < 4 && !at.dead() && at.random.chance(0.7); ++i) {
    timed_leaves_.erase(path);
    const std::string inner_path = fmt::format("{}{}/", path, i);
    if (is_timed) timed_leaves_.insert(inner_path);
    ASPEN_CO_TRY(const uint64_t inner,
                 co_await at.engine->modules().get<scope::Scopes>().open_inner(cx, scope, {}));
    opened.push_back(inner);
    ASPEN_CO_CHECK(co_await fill(cx, at, inner, inner_path, opened));
  }
  co_return Result<>();
}

rt::Task<Result<>> OwnershipLoad::add_item(rt::Cx& cx, Visit& at, uint64_t scope, std::string path) {
  auto& scopes = at.engine->modules().get<scope::Scopes>();
  Item item{Sort::group, fmt::format("n{}", ++last_number_), std::move(path)};
  if (const uint64_t choice = at.random.below(10); choice < 4) {
    constexpr std::array kConducts{"stays", "slow", "parent", "grandparent"};
    ASPEN_CO_TRY(const jobs::Submitted job,
                 co_await scopes.submit(cx, scope, choice < 2 ? kOwnedKind : kFamilyKind,
                                        kConducts.at(choice), false, {.attempts_max = UINT32_MAX}));
    item = {Sort::job, job.id, item.scope};
  } else if (choice < 6) {
    item.sort = Sort::daemon;
    ASPEN_CO_CHECK(co_await scopes.spawn_with(cx, scope, kOwnedKind, item.name, {}));
  } else if (choice < 7) {
    ASPEN_CO_CHECK(co_await scopes.replica_group(cx, scope, kOwnedKind, item.name, 2, {}));
  } else {
    constexpr std::array kStrategies{"one_for_one", "one_for_all", "rest_for_one"};
    daemon::SupervisorOptions options{.strategy = kStrategies.at(at.random.below(3)), .restarts_max = 1000};
    std::vector<std::string> children{"a", "b", "c"}, kinds(3, kStageKind);
    for (int i = 0; i < 3; ++i) {
      constexpr std::array kConducts{"flaky", "flaky", "stays", "slow"};
      const std::string_view conduct = kConducts.at(at.random.below(kConducts.size()));
      const DurationNs timeout = conduct == "slow" && at.random.chance(0.5) ? 300 * kMillisecond : 0;
      options.settings.push_back(
          fmt::format("job=bytes shutdown_ns={} attempt_timeout_ns={}", module::kInnerTime, timeout));
      options.payloads.push_back(fmt::format("{} {} {} {}", conduct, item.name, options.strategy, i));
    }
    if (at.random.chance(0.5)) {
      children.emplace_back("d");
      kinds.emplace_back(kOwnedKind);
      options.settings.emplace_back();
      options.payloads.emplace_back();
    }
    ASPEN_CO_CHECK(co_await scopes.supervise(cx, scope, item.name, children, kinds, options));
  }
  item.made = item.seen_alive = world_.now();
  if (!at.dead()) items_.push_back(std::move(item));
  co_return Result<>();
}

// Jobs whose links are not all made end by their timeout.
rt::Task<Result<>> OwnershipLoad::link_jobs(rt::Cx& cx, Visit at) {
  module::ModuleSet& modules = at.engine->modules();
  auto& fleet = modules.get<daemon::Fleet>();
  const jobs::SubmitOptions options{.attempts_max = 1, .attempt_timeout = kLinkedTime};
  const std::vector<Bytes> payloads{"stays", "stays", "fails"};
  ASPEN_CO_TRY(const auto made,
               co_await modules.get<jobs::Jobs>().submit(kLinkedKind, payloads, false, options)(cx));
  for (size_t i = 0; i < made.size() && !at.dead(); ++i)
    ASPEN_CO_CHECK(co_await fleet.link(cx, made[i].id + ".job", made[(i + 1) % 3].id + ".job", false, 0, 0));
  if (at.dead()) co_return Result<>();
  linked_[made[0].id] = linked_[made[1].id] = world_.now();
  if (++monitors_ > kWatchedJobsMax) co_return Result<>();
  std::ignore = co_await modules.get<daemon::Daemons>().spawn_with(cx, kOwnedKind, kWatcherName, {});
  if (at.dead()) co_return Result<>();
  ASPEN_CO_CHECK(co_await fleet.monitor(cx, kWatcherName, made[2].id + ".job", 0, 0));
  if (!at.dead()) monitored_.insert(made[2].id);
  co_return Result<>();
}

}  // namespace aspen::lab
