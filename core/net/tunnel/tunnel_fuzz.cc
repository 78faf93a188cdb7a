// Gives the input to each end of a tunnel, before and after the upgrade, and reads it as a URL.
#include <cstdlib>

#include "core/net/tunnel/tunnel_protocol.h"
#include "core/net/tunnel/tunnels.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  const std::string input(as_bytes(data, size));
  const net::Url url = *net::parse_tunnel_url("ws://10.0.0.1");
  const auto check = [](BytesView packet) {
    if (packet.size() > net::kTunnelPacketBytesMax) std::abort();
  };
  for (const bool upgraded : {false, true}) {
    net::TunnelProtocol dialer(rt::system_env(), url, upgraded ? std::nullopt : std::optional(url));
    net::TunnelProtocol listener(rt::system_env(), NodeId());
    if (upgraded && !(listener.receive(dialer.output, check) && dialer.receive(listener.output, check)))
      std::abort();
    for (net::TunnelProtocol* end : {&dialer, &listener}) {
      if (end->receive(input.substr(0, size / 2), check))
        std::ignore = end->receive(input.substr(size / 2), check);
    }
  }
  const Result<net::Url> parsed = net::parse_tunnel_url(input);
  if (parsed && (parsed->host + parsed->target).find_first_of(" \r\n") != std::string::npos) std::abort();
  std::ignore = net::ProxySettings{input, input}.proxy_for(url);
  return 0;
}
