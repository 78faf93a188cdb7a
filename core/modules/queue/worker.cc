#include "core/modules/queue/worker.h"

#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/modules/queue/pipeline.h"

namespace aspen::coord::queue {

rt::Task<Result<std::vector<Item>>> Worker::next(rt::Cx& cx) {
  while (!ended()) {
    if (closed_ || taking_ != nullptr || running() >= options_.count_max) {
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
    options.count_max -= static_cast<uint32_t>(running());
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
  if (draining_ && action == Action::retry && !ASPEN_MUTANT("queue-drain-uses-attempt"))
    action = Action::release;
  // It is sent without being awaited. FENCED would mean that the handler or another worker has dealt with it.
  if (item) std::ignore = queues_.nack(name_, {item.mapped().receipt}, action, std::move(reason), 0);
  changed_.notify_all();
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
  for (const auto& [token, taken] : receipts_)
    into.push_back({.name = "item",
                    .object = fmt::format("{} {}", name_, taken.id),
                    .since = taken.at,
                    .origin = {numbers_.of(token)}});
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
