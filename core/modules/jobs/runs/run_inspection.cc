// The part of Jobs that reads about workflows without a worker.
#include "core/module/access.h"
#include "core/modules/jobs/board/flow_rows.h"
#include "core/modules/jobs/job_scan.h"
#include "core/modules/jobs/jobs.h"

namespace aspen::jobs {

rt::Task<Result<board::JobRow>> Jobs::read_own_job(rt::Cx& cx, board::JobRef job) {
  ASPEN_CO_CHECK(context_.identity.membership.require(crypto::Permission::job, job.kind));
  const Bytes key = board::row_key(job.kind, board::Table::job, coord::sortable(job.id));
  ASPEN_CO_TRY(const kv::GetReply got, co_await context_.store->get(cx, {key}));
  if (!got.record) co_return std::unexpected(board::no_such_job(job));
  co_return codec::decode<board::JobRow>(got.record->value, "job");
}

rt::Task<Result<std::vector<WaitInfo>>> Jobs::waits(rt::Cx& cx, std::string id) {
  ASPEN_CO_TRY(const board::JobRef reference, check_id(id));
  ASPEN_CO_TRY(const board::JobRow job, co_await read_own_job(cx, reference));
  ASPEN_CO_TRY(const std::vector<board::Wait> stored,
               co_await read_waits(cx, *context_.store, reference.kind, job));
  std::vector<WaitInfo> all;
  all.reserve(stored.size());
  for (const board::Wait& wait : stored) all.push_back({wait.kind, wait.name, wait.until / kMillisecond});
  co_return all;
}

rt::Task<Result<std::vector<Published>>> Jobs::values(rt::Cx& cx, std::string id, std::string name) {
  ASPEN_CO_TRY(const board::JobRef job, check_id(id));
  if (!name.empty()) ASPEN_CO_CHECK(module::check_name("value name", name));
  ASPEN_CO_CHECK(co_await read_own_job(cx, job));
  std::vector<Published> found;
  const auto add = [&](Bytes rest, BytesView row) -> Result<> {
    if (!name.empty() && !rest.empty()) return {};
    ASPEN_TRY(board::StepRow stored, codec::decode<board::StepRow>(row, "published value"));
    found.push_back({name + rest, std::move(stored.value.data), stored.value.json});
    return {};
  };
  const Bytes prefix = board::row_key(job.kind, board::Table::flow, board::value_prefix(job.id) + name);
  ASPEN_CO_CHECK(co_await scan_rows(cx, *context_.store, prefix, add));
  co_return found;
}

rt::Task<Result<std::vector<Submitted>>> Jobs::lookup(rt::Cx& cx, std::string kind, std::string dedup_id) {
  ASPEN_CO_CHECK(check_kind(kind));
  ASPEN_CO_CHECK(context_.identity.membership.require(crypto::Permission::job, kind));
  ASPEN_CO_CHECK(module::check_name("deduplication id", dedup_id));
  ASPEN_CO_TRY(const kv::GetReply got,
               co_await context_.store->get(cx, {board::row_key(kind, board::Table::dedup, dedup_id)}));
  std::vector<Submitted> found;
  if (!got.record) co_return found;
  const Bytes key = board::row_key(kind, board::Table::job, got.record->value);
  ASPEN_CO_TRY(const kv::GetReply row, co_await context_.store->get(cx, {key}));
  const auto job = codec::decode<board::JobRow>(row.record.value_or(kv::Record{}).value, "job");
  if (!job || !job->outlasts_retention(cx.env().wall_now()))
    found.push_back({board::JobRef{kind, coord::from_sortable(got.record->value)}.to_string()});
  co_return found;
}

}  // namespace aspen::jobs
