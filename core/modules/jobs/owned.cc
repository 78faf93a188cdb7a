#include "core/modules/jobs/owned.h"

#include "core/rt/backoff.h"

namespace aspen::jobs {
namespace {

// One whose retention is over has ended.
Result<board::JobRow> owned_row(const kv::GetReply& got) {
  if (!got.record) return board::JobRow{.status = board::Status::succeeded};
  return codec::decode<board::JobRow>(got.record->value, "job");
}

}  // namespace

module::Ordered<board::Outcome> submit_owned(coord::Hold& owner, const board::Request* scope,
                                             std::string kind, board::Operation submit) {
  return [&owner, scope, kind = std::move(kind),
          submit = std::move(submit)](rt::Cx& cx) mutable -> rt::Task<Result<board::Outcome>> {
    board::Batch batch{.atomic = true};
    batch.operations.push_back(std::move(submit));
    std::vector<coord::Step> steps;
    steps.push_back(board::make_step(kind, *scope));
    steps.push_back(board::make_step(kind, std::move(batch)));
    ASPEN_CO_TRY(const Bytes bytes, co_await owner.acquire(cx, std::move(steps)));
    ASPEN_CO_TRY(board::Reply reply, codec::decode<board::Reply>(bytes, "job reply"));
    if (reply.outcomes.size() != 1)
      co_return aspen::fail(Code::PROTOCOL, "the job reply does not match the request");
    co_return std::move(reply.outcomes[0]);
  };
}

rt::Task<Result<bool>> OwnedJob::has_ended(rt::Cx& cx, module::SystemStore& store) const {
  ASPEN_CO_TRY(const kv::GetReply got, co_await store.get(cx, {key()}));
  ASPEN_CO_TRY(const board::JobRow job, owned_row(got));
  if (!job.ended()) co_return false;
  ASPEN_CO_TRY(const kv::GetReply held, co_await store.get(cx, {board::holds_key(job_)}));
  co_return !held.record;
}

rt::Task<Result<>> OwnedJob::cancel(rt::Cx& cx, module::SystemStore& store) {
  if (cancelled_) co_return Result<>();
  ASPEN_CO_TRY(const kv::GetReply got, co_await store.get(cx, {key()}));
  ASPEN_CO_TRY(const board::JobRow job, owned_row(got));
  cancelled_ = true;
  attempt_ = job.attempt;
  token_ = job.status == board::Status::cancelled ? coord::from_sortable(job.result.data) : job.token;
  owner_->drop();
  co_return Result<>();
}

rt::Task<Result<>> OwnedJob::wait(rt::Cx& cx, module::SystemStore& store) const {
  for (uint64_t revision = 0;;) {
    ASPEN_CO_TRY(const kv::GetReply got,
                 co_await (revision == 0 ? store.get(cx, {key()}) : store.wait(cx, key(), revision)));
    ASPEN_CO_TRY(board::JobRow job, owned_row(got));
    revision = got.revision;
    if (!job.ended()) continue;
    ASPEN_CO_TRY(kv::GetReply held, co_await store.get(cx, {board::holds_key(job_)}));
    while (held.record) {
      ASPEN_CO_TRY(held, co_await store.wait(cx, board::holds_key(job_), held.revision));
    }
    const bool was_running = token_ != 0 || job.attempt != attempt_;
    if (job.status != board::Status::cancelled || !was_running) co_return Result<>();
    co_return co_await wait_for_handler(cx, store, std::move(job));
  }
}

// Before cluster version 7 a job has no holds. Its worker lists the attempt's token until the handler has
// returned.
rt::Task<Result<>> OwnedJob::wait_for_handler(rt::Cx& cx, module::SystemStore& store,
                                              board::JobRow job) const {
  const Bytes claim_key = coord::claim_key(job.worker, board::object_name(job_.kind));
  std::optional<std::set<uint64_t>> tokens;
  if (job.attempt == attempt_) tokens.emplace().insert(token_);
  for (auto backoff = rt::Backoff::eager(2 * kMillisecond, 200 * kMillisecond);;) {
    ASPEN_CO_TRY(const kv::GetReply got, co_await store.wait(cx, claim_key, 0));
    if (!got.record) co_return Result<>();
    ASPEN_CO_TRY(const coord::Claim claim, codec::decode<coord::Claim>(got.record->value, "claim"));
    ASPEN_CO_TRY(const board::WorkerRow worker, codec::decode<board::WorkerRow>(claim.data, "worker"));
    // An attempt that began after cancel() looked has one of these tokens, if it still runs.
    if (!tokens) tokens = worker.revoked;
    if (std::ranges::none_of(*tokens, [&](uint64_t token) { return worker.revoked.contains(token); }))
      co_return Result<>();
    ASPEN_CO_CHECK(co_await cx.sleep(backoff.next()));
  }
}

}  // namespace aspen::jobs
