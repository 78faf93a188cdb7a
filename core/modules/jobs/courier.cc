#include "core/modules/jobs/courier.h"

#include "core/base/buggify.h"
#include "core/modules/jobs/limits.h"
#include "core/rt/backoff.h"

namespace aspen::jobs {
namespace {

constexpr DurationNs kCourierIdleTime = 10 * kSecond;
constexpr DurationNs kVersionRecheckTime = 5 * kSecond;
constexpr DurationNs kStepTimeGrowth =
    20 * kMillisecond;           // so one slow step, as in an election, counts little
constexpr long kIdleOwners = 2;  // the module's table and the task

bool may_repeat(const board::Operation& operation, const Error& error) {
  return error.applied == Applied::NO || std::holds_alternative<board::Finish>(operation) ||
         std::holds_alternative<board::Record>(operation) ||
         std::holds_alternative<board::Advance>(operation) ||
         std::holds_alternative<board::Withdraw>(operation);
}

// A Take that got a place in line is not followed by another call, so the next step must not wait for one.
size_t callers_answered(const board::Reply& reply) {
  return static_cast<size_t>(std::ranges::count(reply.outcomes, uint64_t{0}, &board::Outcome::position));
}

// In the lab, loses some replies to batches that are sent again as a whole.
void lose_reply(const std::vector<CallPtr>& calls, Result<board::Reply>& reply) {
  if (!reply || !ASPEN_BUGGIFY("jobs-reply-lost")) return;
  const Error lost(Code::UNAVAILABLE, Applied::MAYBE, "the reply was lost");
  const auto repeats = [&lost](const CallPtr& call) {
    return !board::is_producer(call->operation) && may_repeat(call->operation, lost);
  };
  if (std::ranges::all_of(calls, repeats)) reply = std::unexpected(lost);
}

void drop_optional_headers(Call& call) {
  if (auto* submit = std::get_if<board::Submit>(&call.operation);
      submit != nullptr && call.headers_optional && !submit->rights)
    submit->headers.reset();
}

rt::Task<Result<board::Outcome>> await_answer(rt::Cx& cx, Call& call, const coord::Client& client) {
  call.deadline = cx.deadline();
  Result<board::Outcome> outcome = co_await call.wait(cx);
  if (!outcome && !call.outcome && coord::is_overdue(cx, outcome.error()))
    outcome.error().message =
        "an operation on jobs was not committed before the deadline: " + client.why_silent();
  co_return outcome;
}

}  // namespace

rt::Task<Result<board::Outcome>> Call::wait(rt::Cx& cx) {
  while (!outcome) {
    Result<> waited = co_await answered.wait(cx);
    if (waited || outcome) continue;
    waited.error().applied = sent ? Applied::MAYBE : Applied::NO;
    abandon();
    co_return forward_error(std::move(waited));
  }
  if (outcome->refusal) co_return std::unexpected(*outcome->refusal);
  co_return std::move(*outcome);
}

void Call::abandon() {
  abandoned = true;
  if (!sent) operation = board::Submit{};
}

CallPtr Courier::send(board::Operation operation) {
  CallPtr call = unsent_.emplace_back(std::make_shared<Call>());
  call->operation = std::move(operation);
  pacer_.on_call();
  work_.notify_all();
  return call;
}

module::Ordered<board::Outcome> Courier::submit(board::Operation operation, bool headers_optional) {
  if (unsent_.size() >= kUnsentMax)
    std::erase_if(unsent_, [](const CallPtr& call) { return call->abandoned; });
  if (unsent_.size() >= kUnsentMax) {
    return module::ready<board::Outcome>(
        fail(Code::OVERLOADED, "{} operations on job kind {} wait for the cluster", kUnsentMax, kind_));
  }
  const CallPtr call = send(std::move(operation));
  call->headers_optional = headers_optional;
  call->of_program = true;
  const auto give_up = [call](Call* /*call*/) { call->abandon(); };
  return [place = std::unique_ptr<Call, decltype(give_up)>(call.get(), give_up),
          &client = client_](rt::Cx& cx) { return await_answer(cx, *place, client); };
}

void Courier::on_unsupported(const std::vector<CallPtr>& calls, const Error& refusal, TimeNs now) {
  const bool has_newest =
      std::ranges::any_of(calls, [](const CallPtr& call) { return board::is_newest(call->operation); });
  if (!has_newest) old_until_ = now + kVersionRecheckTime;
  std::vector<CallPtr> again;
  for (const CallPtr& call : calls) {
    if (!has_newest) drop_optional_headers(*call);
    if (!(has_newest ? board::is_newest : board::is_recent)(call->operation)) {
      again.push_back(call);
      continue;
    }
    call->outcome = board::Outcome{refusal};
    call->answered.notify_all();
    if (call->then) std::exchange(call->then, nullptr)(*call->outcome);
  }
  unsent_.insert(unsent_.begin(), again.begin(), again.end());
}

rt::Task<Result<board::Reply>> Courier::exchange(rt::Cx& cx, board::Batch batch) {
  const size_t count = batch.operations.size();
  if (count == 0) co_return board::Reply();
  ASPEN_CO_TRY(const Bytes bytes, co_await client_.run(cx, board::make_step(kind_, std::move(batch))));
  ASPEN_CO_TRY(board::Reply reply, codec::decode<board::Reply>(bytes, "job reply"));
  if (reply.outcomes.size() != count)
    co_return fail(Code::PROTOCOL, "the job reply does not match the request");
  for (board::Outcome& outcome : reply.outcomes) reply.details.attach(outcome.deliveries);
  co_return reply;
}

// Workers end work, so they go first. Jobs that would be committed just after their callers have given up
// make way for newer ones.
void Courier::sort_backlog(TimeNs now) {
  if (full_step_time_ == 0 || separate_ > 0 || unsent_.empty()) return;
  const auto of_worker = [](const CallPtr& call) { return !call->of_program; };
  std::vector<CallPtr> first;
  std::ranges::copy_if(unsent_, std::back_inserter(first), of_worker);
  std::erase_if(unsent_, of_worker);
  unsent_.insert(unsent_.begin(), first.begin(), first.end());
  const TimeNs end = now + (4 * full_step_time_);
  if (unsent_.back()->deadline < end) return;
  for (const CallPtr& call : unsent_) {
    if (call->deadline < end && !call->sent && std::holds_alternative<board::Submit>(call->operation))
      call->abandon();
  }
}

rt::Task<Result<>> Courier::send_batch(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await pacer_.wait(cx));
  const TimeNs began = cx.now();
  sort_backlog(began);
  std::vector<CallPtr> calls;
  board::Batch batch;
  for (board::Weight weight; !unsent_.empty(); unsent_.pop_front()) {
    Call& call = *unsent_.front();
    if (call.abandoned) continue;
    if (!calls.empty() && (calls.size() == separate_ || call.alone || calls.front()->alone)) break;
    if (cx.now() < old_until_) drop_optional_headers(call);
    if (!weight.add(call.operation) && !calls.empty()) break;
    call.sent = true;
    batch.operations.push_back(call.operation);
    calls.push_back(unsent_.front());
  }
  const bool produces = std::ranges::any_of(batch.operations, board::is_producer);
  const bool recent = std::ranges::any_of(batch.operations, board::is_recent);
  const bool full = !unsent_.empty();
  Result<board::Reply> reply = co_await exchange(cx, std::move(batch));
  lose_reply(calls, reply);
  full_step_time_ = full && reply ? std::min(cx.now() - began, (2 * full_step_time_) + kStepTimeGrowth) : 0;
  pacer_.on_reply(cx.now(), reply ? callers_answered(*reply) : 0);
  if (!reply && recent && reply.error().code == Code::UNSUPPORTED && reply.error().applied == Applied::NO) {
    on_unsupported(calls, reply.error(), cx.now());
    co_return cx.checkpoint();
  }
  if (!reply && reply.error().code == Code::QUOTA_EXCEEDED && !produces && calls.size() > 1) {
    for (const CallPtr& call : calls) call->alone = true;
    unsent_.insert(unsent_.begin(), calls.begin(), calls.end());
    co_return cx.checkpoint();
  }
  std::vector<CallPtr> again;
  for (size_t i = 0; i < calls.size(); ++i) {
    Call& call = *calls[i];
    // A full cluster refuses a batch with new jobs, which must not stop the workers that drain it.
    if (!reply && (produces || reply.error().retryable()) && !board::is_producer(call.operation) &&
        may_repeat(call.operation, reply.error())) {
      again.push_back(calls[i]);
      continue;
    }
    call.outcome = reply ? std::move(reply->outcomes[i]) : board::Outcome{reply.error()};
    call.answered.notify_all();
    if (call.then) std::exchange(call.then, nullptr)(*call.outcome);
  }
  unsent_.insert(unsent_.begin(), again.begin(), again.end());
  separate_ = again.size();
  if (again.empty() || produces) co_return cx.checkpoint();
  co_return co_await cx.sleep(kRetryPause);
}

rt::Task<Result<>> Courier::run(rt::Cx& cx, const std::shared_ptr<Courier>& self, bool crowded) {
  rt::Backoff idle_time(crowded ? kMillisecond : kCourierIdleTime, kCourierIdleTime);
  rt::Timer idle(cx.executor(), [&self] { self->work_.notify_all(); });
  for (;;) {
    self->sending_ = !self->unsent_.empty();
    if (self->sending_) {
      ASPEN_CO_CHECK(co_await self->send_batch(cx));
      continue;
    }
    self->drained_.notify_all();
    idle.arm(cx.after(idle_time.next()));
    ASPEN_CO_CHECK(co_await self->work_.wait(cx));
    if (!idle.armed() && self->unsent_.empty() && self.use_count() <= kIdleOwners) co_return Result<>();
  }
}

rt::Task<Result<>> Courier::drain(rt::Cx& cx) {
  while (sending_ || !unsent_.empty()) ASPEN_CO_CHECK(co_await drained_.wait(cx));
  co_return Result<>();
}

}  // namespace aspen::jobs
