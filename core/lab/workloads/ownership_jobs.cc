// The handlers of OwnershipLoad's jobs.
#include "core/lab/workloads/ownership_load.h"
#include "core/modules/daemon/services.h"
#include "core/modules/jobs/board/rows.h"
#include "core/modules/scope/scopes.h"

namespace aspen::lab {
namespace {

constexpr DurationNs kSlowEndTime = 700 * kMillisecond;  // of a slow handler, and of a compensation

rt::Task<Result<jobs::Value>> do_as_told(rt::Cx& cx, Bytes payload) {
  const bool fails =
      payload.starts_with("fails") || (payload.starts_with("flaky") && cx.env().random_u64() % 2 == 0);
  const DurationNs time = fails || payload.starts_with("ends") ? 400 * kMillisecond : kNever;
  const Result<> slept = co_await cx.sleep_until(time == kNever ? kNever : cx.after(time));
  if (!slept && payload.starts_with("slow")) {
    const rt::Cx::Mask mask(cx);
    std::ignore = co_await cx.sleep(kSlowEndTime);
  }
  ASPEN_CO_CHECK(slept);
  if (fails) co_return fail(Code::IO, "it fails");
  co_return jobs::Value();
}

}  // namespace

rt::Task<Result<jobs::Value>> OwnershipLoad::run_job(rt::Cx& cx, Visit at, jobs::Assignment job) {
  if (at.dead()) co_return jobs::Value();
  const jobs::Request& request = job.request;
  if (request.id.starts_with(kStageKind)) {
    const std::string former = std::exchange(stages_[request.payload], request.id);
    if (!former.empty() && former != request.id && (co_await has_handler(cx, at, former)).value_or(false) &&
        !at.dead())
      world_.violate("restarts follow the model", request.id + " runs beside the handler of " + former);
  }
  if (at.dead()) co_return jobs::Value();
  handlers_[request.id] = request.token;
  Result<jobs::Value> result = co_await do_as_told(cx, request.payload);
  if (!at.dead() && handlers_[request.id] == request.token) handlers_.erase(request.id);
  co_return result;
}

// A worker that has lost its lease counts as gone, whatever its handler does.
rt::Task<Result<bool>> OwnershipLoad::has_handler(rt::Cx& cx, Visit at, std::string id) {
  namespace board = jobs::board;
  if (at.dead() || !handlers_.contains(id)) co_return false;
  const uint64_t token = handlers_.at(id);
  module::SystemStore& store = *at.engine->modules().get<daemon::Daemons>().services().node.store;
  ASPEN_CO_TRY(const board::JobRef ref, board::JobRef::parse(id));
  ASPEN_CO_TRY(
      const kv::GetReply row,
      co_await store.get(cx, {board::row_key(ref.kind, board::Table::job, coord::sortable(ref.id))}));
  if (!row.record || at.dead()) co_return false;
  ASPEN_CO_TRY(const board::JobRow job, codec::decode<board::JobRow>(row.record->value, "job"));
  ASPEN_CO_TRY(const kv::GetReply held,
               co_await store.wait(cx, coord::claim_key(job.worker, board::object_name(ref.kind)), 0));
  if (!held.record) co_return false;
  ASPEN_CO_TRY(const coord::Claim claim, codec::decode<coord::Claim>(held.record->value, "claim"));
  ASPEN_CO_TRY(const board::WorkerRow worker, codec::decode<board::WorkerRow>(claim.data, "worker"));
  co_return worker.revoked.contains(token);
}

// Returns when the attempt has to stop.
rt::Task<Result<>> OwnershipLoad::start_family(rt::Cx& cx, Visit at, const jobs::Assignment& job) {
  const uint64_t worker = job.worker, token = job.request.token;
  ASPEN_CO_TRY(const jobs::StepState step, co_await job.jobs.begin_step(worker, token, "reserve", true)(cx));
  if (step.stop || at.dead()) co_return Result<>();
  if (!step.recorded) ASPEN_CO_CHECK(co_await job.jobs.record_step(worker, token, step.key, "", false)(cx));
  if (at.dead()) co_return Result<>();
  const bool is_last = job.request.payload == "parent";
  ASPEN_CO_TRY(
      const jobs::StepState child,
      co_await job.jobs.start_child(worker, token, is_last ? kOwnedKind : kFamilyKind,
                                    is_last ? "slow" : "parent", false, {.attempts_max = UINT32_MAX})(cx));
  if (child.stop || at.dead()) co_return Result<>();
  children_[job.request.id] = child.data;
  ASPEN_CO_CHECK(co_await job.jobs.wait(worker, token, "never", 0)(cx));
  co_return Result<>();
}

rt::Task<Result<jobs::Value>> OwnershipLoad::run_family(rt::Cx& cx, Visit at, jobs::Assignment job) {
  if (!at.dead()) ASPEN_CO_CHECK(co_await start_family(cx, at, job));
  for (std::string undone; !at.dead() && job.request.compensating;) {
    ASPEN_CO_TRY(const jobs::Compensation next,
                 co_await job.jobs.unwind(job.worker, job.request.token, undone)(cx));
    if ((undone = next.key).empty()) break;
    ASPEN_CO_CHECK(co_await cx.sleep(kSlowEndTime));
  }
  co_return jobs::Value();
}

rt::Task<Result<>> OwnershipLoad::work_on(rt::Cx& cx, Visit at, const char* kind) {
  const bool is_workflow = std::string_view(kind) == kFamilyKind;
  const auto handle = [&](rt::Cx& task, jobs::Assignment job) {
    return is_workflow ? run_family(task, at, std::move(job)) : run_job(task, at, std::move(job));
  };
  for (Result<> worked; !at.dead(); worked = co_await cx.sleep(kSecond)) {
    ASPEN_CO_CHECK(worked);
    std::ignore =
        co_await jobs::run_worker(cx, at.engine->modules().get<jobs::Jobs>(), kind,
                                  {.concurrency = 50, .lease = kOwnerLease, .workflow = is_workflow}, handle);
  }
  co_return Result<>();
}

}  // namespace aspen::lab
