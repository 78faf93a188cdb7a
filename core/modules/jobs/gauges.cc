// The gauges of job kinds.
#include "core/module/object_name.h"
#include "core/module/steps/limits.h"
#include "core/module/steps/sampling.h"
#include "core/modules/jobs/board/retention.h"
#include "core/modules/jobs/jobs.h"
#include "core/modules/jobs/limits.h"

namespace aspen::jobs {
namespace {

constexpr std::tuple<const char*, board::Status, board::Table> kMarkedJobs[] = {
    {"revoked", board::Status::cancelled, board::Table::revoked},
    {"paused_runs", board::Status::delayed, board::Table::diverged}};

void add_kind_counts(const std::string& kind, const board::State& state, module::ObjectGauges& gauges) {
  for (size_t status = 0; status < board::kStatusCount; ++status) {
    const bool ended = status >= static_cast<size_t>(board::Status::succeeded);
    gauges.add(fmt::format("{}{}", board::kStatusNames[status], ended ? "_total" : ""), kind,
               (ended ? state.totals : state.counts)[status]);
  }
  const bool unserved = state.workers == 0 && !state.paused();
  gauges.add("kind_workers", kind, state.workers);
  gauges.add("failed_retained", kind, state.count(board::Status::failed));
  gauges.add("without_worker", kind, unserved ? state.count(board::Status::ready) : 0);
  gauges.add("paused", kind, state.paused() ? 1 : 0);
}

void add_kind_limits(const std::string& kind, const board::State& state, uint64_t capacity,
                     module::Counters& limits) {
  uint64_t unfinished = 0;
  for (const board::Lane& lane : state.lanes) unfinished += lane.jobs;
  module::note_use(limits, "job_backlog", unfinished,
                   coord::grown_limit(board::kUnfinishedJobsMax, capacity, board::kStoredJobBytes), kind);
  module::note_use(limits, "job_backlog", state.unfinished_bytes,
                   coord::grown_limit(board::kUnfinishedBytesMax, capacity), kind);
  module::note_use(limits, "job_lanes", std::ranges::count(state.lanes, false, &board::Lane::ordered),
                   board::kLanesMax, kind);
  module::note_use(limits, "job_workers", 2 * state.workers, board::kClaimsPerKindMax, kind);
  module::note_use(limits, "job_schedules", state.schedules, board::kSchedulesMax, kind);
}

rt::Task<Result<>> add_kind_gauges(module::SystemStore* store, const std::function<uint64_t()>& capacity,
                                   rt::Cx& cx, std::string kind, coord::Header header,
                                   module::ObjectGauges& gauges) {
  ASPEN_CO_TRY(const board::State state, board::State::decode(header.state));
  add_kind_counts(kind, state, gauges);
  add_kind_limits(kind, state, capacity(), gauges.limits);
  for (const auto& [gauge, status, marks] : kMarkedJobs) {
    if (state.count(status) == 0) continue;
    const Bytes table = board::row_key(kind, marks);
    const kv::RangeRequest first{table, prefix_end(table), kPageRows};
    ASPEN_CO_TRY(const kv::RangeReply rows, co_await store->range_local(cx, first));
    if (!rows.entries.empty()) gauges.add(gauge, kind, rows.entries.size());
  }
  for (const board::Lane& lane : state.lanes) {
    if (lane.ready.size == 0) continue;
    const Bytes table = board::row_key(kind, board::Table::ready);
    ASPEN_CO_TRY(const std::optional<Bytes> row,
                 co_await coord::first_value(cx, *store, table + lane.ready.front,
                                             table + coord::sortable(lane.number + 1)));
    if (row && row->size() > sizeof(uint64_t))
      gauges.add_waiting(kind, static_cast<WallNs>(coord::from_sortable(row->substr(sizeof(uint64_t)))));
  }
  if (state.expiries.size == 0) co_return Result<>();
  const Bytes key = board::row_key(kind, board::Table::cut);
  ASPEN_CO_TRY(const std::optional<Bytes> row, co_await coord::first_value(cx, *store, key, key + '\0'));
  if (!row) co_return Result<>();
  ASPEN_CO_TRY(const auto cut, codec::decode<board::CutRow>(*row, "job row"));
  if (cut.until <= cx.env().wall_now()) co_return Result<>();
  gauges.add("results_kept_ns", kind, cut.kept);
  if (const board::BareIds ids = board::bare_ids(state); ids.bytes_max > 0)
    module::note_use(gauges.limits, "job_dedup_ids", ids.bytes, ids.bytes_max, kind);
  co_return Result<>();
}

}  // namespace

rt::Task<Result<>> Jobs::sample(rt::Cx& cx) {
  return coord::sample_objects(cx, *context_.store, std::string(module::kJobKindMark),
                               std::bind_front(add_kind_gauges, context_.store, options_.capacity), sampled_);
}

}  // namespace aspen::jobs
