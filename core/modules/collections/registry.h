// The service registry for outside endpoints (docs/guides/collections.md). A background task per endpoint
// writes its row, and writes it again if the lease is lost. capi/api/registry.toml describes the operations.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/collections/endpoint.h"
#include "core/modules/collections/feed.h"
#include "core/modules/collections/probe.h"
#include "core/modules/coord/client.h"

namespace aspen::collections {

class Registry final : public module::Module {
 public:
  Registry(const module::Context& context, coord::Client& client) : context_(context), client_(client) {}

  rt::Task<Result<>> stop(rt::Cx& cx) override;
  module::Counters status() const override;

  rt::Task<Result<>> add(rt::Cx& cx, std::string service, std::string address, module::Headers metadata,
                         bool unhealthy, DurationNs ttl, std::string probe, DurationNs probe_interval);
  rt::Task<Result<>> remove(rt::Cx& cx, std::string service, std::string address);
  rt::Task<Result<std::vector<Endpoint>>> lookup(rt::Cx& cx, std::string service, bool include_unhealthy,
                                                 bool local) {
    return list(cx, {std::move(service)}, include_unhealthy, local);
  }
  rt::Task<Result<std::vector<Endpoint>>> lookup_prefix(rt::Cx& cx, std::string prefix,
                                                        bool include_unhealthy, bool local) {
    return list(cx, {std::move(prefix), true}, include_unhealthy, local);
  }

  rt::Task<Result<uint64_t>> watch(rt::Cx& cx, std::string service) {
    return follow(cx, {std::move(service)});
  }
  rt::Task<Result<uint64_t>> watch_prefix(rt::Cx& cx, std::string prefix) {
    return follow(cx, {std::move(prefix), true});
  }
  rt::Task<Result<std::vector<Endpoint>>> next(rt::Cx& cx, uint64_t id);
  void close(uint64_t id) { feeds_.close(id); }

 private:
  struct Entry;

  struct Services {
    std::string name;
    bool is_prefix = false;
  };
  struct Selection : Feed {
    using Feed::Feed;
    bool by_prefix = false;
    size_t bytes_read = 0;
    rt::Task<Result<std::vector<Endpoint>>> next_endpoints(rt::Cx& cx);
  };

  rt::Task<Result<std::shared_ptr<Selection>>> select(rt::Cx& cx, Services services, FeedOptions options);
  rt::Task<Result<std::vector<Endpoint>>> list(rt::Cx& cx, Services services, bool include_unhealthy,
                                               bool local);
  rt::Task<Result<uint64_t>> follow(rt::Cx& cx, Services services);
  // Starts the task that writes the entry's listing.
  void publish(Entry* entry);
  rt::Task<Result<>> monitor(rt::Cx& cx, Entry* entry, Probe probe, DurationNs interval);
  rt::Task<Result<>> keep(rt::Cx& cx, Entry* entry);
  rt::Task<Result<>> announce(rt::Cx& cx, Entry* entry);
  // Ends the entry's task and drops its claim.
  void withdraw(const Bytes& key);

  const module::Context context_;
  coord::Client& client_;
  std::map<Bytes, std::shared_ptr<Entry>> entries_;  // by row key
  Feeds<Selection> feeds_;
  uint64_t attempts_ = 0;
  uint64_t leases_lost_ = 0;
};

}  // namespace aspen::collections
