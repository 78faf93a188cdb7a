#include "layers/dns/listener.hpp"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>

#include <algorithm>
#include <aspen/error.hpp>
#include <cstring>
#include <random>

namespace dns {
namespace {

using Clock = std::chrono::steady_clock;

constexpr size_t kDatagramsAtOnce = 32;
constexpr size_t kQueryBytesMax = 4096;
constexpr size_t kConnectionsMax = 256;
constexpr std::chrono::seconds kIdleMax(10);  // from one complete query to the next

union SocketAddress {
  static SocketAddress parse(const std::string& text) {
    const size_t colon = text.rfind(':');
    const std::string host = text.substr(0, colon);
    SocketAddress address{};
    if (host.starts_with('[') && host.ends_with(']')) {
      if (inet_pton(AF_INET6, host.substr(1, host.size() - 2).c_str(), &address.six.sin6_addr) == 1)
        address.six.sin6_family = AF_INET6;
    } else if (inet_pton(AF_INET, host == "localhost" ? "127.0.0.1" : host.c_str(), &address.four.sin_addr) ==
               1) {
      address.four.sin_family = AF_INET;
    }
    if (colon == text.npos || address.any.sa_family == AF_UNSPEC)
      refuse("cannot listen on " + cited(text) + "; write IP:PORT, such as 127.0.0.1:8053 or [::1]:8053");
    address.four.sin_port = htons(static_cast<uint16_t>(parse_number(text.substr(colon + 1), UINT16_MAX)));
    return address;
  }

  sockaddr_in6 six;
  sockaddr_in four;  // its port is also that of `six`
  sockaddr any;
};

void set_option(const layers::Fd& socket, int level, int option, int value) {
  setsockopt(socket.get(), level, option, &value, sizeof value);
}

[[noreturn]] void fail_to_listen(const std::string& address, int number) {
  const std::string message = "cannot listen on " + address + ": " + std::generic_category().message(number);
  if (number == EADDRINUSE) throw aspen::Error(aspen::Code::kInUse, message + "; choose another port");
  if (number == EACCES)
    throw aspen::Error(aspen::Code::kPermissionDenied,
                       message + "; a port below 1024 needs CAP_NET_BIND_SERVICE");
  throw aspen::Error(aspen::Code::kIo, message);
}

struct Datagram {
  SocketAddress peer;
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(in6_pktinfo))> control;
  iovec bytes;
  std::array<char, kQueryBytesMax> query;
  std::array<char, kUdpBytesMax> response;
};

// The response leaves from the address that the query came to, by whichever interface the routes choose.
void unpin_interface(msghdr& message) {
  cmsghdr* control = CMSG_FIRSTHDR(&message);
  if (control && control->cmsg_level == IPPROTO_IP)
    std::memset(CMSG_DATA(control) + offsetof(in_pktinfo, ipi_ifindex), 0, sizeof(int));
}

// Holds at most one response, and reads nothing while the client has not taken it.
struct Connection {
  // False when the connection is over.
  bool advance(const std::function<std::string_view(std::string_view)>& respond) {
    if (output.empty()) {
      std::array<char, kQueryBytesMax> bytes;
      const ssize_t count = recv(socket.get(), bytes.data(), bytes.size(), 0);
      if (count <= 0) return count < 0 && errno == EAGAIN;
      input.append(bytes.data(), static_cast<size_t>(count));
    }
    for (;;) {
      if (!output.empty()) {
        const ssize_t count = send(socket.get(), output.data(), output.size(), MSG_NOSIGNAL);
        if (count < 0) return errno == EAGAIN;
        if (!output.erase(0, static_cast<size_t>(count)).empty()) return true;
      }
      if (input.size() < 2) return true;
      const size_t size = read_number(std::string_view(input).substr(0, 2));
      if (size > kQueryBytesMax) return false;
      if (input.size() < 2 + size) return true;
      const std::string_view response = respond(std::string_view(input).substr(2, size));
      if (response.empty()) return false;
      output = number_bytes(static_cast<uint32_t>(response.size()), 2).append(response);
      input.erase(0, 2 + size);
      active = Clock::now();
    }
  }

  layers::Fd socket;
  Clock::time_point active = Clock::now();
  std::string input{}, output{};
};

}  // namespace

Listener::Listener(const std::string& address, Handler handler, std::atomic_ref<uint64_t> queries)
    : handler_(std::move(handler)), queries_(queries) {
  bind_both(address);
  threads_.emplace_back([this] { serve_tcp(); });
  for (unsigned i = std::clamp(std::thread::hardware_concurrency() / 2, 1U, 4U); i > 0; --i)
    threads_.emplace_back([this] { serve_udp(); });
}

Listener::~Listener() {
  stopping_ = true;
  // On Linux this wakes the threads, although neither socket is connected.
  shutdown(udp_.get(), SHUT_RD);
  shutdown(tcp_.get(), SHUT_RD);
}

