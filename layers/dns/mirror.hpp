// Keeps zones in memory up to date with the store and the registry, so that no query waits for the cluster.
//
// One thread follows each zone's keys, and one the registry. When a watch is lost, its data is read again and
// swapped in whole; until then the previous data is served.
//
// Thread safety: full.
#pragma once

#include <shared_mutex>

#include "layers/dns/answer.hpp"
#include "layers/dns/rows.hpp"
#include "layers/dns/services.hpp"

namespace dns {

class Mirror {
 public:
  struct Status {
    bool loaded = false;      // every zone and the registry, at least once
    bool following = false;   // no watch is lost
    aspen::Strings warnings;  // since the last call
  };

  // `services` is the prefix of the names of the services to export, if any.
  Mirror(aspen::Node node, Rows rows, const std::vector<Name>& zones, std::optional<std::string> services,
         aspen::PluginMetric skipped);

  // As dns::answer.
  size_t answer(std::string_view packet, Transport transport, uint32_t random, char* buffer) const;
  // Throws what a retry cannot cure, such as a missing permission.
  Status status();
  static bool is_permanent(const aspen::Error& error);

 private:
  // Calls its argument once it has loaded its data, and ends only by an exception.
  using Follower = std::function<void(const aspen::Cancellable&, const std::function<void()>&)>;

  void start(std::string subject, Follower follower);
  void follow_zone(size_t index, const aspen::Cancellable& stop, const std::function<void()>& loaded);
  void follow_registry(const aspen::Cancellable& stop, const std::function<void()>& loaded);
  void apply(Zone& zone, const aspen::Entry& entry, bool deleted);
  void apply(const aspen::Endpoint& endpoint);
  void skip(const std::string& what, const std::string& why);
  void warn(const std::string& message);

  const aspen::Node node_;
  const Rows rows_;
  const std::vector<Name> apexes_;
  const std::optional<std::string> service_prefix_;
  const aspen::PluginMetric skipped_;

  mutable std::shared_mutex data_mutex_;
  std::vector<Zone> zones_;
  Services services_;

  std::mutex status_mutex_;  // never held while data_mutex_ is taken
  size_t loaded_ = 0, following_ = 0;
  aspen::Strings warnings_;
  std::optional<aspen::Error> failure_;

  std::atomic<bool> registry_loaded_ = false;
  std::vector<std::jthread> threads_;
};

}  // namespace dns
