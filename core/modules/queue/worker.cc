#include "core/modules/queue/worker.h"

#include "core/base/log.h"
#include "core/base/loss.h"
#include "core/base/mutant.h"
#include "core/modules/queue/pipeline.h"

namespace aspen::coord::queue {

rt::Task<Result<std::vector<Item>>> Worker::next(rt::Cx& cx) {
  while (!ended()) {
    if (closed_ || taking_ != nullptr || used_slots() >= options_.count_max) {
      ASPEN_CO_CHECK(co_await changed_.wait(cx));
      continue;
    }
    Result<std::vector<Item>> items = co_await take(cx);
    for (size_t i = 0; items && i < items->size(); ++i) {
      Item& item = (*items)[i];
      item.handler = numbers_.of(item.token);
      receipts_[item.token] = {item.receipt, item.id, cx.now()};
      if (closed_) answer(item.token, Action::release, {});
    }
    watch_timeout();
    if (closed_) continue;
    if (!items && items.error().code == Code::QUOTA_EXCEEDED) {
      if (!std::exchange(over_quota_, true))
        log(LogLevel::warn, "a worker of queue {} waits: {}", name_, items.error().message);
      ASPEN_CO_CHECK(co_await cx.sleep(kQuotaPause));
      continue;
    }
    over_quota_ = false;
    // The limit is that of held items, which running handlers will acknowledge.
    if (items || (!items.error().retryable() && items.error().code != Code::LIMIT_EXCEEDED)) co_return items;
    ASPEN_CO_CHECK(co_await cx.sleep(kRetryPause));
  }
  co_return std::vector<Item>();
}

rt::Task<Result<std::vector<Item>>> Worker::take(rt::Cx& cx) {
  rt::Region region(cx);
  taking_ = &region;
  auto task = region.spawn("worker take", [this](rt::Cx& own) {
    TakeOptions options = options_;
    options.count_max -= static_cast<uint32_t>(used_slots());
    return queues_.take(own, name_, options);
  });
  auto outcome = co_await task.wait(cx);
  co_await region.close();
  taking_ = nullptr;
  changed_.notify_all();
  co_return std::move(outcome).result();
}

void Worker::answer(uint64_t token, Action action, std::string reason) {
  const auto item = receipts_.extract(token);
  overdue_.erase(token);
  watch_timeout();
  if (draining_ && action == Action::retry && !ASPEN_MUTANT("queue-drain-uses-attempt"))
    action = Action::release;
  // It is sent without being awaited. FENCED would mean that the handler or another worker has dealt with it.
  if (item) std::ignore = queues_.nack(name_, {item.mapped().receipt}, action, std::move(reason), 0);
  changed_.notify_all();
}

// Tokens rise, so the first item is the oldest.
void Worker::watch_timeout() {
  if (options_.attempt_timeout == 0) return;
  timeout_.disarm();
  if (!receipts_.empty()) timeout_.arm(receipts_.begin()->second.at + options_.attempt_timeout);
}

void Worker::return_late_items() {
  while (!receipts_.empty() && receipts_.begin()->second.at + options_.attempt_timeout <= executor_.now()) {
    const auto [token, taken] = *receipts_.begin();
    std::string reason =
        fmt::format("its handler timed out after {} s", in_seconds(options_.attempt_timeout));
    report_loss("an attempt of item {} of queue {} has failed: {}; `aspen inspect` shows the handler",
                taken.id, name_, reason);
    answer(token, ASPEN_MUTANT("queue-timeout-drops-item") ? Action::ack : Action::retry, std::move(reason));
    overdue_[token] = taken;
    if (overdue_.size() >= kOverdueMax + options_.count_max) {
      report_loss(
          "a worker of queue {} takes no more items, because {} handlers that timed out are still "
          "running; find them with `aspen inspect`, and restart the program",
          name_, overdue_.size());
    } else if (overdue_.size() > kOverdueMax) {
      report_loss(
          "a worker of queue {} has lost {} of its {} slots to handlers that timed out and are still "
          "running; find them with `aspen inspect`",
          name_, overdue_.size() - kOverdueMax, options_.count_max);
    }
  }
}

rt::Task<Result<>> Worker::wait(rt::Cx& cx) {
  while (!ended()) ASPEN_CO_CHECK(co_await changed_.wait(cx));
  co_return Result<>();
}

// The newest first, because each goes to the front of the queue.
size_t Worker::hand_back() {
  close();
  const size_t count = running();
  const Action action = ASPEN_MUTANT("queue-drain-uses-attempt") ? Action::retry : Action::release;
  while (!receipts_.empty()) answer(receipts_.rbegin()->first, action, {});
  return count;
}

void Worker::list_handlers(module::Activities& into) const {
  for (const auto* handlers : {&overdue_, &receipts_}) {
    for (const auto& [token, taken] : *handlers)
      into.push_back({.name = "item",
                      .object = fmt::format("{} {}", name_, taken.id),
                      .since = taken.at,
                      .origin = {numbers_.of(token)}});
  }
}

void Worker::begin_drain() {
  draining_ = true;
  close();
}

void Worker::close() {
  closed_ = true;
  if (taking_ != nullptr) taking_->cancel({rt::CancelKind::shutdown, "the worker is closed"});
  changed_.notify_all();
}

}  // namespace aspen::coord::queue