void Listener::bind_both(const std::string& address) {
  const SocketAddress wanted = SocketAddress::parse(address);
  const int family = wanted.any.sa_family;
  for (int attempts = wanted.four.sin_port == 0 ? 32 : 1;;) {  // a free TCP port may be taken for UDP
    SocketAddress bound = wanted;
    socklen_t size = sizeof bound;
    tcp_ = layers::Fd(socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    udp_ = layers::Fd(socket(family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    if (!tcp_ || !udp_) fail_to_listen(address, errno);
    set_option(tcp_, SOL_SOCKET, SO_REUSEADDR, 1);
    set_option(tcp_, IPPROTO_TCP, TCP_NODELAY, 1);
    set_option(udp_, SOL_SOCKET, SO_RCVBUF, 1 << 20);
    if (family == AF_INET6) {
      set_option(udp_, IPPROTO_IPV6, IPV6_RECVPKTINFO, 1);
    } else if (wanted.four.sin_addr.s_addr == INADDR_ANY) {
      set_option(udp_, IPPROTO_IP, IP_PKTINFO, 1);
    }
    if (bind(tcp_.get(), &bound.any, size) == 0 && listen(tcp_.get(), SOMAXCONN) == 0 &&
        getsockname(tcp_.get(), &bound.any, &size) == 0 && bind(udp_.get(), &bound.any, size) == 0) {
      address_ = address.substr(0, address.rfind(':') + 1) + std::to_string(ntohs(bound.four.sin_port));
      return;
    }
    if (errno != EADDRINUSE || --attempts == 0) fail_to_listen(address, errno);
  }
}

void Listener::serve_udp() const {
  std::minstd_rand random(std::random_device{}());
  std::vector<Datagram> datagrams(kDatagramsAtOnce);
  std::array<mmsghdr, kDatagramsAtOnce> queries{}, responses{};
  for (size_t received = kDatagramsAtOnce;;) {
    for (size_t i = 0; i < received; ++i) {
      Datagram& datagram = datagrams[i];
      datagram.bytes = {datagram.query.data(), datagram.query.size()};
      queries[i].msg_hdr = {.msg_name = &datagram.peer,
                            .msg_namelen = sizeof datagram.peer,
                            .msg_iov = &datagram.bytes,
                            .msg_iovlen = 1,
                            .msg_control = datagram.control.data(),
                            .msg_controllen = datagram.control.size()};
    }
    received = static_cast<size_t>(
        std::max(recvmmsg(udp_.get(), queries.data(), queries.size(), MSG_WAITFORONE, nullptr), 0));
    if (stopping_) return;
    queries_ += received;
    unsigned count = 0;
    for (size_t i = 0; i < received; ++i) {
      Datagram& datagram = datagrams[i];
      const size_t size = handler_({datagram.query.data(), queries[i].msg_len}, Transport::kUdp,
                                   static_cast<uint32_t>(random()), datagram.response.data());
      if (size == 0) continue;
      datagram.bytes = {datagram.response.data(), size};
      unpin_interface(queries[i].msg_hdr);
      responses[count++] = queries[i];
    }
    // A response that cannot be sent is dropped, as the network might drop it.
    for (unsigned sent = 0; sent < count;)
      sent += static_cast<unsigned>(
          std::max(sendmmsg(udp_.get(), &responses[sent], count - sent, MSG_DONTWAIT), 1));
  }
}

void Listener::serve_tcp() const {
  std::minstd_rand random(std::random_device{}());
  std::string buffer(kMessageBytesMax, 0);
  const std::function respond = [&](std::string_view query) {
    ++queries_;
    return std::string_view(buffer.data(),
                            handler_(query, Transport::kTcp, static_cast<uint32_t>(random()), buffer.data()));
  };
  std::vector<Connection> connections;
  std::vector<pollfd> waits;
  while (!stopping_) {
    waits.clear();
    for (const Connection& each : connections)
      waits.push_back({each.socket.get(), static_cast<short>(each.output.empty() ? POLLIN : POLLOUT), 0});
    waits.push_back({tcp_.get(), POLLIN, 0});
    poll(waits.data(), waits.size(), 1000);
    const Clock::time_point now = Clock::now();
    for (size_t i = 0; i < connections.size(); ++i) {
      Connection& each = connections[i];
      if ((waits[i].revents != 0 && !each.advance(respond)) || now - each.active > kIdleMax)
        each.socket.close();
    }
    std::erase_if(connections, [](const Connection& each) { return !each.socket; });
    if (waits.back().revents == 0) continue;
    layers::Fd accepted(accept4(tcp_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (accepted) {
      if (connections.size() == kConnectionsMax)
        connections.erase(std::ranges::min_element(connections, {}, &Connection::active));
      connections.push_back({std::move(accepted)});
    } else if (errno == EMFILE || errno == ENFILE) {
      std::this_thread::sleep_for(std::chrono::milliseconds(50));  // the socket stays readable
    }
  }
}

}  // namespace dns
