#include "core/kv_service/replica.h"
#include "core/kv_service/watch_client.h"
#include "core/module/steps/step_kind.h"
#include "core/module/wiring.h"
#include "core/modules/blob/blobs.h"
#include "core/modules/jobs/board/protocol.h"
#include "core/modules/jobs/board/rules.h"
#include "core/modules/jobs/hooks.h"
#include "core/modules/jobs/jobs.h"

namespace aspen::jobs {
namespace {

constexpr size_t kHookRevisionsMax = 1000;  // at a time

class JobHookHost final : public HookHost {
 public:
  explicit JobHookHost(module::Host& node) : node_(node) {}

  bool leads() const override { return node_.replica()->group().leads(); }

  std::set<NodeId> members() const override {
    std::set<NodeId> ids;
    for (const raft::Member& member : node_.replica()->driver().core().committed_config().members)
      ids.insert(member.node);
    return ids;
  }

  rt::Task<Result<Changes>> watch(rt::Cx& cx, Bytes prefix, uint64_t first_revision) override {
    const kv::WatchRequest request{.start = prefix,
                                   .end = prefix_end(prefix),
                                   .first_revision = first_revision,
                                   .progress_every = kSecond};
    ASPEN_CO_TRY(std::unique_ptr<node::Watch> opened, co_await node_.watches().open(cx, request));
    co_return Changes([opened = std::move(opened)](rt::Cx& task) { return next_changes(task, *opened); });
  }

 private:
  static rt::Task<Result<std::vector<kv::ChangeSet>>> next_changes(rt::Cx& cx, node::Watch& watch) {
    std::vector<kv::ChangeSet> revisions;
    ASPEN_CO_TRY(std::optional<node::WatchItem> item, co_await watch.next(cx));
    do {
      revisions.push_back({item->revision, std::move(item->events)});
    } while (revisions.size() < kHookRevisionsMax && (item = watch.poll()));
    co_return revisions;
  }

  module::Host& node_;
};

using ReleasedSteps =
    coord::Since<3, board::Open, board::Batch, board::Submit, board::Take, board::Withdraw, board::Report,
                 board::Record, board::Finish, board::Cancel, board::SetSchedule, board::RemoveSchedule>;

constexpr module::AreaRule kAreas[] = {
    {module::Area::job, module::by_name(crypto::Permission::job), module::kOnlyLeader},
    {module::Area::job_schedule, module::by_name(crypto::Permission::job), module::kOnlyLeader},
};

constexpr coord::StepKind kSteps[] = {
    {coord::Kind::job_board,
     coord::kJobBoardRules,
     coord::versions<board::Request, ReleasedSteps>,
     {},
     coord::is_idle_worker_step},
};

constexpr module::Metric kMetrics[] = {
    {"jobs_workers", "Job workers on this node."},
    {"jobs_handlers_running", "Attempts that this node's workers are running."},
    {"jobs_attempts_total", "Attempts that this node's workers received."},
    {"jobs_attempt_failures_total", "Attempts whose handler failed or was stopped on this node."},
    {"jobs_worker_restarts_total", "Times that a worker of this node lost its lease or its session."},
    {"jobs_blocked", "Jobs that wait for dependencies. Every member reports the same kinds."},
    {"jobs_delayed", "Jobs that wait for a delay, a back-off or the end of a sleep."},
    {"jobs_ready", "Jobs that wait for a worker."},
    {"jobs_running", "Jobs that a worker holds."},
    {"jobs_succeeded_total", "Jobs that succeeded."},
    {"jobs_failed_total", "Jobs that failed for good."},
    {"jobs_cancelled_total", "Jobs that were cancelled."},
    {"jobs_kind_workers", "Workers of the kind, on all nodes."},
};

module::Made make_jobs_module(const module::Wiring& wiring) {
  return std::make_unique<Jobs>(wiring.context, wiring.get<coord::Client>(), wiring.get<blob::Blobs>(),
                                Jobs::Options{wiring.node.options().tags, wiring.node.is_member()});
}

constexpr module::AreaRule kHooksAreas[] = {
    {module::Area::job_hook, module::kOnlyAdmin, module::kOnlyAdmin},
};

constexpr module::Metric kHooksMetrics[] = {
    {"job_hooks_active", "Hooks that this member runs, as the leader."},
    {"job_hooks_submitted_total", "Jobs that this member submitted for hooks."},
    {"job_hooks_errors_total", "Times that a hook could not submit its jobs."},
};

module::Made make_job_hooks_module(const module::Wiring& wiring) {
  if (!wiring.node.is_member()) return nullptr;
  return make_hook_runner(wiring.context, std::make_unique<JobHookHost>(wiring.node));
}

}  // namespace

extern constexpr module::Descriptor kModule{.name = "jobs",
                                            .needs = "coord blobs",
                                            .make = make_jobs_module,
                                            .areas = kAreas,
                                            .steps = kSteps,
                                            .metrics = kMetrics};

extern constexpr module::Descriptor kHooksModule{
    .name = "job_hooks", .make = make_job_hooks_module, .areas = kHooksAreas, .metrics = kHooksMetrics};

}  // namespace aspen::jobs
