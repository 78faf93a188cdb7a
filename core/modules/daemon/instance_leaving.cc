// How an Instance saves itself before it leaves its host in order.
#include "core/modules/daemon/instance.h"

namespace aspen::daemon {

// A checkpoint that is under way is recent enough, if the log continues it.
rt::Task<Result<>> Instance::snapshot(rt::Cx& cx, bool pause) {
  migrating_ = true;
  if (parked_) co_return Result<>();
  if (pause) core_.cut();
  co_return co_await checkpoints_.snapshot(cx, pause || settings().is_volatile);
}

bool Instance::has_waiting_work() const {
  return !core_.is_cut() && (core_.inbox.durable() > core_.gate() ||
                             core_.next_timer() <= services_.node.executor.env().wall_now());
}

rt::Task<Result<>> Instance::park(rt::Cx& cx) {
  if (!runs_freely() && !(parked_ && serving() && !closing_ && !reserved_)) co_return Result<>();
  reserved_ = true;
  log_until_ = kNever;
  Result<> saved;
  if (parked_) {
    saved = co_await update(cx, [this](Record& record) { record.notes.paused &= closing_; });
    if (saved && !closing_) core_.set_gate(Processor::kOpen);
    advance();
  } else {
    control(EventKind::drain);
  }
  if (saved && !closing_) {
    parked_ = true;
    core_.cut();
    saved = co_await save(cx);
    parked_ = saved.has_value();
    if (!holding()) core_.set_gate(Processor::kOpen);
  }
  unreserve();
  co_return saved;
}

rt::Task<Result<>> Instance::prepare_shutdown(rt::Cx& cx, bool moves) {
  closing_ = true;
  if (!owns()) co_return Result<>();
  if (is_courier()) {
    ASPEN_CO_CHECK(co_await deliveries_.hand_over(cx));
    co_return co_await deliveries_.store_progress(cx);
  }
  if (leaving_) co_return co_await until(cx, [] { return false; });
  // This is no death.
  if (!serving()) co_return co_await storage_.update(cx, owner_, clear_blame);
  control(EventKind::shutdown);
  log_until_ = kNever;
  // A full disk may refuse the last inputs.
  std::ignore = co_await within(cx, kRecheckPeriod, [this](rt::Cx& task) { return wait_durable(task); });
  moves ? core_.cut() : core_.pause();
  const auto is_saved = [this] { return core_.gate() == from_.record.checkpoint.position; };
  // The next version may know only this one's snapshots.
  const bool is_foreign = from_.record.checkpoint.bytes > 0 && snapshot_version(from_.record) != version();
  if ((!is_saved() || core_.is_cut() || is_foreign) && !ASPEN_MUTANT("daemon-closes-unsaved") &&
      !co_await save(cx))
    ASPEN_CO_CHECK(co_await store_outcomes(cx));
  ASPEN_CO_CHECK(co_await deliveries_.flush(cx, kCloseFlushTime));
  auto stopped = moves ? deliveries_.hand_over(cx) : deliveries_.store_outbox(cx);
  ASPEN_CO_CHECK(co_await std::move(stopped));
  ASPEN_CO_CHECK(co_await update(cx, [&](Record& record) {
    record.notes.paused = is_saved();
    deliveries_.write_to(record);
  }));
  co_return co_await until(cx, [this] { return controls_ == 0; });
}

}  // namespace aspen::daemon
