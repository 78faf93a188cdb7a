// How Deliveries stores its progress, and takes over that of the last host.
#include "core/modules/channel/ledger.h"
#include "core/modules/daemon/instance.h"
#include "core/modules/daemon/placement/drainer.h"

namespace aspen::daemon {

// `inherited` is the last input that an earlier host may have processed.
rt::Task<Result<>> Deliveries::open(rt::Cx& cx, uint64_t inherited) {
  for (rt::Backoff backoff = kRetries; !ledger_;) {
    Result<Progress> before;
    if (owner_.epoch > 1) before = co_await storage_.read_progress(cx);
    if (before) {
      const bool is_exact = (before->is_exact && before->epoch + 1 == owner_.epoch) ||
                            ASPEN_MUTANT("output-repeat-is-unmarked");
      doubtful_ = is_exact ? before->doubtful : inherited;
      for (channel::Debt& debt : before->debts.owed) debt.may_repeat |= !is_exact && !debt.group.empty();
      ledger_ = (co_await services_.channels.open_ledger(cx, std::move(before->debts))).value_or(nullptr);
    }
    if (!ledger_) ASPEN_CO_CHECK(co_await cx.sleep(backoff.next()));
  }
  ASPEN_CO_CHECK(cx.checkpoint());
  ledger_->on_change = [this] { services_.node.executor.at_turn_end(on_ledger_); };
  ledger_->is_current = [this] { return instance_.holds_lease(); };
  stage_ = Stage::open;
  changed_.notify_all();
  start();
  co_return Result<>();
}

void Deliveries::collect() {
  if (!ledger_) return;
  core_.outputs.published(ledger_->last());
  for (const uint64_t sequence : ledger_->take_settled()) {
    if (core_.outputs.settle(sequence)) count_delivered();
  }
  const uint64_t dropped = ledger_->take_dropped();
  core_.counted.outputs_dropped += dropped;
  services_.totals.outputs_dropped += dropped;
}

void Deliveries::count_delivered() {
  ++core_.counted.outputs;
  ++services_.totals.outputs;
}

Progress Deliveries::progress() {
  if (!ledger_) return {};
  ledger_->write_off_silent(now());
  collect();
  return {owner_.epoch, stage_ == Stage::handing_over, doubtful_, outbox_, ledger_->debts()};
}

void Deliveries::write_to(Record& record) {
  if (stage_ == Stage::closed) return;
  const Progress current = progress();
  record.delivered = core_.outputs.delivered();
  const channel::Debts& debts = current.debts;
  if (debts.published != 0 || !debts.owed.empty() || !debts.creditors.empty() || stage_ > Stage::open)
    record.progress = codec::encode(current);
}

rt::Task<Result<>> Deliveries::store_progress(rt::Cx& cx) {
  return storage_.update(cx, owner_, [this](Record& record) { write_to(record); });
}

void Deliveries::note_progress() {
  if (stage_ == Stage::closed) return;
  collect();
  if (!std::exchange(recording_, true))
    launch("daemon delivered", [this](rt::Cx& task) { return record_progress(task); });
  advance();
}

// Spares the next host from sending them again. It goes on while outputs are unsettled, because their
// subscribers can fall silent.
rt::Task<Result<>> Deliveries::record_progress(rt::Cx& cx) {
  std::pair recorded(from_.record.delivered, Bytes());
  for (;;) {
    ASPEN_CO_CHECK(co_await cx.sleep(kDeliveredDelay));
    Record next;
    write_to(next);
    const bool is_current = recorded == std::pair(next.delivered, next.progress);
    if (is_current && !core_.outputs.has_unsettled()) break;
    if (is_current || stage_ == Stage::handing_over) continue;
    ASPEN_CO_CHECK(co_await storage_.update(cx, owner_, [&](Record& record) {
      write_to(record);
      recorded = {record.delivered, record.progress};
    }));
    from_.record.delivered = recorded.first;
  }
  recording_ = false;
  co_return Result<>();
}

rt::Task<Result<>> Deliveries::flush(rt::Cx& cx, DurationNs time) {
  const auto is_busy = [&] {
    return !core_.outputs.queues().empty() || (ledger_ && ledger_->in_transit(cx.now()));
  };
  for (TimeNs end = cx.after(time); cx.now() < end && is_busy();) {
    if (services_.drainer->must_leave(instance_)) end = std::min(end, cx.after(kCloseFlushTime));
    ASPEN_CO_CHECK(co_await wait_until(cx, changed_, std::min(end, cx.after(kRetryDelayMax))));
  }
  co_return Result<>();
}

rt::Task<Result<>> Deliveries::hand_over(rt::Cx& cx) {
  ASPEN_CO_CHECK(
      co_await until(cx, [this] { return stage_ != Stage::opening && stage_ != Stage::resuming; }));
  if (stage_ == Stage::idle || ASPEN_MUTANT("output-position-stays-behind")) co_return Result<>();
  stage_ = Stage::handing_over;
  ledger_->paused = true;
  co_return Result<>();
}

void Deliveries::resume() {
  if (stage_ != Stage::handing_over) return;
  stage_ = Stage::resuming;
  launch("daemon delivered", [this](rt::Cx& cx) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await store_progress(cx));
    ASPEN_CO_CHECK(cx.checkpoint());
    stage_ = Stage::open;
    ledger_->paused = false;
    changed_.notify_all();
    start();
    co_return Result<>();
  });
}

}  // namespace aspen::daemon
