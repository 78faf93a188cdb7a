// An item is put into a queue. A consumer appends it to a log as an idempotent producer, and then acks it. So
// it ends up in that log exactly once, unless the run has shrunk the limit of producers.
#include "core/lab/operations/part.h"
#include "core/modules/eventlog/event_logs.h"
#include "core/modules/eventlog/limits.h"
#include "core/modules/queue/queues.h"

namespace aspen::lab::operations {
namespace {

constexpr const char* kQueue = "to-ship";
constexpr const char* kShippedLog = "shipped";

rt::Task<Result<>> enqueue(rt::Cx& cx, Visit at, Item item) {
  const coord::queue::PutOptions options{.attempts_max = UINT32_MAX, .backoff = 1};
  ASPEN_CO_CHECK(co_await module_at<coord::Queues>(at).put(kQueue, {item_text(item)}, options)(cx));
  co_return Result<>();
}

rt::Task<Result<>> ship(rt::Cx& cx, Visit at) {
  auto& queues = module_at<coord::Queues>(at);
  const coord::queue::TakeOptions options{
      .count_max = 4, .visibility = kSecond, .attempts_max = UINT32_MAX, .backoff = 1};
  ASPEN_CO_TRY(const auto taken, co_await queues.try_take(cx, kQueue, options));
  for (const coord::queue::Item& item : taken) {  // each is answered, even after a cancel
    const eventlog::AppendOptions once{.producer = std::to_string(std::stoull(item.data)), .sequence = 1};
    const auto shipped =
        co_await module_at<eventlog::EventLogs>(at).append(kShippedLog, {item.data}, once)(cx);
    const auto action = shipped ? coord::queue::Action::ack : coord::queue::Action::retry;
    std::ignore = co_await queues.nack(kQueue, {item.receipt}, action, {}, 0)(cx);
  }
  co_return Result<>();
}

rt::Task<Result<Items>> audit_queue(rt::Cx& cx, Visit at) {
  for (;;) {
    ASPEN_CO_CHECK(co_await ship(cx, at));
    const Result<coord::queue::Info> info = co_await module_at<coord::Queues>(at).info(cx, kQueue);
    if (!info && info.error().code == Code::NOT_FOUND) break;
    ASPEN_CO_CHECK(info);
    if (info->ready + info->delayed + info->in_flight == 0) break;
    if (info->ready == 0) ASPEN_CO_CHECK(co_await cx.sleep(200 * kMillisecond));
  }
  ASPEN_CO_TRY(Items shipped, co_await read_log(cx, at, kShippedLog));
  const std::set<Item> distinct(shipped.begin(), shipped.end());
  if (distinct.size() > eventlog::producers_max()) shipped.assign(distinct.begin(), distinct.end());
  co_return shipped;
}

}  // namespace

const Part kQueuePart{.name = "queue",
                      .set_up = [](rt::Cx& cx, Visit at) { return create_log(cx, at, kShippedLog); },
                      .add = enqueue,
                      .consume = ship,
                      .audit = audit_queue,
                      .check_copies = [](rt::Cx& cx, Visit at, Cluster& cluster,
                                         Items) { return check_log_copies(cx, at, cluster, kShippedLog); }};

}  // namespace aspen::lab::operations
