#include "core/modules/queue/queues.h"

#include "core/base/log.h"
#include "core/base/utf8.h"
#include "core/kv/limits.h"
#include "core/modules/queue/pipeline.h"
#include "core/modules/queue/worker.h"
#include "core/rt/timeout.h"

namespace aspen::coord {
namespace {

constexpr DurationNs kQueueDrainTime = 2 * kSecond;  // for unsent acks, when the node closes

queue::Settings settings_of(const auto& options) {
  return {options.attempts_max, options.items_max, options.backoff, options.dedup_window};
}

// Also fills in the defaults of `options`.
Result<queue::Take> make_take(queue::TakeOptions& options) {
  if (options.count_max == 0) options.count_max = 1;
  if (options.visibility == 0) options.visibility = queue::kVisibilityDefault;
  if (options.count_max > queue::kBatchItemsMax)
    return fail(Code::LIMIT_EXCEEDED, "cannot take {} items at a time; at most {}", options.count_max,
                queue::kBatchItemsMax);
  if (options.visibility < limits::kLeaseTtlMin || options.visibility > limits::kLeaseTtlMax)
    return fail(Code::INVALID_ARGUMENT, "the visibility timeout is {} ms; it must be 100 ms to 365 days",
                options.visibility / kMillisecond);
  ASPEN_CHECK(queue::check(settings_of(options)));
  ASPEN_CHECK(queue::check_delay("attempt's timeout", options.attempt_timeout));
  ASPEN_CHECK(queue::check_delay("time for retries", options.retry_for));
  if (!options.dead_keys.empty() && options.dead_keys != "pass" && options.dead_keys != "hold")
    return fail(Code::INVALID_ARGUMENT, "dead_keys is {}; use pass or hold",
                aspen::quoted(options.dead_keys, queue::kLabelBytesMax));
  return queue::Take{options.count_max, settings_of(options)};
}

}  // namespace

rt::Task<Result<>> Queues::start(rt::Cx& /*cx*/) {
  if (has_replica_)
    sampler_ = context_.background.spawn("queue metrics", [this](rt::Cx& task) { return sample(task); });
  co_return Result<>();
}

rt::Task<Result<>> Queues::stop(rt::Cx& cx) {
  for (const auto& [id, worker] : workers_) worker->hand_back();
  stopped_ = true;
  const rt::CancelReason reason{rt::CancelKind::shutdown, "the node is closing"};
  if (sampler_) sampler_->cancel(reason);
  auto pipelines = std::exchange(pipelines_, {});
  std::ignore = co_await rt::timeout(cx, kQueueDrainTime, [&pipelines](rt::Cx& task) -> rt::Task<Result<>> {
    for (const auto& [key, running] : pipelines) {
      if (key.second == Side::consumer) ASPEN_CO_CHECK(co_await running.first->drain(task));
    }
    co_return Result<>();
  });
  for (auto& [key, running] : pipelines) running.second.cancel(reason);
  co_return Result<>();
}

void Queues::list_activities(module::Activities& into) {
  for (const auto& [id, worker] : workers_) worker->list_handlers(into);
}

module::Counters Queues::status() const {
  module::Counters counters{{"workers", workers_.size()}, {"handlers_running", 0}};
  for (const auto& [id, worker] : workers_) counters["handlers_running"] += worker->running();
  counters.merge(sampled_.read(context_.executor.env().wall_now()));
  return counters;
}

Result<Queues::PipelinePtr> Queues::pipeline(const std::string& name, Side side) {
  const std::pair key(name, side);
  if (const auto found = pipelines_.find(key); found != pipelines_.end()) return found->second.first;
  if (stopped_) return std::unexpected(Error(Code::SHUTDOWN, Applied::NO, "the node is closing"));
  ASPEN_CHECK(client_.check(Kind::queue, name));
  if (pipelines_.size() >= queue::kPipelinesMax)
    return aspen::fail(Code::OVERLOADED, "this node uses {} queues at once; try again later",
                       queue::kPipelinesMax);
  const auto sibling = pipelines_.find({name, side == Side::producer ? Side::consumer : Side::producer});
  auto made = std::make_shared<queue::Pipeline>(
      client_, name, sibling != pipelines_.end() ? sibling->second.first.get() : nullptr);
  auto task = context_.background.spawn("queue", [this, key, made](rt::Cx& cx) -> rt::Task<Result<>> {
    const Result<> ended = co_await made->run(cx, pipelines_.size() > queue::kPipelinesMax / 8);
    pipelines_.erase(key);
    co_return ended;
  });
  pipelines_.try_emplace(key, made, std::move(task));
  return made;
}

module::Ordered<queue::Change> Queues::put(const std::string& name, std::vector<Bytes> items,
                                           queue::PutOptions options) {
  const queue::Settings settings = settings_of(options);
  queue::Put put{std::move(items), options.delay, std::move(options.key), std::move(options.dedup_id),
                 settings};
  const bool needs_headers = !options.headers.empty() && !options.headers_optional;
  if (!options.headers.empty()) put.headers.emplace(std::move(options.headers));
  if (put.headers && !needs_headers && !queue::check(put)) put.headers.reset();
  const auto line = queue::check(put) ? pipeline(name, Side::producer) : forward_error(queue::check(put));
  if (!line) return module::ready<queue::Change>(std::unexpected(line.error()));
  return [sent = (*line)->submit_put(std::move(put), needs_headers)](
             rt::Cx& cx) mutable -> rt::Task<Result<queue::Change>> {
    ASPEN_CO_TRY(const queue::Outcome outcome, co_await sent(cx));
    co_return queue::Change{outcome.first_id, outcome.count};
  };
}

rt::Task<Result<Queues::Items>> Queues::take(rt::Cx& cx, std::string name, queue::TakeOptions options) {
  ASPEN_CO_TRY(const queue::Take take, make_take(options));
  ASPEN_CO_TRY(const PipelinePtr line, pipeline(name, Side::consumer));
  ASPEN_CO_TRY(queue::Outcome outcome, co_await line->wait_and_take(cx, take, options.visibility));
  co_return std::move(outcome.items);
}

rt::Task<Result<Queues::Items>> Queues::try_take(rt::Cx& cx, std::string name, queue::TakeOptions options) {
  ASPEN_CO_TRY(const queue::Take take, make_take(options));
  ASPEN_CO_TRY(const PipelinePtr line, pipeline(name, Side::consumer));
  ASPEN_CO_TRY(queue::Outcome outcome, co_await line->submit(take, options.visibility)(cx));
  co_return std::move(outcome.items);
}

module::Ordered<> Queues::ack(const std::string& name, const std::vector<std::string>& receipts) {
  return nack(name, receipts, queue::Action::ack, {}, 0);
}

module::Ordered<> Queues::nack(const std::string& name, const std::vector<std::string>& receipts,
                               queue::Action action, std::string reason, DurationNs delay) {
  Result<queue::Settle> settle = queue::make_settle(receipts, action, delay, std::move(reason));
  const auto line = settle ? pipeline(name, Side::consumer) : std::unexpected(settle.error());
  if (!line) return module::ready<void>(std::unexpected(line.error()));
  return [sent = (*line)->submit(*std::move(settle))](rt::Cx& cx) mutable -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await sent(cx));
    co_return Result<>();
  };
}

