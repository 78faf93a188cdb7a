// The registry's endpoints as records below service.ZONE.
//
// Thread safety: none.
#pragma once

#include <optional>

#include "layers/dns/zone.hpp"

namespace dns {

// What DNS can say about an endpoint's address.
struct Target {
  // HOST, HOST:PORT or a URL. Nothing if it has neither an IP address nor a host name and a port.
  static std::optional<Target> parse(std::string_view address);

  std::string ip{};  // 4 or 16 bytes, or else there is a `host`
  Name host{};
  uint16_t port = 0;  // 0: none
};

class Services {
 public:
  // Leaves space for ADDRESS.SERVICE.service, the longest name.
  static constexpr size_t kApexBytesMax = kNameBytesMax - 33 - 64 - 8;

  // Whether a service's name can be exported. Upper case cannot: `Web` and `web` may have different owners.
  static bool is_label(std::string_view name);

  // An endpoint that is unhealthy has no target, but keeps its service's name in existence.
  void put(const std::string& service, const std::string& address, std::optional<Target> target);
  void erase(const std::string& service, const std::string& address);
  void clear();

  // Updates the zones' records of the services that changed since the last call.
  void publish_changes(std::span<Zone> zones);
  // Adds all records to a zone that has none of them.
  void publish_all(Zone& zone) const;

 private:
  using Endpoints = std::map<std::string, std::optional<Target>>;  // by address

  static Records records_of(const std::string& service, const Endpoints& endpoints, NameView apex);
  Endpoints& change(const std::string& service);

  std::map<std::string, Endpoints> published_, changed_;  // by service
};

}  // namespace dns
