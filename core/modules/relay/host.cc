#include "core/modules/relay/host.h"

#include "core/base/printable.h"
#include "core/net/tunnel/url.h"

namespace aspen::relay {

Result<Settings> Settings::from(const module::NetworkOptions& options, bool strict) {
  const bool gateway = !options.listen_tcp.empty();
  Settings settings{.punch = options.nat != "off",
                    .listen_tcp = options.listen_tcp,
                    .url = options.advertise_tcp,
                    .strict = strict};
  if (options.forward == "members") settings.forward = Forward::members;
  if (options.forward == "all" || options.relay || (gateway && !strict)) settings.forward = Forward::all;
  settings.relay = options.relay || (gateway && settings.forward != Forward::none);
  if (!settings.url.empty()) {
    if (settings.listen_tcp.empty())
      return fail(Code::INVALID_ARGUMENT,
                  "`advertise_tcp` needs `listen_tcp`, the address that the URL leads to");
    ASPEN_TRY(const net::Url url, net::parse_tunnel_url(settings.url));
    if (url.host == "0.0.0.0" || url.host == "::")
      return fail(Code::INVALID_ARGUMENT, "{} means every address; name a host that others can reach",
                  settings.url);
  }
  if (const uint64_t rate = options.relay_bytes_per_second; rate != 0) {
    if (rate < kBytesPerSecondMin || rate > kBytesPerSecondMax) {
      return fail(Code::INVALID_ARGUMENT, "a relay's rate is {} to {} bytes per second, not {}",
                  kBytesPerSecondMin, kBytesPerSecondMax, rate);
    }
    settings.bytes_per_second = rate;
  }
  if (options.nat == "open") {
    settings.nat = mesh::NatClass::open;
  } else if (options.nat == "cone") {
    settings.nat = mesh::NatClass::cone;
  } else if (options.nat == "symmetric") {
    settings.nat = mesh::NatClass::symmetric;
  } else if (!options.nat.empty() && options.nat != "auto" && settings.punch) {
    return fail(Code::INVALID_ARGUMENT, "`nat` must be auto, open, cone, symmetric or off, not \"{}\"",
                printable_message(options.nat.substr(0, 32)));
  }
  return settings;
}

}  // namespace aspen::relay
