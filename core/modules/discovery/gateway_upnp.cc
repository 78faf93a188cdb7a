#include "core/modules/discovery/gateway.h"

#ifdef ASPEN_HAS_MINIUPNPC

#include <arpa/inet.h>
#include <miniupnpc/miniupnpc.h>
#include <miniupnpc/miniwget.h>
#include <miniupnpc/upnpcommands.h>
#include <miniupnpc/upnperrors.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "core/module/shared_library.h"
#include "core/modules/discovery/limits.h"

namespace aspen::discovery {
namespace {

constexpr char kIgdType[] = "urn:schemas-upnp-org:device:InternetGatewayDevice:1";  // version 2 answers too
constexpr int kSsdpWaitMs = 1000;
constexpr int kPortIsTaken = 718;
constexpr int kOnlyPermanentLeases = 725;
constexpr size_t kWanServicesMax = 16;
constexpr unsigned kOutsidePortsTried = 8;
constexpr unsigned kDynamicPortsBegin = 49152;
constexpr unsigned kDynamicPorts = 16384;

// Any host of the network can answer a search, with any URL.
bool is_at(std::string_view url, in_addr_t router) {
  const std::string origin = "http://" + ip_text(router);
  return url.starts_with(origin + ":") || url.starts_with(origin + "/");
}

class Upnp final : public Gateway {
 public:
  const std::string& failure() const { return library_.failure(); }
  const char* protocol() const override { return "upnp"; }

  Result<Mapping> map(const Route& route) override {
    // After a failure, search again: a router that restarts may move its service.
    if (std::exchange(usable_, false) && is_at(control_, route.router)) return map_at_service(route);
    std::optional<Result<Mapping>> first;
    for (WanService& service : find_services(route)) {
      control_ = std::move(service.control);
      service_ = std::move(service.type);
      Result<Mapping> mapping = map_at_service(route);
      if (mapping) return mapping;
      if (!first) first = std::move(mapping);
    }
    if (first) return *std::move(first);
    return fail(Code::UNAVAILABLE, "no answer");
  }
  void unmap() override {
    if (const unsigned port = std::exchange(port_, 0)) {
      (void)remove_(control_.c_str(), service_.c_str(), std::to_string(port).c_str(), "UDP", nullptr);
    }
  }

 private:
  struct WanService {
    std::string control;
    std::string type;
  };

  Result<Mapping> map_at_service(const Route& route) {
    char ip[64] = {};
    in_addr parsed{};
    if (const int status = ask_address_(control_.c_str(), service_.c_str(), ip); status != 0)
      return refusal(status);
    if (::inet_pton(AF_INET, ip, &parsed) != 1 || parsed.s_addr == INADDR_ANY) {
      return fail(Code::UNAVAILABLE, "the router has no outside address");
    }
    unsigned port = port_ != 0 ? port_ : route.port;
    int status = add(route, port);
    for (unsigned i = 1; i < kOutsidePortsTried && status == kPortIsTaken; ++i) {
      port_ = 0;  // it is another host's now
      port = kDynamicPortsBegin + (route.port + ntohl(route.local) * kOutsidePortsTried + i) % kDynamicPorts;
      status = add(route, port);
    }
    if (status != 0) return refusal(status);
    port_ = port;
    usable_ = true;
    return Mapping{fmt::format("{}:{}", ip, port), kMappingSeconds};
  }

  // The connected ones come first.
  std::vector<WanService> find_services(const Route& route) {
    int error = 0;
    UPNPDev* devices =
        search_(kIgdType, kSsdpWaitMs, ip_text(route.local).c_str(), "", UPNP_LOCAL_PORT_ANY, 0, 1, &error);
    std::vector<WanService> services;
    for (const UPNPDev* device = devices; device != nullptr && services.empty(); device = device->pNext) {
      if (is_at(device->descURL, route.router)) services = services_of(device->descURL, route.router);
    }
    free_devices_(devices);
    return services;
  }

