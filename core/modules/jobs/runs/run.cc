#include "core/modules/jobs/runs/run.h"

#include "core/modules/jobs/limits.h"
#include "core/modules/jobs/runs/ordered_run.h"
#include "core/modules/jobs/unordered/unordered_run.h"
#include "core/modules/jobs/worker.h"

namespace aspen::jobs {

std::shared_ptr<Run> Run::make(Worker& worker, const board::Delivery& delivery) {
  if (delivery.terms && delivery.terms->ordered) return make_ordered_run(worker, delivery);
  std::shared_ptr<Run> run = make_unordered_run(worker, delivery);
  run->rules_ = worker.announce(delivery.receipt.token, worker.defaults().for_unmarked_work());
  return run;
}

Run::Run(Worker& worker, const board::Delivery& delivery)
    : worker_(worker),
      receipt_(delivery.receipt),
      compensating_(delivery.compensating),
      tasks_(worker.services().context.background, "the attempt has ended") {}

TimeNs Run::now() const {
  return worker_.services().context.executor.now();
}

void Run::spawn(const char* name, module::Ordered<> body) {
  tasks_.spawn(name,
               [self = shared_from_this(), body = std::move(body)](rt::Cx& cx) mutable -> rt::Task<Result<>> {
                 if (!self->fenced_) std::ignore = co_await body(cx);
                 self->changed_.notify_all();
                 co_return Result<>();
               });
}

void Run::issue(Command command) {
  if (auto options = configured_.extract(command.number)) command.options = std::move(options.mapped());
  if (const auto grace = graces_.extract(command.number)) command.cancel_grace = grace.mapped();
  command.is_handled = command.kind == CommandKind::handle;
  command.is_condition = command.kind == CommandKind::condition;
  if (command.is_handled) command.kind = CommandKind::wait;
  if (command.is_condition) command.kind = CommandKind::sleep;
  if (command.is_condition && command.duration == 0) command.duration = board::kDurationMax;
  rules_.complete(command);
  blocked_ = false;
  changed_.notify_all();
  on_issued(std::move(command));
}

void Run::end(bool failed, uint64_t cause) {
  blocked_ = false;
  changed_.notify_all();
  on_ended(failed, cause);
}

module::Ordered<std::vector<Action>> Run::turn() {
  blocked_ = true;
  return [self = shared_from_this()](rt::Cx& cx) { return self->await_actions(cx); };
}

rt::Task<Result<std::vector<Action>>> Run::await_actions(rt::Cx& cx) {
  while (!fenced_ && blocked_) {
    worker_.check_lease(receipt_.token);
    TimeNs wake_at = kNever;
    std::vector<Action> actions = next(wake_at);
    if (fenced_) break;
    if (!actions.empty()) co_return actions;
    attended_ = true;
    Result<> woken;
    if (wake_at == kNever) {
      woken = co_await changed_.wait(cx);
    } else {
      woken = co_await module::wait_until(cx, changed_, wake_at);
    }
    attended_ = false;
    ASPEN_CO_CHECK(woken);
  }
  co_return std::vector<Action>(fenced_ ? 1 : 0);
}

void Run::revoke() {
  revoked_ = true;
  on_revoked();
  changed_.notify_all();
  spawn("workflow revocation", [this](rt::Cx& cx) { return await_end_of_attempt(cx); });
}

// A cancelled workflow keeps its attempt. After a timeout nothing can be recorded, so the slot is freed at
// once.
rt::Task<Result<>> Run::await_end_of_attempt(rt::Cx& cx) {
  while (!fenced_) {
    const CallPtr probe = worker_.courier().send(board::Report{receipt_});
    const Result<board::Outcome> outcome = co_await probe->wait(cx);
    if (fenced_) break;
    if (!outcome && outcome.error().code == code::FENCED) {
      worker_.fail(receipt_.token, {}, false);
    } else if (!attended_) {
      on_unattended();
    }
    if (fenced_ && !attended_) worker_.ask_to_stop(receipt_.token);
    ASPEN_CO_CHECK(co_await cx.sleep(kRevokedProbePeriod));
  }
  co_return Result<>();
}

void Run::fence() {
  fenced_ = true;
  tasks_.cancel();
  changed_.notify_all();
}

}  // namespace aspen::jobs
