#include "core/modules/collections/registry.h"

#include "core/base/log.h"
#include "core/kv/limits.h"

namespace aspen::collections {
namespace {

constexpr DurationNs kRegisterRetry = kSecond;
constexpr int kProbeFailuresMax = 2;

}  // namespace

rt::Task<Result<std::vector<Endpoint>>> Registry::Selection::next_endpoints(rt::Cx& cx) {
  ASPEN_CO_TRY(const kv::ChangeSet changes, co_await next(cx));
  std::vector<Endpoint> endpoints;
  for (const kv::Event& event : changes.events) {
    const size_t separator = event.key.find('\0');
    if (event.record) {
      ASPEN_CO_TRY(Listing listing, codec::decode<Listing>(event.record->value, "endpoint"));
      endpoints.push_back(std::move(listing.endpoint));
      bytes_read += event.key.size() + event.record->value.size();
    } else {
      endpoints.push_back({.address = event.key.substr(separator + 1), .removed = true});
    }
    if (by_prefix) endpoints.back().service = event.key.substr(1, separator - 1);
  }
  co_return endpoints;
}

// Its tasks are cancelled before it is destroyed, so they check for a cancel after every suspension.
struct Registry::Entry {
  std::string service;
  Listing listing;
  DurationNs ttl = 0;
  std::shared_ptr<coord::Hold> hold;
  rt::Join<> task;
  std::optional<rt::Join<>> prober;
  std::optional<Result<>> outcome;  // empty until `listing` has been sent and answered
  rt::Notify answered;
};

rt::Task<Result<>> Registry::stop(rt::Cx& cx) {
  feeds_.clear();
  std::vector<rt::Join<>> tasks;
  while (!entries_.empty()) {
    const Entry& entry = *entries_.begin()->second;
    tasks.push_back(entry.task);
    if (entry.prober) tasks.push_back(*entry.prober);
    withdraw(entries_.begin()->first);
  }
  for (rt::Join<>& task : tasks) (void)co_await task.wait(cx);
  co_return Result<>();
}

module::Counters Registry::status() const {
  return {{"endpoints", entries_.size()}, {"watches", feeds_.size()}, {"leases_lost_total", leases_lost_}};
}

rt::Task<Result<>> Registry::add(rt::Cx& cx, std::string service, std::string address,
                                 module::Headers metadata, bool unhealthy, DurationNs ttl, std::string probe,
                                 DurationNs probe_interval) {
  const Bytes key = endpoint_key(service, address);
  Endpoint endpoint{std::move(address), std::move(metadata), !unhealthy};
  ASPEN_CO_CHECK(client_.check(coord::Kind::registry, service));
  ASPEN_CO_CHECK(check_endpoint(endpoint));
  if (ttl != 0 && (ttl < limits::kLeaseTtlMin || ttl > limits::kLeaseTtlMax)) {
    co_return fail(Code::INVALID_ARGUMENT, "ttl must be from {} ms to {} s",
                   limits::kLeaseTtlMin / kMillisecond, limits::kLeaseTtlMax / kSecond);
  }
  if (probe.empty() ? probe_interval != 0 : unhealthy) {
    co_return fail(Code::INVALID_ARGUMENT,
                   "a probe interval needs a probe, and an endpoint with a probe cannot be marked unhealthy");
  }
  std::optional<Probe> parsed;
  if (!probe.empty()) {
    if (probe_interval == 0) probe_interval = Probe::kIntervalDefault;
    if (probe_interval < Probe::kIntervalMin) {
      co_return fail(Code::INVALID_ARGUMENT, "the probe interval must be at least {} ms",
                     Probe::kIntervalMin / kMillisecond);
    }
    ASPEN_CO_TRY(parsed, Probe::parse(probe, endpoint.address));
    ASPEN_CO_TRY(const std::string why, co_await parsed->check(cx));
    endpoint.healthy = why.empty();
    if (!endpoint.healthy) log(LogLevel::warn, "endpoint {} is unhealthy: {}", endpoint.address, why);
  }
  // Interrupting an earlier call would drop its claim, and remove the endpoint for a moment.
  while (entries_.contains(key) && !entries_[key]->outcome) {
    const std::shared_ptr<Entry> earlier = entries_[key];
    ASPEN_CO_CHECK(co_await earlier->answered.wait(cx));
  }
  if (entries_.contains(key)) {
    entries_[key]->task.cancel({rt::CancelKind::user, "the endpoint is updated"});
  } else if (entries_.size() < kEndpointsMax) {
    entries_[key] = std::make_shared<Entry>();
  } else {
    co_return fail(Code::LIMIT_EXCEEDED, "this node has registered {} endpoints, which is the limit",
                   kEndpointsMax);
  }
  const std::shared_ptr<Entry> entry = entries_[key];
  entry->service = std::move(service);
  entry->listing = {.endpoint = std::move(endpoint), .session = context_.identity.session};
  entry->ttl = ttl;
  publish(entry.get());
  if (entry->prober) entry->prober->cancel({rt::CancelKind::user, "the endpoint is updated"});
  entry->prober.reset();
  if (parsed) {
    entry->prober = context_.background.spawn("probe", [=, this, kept = entry.get()](rt::Cx& task) {
      return monitor(task, kept, *parsed, probe_interval);
    });
  }
  Result<> result;
  while (result && !entry->outcome) result = co_await entry->answered.wait(cx);
  result = entry->outcome.value_or(result);
  if (!result && entry->hold) result.error().applied = Applied::MAYBE;  // the task retries an update
  if (!entry->hold && entries_.contains(key) && entries_[key] == entry) withdraw(key);
  co_return result;
}

void Registry::publish(Entry* entry) {
  entry->outcome.reset();
  entry->task =
      context_.background.spawn("register", [this, entry](rt::Cx& task) { return keep(task, entry); });
}

rt::Task<Result<>> Registry::monitor(rt::Cx& cx, Entry* entry, Probe probe, DurationNs interval) {
  for (int failures = 0;;) {
    ASPEN_CO_CHECK(co_await cx.sleep(interval));
    ASPEN_CO_TRY(const std::string why, co_await probe.check(cx));
    ASPEN_CO_CHECK(cx.checkpoint());
    failures = why.empty() ? 0 : std::min(failures + 1, kProbeFailuresMax);
    Endpoint& endpoint = entry->listing.endpoint;
    const bool changed = endpoint.healthy ? failures == kProbeFailuresMax : failures == 0;
    if (!changed || !entry->outcome) continue;  // a write in flight is not interrupted
    if (!*entry->outcome && entry->outcome->error().code == Code::ALREADY_EXISTS)
      co_return Result<>();  // another node owns the address
    if (endpoint.healthy) log(LogLevel::warn, "endpoint {} is unhealthy: {}", endpoint.address, why);
    endpoint.healthy = !endpoint.healthy;
    entry->task.cancel({rt::CancelKind::user, "the endpoint's health changed"});
    publish(entry);
  }
}

rt::Task<Result<>> Registry::keep(rt::Cx& cx, Entry* entry) {
  for (;;) {
    const Result<> listed = co_await announce(cx, entry);
    ASPEN_CO_CHECK(cx.checkpoint());
    const std::string address = entry->listing.endpoint.address;
    // After an outage that has outlasted the lease, the caller waits for the next attempt.
    if (listed || listed.error().code != code::FENCED || entry->hold) entry->outcome = listed;
    entry->answered.notify_all();
    if (listed) {
      entry->listing.replace = false;
      const std::shared_ptr<coord::Hold> hold = entry->hold;
      ASPEN_CO_TRY(const bool lost, co_await hold->wait_lost(cx));
      if (!lost) co_return Result<>();
      ++leases_lost_;
      log(LogLevel::warn, "the lease of endpoint {} was lost; registering it again", address);
    } else if (listed.error().code == Code::ALREADY_EXISTS) {
      co_return Result<>();
    } else {
      ASPEN_CO_CHECK(co_await cx.sleep(kRegisterRetry));
    }
  }
}

rt::Task<Result<>> Registry::announce(rt::Cx& cx, Entry* entry) {
  ASPEN_CO_CHECK(cx.checkpoint());
  entry->listing.attempt = ++attempts_;
  std::vector<coord::Step> steps{{coord::Kind::registry, entry->service, codec::encode(entry->listing)}};
  ASPEN_CO_TRY(std::unique_ptr<coord::Hold> hold, co_await client_.hold(cx, entry->ttl));
  ASPEN_CO_CHECK(co_await hold->acquire(cx, std::move(steps)));
  ASPEN_CO_CHECK(cx.checkpoint());
  if (entry->hold) entry->hold->forget();
  entry->hold = std::move(hold);
  co_return Result<>();
}

void Registry::withdraw(const Bytes& key) {
  const std::shared_ptr<Entry> entry = std::move(entries_.extract(key).mapped());
  entry->task.cancel({rt::CancelKind::user, "the endpoint is deregistered"});
  if (entry->prober) entry->prober->cancel({rt::CancelKind::user, "the endpoint is deregistered"});
  if (!entry->outcome) entry->outcome = Result<>(fail(Code::CANCELLED, "the endpoint was deregistered"));
  entry->answered.notify_all();
}

rt::Task<Result<>> Registry::remove(rt::Cx& cx, std::string service, std::string address) {
  ASPEN_CO_CHECK(client_.check(coord::Kind::registry, service));
  ASPEN_CO_CHECK(module::check_name("address", address));
  const Bytes key = endpoint_key(service, address);
  if (!entries_.contains(key))
    co_return fail(Code::NOT_FOUND, "this node has not registered {} for service \"{}\"", address, service);
  const std::shared_ptr<coord::Hold> hold = entries_[key]->hold;
  withdraw(key);
  if (!hold) co_return Result<>();
  const Result<> released = co_await hold->release(cx);
  co_return !released && released.error().code == code::FENCED ? Result<>() : released;
}

rt::Task<Result<std::shared_ptr<Registry::Selection>>> Registry::select(rt::Cx& cx, Services services,
                                                                        FeedOptions options) {
  const auto& [service, prefix] = services;
  const crypto::Membership& own = context_.identity.membership;
  if (!prefix || !service.empty()) {
    ASPEN_CO_CHECK(client_.check_or_admin(coord::Kind::registry, service));
  } else if (!own.allows(crypto::Permission::admin, {})) {
    ASPEN_CO_CHECK(own.require(crypto::Permission::coordinate, {}));
  }
  auto feed = std::make_shared<Selection>(
      *context_.store, prefix ? module::system_key(module::Area::registry, service) : endpoint_key(service),
      options);
  feed->by_prefix = prefix;
  // A prefix may equal the name of another kind of object. No name has a zero byte.
  ASPEN_CO_CHECK(co_await feed->open(cx, coord::Kind::registry, prefix ? service + '\0' : service));
  co_return feed;
}

rt::Task<Result<std::vector<Endpoint>>> Registry::list(rt::Cx& cx, Services services, bool include_unhealthy,
                                                       bool local) {
  ASPEN_CO_TRY(const auto feed, co_await select(cx, services, {.initial = true, .local = local}));
  for (std::vector<Endpoint> found; feed->bytes_read <= kLookupBytesMax;) {
    ASPEN_CO_TRY(std::vector<Endpoint> page, co_await feed->next_endpoints(cx));
    if (page.empty()) co_return found;
    for (Endpoint& endpoint : page) {
      if (endpoint.healthy || include_unhealthy) found.push_back(std::move(endpoint));
    }
  }
  co_return fail(Code::LIMIT_EXCEEDED, "the endpoints come to over {} MiB; use a longer prefix, or a watch",
                 kLookupBytesMax >> 20U);
}

rt::Task<Result<uint64_t>> Registry::follow(rt::Cx& cx, Services services) {
  ASPEN_CO_TRY(auto feed, co_await select(cx, services, {.initial = true, .follow = true}));
  co_return feeds_.add(std::move(feed));
}

rt::Task<Result<std::vector<Endpoint>>> Registry::next(rt::Cx& cx, uint64_t id) {
  const std::shared_ptr<Selection> feed = feeds_.find(id);
  if (!feed) co_return std::vector<Endpoint>();
  co_return co_await feed->next_endpoints(cx);
}

}  // namespace aspen::collections
