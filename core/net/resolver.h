// Resolves host names off the event loop, and remembers the last addresses of each name so that a DNS outage
// does not cut off peers that have not moved.
//
// getaddrinfo cannot be cancelled and may block for many seconds. Each lookup therefore has a detached
// thread: a slow name delays neither other names nor the destructor.
//
// Thread safety: none; the loop's thread.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "core/net/address.h"
#include "core/rt/loop.h"

namespace aspen::net {

class Resolver {
 public:
  using Addresses = Result<std::vector<Address>>;
  using LookUp = std::function<Addresses(std::string_view name)>;
  // Runs from the loop, never after the destructor. Errors: UNAVAILABLE.
  using Done = std::function<void(const std::string& name, const Addresses& addresses)>;

  Resolver(rt::Loop& loop, LookUp look_up, Done done);
  ~Resolver();
  Resolver(const Resolver&) = delete;
  Resolver& operator=(const Resolver&) = delete;

  // Starts a lookup of `name` ("host:port") unless one is running. Returns the addresses of its last
  // successful lookup, if any. Errors: OVERLOADED.
  Addresses start(const std::string& name);

 private:
  struct Shared;
  struct Entry {
    std::vector<Address> addresses;
    bool running = false;
    TimeNs retry_at = 0;
  };
  Result<> spawn(const std::string& name, DurationNs delay);
  void finish(const std::string& name, const Addresses& addresses);

  rt::Loop& loop_;
  LookUp look_up_;
  Done done_;
  std::shared_ptr<Shared> shared_;
  std::map<std::string, Entry> names_;
  size_t running_ = 0;
};

}  // namespace aspen::net