  // The library keeps only two services of a description, so it is given them one by one.
  std::vector<WanService> services_of(const char* url, in_addr_t router) {
    int size = 0, status = 0;
    const std::unique_ptr<void, void (*)(void*)> page(fetch_(url, &size, 0, &status), std::free);
    if (page == nullptr || size <= 0) return {};
    std::string_view rest(static_cast<const char*>(page.get()), static_cast<size_t>(size));
    IGDdatas whole{};
    parse_(rest.data(), size, &whole);
    std::vector<WanService> connected, idle;
    while (!rest.empty() && connected.size() + idle.size() < kWanServicesMax) {
      constexpr std::string_view kEnd = "</service>";
      const std::string part(rest.substr(0, std::min(rest.find(kEnd), rest.size()) + kEnd.size()));
      rest.remove_prefix(part.size());
      IGDdatas one{};
      parse_(part.data(), static_cast<int>(part.size()), &one);
      if (one.first.servicetype[0] == '\0') continue;
      std::memcpy(one.urlbase, whole.urlbase, sizeof one.urlbase);
      UPNPUrls urls{};
      make_urls_(&urls, &one, url, 0);
      if (urls.controlURL != nullptr && is_at(urls.controlURL, router))
        (is_connected_(&urls, &one) == 1 ? connected : idle)
            .push_back({urls.controlURL, one.first.servicetype});
      free_urls_(&urls);
    }
    connected.insert(connected.end(), idle.begin(), idle.end());
    return connected;
  }

  int add(const Route& route, unsigned outside_port) {
    const auto lease = [&](uint32_t seconds) {
      return add_(control_.c_str(), service_.c_str(), std::to_string(outside_port).c_str(),
                  std::to_string(route.port).c_str(), ip_text(route.local).c_str(), "aspen", "UDP", nullptr,
                  std::to_string(seconds).c_str());
    };
    const int status = lease(kMappingSeconds);
    return status == kOnlyPermanentLeases ? lease(0) : status;
  }

  std::unexpected<Error> refusal(int status) const {
    const char* text = explain_(status);
    return fail(Code::UNAVAILABLE, "error {} ({})", status, text != nullptr ? text : "unknown");
  }

  SharedLibrary library_{fmt::format("libminiupnpc.so.{}", MINIUPNPC_API_VERSION)};
  decltype(&upnpDiscoverDevice) search_ = library_.find<decltype(upnpDiscoverDevice)>("upnpDiscoverDevice");
  decltype(&freeUPNPDevlist) free_devices_ = library_.find<decltype(freeUPNPDevlist)>("freeUPNPDevlist");
  decltype(&miniwget) fetch_ = library_.find<decltype(miniwget)>("miniwget");
  decltype(&parserootdesc) parse_ = library_.find<decltype(parserootdesc)>("parserootdesc");
  decltype(&GetUPNPUrls) make_urls_ = library_.find<decltype(GetUPNPUrls)>("GetUPNPUrls");
  decltype(&UPNPIGD_IsConnected) is_connected_ =
      library_.find<decltype(UPNPIGD_IsConnected)>("UPNPIGD_IsConnected");
  decltype(&FreeUPNPUrls) free_urls_ = library_.find<decltype(FreeUPNPUrls)>("FreeUPNPUrls");
  decltype(&UPNP_GetExternalIPAddress) ask_address_ =
      library_.find<decltype(UPNP_GetExternalIPAddress)>("UPNP_GetExternalIPAddress");
  decltype(&UPNP_AddPortMapping) add_ = library_.find<decltype(UPNP_AddPortMapping)>("UPNP_AddPortMapping");
  decltype(&UPNP_DeletePortMapping) remove_ =
      library_.find<decltype(UPNP_DeletePortMapping)>("UPNP_DeletePortMapping");
  decltype(&strupnperror) explain_ = library_.find<decltype(strupnperror)>("strupnperror");
  std::string control_;
  std::string service_;
  bool usable_ = false;
  unsigned port_ = 0;  // outside; 0: none is mapped
};

}  // namespace

Result<std::unique_ptr<Gateway>> load_upnp() {
  auto gateway = std::make_unique<Upnp>();
  if (!gateway->failure().empty()) return fail(Code::UNSUPPORTED, "{}", gateway->failure());
  return gateway;
}

}  // namespace aspen::discovery

#else

aspen::Result<std::unique_ptr<aspen::discovery::Gateway>> aspen::discovery::load_upnp() {
  return fail(Code::UNSUPPORTED, "aspen was built without miniupnpc's header");
}

#endif
