// Detects that all handlers of a kind's only worker wait for jobs of that kind.
#include "core/module/system_store.h"
#include "core/modules/jobs/limits.h"
#include "core/modules/jobs/worker.h"

namespace aspen::jobs {

void Worker::count_wait(uint64_t token, int change) {
  if (Attempt* attempt = find(token)) attempt->waits += change;
}

bool Worker::is_stuck() const {
  return running() >= options_.concurrency &&
         std::ranges::all_of(attempts_, [](const auto& attempt) { return attempt.second.waits > 0; });
}

rt::Task<Result<>> Worker::detect_deadlock(rt::Cx& cx, uint64_t token, board::JobRef awaited) {
  for (;;) {
    const uint64_t taken = taken_;
    ASPEN_CO_CHECK(co_await cx.sleep(kDeadlockTime));
    if (!is_stuck() || find(token) == nullptr) continue;
    module::SystemStore& store = *services_.context.store;
    const Bytes job_key = board::row_key(kind_, board::Table::job, coord::sortable(awaited.id));
    const Bytes kind_key = coord::header_key(board::object_name(kind_));
    const Result<kv::GetReply> job_row = co_await store.get(cx, {job_key});
    const Result<kv::GetReply> kind_row = co_await store.get(cx, {kind_key});
    if (!job_row || !kind_row || !job_row->record || !kind_row->record) continue;
    ASPEN_CO_TRY(const board::JobRow job, codec::decode<board::JobRow>(job_row->record->value, "job"));
    ASPEN_CO_TRY(const coord::Header header, codec::decode<coord::Header>(kind_row->record->value, "object"));
    ASPEN_CO_TRY(const board::State state, board::State::decode(header.state));
    if (job.status != board::Status::ready || state.workers > 1 || taken != taken_ || !is_stuck()) continue;
    ++taken_;  // one handler's failure frees a slot, so the others go on waiting
    co_return aspen::fail(
        Code::LIMIT_EXCEEDED,
        "job {} cannot start: the only worker of kind {} has a concurrency of {}, and all its "
        "handlers wait for jobs of that kind; use a workflow and flow.child, which frees the slot",
        awaited.to_string(), kind_, options_.concurrency);
  }
}

}  // namespace aspen::jobs
