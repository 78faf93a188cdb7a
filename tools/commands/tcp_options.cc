#include "tools/commands/tcp_options.h"

#include <charconv>

namespace aspen::tools {
namespace {

bool is_host_and_port(std::string_view text, uint16_t port_min) {
  const size_t colon = text.rfind(':');
  if (colon == 0 || colon == std::string_view::npos) return false;
  const std::string_view host = text.substr(0, colon);
  const bool bracketed = host.starts_with('[') && host.ends_with(']');
  uint16_t port = 0;
  const auto [end, error] = std::from_chars(text.begin() + colon + 1, text.end(), port);
  return error == std::errc() && end == text.end() && port >= port_min &&
         host.find_first_of(bracketed ? " /@" : " /@:") == std::string_view::npos;
}

bool is_gateway_url(const std::string& url) {
  if (!(url.starts_with("ws://") || url.starts_with("wss://")) || url.contains(' ') || url.contains('#'))
    return false;
  const size_t start = url.find('/') + 2;
  std::string address = url.substr(start, url.find_first_of("/?", start) - start);
  if (!address.contains(':') || address.ends_with(']')) address += ":80";
  return is_host_and_port(address, 1) && !address.starts_with("0.0.0.0:") && !address.starts_with("[::]:");
}

}  // namespace

Result<> check_tcp_options(const NodeOptions& options) {
  if (!options.listen_tcp.empty() && !is_host_and_port(options.listen_tcp, 0))
    return fail(kUsage, "--listen-tcp is `{}`; it must be HOST:PORT", options.listen_tcp);
  if (options.advertise_tcp.empty()) return {};
  if (options.listen_tcp.empty())
    return fail(kUsage, "--advertise-tcp needs --listen-tcp, the address that the URL leads to");
  if (is_gateway_url(options.advertise_tcp)) return {};
  return fail(
      kUsage,
      "--advertise-tcp must be a ws:// or wss:// URL with a host that others can reach, and no password");
}

}  // namespace aspen::tools
