// The oracles of OwnershipLoad.
#include <sstream>

#include "core/lab/workloads/ownership_load.h"
#include "core/module/scope_work.h"
#include "core/modules/daemon/services.h"
#include "core/modules/jobs/board/rows.h"
#include "core/modules/scope/scopes.h"

namespace aspen::lab {
namespace {

constexpr DurationNs kOwnersQuietTime = 6 * kSecond;  // longer than any visit
constexpr DurationNs kOwnersRecoveryTime = 100 * kSecond;

struct StageRun {
  const jobs::Info* job;
  int child = 0;
};

rt::Task<Result<std::vector<jobs::Info>>> all_jobs_of(rt::Cx& cx, Visit at, const char* kind) {
  std::vector<jobs::Info> all;
  while (!at.dead()) {
    auto& jobs = at.engine->modules().get<jobs::Jobs>();
    ASPEN_CO_TRY(const auto page, co_await jobs.list(cx, kind, "", all.empty() ? "" : all.back().id));
    if (page.empty()) break;
    for (const jobs::Info& listed : page) {
      if (listed.finished_ms == 0) co_return fail(Code::INTERNAL, "job {} is {}", listed.id, listed.state);
      if (at.dead()) break;
      ASPEN_CO_TRY(all.emplace_back(), co_await jobs.info(cx, listed.id));
    }
  }
  co_return all;
}

// `runs` are in the order of their submission.
std::string find_wrong_restart(const std::string& strategy, const std::vector<StageRun>& runs) {
  for (size_t i = 0; i < runs.size(); ++i) {
    const auto [job, child] = runs[i];
    const auto next =
        std::ranges::find(runs.begin() + static_cast<ptrdiff_t>(i) + 1, runs.end(), child, &StageRun::child);
    if (next == runs.end()) continue;
    if (next->job->submitted_ms < job->finished_ms) return job->id + " overlaps " + next->job->id;
    const auto is_cause = [&](const StageRun& other) {
      return other.job->state == "failed" && other.child < child &&
             other.job->finished_ms <= job->finished_ms;
    };
    if (job->state == "cancelled" &&
        (strategy == "one_for_one" || (strategy == "rest_for_one" && std::ranges::none_of(runs, is_cause))))
      return job->id + " was restarted without a cause";
    for (const StageRun& other : runs) {
      const bool restarts_too =
          strategy == "one_for_all" || (strategy == "rest_for_one" && other.child > child);
      if (restarts_too && job->state == "failed" && other.job->submitted_ms < job->finished_ms &&
          other.job->finished_ms > next->job->submitted_ms)
        return fmt::format("{} went on while {} was restarted", other.job->id, job->id);
    }
  }
  return {};
}

}  // namespace

rt::Task<Result<bool>> OwnershipLoad::is_alive(rt::Cx& cx, Visit at, Item item) {
  if (at.dead()) co_return fail(Code::SHUTDOWN, "the node is gone");
  module::ModuleSet& modules = at.engine->modules();
  if (item.sort == Sort::job) {
    ASPEN_CO_TRY(const jobs::Info job, co_await modules.get<jobs::Jobs>().info(cx, item.name));
    co_return job.finished_ms == 0;
  }
  if (item.sort == Sort::daemon) {
    ASPEN_CO_TRY(const daemon::Stored stored,
                 co_await modules.get<daemon::Daemons>().services().storage(item.name).read(cx));
    co_return stored.exists();
  }
  const Result<daemon::GroupInfo> found = co_await modules.get<daemon::Fleet>().group(cx, item.name, 0);
  if (!found && found.error().code != Code::NOT_FOUND) co_return std::unexpected(found.error());
  co_return found.has_value();
}

rt::Task<Result<std::string>> OwnershipLoad::find_remains(rt::Cx& cx, Visit at, Item item) {
  for (;; item.name = children_.at(item.name)) {
    ASPEN_CO_TRY(const bool lives, co_await is_alive(cx, at, item));
    if (lives) co_return item.name;
    ASPEN_CO_TRY(const bool runs, co_await has_handler(cx, at, item.name));
    if (runs) co_return "the handler of " + item.name;
    if (at.dead() || !children_.contains(item.name)) co_return std::string();
  }
}

// In the cluster's time, in which both the deadline and the owner's lease end.
rt::Task<Result<>> OwnershipLoad::check_deadlines(rt::Cx& cx, Visit at) {
  for (const Item& item : at.dead() ? std::vector<Item>() : items_) {
    if (at.dead() || !item.name.starts_with(kOwnedKind) || !timed_leaves_.contains(item.scope)) continue;
    ASPEN_CO_TRY(const jobs::Info job, co_await at.engine->modules().get<jobs::Jobs>().info(cx, item.name));
    if (!at.dead() && job.finished_ms - job.submitted_ms > (kOwnedDeadline / kMillisecond) + 1 &&
        !job.error.contains("deadline"))
      world_.violate("a deadline needs no owner", item.name + " says: " + job.error);
  }
  co_return Result<>();
}

// An inner item counts if it was made while the outer one was known to be alive.
rt::Task<Result<>> OwnershipLoad::check_order(rt::Cx& cx, Visit at) {
  for (size_t i = 0; !at.dead() && i < items_.size(); ++i) {
    const Item outer = items_[i];
    if (outer.has_ended) continue;
    const TimeNs asked = world_.now();
    ASPEN_CO_TRY(const bool lives, co_await is_alive(cx, at, outer));
    if (at.dead()) break;
    if (lives) items_[i].seen_alive = std::max(items_[i].seen_alive, asked);
    items_[i].has_ended = !lives;
    for (size_t j = 0;
         !lives && !at.dead() && j < items_.size() && world_.now() < outer.made + module::kInnerTime; ++j) {
      const Item inner = items_[j];
      const bool is_first = inner.scope == outer.scope ? inner.sort == Sort::job && outer.sort != Sort::job
                                                       : inner.scope.starts_with(outer.scope);
      if (!is_first || inner.made > outer.seen_alive) continue;
      ASPEN_CO_TRY(const std::string remains, co_await find_remains(cx, at, inner));
      if (!remains.empty() && !at.dead())
        world_.violate("inner work ends first",
                       fmt::format("{} in {}, seen at {}, has ended before {} in {}, made at {}", outer.name,
                                   outer.scope, outer.seen_alive, remains, inner.scope, inner.made));
    }
  }
  co_return Result<>();
}

rt::Task<Result<>> OwnershipLoad::check_gone(rt::Cx& cx, Visit at, std::string tree) {
  for (size_t i = 0; !at.dead() && i < items_.size(); ++i) {
    const Item item = items_[i];
    if (!item.scope.starts_with(tree)) continue;
    ASPEN_CO_TRY(const std::string remains, co_await find_remains(cx, at, item));
    if (!remains.empty() && !at.dead())
      world_.violate("nothing outlives its owner", remains + " is left after finish");
  }
  co_return Result<>();
}

void OwnershipLoad::check_restarts(const std::vector<jobs::Info>& all) {
  std::map<std::pair<std::string, std::string>, std::vector<StageRun>> supervisors;
  for (const jobs::Info& job : all) {
    std::string conduct, supervisor, strategy;
    StageRun run{&job};
    std::istringstream(job.payload) >> conduct >> supervisor >> strategy >> run.child;
    supervisors[{supervisor, strategy}].push_back(run);
  }
  for (const auto& [supervisor, runs] : supervisors) {
    if (const std::string wrong = find_wrong_restart(supervisor.second, runs); !wrong.empty())
      world_.violate("restarts follow the model",
                     fmt::format("{} ({}): {}", supervisor.first, supervisor.second, wrong));
  }
}

rt::Task<Result<>> OwnershipLoad::audit(rt::Cx& cx, Visit at) {
  module::ModuleSet& modules = at.engine->modules();
  ASPEN_CO_CHECK(co_await check_order(cx, at));
  // In the world's time, because a wrong clock moves the times in a job's row.
  for (const auto& [id, since] : std::map(linked_)) {
    if (at.dead() || world_.now() - since < kLinkedTime * 3 / 4) continue;
    ASPEN_CO_TRY(const jobs::Info job, co_await modules.get<jobs::Jobs>().info(cx, id));
    if (job.finished_ms == 0) world_.violate("links end", id + " has outlived its link");
  }
  if (at.dead()) co_return Result<>();
  ASPEN_CO_TRY(const auto daemons, co_await modules.get<daemon::Daemons>().list(cx, ""));
  for (const auto& one : daemons) {
    if (one.name != kWatcherName) co_return fail(Code::INTERNAL, "daemon {} is left", one.name);
  }
  ASPEN_CO_TRY(const auto groups, co_await modules.get<daemon::Fleet>().groups(cx, ""));
  if (!groups.empty()) co_return fail(Code::INTERNAL, "group {} is left", groups[0].name);
  module::SystemStore& store = *modules.get<daemon::Daemons>().services().node.store;
  for (const module::Area area : {module::kScopeWorkArea, daemon::kJobTieArea, module::Area::daemon_group}) {
    const module::Span span = module::Span::prefix(area, {});
    ASPEN_CO_TRY(const kv::RangeReply rows,
                 co_await module::read_span(cx, store, {span.start + '\0', span.end}));
    if (!rows.entries.empty()) co_return fail(Code::INTERNAL, "the row {:?} is left", rows.entries[0].key);
  }
  for (const char* kind : {kOwnedKind, kFamilyKind, kStageKind}) {
    const Bytes holds = jobs::board::row_key(kind, jobs::board::Table::holds);
    ASPEN_CO_TRY(const kv::RangeReply rows,
                 co_await module::read_span(cx, store, {holds, prefix_end(holds)}));
    if (!rows.entries.empty()) co_return fail(Code::INTERNAL, "a job of the kind {} is still held", kind);
  }
  for (const char* kind : {kOwnedKind, kFamilyKind}) ASPEN_CO_CHECK(co_await all_jobs_of(cx, at, kind));
  ASPEN_CO_CHECK(co_await check_deadlines(cx, at));
  ASPEN_CO_TRY(const auto linked, co_await all_jobs_of(cx, at, kLinkedKind));
  for (const jobs::Info& job : linked) {
    if (linked_.contains(job.id) && job.state == "cancelled" &&
        !job.error.starts_with("it was cancelled, because of its link"))
      world_.violate("links end", job.id + " says: " + job.error);
  }
  for (const std::string& job : monitored_) {
    if (told_[job].empty()) co_return fail(Code::INTERNAL, "the exit of {} is not told", job);
    if (told_[job].size() > 1) world_.violate("each exit is told once", job + " is told again");
  }
  ASPEN_CO_TRY(const auto stages, co_await all_jobs_of(cx, at, kStageKind));
  check_restarts(stages);
  co_return Result<>();
}

void OwnershipLoad::finish() {
  start_hosts();
  world_.run_for(kOwnersQuietTime);
  const auto body = [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    Result<> clean = co_await audit(cx, at);
    for (const TimeNs end = cx.after(kOwnersRecoveryTime * 3 / 4); !clean && !at.dead() && cx.now() < end;) {
      ASPEN_CO_CHECK(co_await cx.sleep(kSecond));
      clean = co_await audit(cx, at);
    }
    if (!at.dead()) audited_ = clean;
    co_return clean;
  };
  lab::visit(world_, cluster_, cluster_.member(0), Random(0), kOwnersRecoveryTime, "owners' audit", body);
  for (const TimeNs end = world_.now() + kOwnersRecoveryTime;
       !audited_ && !world_.violation() && world_.now() < end;)
    world_.run_for(100 * kMillisecond);
  if (!audited_ || !*audited_)
    world_.violate("nothing outlives its owner",
                   audited_ ? audited_->error().to_string() : "the audit did not end");
}

}  // namespace aspen::lab
