#include "core/net/resolver.h"

#include <algorithm>
#include <mutex>
#include <system_error>
#include <thread>

#include "core/base/blocked_signals.h"
#include "core/net/limits.h"

namespace aspen::net {

struct Resolver::Shared {
  std::mutex mutex;
  Resolver* owner = nullptr;  // written under the mutex, by the loop's thread only
};

Resolver::Resolver(rt::Loop& loop, LookUp look_up, Done done)
    : loop_(loop), look_up_(std::move(look_up)), done_(std::move(done)), shared_(std::make_shared<Shared>()) {
  shared_->owner = this;
}

Resolver::~Resolver() {
  const std::lock_guard lock(shared_->mutex);
  shared_->owner = nullptr;
}

Resolver::Addresses Resolver::start(const std::string& name) {
  static_assert(kLookupsMax < kResolvedNamesMax);
  if (names_.size() >= kResolvedNamesMax && !names_.contains(name)) {
    names_.erase(std::ranges::find_if(names_, [](const auto& known) { return !known.second.running; }));
  }
  Entry& entry = names_[name];
  if (!entry.running) {
    ASPEN_CHECK(spawn(name, entry.retry_at - loop_.executor().now()));
    entry.running = true;
    ++running_;
  }
  return entry.addresses;
}

Result<> Resolver::spawn(const std::string& name, DurationNs delay) {
  if (running_ >= kLookupsMax) {
    return fail(Code::OVERLOADED, "{} host names are being resolved; at most {}", running_, kLookupsMax);
  }
  auto work = [shared = shared_, look_up = look_up_, name, delay] {
    std::this_thread::sleep_for(std::chrono::nanoseconds(delay));
    Addresses addresses = look_up(name);
    const std::lock_guard lock(shared->mutex);
    if (shared->owner == nullptr) return;
    shared->owner->loop_.post([shared, name, addresses = std::move(addresses)] {
      if (shared->owner != nullptr) shared->owner->finish(name, addresses);
    });
  };
  try {
    const BlockedSignals blocked;
    std::thread(std::move(work)).detach();
  } catch (const std::system_error& error) {
    return fail(Code::OVERLOADED, "cannot start a thread to resolve \"{}\": {}", name, error.what());
  }
  return {};
}

void Resolver::finish(const std::string& name, const Addresses& addresses) {
  Entry& entry = names_.at(name);
  entry.running = false;
  --running_;
  if (addresses) {
    entry.addresses = *addresses;
    return done_(name, addresses);
  }
  // Even "no such host" is temporary: the name of a container exists only while it runs.
  entry.retry_at = loop_.executor().now() + kLookupRetryDelay;
  done_(name, fail(Code::UNAVAILABLE, "{}", addresses.error().message));
}

}  // namespace aspen::net
