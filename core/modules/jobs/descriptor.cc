#include "core/base/utf8.h"
#include "core/kv_service/replica.h"
#include "core/kv_service/watch_client.h"
#include "core/module/steps/step_kind.h"
#include "core/module/wiring.h"
#include "core/modules/blob/blobs.h"
#include "core/modules/jobs/board/rows.h"
#include "core/modules/jobs/board/rules.h"
#include "core/modules/jobs/hooks.h"
#include "core/modules/jobs/jobs.h"
#include "core/modules/jobs/large_results.h"
#include "core/modules/jobs/revoked_work.h"
#include "core/modules/queue/capacity.h"
#include "core/modules/revocation/leased_ticket.h"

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

  Result<bool> is_stopped(const Bytes& hook) const override {
    node::Replica& replica = *node_.replica();
    if (replica.driver().replacing() || replica.driver().failure())
      return fail(Code::UNAVAILABLE, "this member has stopped or is installing a snapshot");
    return module::has_revoked_author(hook, [&replica](Bytes key) -> Result<std::optional<Bytes>> {
      ASPEN_TRY(kv::GetReply got, replica.machine().get({std::move(key)}, kv::Keyspace::system));
      return got.record ? std::optional(std::move(got.record->value)) : std::nullopt;
    });
  }

  rt::Task<Result<Changes>> watch(rt::Cx& cx, Bytes prefix, uint64_t first_revision) override {
    const kv::WatchRequest request{.start = prefix,
                                   .end = prefix_end(prefix),
                                   .first_revision = first_revision,
                                   .progress_every = kSecond};
    ASPEN_CO_TRY(std::unique_ptr<node::Watch> opened, co_await node_.watches().open(cx, request));
    co_return Changes([opened = std::move(opened)](rt::Cx& task) { return next_changes(task, *opened); });
  }

  rt::Task<Result<>> enforce_revocations(rt::Cx& cx) override {
    return cancel_revoked_work(cx, node_.modules().get<Jobs>(), node_.modules().get<module::Authors>());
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

using ManagementSteps = coord::Since<4, board::Retry, board::Pause, board::Purge, board::Own>;
using WorkflowSteps = coord::Since<4, board::Signal, board::Receive, board::Spawn>;
using RunSteps = coord::Since<5, board::Advance, board::Accuse>;
using SettingSteps = coord::Since<kv::kClusterVersionKeptWork, board::Configure, board::SetSerialSchedule>;
using EndingSteps = coord::Since<kv::kClusterVersionRunEndings, board::Terminate>;
using OwnerSteps = coord::Since<module::kClusterVersionOwners, board::Stop, board::OwnInScope>;
using DescendantSteps =
    coord::Since<kv::kClusterVersionDescendants, board::SetScheduleWithRights, board::OwnUntil, board::Ask>;

std::optional<Bytes> outline_job(BytesView key, BytesView value) {
  if (!key.starts_with(board::row_key(kind_in(key), board::Table::job))) return std::nullopt;
  Result<board::JobRow> job = codec::decode<board::JobRow>(value, "job");
  if (!job) return std::nullopt;
  job->result = {};
  job->dedup_id = job->progress.note = job->error = job->blob = "";
  return codec::encode(*job);
}

std::optional<Bytes> outline_schedule(BytesView /*key*/, BytesView value) {
  Result<board::ScheduleRow> schedule = codec::decode<board::ScheduleRow>(value, "schedule");
  if (!schedule) return std::nullopt;
  schedule->plan.payload = {};
  return codec::encode(*schedule);
}

constexpr module::AreaRule kAreas[] = {
    {.area = module::Area::job,
     .read = module::by_name(crypto::Permission::job),
     .write = module::kOnlyLeader,
     .outline = outline_job},
    {.area = module::Area::job_schedule,
     .read = module::by_name(crypto::Permission::job),
     .write = module::kOnlyLeader,
     .outline = outline_schedule},
};

constexpr coord::StepKind kSteps[] = {
    {.kind = coord::Kind::job_board,
     .rules = coord::kJobBoardRules,
     .versions = coord::versions<board::Request, ReleasedSteps, WorkflowSteps, ManagementSteps, RunSteps,
                                 SettingSteps, EndingSteps, OwnerSteps, DescendantSteps>,
     .can_linger = coord::is_idle_worker_step,
     .authorize = coord::authorize_dependencies,
     .with_author = coord::job_step_with_author},
};

constexpr module::Metric kMetrics[] = {
    {"jobs_workers", "Job workers on this node."},
    {"jobs_handlers_running", "Attempts that this node's workers are running."},
    {"jobs_attempts_total", "Attempts that this node's workers received."},
    {"jobs_attempt_failures_total", "Attempts whose handler failed or was stopped on this node."},
    {"jobs_handed_back_total", "Attempts that a stopping worker of this node handed back."},
    {"jobs_diverged_total", "Times that this node paused a workflow that needs other code."},
    {"jobs_worker_restarts_total", "Times that a worker of this node lost its lease or its session."},
    {"jobs_blocked", "Jobs that wait for dependencies. Every member reports the same kinds."},
    {"jobs_delayed", "Jobs that wait for a delay, a back-off, a sleep, a signal, a child or other code."},
    {"jobs_ready", "Jobs that wait for a worker."},
    {"jobs_running", "Jobs that a worker holds."},
    {"jobs_succeeded_total", "Jobs that succeeded."},
    {"jobs_failed_total", "Jobs that failed for good."},
    {"jobs_cancelled_total", "Jobs that were cancelled."},
    {"jobs_kind_workers", "Workers of the kind, on all nodes."},
    {"jobs_failed_retained", "Failed jobs that have not been retried or purged, and have not expired."},
    {"jobs_revoked", "Retained jobs that a revocation has cancelled, up to 200. Absent without any."},
    {"jobs_paused_runs", "Workflows that are paused until other code comes, up to 200. Absent without any."},
    {"jobs_without_worker", "Ready jobs of a kind that has no worker and is not paused."},
    {"jobs_paused", "1 if the kind is paused."},
    {"jobs_oldest_age_ns", "How long the oldest ready job has waited for a worker. Absent without one."},
    {"jobs_results_kept_ns",
     "How long finished jobs are kept. Absent unless space cuts their retention short."},
};

constexpr module::Limit kLimits[] = {
    {"job_backlog", "unfinished jobs of a kind and their payloads",
     "add workers, cancel jobs, or raise `--object-capacity`"},
    {"job_dedup_ids", "the space for a kind's deduplication ids",
     "shorten `retention`, or enlarge the members' disks and `--object-capacity`"},
    {"job_lanes", "combinations of priority and tags of a kind", "use fewer"},
    {"job_workers", "workers of a kind", "use fewer, each with more concurrency"},
    {"job_schedules", "schedules of a kind", "remove some, or use several kinds"},
};

module::Made make_jobs_module(const module::Wiring& wiring) {
  return std::make_unique<Jobs>(
      wiring.context, wiring.get<coord::Client>(), wiring.get<blob::Blobs>(),
      Jobs::Options{
          wiring.node.options().tags, wiring.node.holds_default_store(),
          [&modules = wiring.node.modules()] { return &modules.get<module::RecordedCalls>(); },
          wiring.node.options().defaults, coord::capacity_of(wiring.node),
          [&modules = wiring.node.modules()] { return &modules.get<revocation::LeasedTickets>(); }});
}

std::optional<module::AuditEvent> audit_hook(const kv::Op& change) {
  const std::string name = aspen::quoted(name_in(change.key), board::kLabelBytesMax);
  if (change.kind != kv::Op::Kind::put) return module::AuditEvent{"hook-remove", kind_in(change.key), name};
  const Result<HookRow> hook = codec::decode<HookRow>(change.value, "hook");
  if (!hook) return std::nullopt;
  return module::AuditEvent{
      "hook-set", kind_in(change.key),
      name + (hook->members ? " for the members"
                            : " for the prefix " + aspen::quoted(hook->prefix, board::kLabelBytesMax))};
}

Result<> authorize_hook(const crypto::Membership& who, BytesView value) {
  const HookRow hook = codec::decode<HookRow>(value, "hook").value_or(HookRow());
  return module::authorize_work(who, hook.rights);
}

uint32_t hook_version(const kv::Op& put) {
  const Result<HookRow> hook = codec::decode<HookRow>(put.value, "hook");
  return hook && hook->rights ? kv::kClusterVersionDescendants : 0;
}

constexpr module::AreaRule kHooksAreas[] = {
    {.area = module::Area::job_hook,
     .read = module::kOnlyAdmin,
     .write = module::kOnlyAdmin,
     .authorize_value = authorize_hook,
     .version_of = hook_version,
     .audit = audit_hook,
     .authored = true},
};

constexpr module::Metric kHooksMetrics[] = {
    {"job_hooks_active", "Hooks that this member runs, as the leader."},
    {"job_hooks_submitted_total", "Jobs that this member submitted for hooks."},
    {"job_hooks_errors_total", "Times that a hook could not submit its jobs."},
};

constexpr module::Limit kHooksLimits[] = {
    {"hooks", "hooks", "remove some"},
};

module::Made make_job_hooks_module(const module::Wiring& wiring) {
  if (!wiring.node.holds_default_store()) return nullptr;
  return make_hook_runner(wiring.context, std::make_unique<JobHookHost>(wiring.node));
}

constexpr module::Metric kLargeResultsMetrics[] = {
    {"large_results_kept_ns",
     "How long jobs' results that are blobs are kept. Absent unless space cuts their retention short."},
};

module::Made make_large_results_module(const module::Wiring& wiring) {
  if (!wiring.node.is_member()) return nullptr;
  return std::make_unique<LargeResults>(wiring.context, wiring.get<Jobs>(), wiring.get<blob::Blobs>(),
                                        wiring.get<stores::Stores>());
}

}  // namespace

extern constexpr module::Descriptor kModule{.name = "jobs",
                                            .needs = "coord blobs",
                                            .make = make_jobs_module,
                                            .areas = kAreas,
                                            .steps = kSteps,
                                            .metrics = kMetrics,
                                            .limits = kLimits,
                                            .per_store = true};

extern constexpr module::Descriptor kHooksModule{.name = "job_hooks",
                                                 .make = make_job_hooks_module,
                                                 .areas = kHooksAreas,
                                                 .metrics = kHooksMetrics,
                                                 .limits = kHooksLimits,
                                                 .per_store = true};

extern constexpr module::Descriptor kLargeResultsModule{.name = "large_results",
                                                        .needs = "jobs blobs stores",
                                                        .make = make_large_results_module,
                                                        .metrics = kLargeResultsMetrics};

}  // namespace aspen::jobs
