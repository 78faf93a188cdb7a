#include "core/modules/discovery/port_mapper.h"

#include <unistd.h>

#include <algorithm>

#include "core/modules/discovery/limits.h"

namespace aspen::discovery {

Result<std::unique_ptr<PortMapper>> PortMapper::open(rt::Loop& loop, const net::Address& bound) {
  if (!bound.is_wildcard() && (bound.family() != AF_INET || bound.to_string().starts_with("127."))) {
    return fail(Code::INVALID_ARGUMENT,
                "no router can forward a port to {}; listen on 0.0.0.0 or on an IPv4 address of the local "
                "network, or turn `port_mapping` off",
                bound.to_string());
  }
  auto mapper = std::make_unique<PortMapper>(loop, bound);
  for (const auto load : {load_nat_pmp, load_upnp}) {
    if (auto gateway = load()) {
      mapper->gateways_.push_back(std::move(*gateway));
    } else {
      mapper->missing_ += "; " + gateway.error().message;
    }
  }
  if (!mapper->gateways_.empty()) return mapper;
  return fail(Code::UNSUPPORTED, "port mapping needs libnatpmp or miniupnpc; install one of them{}",
              mapper->missing_);
}

Result<Gateway::Route> PortMapper::route() const {
  const std::optional<in_addr_t> router = default_router();
  if (!router) return fail(Code::UNAVAILABLE, "this host has no default IPv4 router");
  // Connecting a UDP socket chooses the source address and sends nothing.
  sockaddr_in address = socket_address(*router, bound_.port());
  auto* any = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof address;
  const int fd = ::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  const bool routed = fd >= 0 && ::connect(fd, any, size) == 0 && ::getsockname(fd, any, &size) == 0;
  if (fd >= 0) ::close(fd);
  if (!routed) return fail(Code::UNAVAILABLE, "the router {} is unreachable", ip_text(*router));
  if (!bound_.is_wildcard() && ip_of(bound_.data()) != ip_of(any)) {
    return fail(Code::UNAVAILABLE, "the router {} forwards to {}, but this node listens on {}",
                ip_text(*router), ip_text(ip_of(any)), bound_.to_string());
  }
  return Gateway::Route{*router, ip_of(any), bound_.port()};
}

Result<Gateway::Mapping> PortMapper::map() {
  ASPEN_TRY(const Gateway::Route way, route());
  std::string failures;
  for (std::unique_ptr<Gateway>& gateway : gateways_) {
    Result<Gateway::Mapping> mapping = gateway->map(way);
    if (mapping) {
      std::swap(gateway, gateways_.front());
      return mapping;
    }
    failures += fmt::format("; {}: {}", gateway->protocol(), mapping.error().message);
  }
  return fail(Code::UNAVAILABLE, "the router {} maps no port{}{}", ip_text(way.router), failures, missing_);
}

rt::Task<Result<>> PortMapper::run(rt::Cx& cx, Report report) {
  for (rt::Backoff backoff(2 * kRetryMin, kMappingRenewal);;) {
    const Result<Gateway::Mapping> mapping = co_await lane_.run(cx, [this] { return map(); });
    ASPEN_CO_CHECK(cx.checkpoint());
    if (mapping) {
      report(gateways_.front()->protocol(), mapping->address);
      backoff.reset();
      ASPEN_CO_CHECK(
          co_await cx.sleep(std::clamp(mapping->seconds * kSecond / 2, kRetryMin, kMappingRenewal)));
    } else {
      report("failed: " + mapping.error().message, "");
      ASPEN_CO_CHECK(co_await cx.sleep(backoff.next()));
    }
  }
}

rt::Task<Result<>> PortMapper::remove(rt::Cx& cx) {
  co_return co_await lane_.run(cx, [this] {
    for (const std::unique_ptr<Gateway>& gateway : gateways_) gateway->unmap();
    return Result<>();
  });
}

}  // namespace aspen::discovery
