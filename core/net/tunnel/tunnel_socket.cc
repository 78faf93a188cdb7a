#include "core/net/tunnel/tunnel_socket.h"

#include <sys/resource.h>

#include "core/base/mutant.h"

namespace aspen::net {
namespace {

// The time that a newcomer has for its handshakes, however many others wait.
constexpr DurationNs kStrangerGrace = 500 * kMillisecond;

}  // namespace

TunnelSocket::TunnelSocket(rt::Loop& loop, std::unique_ptr<DatagramSocket> inner, ProxySettings proxy,
                           Resolver::LookUp look_up)
    : inner_(std::move(inner)),
      proxy_(std::move(proxy)),
      context_{loop, std::bind_front(&TunnelSocket::read, this),
               std::bind_front(&TunnelSocket::remove, this)},
      resolver_(loop, std::move(look_up), std::bind_front(&TunnelSocket::resolved, this)) {}

void TunnelSocket::set_callbacks(std::function<void()> readable, std::function<void()> writable) {
  readable_ = readable;
  inner_->set_callbacks(std::move(readable), std::move(writable));
}

Tunnel* TunnelSocket::find(uint64_t number) {
  const auto found = tunnels_.find(number);
  return found != tunnels_.end() ? &found->second : nullptr;
}

void TunnelSocket::commit_from(size_t size, const Address& to, const Address& source) {
  if (!is_tunnel(to)) return inner_->commit_from(size, to, source);
  if (Tunnel* tunnel = find(tunnel_number(to))) {
    tunnel->send(as_bytes(reserved_, size));
    unflushed_.insert(tunnel->number());
  }
}

void TunnelSocket::flush() {
  inner_->flush();
  for (const uint64_t number : unflushed_) tunnels_.at(number).flush();
  unflushed_.clear();
}

void TunnelSocket::receive(const Receive& packet) {
  if (reading_ != nullptr) {
    const Address from = tunnel_address(reading_->number());
    return reading_->read([&](BytesView bytes) { packet(from, bytes); });
  }
  inner_->receive([&](const Address& from, BytesView bytes) {
    if (!is_tunnel(from)) packet(from, bytes);  // or else it is forged
  });
}

void TunnelSocket::read(Tunnel& tunnel) {
  const bool opening = !tunnel.is_open() && !strangers_.contains(tunnel.number());
  reading_ = &tunnel;
  readable_();
  reading_ = nullptr;
  if (opening && tunnel.is_open()) listener_.opened(tunnel_address(tunnel.number()), tunnel.listener());
}

Result<Address> TunnelSocket::open(const std::string& url) {
  ASPEN_TRY(const Url parsed, parse_tunnel_url(url));
  ASPEN_TRY(const std::optional<Url> proxy, proxy_.proxy_for(parsed));
  const std::string first_hop = proxy.value_or(parsed).host_port();
  const Result<Address> numeric = Address::parse(first_hop);
  const uint64_t number = ++last_number_;
  if (!numeric) {
    ASPEN_TRY(std::vector<Address> earlier, resolver_.start(first_hop));
    resolving_[number] = {first_hop, std::move(earlier)};
  }
  Tunnel& tunnel = tunnels_.try_emplace(number, context_, number, parsed, proxy).first->second;
  if (numeric) tunnel.dial({*numeric});
  return tunnel_address(number);
}

void TunnelSocket::resolved(const std::string& name, const Resolver::Addresses& addresses) {
  for (const auto& [number, lookup] : resolving_) {
    if (lookup.name != name) continue;
    if (addresses || !lookup.earlier.empty()) {
      tunnels_.at(number).dial(failed_ones_last(addresses.value_or(lookup.earlier)));
    } else {
      tunnels_.at(number).close(addresses.error());
    }
  }
  std::erase_if(resolving_, [&](const auto& entry) { return entry.second.name == name; });
}

// A tunnel stays with the first address that accepts TCP, although the server behind it may be broken.
std::vector<Address> TunnelSocket::failed_ones_last(std::vector<Address> addresses) const {
  for (const Address& failed : failed_) {
    if (std::erase(addresses, failed) > 0) addresses.push_back(failed);
  }
  return addresses;
}

Result<Address> TunnelSocket::listen(std::string_view address, const NodeId& self) {
  ASPEN_TRY(tcp_listener_, TcpListener::open(context_.loop, address, [this, self] { accept(self); }));
  return tcp_listener_->address();
}

// Idle connections must not keep others out, nor take the descriptors that the store needs.
bool TunnelSocket::make_space() {
  rlimit descriptors{};
  getrlimit(RLIMIT_NOFILE, &descriptors);
  const bool full = tunnels_.size() >= std::min<size_t>(kTunnelsMax, descriptors.rlim_cur / 2) ||
                    strangers_.size() >= std::min<size_t>(kStrangerTunnelsMax, descriptors.rlim_cur / 8);
  if (!full || ASPEN_MUTANT("net-strangers-unbounded")) return true;
  if (strangers_.empty()) return false;
  const auto [oldest, since] = *strangers_.begin();
  if (context_.loop.executor().now() - since < kStrangerGrace) return false;
  remove(tunnels_.at(oldest), {Code::OVERLOADED, "it gave way to a newer one"});
  return true;
}

void TunnelSocket::accept(const NodeId& self) {
  if (!make_space()) return tcp_listener_->pause();
  if (std::unique_ptr<TcpStream> stream = tcp_listener_->accept()) {
    const uint64_t number = ++last_number_;
    tunnels_.try_emplace(number, context_, number, std::move(stream), self);
    strangers_[number] = context_.loop.executor().now();
  }
}

void TunnelSocket::note_use(const Address& tunnel, TimeNs at) {
  strangers_.erase(tunnel_number(tunnel));
  if (Tunnel* used = find(tunnel_number(tunnel))) used->note_use(at);
}

void TunnelSocket::close(const Address& tunnel, Error why) {
  if (Tunnel* closing = find(tunnel_number(tunnel))) closing->close(std::move(why));
}

void TunnelSocket::remove(Tunnel& tunnel, const Error& why) {
  const uint64_t number = tunnel.number();
  if (tunnel.dialed() && !tunnel.is_open()) {
    std::erase(failed_, *tunnel.dialed());
    failed_.push_back(*tunnel.dialed());
    if (failed_.size() > kFailedAddressesMax) failed_.pop_front();
  }
  resolving_.erase(number);
  strangers_.erase(number);
  unflushed_.erase(number);
  tunnels_.erase(number);
  listener_.closed(tunnel_address(number), why);
}

}  // namespace aspen::net
