#include "core/modules/discovery/gateway.h"

#ifdef ASPEN_HAS_NATPMP

#define ENABLE_STRNATPMPERR
#include <natpmp.h>
#include <poll.h>

#include <functional>
#include <utility>

#include "core/module/shared_library.h"
#include "core/modules/discovery/limits.h"

namespace aspen::discovery {
namespace {

// The library would try for two minutes.
constexpr int kNatPmpPolls = 10;
constexpr int kNatPmpPollMs = 100;

class NatPmp final : public Gateway {
 public:
  const std::string& failure() const { return library_.failure(); }
  const char* protocol() const override { return "nat-pmp"; }

  Result<Mapping> map(const Route& route) override {
    ASPEN_TRY(const natpmpresp_t outside, ask(route, NATPMP_RESPTYPE_PUBLICADDRESS, ask_address_));
    const in_addr_t ip = outside.pnu.publicaddress.addr.s_addr;
    if (ip == INADDR_ANY) return fail(Code::UNAVAILABLE, "the router has no outside address");
    ASPEN_TRY(const natpmpresp_t reply, request(route, port_ != 0 ? port_ : route.port, kMappingSeconds));
    route_ = route;
    port_ = reply.pnu.newportmapping.mappedpublicport;
    if (port_ == 0) return fail(Code::UNAVAILABLE, "the router has mapped no port");
    return Mapping{fmt::format("{}:{}", ip_text(ip), port_), reply.pnu.newportmapping.lifetime};
  }
  void unmap() override {
    if (std::exchange(port_, 0) != 0) (void)request(route_, 0, 0);
  }

 private:
  Result<natpmpresp_t> request(const Route& route, uint16_t outside_port, uint32_t seconds) {
    return ask(route, NATPMP_RESPTYPE_UDPPORTMAPPING, [&](natpmp_t* client) {
      return ask_mapping_(client, NATPMP_PROTOCOL_UDP, route.port, outside_port, seconds);
    });
  }

  Result<natpmpresp_t> ask(const Route& route, uint16_t type, const std::function<int(natpmp_t*)>& send) {
    natpmp_t client{};
    natpmpresp_t reply{};
    int status = open_(&client, 1, route.router);
    if (status == 0) status = send(&client);
    if (status >= 0) status = NATPMP_TRYAGAIN;
    for (int i = 0; i < kNatPmpPolls && status == NATPMP_TRYAGAIN; ++i) {
      pollfd readable{client.s, POLLIN, 0};
      (void)::poll(&readable, 1, kNatPmpPollMs);
      status = read_(&client, &reply);
    }
    if (client.s >= 0) close_(&client);
    if (status == 0 && reply.type == type) return reply;
    return fail(Code::UNAVAILABLE, "{}",
                status == 0 || status == NATPMP_TRYAGAIN ? "no answer" : explain_(status));
  }

  SharedLibrary library_{"libnatpmp.so.1"};
  decltype(&initnatpmp) open_ = library_.find<decltype(initnatpmp)>("initnatpmp");
  decltype(&closenatpmp) close_ = library_.find<decltype(closenatpmp)>("closenatpmp");
  decltype(&sendpublicaddressrequest) ask_address_ =
      library_.find<decltype(sendpublicaddressrequest)>("sendpublicaddressrequest");
  decltype(&sendnewportmappingrequest) ask_mapping_ =
      library_.find<decltype(sendnewportmappingrequest)>("sendnewportmappingrequest");
  decltype(&readnatpmpresponseorretry) read_ =
      library_.find<decltype(readnatpmpresponseorretry)>("readnatpmpresponseorretry");
  decltype(&strnatpmperr) explain_ = library_.find<decltype(strnatpmperr)>("strnatpmperr");
  Route route_;
  uint16_t port_ = 0;  // outside; 0: none is mapped
};

}  // namespace

Result<std::unique_ptr<Gateway>> load_nat_pmp() {
  auto gateway = std::make_unique<NatPmp>();
  if (!gateway->failure().empty()) return fail(Code::UNSUPPORTED, "{}", gateway->failure());
  return gateway;
}

}  // namespace aspen::discovery

#else

aspen::Result<std::unique_ptr<aspen::discovery::Gateway>> aspen::discovery::load_nat_pmp() {
  return fail(Code::UNSUPPORTED, "aspen was built without libnatpmp's header");
}

#endif
