#include "core/modules/queue/pipeline.h"

#include "core/base/buggify.h"
#include "core/base/codes.h"
#include "core/base/mutant.h"
#include "core/base/reason.h"
#include "core/modules/queue/rows.h"
#include "core/rt/backoff.h"
#include "core/rt/timeout.h"

namespace aspen::coord::queue {
namespace {

constexpr DurationNs kIdleTime = 10 * kSecond;
// A step of puts ends this long before its callers' deadline, so that they get the store's diagnosis.
constexpr DurationNs kDiagnosisTime = 20 * kMillisecond;

// Calls `function` when the result is destroyed.
template <typename T, typename Function>
auto guard(T& value, Function function) {
  return std::unique_ptr<T, Function>(&value, std::move(function));
}

// Whether it is sent again if its outcome is unknown.
bool is_idempotent(const Operation& operation) {
  return std::holds_alternative<Settle>(operation) || std::holds_alternative<Leave>(operation);
}

bool cancel_releases() {
  return !ASPEN_MUTANT("queue-cancelled-take-keeps-items");
}

}  // namespace

Pipeline::CallPtr Pipeline::enqueue(Operation operation, DurationNs visibility) {
  CallPtr call = unsent_.emplace_back(std::make_shared<Call>());
  call->operation = std::move(operation);
  call->visibility = visibility;
  work_.notify_all();
  return call;
}

Result<> Pipeline::check_unsent() const {
  if (unsent_.size() < kUnsentMax) return {};
  return fail(Code::OVERLOADED, "{} operations on queue {} wait for the cluster", kUnsentMax, name_);
}

module::Ordered<Outcome> Pipeline::submit(Operation operation, DurationNs visibility) {
  if (Result<> space = check_unsent(); !space && !std::holds_alternative<Settle>(operation))
    return module::ready<Outcome>(forward_error(std::move(space)));
  return outcome_of(enqueue(std::move(operation), visibility));
}

module::Ordered<Outcome> Pipeline::submit_put(Put put, bool needs_headers) {
  if (Result<> space = check_unsent(); !space) return module::ready<Outcome>(forward_error(std::move(space)));
  const CallPtr call = enqueue(std::move(put), 0);
  call->needs_headers = needs_headers;
  return outcome_of(call);
}

module::Ordered<Outcome> Pipeline::outcome_of(const CallPtr& call) {
  auto place = guard(*call, [self = shared_from_this(), call](Call*) { self->abandon(*call); });
  return [this, call, place = std::move(place)](rt::Cx& cx) { return await(cx, call); };
}

rt::Task<Result<Outcome>> Pipeline::await(rt::Cx& cx, CallPtr call) {
  call->deadline = cx.deadline();
  pacer_->on_call();
  work_.notify_all();
  Result<> waited;
  while (!call->outcome && waited) waited = co_await call->answered.wait(cx);
  if (!call->outcome) {
    abandon(*call);
    Error error = waited.error();
    error.applied =
        call->sent || std::holds_alternative<Settle>(call->operation) ? Applied::MAYBE : Applied::NO;
    if (is_overdue(cx, error))
      error.message = fmt::format("queue {}: the deadline passed; {}", name_, client_.why_silent());
    co_return std::unexpected(std::move(error));
  }
  Outcome outcome = std::exchange(*call->outcome, {});
  if (!outcome.refusal) co_return outcome;
  if (outcome.refusal->code == Code::DEADLINE_EXCEEDED) {
    std::string& message = outcome.refusal->message;  // rt::timeout's words, then the diagnosis
    if (const auto inner = mention_of(Reason::inner_timeout, message); inner && inner->before.empty())
      message.replace(0, message.find_first_of(",;"), "the deadline passed");
    std::ignore = co_await cx.sleep(kDiagnosisTime);
  }
  co_return std::unexpected(*outcome.refusal);
}

void Pipeline::abandon(Call& call) {
  call.abandoned = true;
  if (auto* put = std::get_if<Put>(&call.operation); put != nullptr && !call.sent) {
    put->items.clear();
    work_.notify_all();
  }
}

rt::Task<Result<Outcome>> Pipeline::wait_and_take(rt::Cx& cx, Take take, DurationNs visibility) {
  const auto counted = guard(++takes_, [](size_t* takes) { --*takes; });
  take.waiter = UINT64_MAX;  // exchange() gives each attempt its own number
  for (;;) {
    ASPEN_CO_CHECK(check_unsent());
    const CallPtr call = enqueue(take, visibility);
    ASPEN_CO_TRY(Outcome outcome, co_await await(cx, call));
    if (outcome.position != 0) {
      ASPEN_CO_TRY(outcome, co_await wait_in_line(cx, call, outcome.position));
    }
    if (!outcome.items.empty()) co_return outcome;
  }
}

rt::Task<Result<Outcome>> Pipeline::wait_in_line(rt::Cx& cx, CallPtr call, uint64_t position) {
  const Take& take = std::get<Take>(call->operation);
  const ClaimId waiter{take.taker.lease, take.waiter};
  auto withdrawal = guard(take, [this](const Take* unserved) { withdraw(*unserved); });
  const Result<std::optional<Bytes>> grant = co_await client_.outcome(cx, name_, waiter, position);
  if (!grant && is_overdue(cx, grant.error())) {
    withdrawal.reset();
    Explain look = [this](rt::Cx& task) { return describe_backlog(task); };
    const Result<std::string> why = co_await client_.explain(cx, std::move(look));
    co_return fail(grant.error().code, "queue {} delivered no item before the deadline; {}", name_,
                   why ? *why : why.error().message);
  }
  ASPEN_CO_CHECK(grant);
  const auto taker = takers_.find(call->visibility);
  if (!*grant || taker == takers_.end() || taker->second->id() != take.taker || taker->second->lost())
    co_return Outcome();
  ASPEN_CO_TRY(Reply reply, decode_reply(**grant));
  if (reply.outcomes.size() != 1) co_return fail(Code::PROTOCOL, "the queue's grant has no items");
  std::ignore = withdrawal.release();
  served_.push_back(waiter);
  for (Item& item : reply.outcomes[0].items) item.receipt = receipt_of(item);
  co_return std::move(reply.outcomes[0]);
}

rt::Task<Result<std::string>> Pipeline::describe_backlog(rt::Cx& cx) {
  ASPEN_CO_TRY(const Header header, co_await client_.read(cx, Kind::queue, name_));
  ASPEN_CO_TRY(const State state, decode_state(header.state));
  const std::pair<uint64_t, const char*> counts[] = {{state.ready.size, "ready by now"},
                                                     {state.delayed, "delayed"},
                                                     {state.in_flight, "in flight"},
                                                     {state.blocked, "behind an item with the same key"},
                                                     {state.dead, "dead"}};
  std::string text;
  for (const auto& [count, what] : counts) {
    if (count > 0) text += fmt::format("{}{} {}", text.empty() ? "its items: " : ", ", count, what);
  }
  co_return text.empty() ? "it is empty" : text;
}

void Pipeline::withdraw(const Take& take) {
  enqueue(Leave{{take.taker.lease, take.waiter}, cancel_releases() ? take.count : 0}, 0);
}

void Pipeline::release(const std::vector<Item>& items) {
  Settle settle{.action = Action::release};
  for (const Item& item : items) settle.receipts.push_back({item.id, item.token});
  if (!items.empty()) enqueue(std::move(settle), 0);
}

void Pipeline::remove_served() {
  for (const ClaimId waiter : std::exchange(served_, {})) enqueue(Leave{waiter}, 0);
}

void Pipeline::close_takers() {
  remove_served();
  std::erase_if(takers_, [](const auto& taker) { return taker.second->lost(); });
  for (const auto& [visibility, taker] : takers_) enqueue(Close{taker->id()}, visibility);
}

bool Pipeline::has_calls() {
  for (; !unsent_.empty(); unsent_.pop_front()) {
    const Call& call = *unsent_.front();
    if (!call.abandoned || std::holds_alternative<Settle>(call.operation))
      return call.deadline || !std::holds_alternative<Put>(call.operation);
  }
  return false;
}

std::vector<Pipeline::CallPtr> Pipeline::next_calls() {
  remove_served();
  std::vector<CallPtr> calls;
  for (Weight weight; has_calls() && weight.add(unsent_.front()->operation); unsent_.pop_front()) {
    if (!calls.empty() && (calls.front()->alone || unsent_.front()->alone)) break;
    unsent_.front()->sent = true;
    calls.push_back(unsent_.front());
  }
  return calls;
}

rt::Task<Result<ClaimId>> Pipeline::open_taker(rt::Cx& cx, DurationNs visibility) {
  if (const auto found = takers_.find(visibility); found != takers_.end()) co_return found->second->id();
  ASPEN_CO_TRY(std::unique_ptr<Hold> taker, co_await client_.hold_marked(cx, visibility, kTakerReadsHeaders));
  ASPEN_CO_CHECK(co_await taker->acquire(cx, {make_step(name_, Open{})}));
  co_return (takers_[visibility] = std::move(taker))->id();
}

rt::Task<Result<Reply>> Pipeline::exchange(rt::Cx& cx, const std::vector<CallPtr>& calls) {
  Batch batch;
  TimeNs deadline = 0;
  const bool may_resend = std::ranges::any_of(calls, has_headers);
  for (const CallPtr& call : calls) {
    const bool is_put = std::holds_alternative<Put>(call->operation);
    deadline = std::max(deadline, is_put ? call->deadline.value_or(kNever) : kNever);
    if (auto* take = std::get_if<Take>(&call->operation)) {
      std::erase_if(takers_, [](const auto& taker) { return taker.second->lost(); });
      const Result<ClaimId> taker = co_await open_taker(cx, call->visibility);
      if (!taker && taker.error().code != code::FENCED) on_outcome(*call, {.refusal = taker.error()});
      take->taker = taker.value_or(ClaimId{});  // without one it is refused, and the other operations go on
      if (take->waiter != 0) take->waiter = client_.new_claim_number();
    }
    batch.operations.push_back(is_put && !may_resend ? std::move(call->operation)
                                                     : Operation(call->operation));
  }
  const auto write = [&](rt::Cx& task) { return client_.run(task, make_step(name_, std::move(batch))); };
  const DurationNs left = std::max<DurationNs>(deadline - cx.now(), 1);
  auto sending =
      deadline == kNever ? write(cx) : rt::timeout(cx, left - std::min(kDiagnosisTime, left / 10), write);
  ASPEN_CO_TRY(const Bytes bytes, co_await std::move(sending));
  ASPEN_CO_TRY(Reply reply, decode_reply(bytes));
  if (reply.outcomes.size() != calls.size())
    co_return fail(Code::PROTOCOL, "the queue's reply does not match the request");
  co_return reply;
}

bool Pipeline::on_outcome(Call& call, Outcome outcome) {
  if (call.outcome) return false;
  const auto forget_taker = [this](ClaimId id) {
    std::erase_if(takers_, [id](const auto& taker) {
      return taker.second->id() == id && (taker.second->forget(), true);
    });
  };
  if (const auto* close = std::get_if<Close>(&call.operation); close != nullptr && outcome.count > 0)
    forget_taker(close->taker);
  if (const auto* take = std::get_if<Take>(&call.operation)) {
    const bool lost = outcome.refusal && outcome.refusal->code == code::FENCED;
    if (lost) forget_taker(take->taker);
    if (lost || outcome.deferred) return true;
    if (call.abandoned && cancel_releases()) release(outcome.items);
    if (call.abandoned && outcome.position != 0) withdraw(*take);
    for (Item& item : outcome.items) item.receipt = receipt_of(item);
  }
  call.outcome = std::move(outcome);
  call.answered.notify_all();
  return false;
}

bool Pipeline::on_failure(Call& call, const Error& error) {
  const bool transient = error.retryable();
  const bool is_take = std::holds_alternative<Take>(call.operation);
  // The taker may hold items that nobody has seen. Dropping it returns them.
  if (is_take && error.applied == Applied::MAYBE) takers_.erase(call.visibility);
  if (is_take && transient) return !call.outcome;
  // A dropped answer would leave its items held for as long as this node lives. IO is one member's disk.
  const bool repeats = transient || error.code == Code::IO;
  const bool settles = std::holds_alternative<Settle>(call.operation);
  const Applied applied = settles && repeats ? Applied::MAYBE : error.applied;
  on_outcome(call, {.refusal = Error(error.code, applied, error.message)});
  return repeats && is_idempotent(call.operation);
}

// Acks shrink the queue, so they pass when they are sent alone. An answer that nobody awaits must not be
// lost: this node would hold its items for ever.
rt::Task<Result<>> Pipeline::on_quota_refusal(rt::Cx& cx, std::vector<CallPtr> calls, Error error) {
  pacer_->on_reply(cx.now(), 0);
  for (const CallPtr& call : calls) call->alone = true;
  Call& first = *calls.front();
  if (calls.size() > 1) {
    unsent_.insert(unsent_.begin(), calls.begin(), calls.end());
  } else if (std::holds_alternative<Leave>(first.operation) ||
             (std::holds_alternative<Settle>(first.operation) && (first.abandoned || !first.deadline))) {
    unsent_.push_back(calls.front());
    co_return co_await cx.sleep(kQuotaPause);
  } else {
    on_outcome(first, {.refusal = std::move(error)});
  }
  co_return Result<>();
}

bool Pipeline::has_headers(const CallPtr& call) {
  const auto* put = std::get_if<Put>(&call->operation);
  return put != nullptr && put->headers.has_value();
}

void Pipeline::on_headers_refusal(const std::vector<CallPtr>& calls, const Error& error) {
  std::vector<CallPtr> again;
  for (const CallPtr& call : calls) {
    if (call->needs_headers) {
      on_outcome(*call, {.refusal = Error(error.code, error.applied, "queue headers: " + error.message)});
      continue;
    }
    std::get<Put>(call->operation).headers.reset();
    call->sent = false;
    again.push_back(call);
  }
  unsent_.insert(unsent_.begin(), again.begin(), again.end());
}

rt::Task<Result<>> Pipeline::send(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await pacer_->wait(cx));
  // Under lasting overload, the oldest puts would be committed just after their callers have given up.
  const TimeNs began = cx.now();
  const auto is_hopeless = [end = began + (4 * full_step_time_)](const Call& call) {
    return !call.sent && std::holds_alternative<Put>(call.operation) && call.deadline.value_or(kNever) < end;
  };
  while (has_calls() && is_hopeless(*unsent_.front()) && !is_hopeless(*unsent_.back()))
    abandon(*unsent_.front());
  const std::vector<CallPtr> calls = next_calls();
  const bool full = has_calls();
  Result<Reply> reply;
  if (!calls.empty()) reply = co_await exchange(cx, calls);  // their callers may have given up meanwhile
  full_step_time_ = full && reply ? std::min(cx.now() - began, (2 * full_step_time_) + kDiagnosisTime) : 0;
  if (!reply && reply.error().code == Code::QUOTA_EXCEEDED &&
      !std::holds_alternative<Put>(calls.front()->operation))
    co_return co_await on_quota_refusal(cx, calls, reply.error());
  if (!reply && reply.error().code == Code::UNSUPPORTED && reply.error().applied == Applied::NO &&
      std::ranges::any_of(calls, has_headers)) {
    pacer_->on_reply(cx.now(), 0);
    on_headers_refusal(calls, reply.error());
    co_return Result<>();
  }
  std::vector<CallPtr> again;
  size_t answered = 0;
  for (size_t i = 0; i < calls.size(); ++i) {
    Call& call = *calls[i];
    const bool resends =
        reply ? on_outcome(call, std::move(reply->outcomes[i])) : on_failure(call, reply.error());
    if (resends || (is_idempotent(call.operation) && ASPEN_BUGGIFY("queue-reply-lost"))) {
      again.push_back(calls[i]);
    } else if (call.deadline && !call.abandoned && call.outcome && call.outcome->position == 0) {
      ++answered;
    }
  }
  pacer_->on_reply(cx.now(), answered);
  unsent_.insert(unsent_.begin(), again.begin(), again.end());
  if (!reply && !again.empty()) ASPEN_CO_CHECK(co_await cx.sleep(kRetryPause));
  co_return Result<>();
}

// In a crowded table, an idle pipeline gives up its place at once.
rt::Task<Result<>> Pipeline::run(rt::Cx& cx, bool crowded) {
  rt::Backoff idle_time(crowded ? kMillisecond : kIdleTime, kIdleTime);
  const auto ending = guard(takers_, [](auto* takers) { takers->clear(); });
  rt::Timer idle(cx.executor(), [this] { work_.notify_all(); });
  for (;;) {
    sending_ = has_calls();
    if (!sending_) {
      drained_.notify_all();
      idle.arm(cx.after(idle_time.next()));
      ASPEN_CO_CHECK(co_await work_.wait(cx));
      if (!idle.armed()) remove_served();
      if (idle.armed() || !unsent_.empty() || takes_ > 0) continue;
      if (takers_.empty()) co_return Result<>();
      close_takers();
      continue;
    }
    ASPEN_CO_CHECK(co_await send(cx));
  }
}

rt::Task<Result<>> Pipeline::drain(rt::Cx& cx) {
  while (sending_ || !unsent_.empty()) ASPEN_CO_CHECK(co_await drained_.wait(cx));
  co_return Result<>();
}

}  // namespace aspen::coord::queue
