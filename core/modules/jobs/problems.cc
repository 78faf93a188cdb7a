// The check "jobs" of `aspen doctor`.
#include "core/module/tasks.h"
#include "core/modules/jobs/board/flow_rows.h"
#include "core/modules/jobs/jobs.h"

namespace aspen::jobs {
namespace {

constexpr size_t kJobProblemsNamedMax = 10;

void add_job_problems(const KindInfo& kind, std::vector<module::Diagnosis::Problem>& problems) {
  const auto jobs = [](uint64_t count, const char* state) {
    return fmt::format("{} {} job{}", count, state, count == 1 ? "" : "s");
  };
  if (kind.paused) {
    problems.push_back({false,
                        fmt::format("job kind {} is paused, with {}", kind.name, jobs(kind.ready, "ready")),
                        fmt::format("run `aspen job resume {}`", kind.name)});
  } else if (kind.workers == 0 && kind.ready > 0) {
    problems.push_back({false,
                        fmt::format("job kind {} has {} and no worker", kind.name, jobs(kind.ready, "ready")),
                        "start a worker for it, or check the kind's spelling"});
  } else if (kind.unserved_runs > 0) {
    problems.push_back(
        {false,
         fmt::format("workflow {} has {} that no free worker takes", kind.name,
                     jobs(kind.unserved_runs, "ready")),
         "start a workflow worker of this release with their tags; older ones cannot replay ordered runs"});
  }
  if (kind.failed == 0) return;
  problems.push_back(
      {false, fmt::format("job kind {} has {}", kind.name, jobs(kind.failed, "failed")),
       fmt::format("see `aspen job list {} --state failed`; then use `aspen job retry` or `aspen job purge`",
                   kind.name)});
}

// To a ticket without the permission job, the rows look empty.
rt::Task<Result<>> add_marked_jobs(rt::Cx& cx, module::SystemStore& store, std::string kind,
                                   board::Table mark, std::vector<module::Diagnosis::Problem>& problems) {
  const Bytes prefix = board::row_key(kind, mark);
  const kv::RangeRequest first{prefix, prefix_end(prefix), kPageRows};
  ASPEN_CO_TRY(const kv::RangeReply rows, co_await store.range(cx, first));
  if (rows.entries.empty()) co_return Result<>();
  const board::JobRef job{kind, coord::from_sortable(rows.entries[0].key.substr(prefix.size()))};
  if (mark == board::Table::revoked) {
    problems.push_back(
        {false,
         fmt::format("job kind {} has {}{} job{} that a revocation has cancelled, such as {}", kind,
                     rows.more ? "over " : "", rows.entries.size(), rows.entries.size() == 1 ? "" : "s",
                     job.to_string()),
         fmt::format(
             "see `aspen job list {} --state cancelled`; then use `aspen job retry` or `aspen job purge`",
             kind)});
    co_return Result<>();
  }
  if (mark == board::Table::failed_branch) {
    problems.push_back(
        {false,
         fmt::format("workflow {} has {}{} run{} with a failed branch that nothing has awaited", kind,
                     rows.more ? "over " : "", rows.entries.size(), rows.entries.size() == 1 ? "" : "s"),
         fmt::format("see `aspen job logs {}`", job.to_string())});
    co_return Result<>();
  }
  const Bytes key = board::row_key(kind, board::Table::job, coord::sortable(job.id));
  ASPEN_CO_TRY(const kv::GetReply got, co_await store.get(cx, {key}));
  const auto row = codec::decode<board::JobRow>(got.record.value_or(kv::Record()).value, "job");
  const bool has_raised =
      row && row->error.starts_with(board::marked(board::kPausedMark, board::kRaisedMark));
  problems.push_back(
      {false,
       fmt::format("workflow {} has {}{} paused run{}, whose {}", kind, rows.more ? "over " : "",
                   rows.entries.size(), rows.entries.size() == 1 ? "" : "s",
                   has_raised ? "function raises an unexpected error" : "recorded steps do not fit its code"),
       fmt::format("see `aspen job get {}`", job.to_string())});
  co_return Result<>();
}

}  // namespace

rt::Task<std::vector<module::Diagnosis>> Jobs::find_problems(rt::Cx& cx, DurationNs patience) {
  module::Diagnosis found{"jobs", ""};
  size_t checked = 0, unnamed = 0;
  const auto check = [&](rt::Cx& task) -> rt::Task<Result<>> {
    for (std::string after;;) {
      ASPEN_CO_TRY(const std::vector<KindInfo> next, co_await kinds(task, after));
      if (next.empty()) co_return Result<>();
      for (const KindInfo& kind : next) {
        add_job_problems(kind, found.problems);
        if (kind.delayed > 0)
          ASPEN_CO_CHECK(co_await add_marked_jobs(task, *context_.store, kind.name, board::Table::diverged,
                                                  found.problems));
        ASPEN_CO_CHECK(co_await add_marked_jobs(task, *context_.store, kind.name, board::Table::failed_branch,
                                                found.problems));
        if (kind.cancelled > 0)
          ASPEN_CO_CHECK(co_await add_marked_jobs(task, *context_.store, kind.name, board::Table::revoked,
                                                  found.problems));
      }
      for (; found.problems.size() > kJobProblemsNamedMax; ++unnamed) found.problems.pop_back();
      checked += next.size();
      after = next.back().name;
    }
  };
  Result<> listed;
  if (patience > 0) listed = co_await module::within(cx, patience, check);
  if (checked == 0) co_return std::vector<module::Diagnosis>();
  constexpr const char* kKinds = "run `aspen job kinds`";
  found.summary = fmt::format("{} kinds checked, and none has a problem", checked);
  if (unnamed > 0)
    found.problems.push_back({false, fmt::format("job kinds have {} more problems", unnamed), kKinds});
  if (!listed)
    found.problems.push_back(
        {false, fmt::format("only {} job kinds were checked: {}", checked, listed.error().message), kKinds});
  co_return std::vector{std::move(found)};
}

}  // namespace aspen::jobs
