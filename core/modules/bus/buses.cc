#include "core/modules/bus/buses.h"

#include "core/base/log.h"
#include "core/base/loss.h"
#include "core/module/disk.h"
#include "core/module/series.h"
#include "core/modules/bus/limits.h"
#include "core/modules/bus/nonce_file.h"
#include "core/modules/bus/producer.h"
#include "core/modules/bus/reader.h"

namespace aspen::bus {

struct Buses::Handle {
  std::string name;
  OpenOptions options;
  Url url;
  std::unique_ptr<NonceFile> nonce_file = {};
  std::unique_ptr<Backend> backend = {};
  std::shared_ptr<Producer> producer = {};  // once it is open
  std::optional<rt::Join<>> opening = {};
  Result<> outcome = {};
  rt::Event opened = {};
  bool closed = false;
  bool retired = false;  // its counts are in retired_
  uint64_t delivered = 0;
  uint64_t missed = 0;
  size_t sleepers = 0;         // subscriptions that rely on watch()
  TimeNs watch_from = kNever;  // they may from then on
  rt::Notify sleeping = {};

  void note_missed(uint64_t count) {
    missed += count;
    if (count > 0)
      report_loss("a reader of the bus {} missed {} events that retention had removed; raise events_max",
                  name, count);
  }
  Statistics statistics() const {
    Statistics counts = producer ? producer->statistics() : Statistics();
    counts.delivered = delivered;
    counts.missed = missed;
    return counts;
  }
};

struct Buses::Subscription {
  HandlePtr handle;
  Query query;
  rt::Event wake = {};
  TimeNs idle_at = kNever;
  bool closed = false;
};

namespace {

constexpr std::pair<const char*, uint64_t Statistics::*> kMetrics[] = {
    {"emitted_total", &Statistics::emitted},       {"stored_total", &Statistics::stored},
    {"duplicates_total", &Statistics::duplicates}, {"dropped_total", &Statistics::dropped},
    {"retries_total", &Statistics::retries},       {"delivered_total", &Statistics::delivered},
    {"missed_total", &Statistics::missed},         {"buffered_bytes", &Statistics::buffered_bytes},
};

// The name is not quoted: it may be a URL with a password, passed in the wrong place.
Result<> check_open(std::string_view name, const OpenOptions& options) {
  constexpr std::string_view kAllowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./";
  if (name.empty() || name.size() > kNameBytesMax || name.find_first_not_of(kAllowed) != name.npos) {
    return fail(Code::INVALID_ARGUMENT,
                "the bus name is not valid; use 1 to {} ASCII letters, digits and - _ . /", kNameBytesMax);
  }
  if (options.shards > kShardsMax)
    return fail(Code::LIMIT_EXCEEDED, "a bus cannot have {} shards; at most {}", options.shards, kShardsMax);
  if (options.buffer_bytes > kBufferBytesMax)
    return fail(Code::LIMIT_EXCEEDED, "the buffer is {} bytes; at most {}", options.buffer_bytes,
                kBufferBytesMax);
  if (options.events_max > kNumberMax) return fail(Code::LIMIT_EXCEEDED, "events_max must be below 2^53");
  return {};
}

}  // namespace

rt::Task<Result<uint64_t>> Buses::open(rt::Cx& cx, std::string name, OpenOptions options) {
  ASPEN_CO_CHECK(check_open(name, options));
  ASPEN_CO_TRY(Url url, parse_url(options.url));
  if (!simulated_host_.empty() && !url.host.empty())
    co_return fail(Code::UNSUPPORTED,
                   "a simulation cannot use a bus on Redis or NATS; use log:// in the test");
  if (options.url.empty() && std::exchange(warns_of_default_, false)) {
    report_loss(
        "the bus {} has no URL, so other nodes do not see its events, and they are lost when this node "
        "closes; "
        "give log:// for the cluster, or memory:// to confirm",
        name);
  }
  // A closed handle holds its nonce file, and its place among the handles, until it has drained.
  const auto in_the_way = [&](const auto& entry) {
    const Handle& other = *entry.second;
    return other.closed && (handles_.size() >= kBusesMax ||
                            (!options.nonce_file.empty() && other.options.nonce_file == options.nonce_file));
  };
  while (std::ranges::any_of(handles_, in_the_way)) ASPEN_CO_CHECK(co_await ended_.wait(cx));
  if (handles_.size() >= kBusesMax)
    co_return fail(Code::LIMIT_EXCEEDED, "this node has {} open buses; close some", kBusesMax);

  const uint64_t bus = ++last_id_;
  const HandlePtr handle(new Handle{std::move(name), std::move(options), std::move(url)});
  handles_[bus] = handle;
  context_.background.spawn("bus", [this, bus](rt::Cx& task) { return run(task, bus); });
  Result<> waited = co_await handle->opened.wait(cx);
  if (waited && handle->outcome) co_return bus;
  close(bus);
  if (waited) co_return std::unexpected(handle->outcome.error());
  if (waited.error().code == Code::DEADLINE_EXCEEDED && !handle->url.host.empty())
    co_return fail(Code::UNAVAILABLE, "the broker at {} has not answered in time; check the URL",
                   handle->url.address());
  co_return forward_error(std::move(waited));
}

rt::Task<Result<>> Buses::connect(rt::Cx& cx, Handle& handle) {
  const OpenOptions& options = handle.options;
  std::string nonce;
  if (options.nonce_file.empty()) {
    nonce = random_nonce();
  } else if (!simulated_host_.empty()) {
    nonce = simulated_nonce(simulated_host_, options.nonce_file);
  } else {
    const std::unique_ptr<rt::Lane> lane = context_.disk->open_lane();
    ASPEN_CO_TRY(handle.nonce_file,
                 co_await lane->run(cx, [&] { return NonceFile::open(options.nonce_file); }));
    nonce = handle.nonce_file->nonce();
  }
  if (handle.url.scheme == Url::Scheme::memory) {
    handle.backend = make_memory_backend(memory_);
  } else if (handle.url.scheme == Url::Scheme::log) {
    // An event that an earlier run dropped has no original.
    const bool drops = options.overflow == Overflow::drop_oldest || options.overflow == Overflow::drop_newest;
    handle.backend = make_log_backend(logs_, refuses_changes_ && !drops);
  } else {
    handle.backend = make_broker_backend(handle.url, context_.disk->open_lane());
  }
  Settings settings{handle.name, std::max(options.shards, 1u), options.events_max, std::move(nonce)};
  ASPEN_CO_TRY(const Layout layout, co_await handle.backend->open(cx, std::move(settings)));
  if (options.shards != 0 && options.shards != layout.shards) {
    co_return fail(Code::INVALID_ARGUMENT,
                   "the bus {} has {} shards, not {}; omit the option, or use another name", handle.name,
                   layout.shards, options.shards);
  }
  handle.producer = std::make_shared<Producer>(handle.name, options, layout,
                                               [this, name = handle.name] { wake_subscriptions(name); });
  co_return Result<>();
}

// Over a connection of its own, which is made when a subscription first becomes idle.
rt::Task<Result<>> Buses::watch(rt::Cx& cx, Handle& handle, Backend& watcher) {
  const Settings settings{handle.name, handle.statistics().shards, handle.options.events_max, "", true};
  handle.watch_from = 0;
  for (bool used = false;;) {
    while (handle.sleepers == 0) ASPEN_CO_CHECK(co_await handle.sleeping.wait(cx));
    if (!std::exchange(used, true)) std::ignore = co_await watcher.open(cx, settings);
    const Result<bool> changed = co_await watcher.await_change(cx);
    if (!changed) handle.watch_from = cx.after(kIdleRecheckTime);
    if (changed.value_or(true)) wake_subscriptions(handle.name);
    ASPEN_CO_CHECK(co_await cx.sleep(changed ? 0 : kIdleRecheckTime));
  }
}

rt::Task<Result<>> Buses::run(rt::Cx& cx, uint64_t bus) {
  const HandlePtr handle = handles_.at(bus);
  rt::Region opening(cx);
  handle->opening = opening.spawn("bus open", [&](rt::Cx& task) { return connect(task, *handle); });
  if (handle->closed) close(bus);
  handle->outcome = (co_await handle->opening->wait(cx)).result();
  handle->opening.reset();
  co_await opening.close();
  if (!handle->outcome) handle->nonce_file.reset();
  handle->opened.set();
  if (handle->producer != nullptr) {
    if (handle->closed) handle->producer->close();
    const std::unique_ptr<Backend> watcher =
        handle->url.host.empty() ? nullptr : make_broker_backend(handle->url, context_.disk->open_lane());
    rt::Region watching(cx);
    if (watcher) watching.spawn("bus watch", [&](rt::Cx& task) { return watch(task, *handle, *watcher); });
    if (const Result<> drained = co_await handle->producer->run(cx, *handle->backend); !drained)
      report_loss("the bus {} was closed and drops its buffer: {}", handle->name, drained.error().message);
    watching.cancel({rt::CancelKind::shutdown, "the bus is closed"});
    co_await watching.close();
    if (watcher) std::ignore = co_await watcher->close(cx);
    const bool named = retired_.size() < module::kSeriesMax || retired_.contains(handle->name);
    Statistics& total = retired_[named ? handle->name : std::string(module::kOtherSeries)];
    const Statistics counts = handle->statistics();
    for (const auto& [metric, field] : kMetrics) total.*field += counts.*field;
    handle->retired = true;
  }
  if (handle->backend != nullptr) std::ignore = co_await handle->backend->close(cx);
  handle->nonce_file.reset();
  handles_.erase(bus);
  ended_.notify_all();
  co_return Result<>();
}

void Buses::close(uint64_t bus) {
  const auto found = handles_.find(bus);
  if (found == handles_.end()) return;
  Handle& handle = *found->second;
  handle.closed = true;
  if (handle.producer != nullptr) handle.producer->close();
  if (handle.opening) handle.opening->cancel({rt::CancelKind::shutdown, "the bus is closed"});
  wake_subscriptions(handle.name);
}

rt::Task<Result<>> Buses::stop(rt::Cx& cx) {
  for (const auto& [bus, handle] : handles_) close(bus);
  while (!handles_.empty()) ASPEN_CO_CHECK(co_await ended_.wait(cx));
  co_return Result<>();
}

module::Counters Buses::status() const {
  module::Counters counters{{"handles", handles_.size()}, {"subscriptions", subscriptions_.size()}};
  const auto add = [&counters](const std::string& name, const Statistics& counts) {
    for (const auto& [metric, field] : kMetrics)
      counters[module::series(metric, "bus", name)] += counts.*field;
    counters[module::series("failing", "bus", name)] |= counts.error.empty() ? 0 : 1;
  };
  for (const auto& [name, counts] : retired_) add(name, counts);
  for (const auto& [bus, handle] : handles_) {
    if (handle->producer != nullptr && !handle->retired) add(handle->name, handle->statistics());
  }
  return counters;
}

Result<Buses::HandlePtr> Buses::find(uint64_t bus) const {
  const auto found = handles_.find(bus);
  if (found != handles_.end() && !found->second->closed) return found->second;
  return std::unexpected(Error(Code::CANCELLED, Applied::NO, "the bus is closed"));
}

module::Ordered<> Buses::emit(uint64_t bus, std::vector<Bytes> events, EmitOptions options) {
  Result<HandlePtr> handle = find(bus);
  if (!handle) return module::ready<void>(forward_error(std::move(handle)));
  return (*handle)->producer->emit(std::move(events), std::move(options));
}

module::Ordered<> Buses::flush(uint64_t bus) {
  Result<HandlePtr> handle = find(bus);
  return handle ? (*handle)->producer->flush() : module::ready<void>(forward_error(std::move(handle)));
}

module::Ordered<> Buses::flush_all() {
  return [handles = handles_](rt::Cx& cx) -> rt::Task<Result<>> {
    Result<> first;
    for (const auto& [bus, handle] : handles) {
      if (handle->producer == nullptr) continue;
      module::Ordered<> flush = handle->producer->flush();
      const Result<> flushed = co_await flush(cx);
      if (first && !flushed)
        first = fail(Code::UNAVAILABLE, "bus {}: {}", handle->name, flushed.error().message);
    }
    co_return first;
  };
}

rt::Task<Result<Statistics>> Buses::statistics(rt::Cx& /*cx*/, uint64_t bus) {
  ASPEN_CO_TRY(const HandlePtr handle, find(bus));
  co_return handle->statistics();
}

rt::Task<Result<Buses::Events>> Buses::poll(rt::Cx& cx, uint64_t bus, ReadOptions options) {
  ASPEN_CO_TRY(const HandlePtr handle, find(bus));
  const uint32_t shards = handle->statistics().shards;
  ASPEN_CO_TRY(const Query query, co_await make_query(cx, *handle->backend, shards, std::move(options)));
  ASPEN_CO_TRY(Scan found, co_await scan(cx, *handle->backend, query));
  handle->delivered += found.events.size();
  handle->note_missed(found.missed);
  found.events.push_back({.data = {}, .cursor = encode_cursor(found.cursor), .more = found.more});
  co_return std::move(found.events);
}

rt::Task<Result<uint64_t>> Buses::subscribe(rt::Cx& cx, uint64_t bus, ReadOptions options) {
  ASPEN_CO_TRY(const HandlePtr handle, find(bus));
  const uint32_t shards = handle->statistics().shards;
  if (options.count_max == 0) options.count_max = kPageEventsMax;
  ASPEN_CO_TRY(Query query, co_await make_query(cx, *handle->backend, shards, std::move(options)));
  if (subscriptions_.size() >= kSubscriptionsMax)
    co_return fail(Code::LIMIT_EXCEEDED, "this node has {} bus subscriptions; close some", kSubscriptionsMax);
  subscriptions_[++last_id_].reset(new Subscription{handle, std::move(query)});
  co_return last_id_;
}

rt::Task<Result<Buses::Events>> Buses::next(rt::Cx& cx, uint64_t id) {
  if (!subscriptions_.contains(id)) co_return Events();
  const std::shared_ptr<Subscription> subscription = subscriptions_[id];
  Handle& handle = *subscription->handle;
  const auto open = [&] { return !subscription->closed && !handle.closed; };
  rt::Timer timer(cx.executor(), [&] { subscription->wake.set(); });
  for (DurationNs delay = kMillisecond; open(); delay = std::min(2 * delay, kRetryDelayMax)) {
    subscription->wake.reset();
    Result<Scan> found = co_await scan(cx, *handle.backend, subscription->query);
    ASPEN_CO_CHECK(cx.checkpoint());
    if (!open()) break;
    if (!found && !found.error().retryable()) co_return forward_error(std::move(found));
    if (found) {
      subscription->query.cursor = std::move(found->cursor);
      handle.delivered += found->events.size();
      handle.note_missed(found->missed);
      if (!found->events.empty() || found->more || subscription->idle_at == kNever)
        subscription->idle_at = cx.after(kIdleTime);
      if (!found->events.empty()) co_return std::move(found->events);
      delay = found->more ? 0 : std::clamp(delay, kMillisecond, kIdlePollDelayMax);
    } else {
      delay = std::max(delay, kRetryDelayMin);
    }
    if (found && cx.now() >= std::max(subscription->idle_at, handle.watch_from)) {
      timer.arm(cx.after(kIdleRecheckTime));
      ++handle.sleepers;
      handle.sleeping.notify_all();
      const Result<> woken = co_await subscription->wake.wait(cx);
      --handle.sleepers;
      ASPEN_CO_CHECK(woken);
      // NATS tells of an event before it has stored it.
      if (timer.armed()) subscription->idle_at = cx.after(kIdleTime);
      delay = kMillisecond;
      continue;
    }
    // Only this node writes to a memory bus, and its writes wake the subscription.
    if (delay == 0 || handle.url.scheme != Url::Scheme::memory) timer.arm(cx.after(delay));
    ASPEN_CO_CHECK(co_await subscription->wake.wait(cx));
  }
  co_return Events();
}

void Buses::close_subscription(uint64_t id) {
  const auto closed = subscriptions_.extract(id);
  if (closed.empty()) return;
  closed.mapped()->closed = true;
  closed.mapped()->wake.set();
}

void Buses::wake_subscriptions(const std::string& name) {
  for (const auto& [id, subscription] : subscriptions_) {
    if (subscription->handle->name == name) subscription->wake.set();
  }
}

}  // namespace aspen::bus
