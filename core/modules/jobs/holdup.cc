#include "core/modules/jobs/holdup.h"

#include <fmt/ranges.h>

#include "core/base/utf8.h"
#include "core/modules/jobs/board/flow_rows.h"
#include "core/modules/jobs/job_scan.h"
#include "core/modules/jobs/limits.h"

namespace aspen::jobs {
namespace {

constexpr size_t kHoldupErrorBytes = 200;
constexpr size_t kHoldupDependenciesMax = 8;  // that are looked up

template <typename Row>
rt::Task<Result<std::optional<Row>>> fetch_row(rt::Cx& cx, module::SystemStore& store, Bytes key) {
  ASPEN_CO_TRY(const kv::GetReply got, co_await store.get(cx, {std::move(key)}));
  if (!got.record) co_return std::optional<Row>();
  ASPEN_CO_TRY(Row row, codec::decode<Row>(got.record->value, "job row"));
  co_return std::optional<Row>(std::move(row));
}

Bytes table_key(const board::JobRef& job, board::Table table) {
  return board::row_key(job.kind, table, coord::sortable(job.id));
}

// Requires: the job is running.
rt::Task<std::string> name_worker(rt::Cx& cx, module::SystemStore& store, std::string kind,
                                  board::JobRow job) {
  const Result<kv::GetReply> got =
      co_await store.wait(cx, coord::claim_key(job.worker, board::object_name(kind)), 0);
  if (got && got->record) {
    const auto claim = codec::decode<coord::Claim>(got->record->value, "claim").value_or(coord::Claim());
    const auto worker = codec::decode<board::WorkerRow>(claim.data, "worker").value_or(board::WorkerRow());
    if (!worker.offer.label().empty()) co_return std::string(worker.offer.label());
  }
  co_return "node " + job.node.value_or(NodeId()).short_string();
}

rt::Task<Result<std::string>> explain_blocked(rt::Cx& cx, module::SystemStore& store, board::JobRef reference,
                                              uint32_t waiting) {
  ASPEN_CO_TRY(const auto input,
               co_await fetch_row<board::InputRow>(cx, store, table_key(reference, board::Table::input)));
  const std::set<board::JobRef> after = input ? input->after : std::set<board::JobRef>();
  size_t looked_up = 0;
  // From the newest, which is the likeliest to be unfinished.
  for (auto one = after.rbegin(); one != after.rend() && looked_up++ < kHoldupDependenciesMax; ++one) {
    // The ticket may not cover its kind.
    const auto job = co_await fetch_row<board::JobRow>(cx, store, table_key(*one, board::Table::job));
    if (!job || !*job || (*job)->ended()) continue;
    co_return fmt::format("it is blocked by its dependency {}, which is {}{}", one->to_string(),
                          board::kStatusNames[static_cast<size_t>((*job)->status)],
                          waiting > 1 ? fmt::format(", and by {} more", waiting - 1) : "");
  }
  co_return fmt::format("it is blocked by {} of its dependencies", waiting);
}

rt::Task<Result<std::string>> explain_ready(rt::Cx& cx, module::SystemStore& store, board::JobRef reference,
                                            board::Tags tags) {
  const std::string& kind = reference.kind;
  ASPEN_CO_TRY(const auto stored,
               co_await fetch_row<coord::Header>(cx, store, coord::header_key(board::object_name(kind))));
  const coord::Header header = stored.value_or(coord::Header());
  ASPEN_CO_TRY(const board::State state, board::State::decode(header.state));
  if (state.paused())
    co_return fmt::format("it is ready, but kind {0} is paused; run `aspen job resume {0}`", kind);
  if (state.workers == 0) co_return fmt::format("it is ready, but kind {} has no worker; start one", kind);
  const uint64_t running = state.count(board::Status::running);
  if (tags.erase(std::string(board::kRightsTag)) > 0 && (header.waiters > 0 || running == 0)) {
    co_return fmt::format(
        "it is ready, but no free worker {}can enforce its rights; start `aspen worker`, or deploy a "
        "WebAssembly module",
        tags.empty() ? "" : fmt::format("has its tags {} and ", fmt::join(tags, ", ")));
  }
  if (!tags.empty() && (header.waiters > 0 || running == 0))
    co_return fmt::format("it is ready, but no free worker has its tags {}", fmt::join(tags, ", "));
  if (header.waiters > 0 && state.ready_runs() > 0)
    co_return "it is ready, but the free workers cannot replay an ordered run; start a workflow worker of this release";
  if (running == 0)
    co_return "it is ready, and no worker has taken it yet; one may have stalled or be stopping";

  std::optional<board::JobRow> ahead;
  uint32_t left = kPageRows;
  ASPEN_CO_CHECK(co_await scan_jobs(cx, store, {kind, reference.id, true}, [&](const board::JobRow& job) {
    if (job.status == board::Status::running) ahead = job;
    return !ahead && --left > 0;
  }));
  std::string example;
  if (ahead) {
    const std::string worker = co_await name_worker(cx, store, kind, *ahead);
    example = fmt::format("; {} is busy with {}", worker, board::JobRef{kind, ahead->id}.to_string());
  }
  co_return fmt::format("it is ready, but the workers are busy (workers {}, running {}, ready {}){}",
                        state.workers, running, state.count(board::Status::ready), example);
}

// Empty if it only sleeps.
std::string describe_waits(const std::vector<board::Wait>& waits) {
  const auto first =
      std::ranges::find_if(waits, [](const board::Wait& wait) { return wait.kind != "sleep"; });
  if (first == waits.end()) return "";
  if (first->kind == "condition") return "it waits for a condition";
  const char* noun = first->kind == "signal"  ? "the signal"
                     : first->kind == "child" ? "its child"
                     : first->kind == "call"  ? "its call to"
                                              : "the next try of its step";
  return fmt::format("it waits for {} {}{}", noun, first->name, waits.size() > 1 ? ", and for more" : "");
}

// Its own quotes are escaped, so that a handler's words do not count as a reason.
std::string quoted_error(const std::string& error) {
  std::string escaped;
  for (const char letter : error.substr(0, kHoldupErrorBytes)) {
    if (letter == '"' || letter == '\\') escaped += '\\';
    escaped += letter;
  }
  const size_t shown = escaped.size();
  if (error.size() > kHoldupErrorBytes) escaped.append(error, kHoldupErrorBytes);
  return quoted(escaped, shown);
}

}  // namespace

rt::Task<Result<std::string>> find_holdup(rt::Cx& cx, module::SystemStore& store, board::JobRef reference) {
  ASPEN_CO_TRY(const auto job,
               co_await fetch_row<board::JobRow>(cx, store, table_key(reference, board::Table::job)));
  if (!job || job->ended()) co_return "it has ended since";
  if (job->status == board::Status::blocked)
    co_return co_await explain_blocked(cx, store, reference, job->dependencies);
  if (job->status == board::Status::ready)
    co_return co_await explain_ready(cx, store, reference, job->policy.tags);
  const WallNs now = cx.env().wall_now();
  if (job->status == board::Status::running) {
    if (job->progress.note.starts_with(kResultWaitsMark)) co_return job->progress.note;
    const std::string worker = co_await name_worker(cx, store, reference.kind, *job);
    co_return fmt::format("it is running on {}, in attempt {}, for {:.1f} s so far", worker, job->attempt,
                          in_seconds(std::max<DurationNs>(now - job->started, 0)));
  }
  if (job->workflow) {
    ASPEN_CO_TRY(const auto flow,
                 co_await fetch_row<board::FlowRow>(cx, store, table_key(reference, board::Table::flow)));
    if (flow && flow->diverged) co_return "it is " + job->error;
    ASPEN_CO_TRY(const std::vector<board::Wait> waits, co_await read_waits(cx, store, reference.kind, *job));
    if (std::string said = describe_waits(waits); !said.empty()) co_return said;
  }
  co_return fmt::format(
      "it is delayed for another {:.1f} s{}", in_seconds(std::max<DurationNs>(job->not_before - now, 0)),
      job->failures > 0
          ? fmt::format(", after attempt {} failed with {}", job->attempt, quoted_error(job->error))
          : "");
}

}  // namespace aspen::jobs