void Queues::give_back(const std::string& name, const std::vector<std::string>& receipts) {
  // It is sent without being awaited.
  if (!receipts.empty()) std::ignore = nack(name, receipts, queue::Action::release, {}, 0);
}

rt::Task<Result<>> Queues::configure(rt::Cx& cx, std::string name, queue::TakeOptions options) {
  if (options.retry_for == 0 && options.dead_keys.empty()) co_return Result<>();
  queue::Configure settings{options.retry_for};
  if (!options.dead_keys.empty())
    settings.dead_keys = options.dead_keys == "hold" ? queue::DeadKeys::hold : queue::DeadKeys::pass;
  const Result<Bytes> stored = co_await client_.run(cx, queue::make_step(name, settings));
  if (stored) co_return Result<>();
  // An App has `retry_for` by default, and must start during an upgrade too.
  if (stored.error().code != Code::UNSUPPORTED || settings.dead_keys == queue::DeadKeys::hold)
    co_return std::unexpected(stored.error());
  log(LogLevel::warn, "queue {} ignores retry_for: {}", name, stored.error().message);
  co_return Result<>();
}

rt::Task<Result<uint64_t>> Queues::work(rt::Cx& cx, std::string name, queue::TakeOptions options) {
  ASPEN_CO_TRY(queue::Take probe, make_take(options));
  probe.count = 0;  // reports a wrong name now, to the caller
  ASPEN_CO_TRY(const PipelinePtr line, pipeline(name, Side::consumer));
  ASPEN_CO_CHECK(co_await line->submit(probe, options.visibility)(cx));
  ASPEN_CO_CHECK(co_await configure(cx, name, options));
  if (workers_.size() >= queue::kWorkersMax)
    co_return aspen::fail(Code::LIMIT_EXCEEDED, "this node has {} workers; close some", queue::kWorkersMax);
  workers_[++last_worker_] =
      std::make_shared<queue::Worker>(*this, context_.executor, std::move(name), options);
  co_return last_worker_;
}

rt::Task<Result<Queues::Items>> Queues::next_items(rt::Cx& cx, uint64_t worker) {
  if (!workers_.contains(worker)) co_return Items();
  const std::shared_ptr<queue::Worker> kept = workers_[worker];
  Result<Items> items = co_await kept->next(cx);
  if (kept->ended()) workers_.erase(worker);  // its last handler may have timed out
  co_return items;
}

void Queues::answer(uint64_t worker, uint64_t token, queue::Action action, std::string reason) {
  const auto found = workers_.find(worker);
  if (found == workers_.end()) return;
  found->second->answer(token, action, std::move(reason));
  if (found->second->ended()) workers_.erase(found);
}

void Queues::finish(uint64_t worker, uint64_t token) {
  answer(worker, token, queue::Action::ack, {});
}

void Queues::fail(uint64_t worker, uint64_t token, std::string reason) {
  answer(worker, token, queue::Action::retry, std::move(reason));
}

void Queues::reject(uint64_t worker, uint64_t token, std::string reason) {
  answer(worker, token, queue::Action::reject, std::move(reason));
}

void Queues::close_worker(uint64_t worker) {
  const auto found = workers_.find(worker);
  if (found == workers_.end()) return;
  found->second->close();
  if (found->second->ended()) workers_.erase(found);
}

rt::Task<Result<queue::Change>> Queues::drain_worker(rt::Cx& cx, uint64_t worker, DurationNs grace) {
  if (!workers_.contains(worker)) co_return queue::Change();
  const std::shared_ptr<queue::Worker> kept = workers_.at(worker);
  kept->begin_drain();
  if (grace > 0)
    std::ignore = co_await rt::timeout(cx, grace, [&kept](rt::Cx& task) { return kept->wait(task); });
  const queue::Change change{.items = kept->hand_back()};
  workers_.erase(worker);
  // An empty ack follows the answers, which keep their order. Without a quorum they stay queued.
  module::Ordered<> recorded = ack(kept->name(), {});
  std::ignore =
      co_await rt::timeout(cx, kQueueDrainTime, [&recorded](rt::Cx& task) { return recorded(task); });
  ASPEN_CO_CHECK(cx.checkpoint());
  co_return change;
}

}  // namespace aspen::coord
