#include "core/modules/jobs/job_scan.h"

#include "core/base/utf8.h"
#include "core/modules/blob/blobs.h"
#include "core/modules/jobs/board/flow_rows.h"
#include "core/modules/jobs/limits.h"
#include "core/modules/jobs/types.h"

namespace aspen::jobs {

rt::Task<Result<>> scan_jobs(rt::Cx& cx, module::SystemStore& store, JobScan scan,
                             std::function<bool(const board::JobRow&)> visit) {
  const Bytes prefix = board::row_key(scan.kind, board::Table::job);
  kv::RangeRequest rest{prefix, prefix_end(prefix), kPageRows, scan.reverse};
  if (scan.after != 0 && scan.reverse) rest.end = prefix + coord::sortable(scan.after);
  if (scan.after != 0 && !scan.reverse) rest.start = prefix + coord::sortable(scan.after) + '\0';
  for (bool more = true; more;) {
    ASPEN_CO_TRY(const kv::RangeReply page, co_await store.range(cx, rest));
    for (const kv::KeyRecord& row : page.entries) {
      ASPEN_CO_TRY(const board::JobRow job, codec::decode<board::JobRow>(row.record.value, "job"));
      if (!visit(job)) co_return Result<>();
    }
    more = page.more;
    (scan.reverse ? rest.end : rest.start) = page.continuation;
    rest.limit = 10 * kPageRows;  // it is a long scan
  }
  co_return Result<>();
}

rt::Task<Result<>> scan_rows(rt::Cx& cx, module::SystemStore& store, Bytes prefix,
                             std::function<Result<>(Bytes, BytesView)> visit, Bytes from) {
  kv::RangeRequest rest{prefix + from, prefix_end(prefix)};
  for (bool more = true; more;) {
    ASPEN_CO_TRY(const kv::RangeReply page, co_await store.range(cx, rest));
    for (const kv::KeyRecord& row : page.entries)
      ASPEN_CO_CHECK(visit(row.key.substr(prefix.size()), row.record.value));
    more = page.more;
    rest.start = page.continuation;
  }
  co_return Result<>();
}

// The worker names the digest. Without the check it could have a reader with a wider ticket fetch any blob.
rt::Task<Result<Bytes>> read_result_blob(rt::Cx& cx, const module::Context& context, blob::Blobs& blobs,
                                         board::JobRef job, std::string digest) {
  ASPEN_CO_TRY(const blob::Info stored, co_await blobs.stat(cx, digest));
  if (std::ranges::find_first_of(stored.pins, result_pins(context, job.kind)) != stored.pins.end())
    co_return co_await blobs.get(cx, std::move(digest), 0, 0);
  co_return aspen::fail(Code::NOT_FOUND,
                        "the result of job {} is blob {}, which has no pin {}; submit the job again",
                        job.to_string(), digest, result_pin(context, job.kind));
}

rt::Task<Result<Bytes>> read_child_result(rt::Cx& cx, const module::Context& context, blob::Blobs& blobs,
                                          std::string child, std::string blob) {
  ASPEN_CO_TRY(const board::JobRef job, board::JobRef::parse(child));
  if (blob == board::kResultInRow) {
    const Bytes key = board::row_key(job.kind, board::Table::job, coord::sortable(job.id));
    ASPEN_CO_TRY(const kv::GetReply got, co_await context.store->get(cx, {key}));
    if (!got.record) co_return std::unexpected(board::no_such_job(job));
    ASPEN_CO_TRY(board::JobRow row, codec::decode<board::JobRow>(got.record->value, "job"));
    co_return std::move(row.result.data);
  }
  ASPEN_CO_TRY(const blob::Info stored, co_await blobs.stat(cx, blob));
  if (stored.size <= board::kPayloadBytesMax)
    co_return co_await read_result_blob(cx, context, blobs, job, blob);
  co_return aspen::fail(
      Code::LIMIT_EXCEEDED,
      "the result of job {} is {} bytes; a child's has at most {}; return a blob's digest instead", child,
      stored.size, board::kPayloadBytesMax);
}

rt::Task<Result<std::vector<board::Wait>>> read_waits(rt::Cx& cx, module::SystemStore& store,
                                                      std::string kind, board::JobRow job) {
  std::vector<board::Wait> waits;
  if (job.ended() || !job.workflow) co_return waits;
  ASPEN_CO_TRY(kv::GetReply got,
               co_await store.get(cx, {board::row_key(kind, board::Table::flow, board::run_key(job.id))}));
  if (got.record) {
    ASPEN_CO_TRY(board::RunRow run, codec::decode<board::RunRow>(got.record->value, "run"));
    // A job that is delayed otherwise has failed or is paused.
    if (job.status != board::Status::delayed || run.parked_attempt == job.attempt)
      waits = std::move(run.waits);
    co_return waits;
  }
  ASPEN_CO_TRY(got,
               co_await store.get(cx, {board::row_key(kind, board::Table::flow, coord::sortable(job.id))}));
  if (!got.record) co_return waits;
  ASPEN_CO_TRY(const board::FlowRow flow, codec::decode<board::FlowRow>(got.record->value, "workflow"));
  if (flow.awaited.starts_with(' ')) waits.push_back({"child", flow.awaited.substr(1)});
  if (waits.empty() && !flow.awaited.empty()) waits.push_back({"signal", flow.awaited});
  co_return waits;
}

Result<board::Status> parse_status(std::string_view name) {
  const auto* found = std::ranges::find(board::kStatusNames, name);
  if (found != std::end(board::kStatusNames))
    return static_cast<board::Status>(found - std::begin(board::kStatusNames));
  return fail(Code::INVALID_ARGUMENT,
              "{} is not a job state; use blocked, delayed, ready, running, succeeded, failed or cancelled",
              quoted(name, board::kLabelBytesMax));
}

}  // namespace aspen::jobs
