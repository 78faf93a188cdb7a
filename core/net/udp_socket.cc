#include "core/net/udp_socket.h"

#include <ifaddrs.h>
#include <linux/errqueue.h>
#include <net/if.h>
#include <netinet/udp.h>
#include <sys/epoll.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <optional>
#include <span>

#include "core/base/fork.h"
#include "core/base/log.h"

namespace aspen::net {
namespace {

constexpr size_t kPacketsMax = 256;
constexpr size_t kLocalPacketBytesMax = 65'000;
constexpr int kLoopbackMtuMin = 65'500;
// A congestion window is about six packets at least, and several peers' windows must fit the receive buffer.
constexpr size_t kLocalPacketsBufferedMin = 24;
constexpr size_t kSendBufferBytes = kPacketsMax * kPacketBytesMax + kLocalPacketBytesMax;
constexpr size_t kSegmentsMax = 64;  // the kernel's limit
constexpr size_t kSegmentedBytesMax = 65'000;
constexpr size_t kReceiveSlots = 16;
constexpr size_t kReceiveSlotBytes = 65'536;
constexpr int kSocketBufferBytes = 4 << 20;

Error system_error(Code code, const char* what, std::string_view address) {
  return Error(code, fmt::format("{} {}: {}", what, address, std::strerror(errno)));
}

// Room for a segment size and a local address.
struct alignas(cmsghdr) Control {
  char bytes[CMSG_SPACE(sizeof(int)) + CMSG_SPACE(sizeof(in6_pktinfo))];
};

template <typename T>
void add_control(msghdr& header, int level, int type, const T& value) {
  auto* c = reinterpret_cast<cmsghdr*>(static_cast<char*>(header.msg_control) + header.msg_controllen);
  std::memset(c, 0, CMSG_SPACE(sizeof value));  // Valgrind checks the padding too
  c->cmsg_level = level;
  c->cmsg_type = type;
  c->cmsg_len = CMSG_LEN(sizeof value);
  std::memcpy(CMSG_DATA(c), &value, sizeof value);
  header.msg_controllen += CMSG_SPACE(sizeof value);
}

template <typename T>
std::optional<T> find_control(msghdr& header, int level, int type) {
  for (cmsghdr* c = CMSG_FIRSTHDR(&header); c != nullptr; c = CMSG_NXTHDR(&header, c)) {
    if (c->cmsg_level != level || c->cmsg_type != type) continue;
    T value;
    std::memcpy(&value, CMSG_DATA(c), sizeof value);
    return value;
  }
  return std::nullopt;
}

void set_source(msghdr& header, const Address& source) {
  if (source.family() == AF_INET) {
    in_pktinfo info{};
    info.ipi_spec_dst = reinterpret_cast<const sockaddr_in*>(source.data())->sin_addr;
    add_control(header, IPPROTO_IP, IP_PKTINFO, info);
  } else if (source.family() == AF_INET6) {
    const auto* in6 = reinterpret_cast<const sockaddr_in6*>(source.data());
    add_control(header, IPPROTO_IPV6, IPV6_PKTINFO, in6_pktinfo{in6->sin6_addr, in6->sin6_scope_id});
  }
}

Address destination_of(msghdr& header) {
  if (auto info = find_control<in_pktinfo>(header, IPPROTO_IP, IP_PKTINFO)) {
    sockaddr_in in{};
    in.sin_family = AF_INET;
    in.sin_addr = info->ipi_addr;
    return Address(reinterpret_cast<const sockaddr*>(&in));
  }
  if (auto info = find_control<in6_pktinfo>(header, IPPROTO_IPV6, IPV6_PKTINFO)) {
    sockaddr_in6 in6{};
    in6.sin6_family = AF_INET6;
    in6.sin6_addr = info->ipi6_addr;
    if (IN6_IS_ADDR_LINKLOCAL(&in6.sin6_addr)) in6.sin6_scope_id = info->ipi6_ifindex;
    return Address(reinterpret_cast<const sockaddr*>(&in6));
  }
  return {};
}

bool set_option(int fd, int level, int name, int value) {
  return setsockopt(fd, level, name, &value, sizeof value) == 0;
}

// 0 if it cannot be read.
int get_option(int fd, int level, int name) {
  int value = 0;
  socklen_t size = sizeof value;
  return getsockopt(fd, level, name, &value, &size) == 0 ? value : 0;
}

// The MTU of the first hop; 0 without a route. Connecting a UDP socket sends nothing.
int route_mtu(const Address& to) {
  const int fd = open_private([&] { return ::socket(to.family(), SOCK_DGRAM | SOCK_CLOEXEC, 0); });
  if (fd < 0) return 0;
  int mtu = 0;
  if (::connect(fd, to.data(), to.size()) == 0) {
    mtu =
        to.family() == AF_INET ? get_option(fd, IPPROTO_IP, IP_MTU) : get_option(fd, IPPROTO_IPV6, IPV6_MTU);
  }
  close_private(fd);
  return mtu;
}

std::span<const uint8_t> host_bytes(const sockaddr* address, int family) {
  if (family == AF_INET)
    return {reinterpret_cast<const uint8_t*>(&reinterpret_cast<const sockaddr_in*>(address)->sin_addr), 4};
  return reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr.s6_addr;
}

// A tunnel's subnet may span the world.
bool is_on_subnet(const Address& to, const ifaddrs& interface) {
  if (interface.ifa_addr == nullptr || interface.ifa_addr->sa_family != to.family() ||
      interface.ifa_netmask == nullptr)
    return false;
  const auto peer = host_bytes(to.data(), to.family());
  const auto own = host_bytes(interface.ifa_addr, to.family());
  const auto mask = host_bytes(interface.ifa_netmask, to.family());
  const bool shared = (interface.ifa_flags & (IFF_BROADCAST | IFF_LOOPBACK)) != 0;
  for (size_t i = 0; i < peer.size(); ++i) {
    if (((peer[i] ^ own[i]) & (shared ? mask[i] : UINT8_MAX)) != 0) return false;
  }
  return true;
}

}  // namespace

struct UdpSocket::ReceiveBuffers {
  std::vector<uint8_t> bytes = std::vector<uint8_t>(kReceiveSlots * kReceiveSlotBytes);
  std::array<mmsghdr, kReceiveSlots> messages{};
  std::array<iovec, kReceiveSlots> vectors{};
  std::array<sockaddr_in6, kReceiveSlots> from{};
  std::array<Control, kReceiveSlots> control{};

  // The kernel shortens the lengths; they are put back before every call.
  void arm() {
    for (size_t i = 0; i < kReceiveSlots; ++i) {
      vectors[i] = {bytes.data() + i * kReceiveSlotBytes, kReceiveSlotBytes};
      msghdr& header = messages[i].msg_hdr;
      header.msg_name = &from[i];
      header.msg_namelen = sizeof from[i];
      header.msg_iov = &vectors[i];
      header.msg_iovlen = 1;
      header.msg_control = control[i].bytes;
      header.msg_controllen = sizeof control[i].bytes;
      header.msg_flags = 0;
    }
  }

  // The size of the packets merged into message `i`; its whole size when it is one packet.
  size_t segment_bytes(size_t i) {
    int size = find_control<int>(messages[i].msg_hdr, SOL_UDP, UDP_GRO).value_or(0);
    return size > 0 ? static_cast<size_t>(size) : messages[i].msg_len;
  }
};

UdpSocket::UdpSocket(rt::Loop& loop, int fd)
    : loop_(loop), fd_(fd), send_buffer_(kSendBufferBytes), receive_(std::make_unique<ReceiveBuffers>()) {
  packets_.reserve(kPacketsMax);
  int size = kSocketBufferBytes;  // the system caps it at its own limit
  setsockopt(fd_, SOL_SOCKET, SO_RCVBUF, &size, sizeof size);
  setsockopt(fd_, SOL_SOCKET, SO_SNDBUF, &size, sizeof size);
  int on = 1;
  setsockopt(fd_, SOL_UDP, UDP_GRO, &on, sizeof on);  // absent before Linux 5.0: packets come one by one
  int segment = 0;
  segmentation_ = setsockopt(fd_, SOL_UDP, UDP_SEGMENT, &segment, sizeof segment) == 0;
  // PROBE forbids fragmentation and ignores ICMP, which may be forged. A dual-stack socket needs both.
  set_option(fd_, IPPROTO_IP, IP_MTU_DISCOVER, IP_PMTUDISC_PROBE);
  set_option(fd_, IPPROTO_IPV6, IPV6_MTU_DISCOVER, IPV6_PMTUDISC_PROBE);
}

UdpSocket::~UdpSocket() {
  watch_.reset();
  close_private(fd_);
}

Result<std::unique_ptr<UdpSocket>> UdpSocket::open(rt::Loop& loop, std::string_view listen) {
  constexpr int kType = SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC;
  if (!listen.empty()) {
    ASPEN_TRY(Address address, Address::resolve(listen));
    int fd = open_private([&] { return ::socket(address.family(), kType, 0); });
    if (fd < 0) return std::unexpected(system_error(Code::IO, "cannot open a UDP socket for", listen));
    std::unique_ptr<UdpSocket> socket(new UdpSocket(loop, fd));
    ASPEN_CHECK(socket->bind(address, listen));
    return socket;
  }
  int fd = open_private([&] { return ::socket(AF_INET6, kType, 0); });
  if (fd >= 0) {
    std::unique_ptr<UdpSocket> socket(new UdpSocket(loop, fd));
    if (socket->bind(*Address::parse("[::]:0"), "[::]:0") && socket->dual_stack_) return socket;
  }
  fd = open_private([&] { return ::socket(AF_INET, kType, 0); });
  if (fd < 0) return std::unexpected(system_error(Code::IO, "cannot open a UDP socket for", "0.0.0.0:0"));
  std::unique_ptr<UdpSocket> socket(new UdpSocket(loop, fd));
  ASPEN_CHECK(socket->bind(*Address::parse("0.0.0.0:0"), "0.0.0.0:0"));
  return socket;
}

Result<> UdpSocket::bind(const Address& address, std::string_view text) {
  if (address.is_wildcard() && address.family() == AF_INET) {
    set_option(fd_, IPPROTO_IP, IP_PKTINFO, 1);
  } else if (address.is_wildcard()) {
    dual_stack_ = set_option(fd_, IPPROTO_IPV6, IPV6_V6ONLY, 0);
    set_option(fd_, IPPROTO_IPV6, IPV6_RECVPKTINFO, 1);
  }
  if (::bind(fd_, address.data(), address.size()) != 0) {
    if (errno == EADDRINUSE) {
      return fail(Code::IN_USE, "address {} is in use by another process; choose another port", text);
    }
    Code code = errno == EADDRNOTAVAIL ? Code::INVALID_ARGUMENT : Code::IO;
    return std::unexpected(system_error(code, "cannot listen on", text));
  }
  sockaddr_in6 bound{};
  socklen_t size = sizeof bound;
  if (getsockname(fd_, reinterpret_cast<sockaddr*>(&bound), &size) != 0) {
    return std::unexpected(system_error(Code::IO, "cannot read the bound address of", text));
  }
  local_ = Address(reinterpret_cast<const sockaddr*>(&bound));
  return {};
}

std::vector<Address> UdpSocket::local_addresses() const {
  if (!local_.is_wildcard()) return {local_};
  std::vector<Address> addresses;
  ifaddrs* interfaces = nullptr;
  if (getifaddrs(&interfaces) != 0) return addresses;
  for (const ifaddrs* one = interfaces; one != nullptr; one = one->ifa_next) {
    const int family = one->ifa_addr != nullptr ? one->ifa_addr->sa_family : AF_UNSPEC;
    if (family != AF_INET && family != AF_INET6) continue;
    sockaddr_in6 address{};  // the port has the same place in both families
    std::memcpy(&address, one->ifa_addr, family == AF_INET ? sizeof(sockaddr_in) : sizeof address);
    if (family == AF_INET6 && IN6_IS_ADDR_LINKLOCAL(&address.sin6_addr)) continue;
    address.sin6_port = htons(local_.port());
    const Address found(reinterpret_cast<const sockaddr*>(&address));
    if (reaches(found)) addresses.push_back(found);
  }
  freeifaddrs(interfaces);
  return addresses;
}

size_t UdpSocket::packet_bytes_max(const Address& to) const {
  if (route_mtu(to) < kLoopbackMtuMin) return kPacketBytesMax;
  // A peer on this host has the same limit on its buffer.
  const auto buffer_bytes = static_cast<size_t>(get_option(fd_, SOL_SOCKET, SO_RCVBUF));
  return std::clamp(buffer_bytes / kLocalPacketsBufferedMin, kPacketBytesMax, kLocalPacketBytesMax);
}

size_t UdpSocket::first_hop_bytes(const Address& to) const {
  constexpr int kHeadersBytes = 48;  // of IPv6 and UDP
  constexpr int kJumboMtuMax = 9216;
  return static_cast<size_t>(std::clamp(route_mtu(to), kHeadersBytes, kJumboMtuMax) - kHeadersBytes);
}

bool UdpSocket::is_neighbour(const Address& to) const {
  // Listing takes long on a host with many interfaces, and anyone can start a handshake.
  if (const TimeNs now = loop_.executor().now(); now >= interfaces_until_) {
    ifaddrs* listed = nullptr;
    if (getifaddrs(&listed) == 0) interfaces_.reset(listed, freeifaddrs);
    interfaces_until_ = now + kSecond;
  }
  for (const ifaddrs* one = interfaces_.get(); one != nullptr; one = one->ifa_next) {
    if (is_on_subnet(to, *one)) return true;
  }
  return false;
}

void UdpSocket::set_callbacks(std::function<void()> readable, std::function<void()> writable) {
  readable_ = std::move(readable);
  writable_ = std::move(writable);
  watch_ = std::make_unique<rt::FdWatch>(loop_, fd_, EPOLLIN, [this](uint32_t events) {
    if ((events & EPOLLOUT) != 0) {
      flush();
      if (!blocked_) writable_();
    }
    if ((events & ~uint32_t{EPOLLOUT}) != 0) readable_();
    if ((events & EPOLLERR) != 0) read_errors();
  });
}

void UdpSocket::on_refusal(const Receive& refused) {
  refused_ = refused;
  set_option(fd_, IPPROTO_IP, IP_RECVERR, 1);
  set_option(fd_, IPPROTO_IPV6, IPV6_RECVERR, 1);
}

void UdpSocket::read_errors() {
  for (size_t left = kPacketsMax; left > 0; --left) {
    sockaddr_in6 to{};
    uint8_t quoted[64];
    alignas(cmsghdr) char control[256];
    iovec vector{quoted, sizeof quoted};
    msghdr header{};
    header.msg_name = &to;
    header.msg_namelen = sizeof to;
    header.msg_iov = &vector;
    header.msg_iovlen = 1;
    header.msg_control = control;
    header.msg_controllen = sizeof control;
    const ssize_t size = recvmsg(fd_, &header, MSG_ERRQUEUE | MSG_DONTWAIT);
    if (size < 0) return;
    auto error = find_control<sock_extended_err>(header, IPPROTO_IP, IP_RECVERR);
    if (!error) error = find_control<sock_extended_err>(header, IPPROTO_IPV6, IPV6_RECVERR);
    if (error && error->ee_errno == ECONNREFUSED && to.sin6_family != AF_UNSPEC)
      refused_(Address(reinterpret_cast<const sockaddr*>(&to)), as_bytes(quoted, static_cast<size_t>(size)));
  }
}

uint8_t* UdpSocket::reserve() {
  if (packets_.size() == kPacketsMax || kSendBufferBytes - send_bytes_ < kLocalPacketBytesMax) {
    flush();
    // Still full: the oldest packets are lost rather than the sender stopped in the middle of one.
    if (blocked_) {
      packets_.clear();
      send_bytes_ = sent_ = 0;
    }
  }
  return send_buffer_.data() + send_bytes_;
}

void UdpSocket::commit_from(size_t size, const Address& to, const Address& source) {
  packets_.push_back({send_bytes_, size, dual_stack_ ? to.mapped() : to, source});
  send_bytes_ += size;
  // No other packet could share its send, and the peer can decrypt it while the next one is made.
  if (size > kSegmentedBytesMax / 2 && !blocked_) flush();
}

size_t UdpSocket::run_length(size_t first) const {
  if (!segmentation_ || packets_[first].alone) return 1;
  size_t segment = packets_[first].size;
  size_t total = segment;
  size_t next = first + 1;
  // All but the last have the first one's size.
  while (next < packets_.size() && next - first < kSegmentsMax && packets_[next - 1].size == segment &&
         packets_[next].size <= segment && total + packets_[next].size <= kSegmentedBytesMax &&
         packets_[next].to == packets_[first].to && packets_[next].source == packets_[first].source) {
    total += packets_[next++].size;
  }
  return next - first;
}

void UdpSocket::flush() {
  while (sent_ < packets_.size()) {
    constexpr size_t kBatch = 64;
    mmsghdr messages[kBatch];
    iovec vectors[kBatch];
    Control control[kBatch];
    size_t runs[kBatch];
    size_t count = 0;
    for (size_t first = sent_; first < packets_.size() && count < kBatch; ++count) {
      runs[count] = run_length(first);
      Packet& head = packets_[first];
      Packet& last = packets_[first + runs[count] - 1];
      vectors[count] = {send_buffer_.data() + head.offset, last.offset + last.size - head.offset};
      messages[count] = {};
      msghdr& header = messages[count].msg_hdr;
      header.msg_name = const_cast<sockaddr*>(head.to.data());
      header.msg_namelen = head.to.size();
      header.msg_iov = &vectors[count];
      header.msg_iovlen = 1;
      header.msg_control = control[count].bytes;
      if (runs[count] > 1) add_control(header, SOL_UDP, UDP_SEGMENT, static_cast<uint16_t>(head.size));
      set_source(header, head.source);
      first += runs[count];
    }
    int n = sendmmsg(fd_, messages, static_cast<unsigned>(count), 0);
    if (n < 0) {
      if (errno == EINTR) continue;
      if (errno == EAGAIN || errno == EWOULDBLOCK) return set_blocked(true);
      // An ICMP error fails the next send, to whichever peer that goes.
      if (errno != ENOBUFS && !std::exchange(packets_[sent_].repeated, true)) continue;
      // Segments over the device's MTU (EINVAL on older kernels). The shorter last one may still fit.
      if (runs[0] > 1 && (errno == EMSGSIZE || errno == EINVAL)) {
        for (size_t i = 0; i < runs[0]; ++i) packets_[sent_ + i].alone = true;
        continue;
      }
      // Segmentation is refused by some devices and tunnels only when it is used.
      if (runs[0] > 1 && (errno == EIO || errno == EOPNOTSUPP)) {
        log(LogLevel::info, "net: segmented sends refused ({}); sending packets one by one",
            std::strerror(errno));
        segmentation_ = false;
        continue;
      }
      // No route, a firewall, a full queue: to QUIC the packets are lost like any other.
      sent_ += runs[0];
      continue;
    }
    for (int i = 0; i < n; ++i) sent_ += runs[i];
  }
  packets_.clear();
  send_bytes_ = sent_ = 0;
  set_blocked(false);
}

void UdpSocket::set_blocked(bool blocked) {
  if (blocked == blocked_) return;
  blocked_ = blocked;
  if (watch_) watch_->set_events(blocked ? EPOLLIN | EPOLLOUT : EPOLLIN);
}

void UdpSocket::receive(const Receive& packet) {
  receive_->arm();
  int n = recvmmsg(fd_, receive_->messages.data(), kReceiveSlots, MSG_DONTWAIT, nullptr);
  for (int i = 0; i < n; ++i) {
    auto slot = static_cast<size_t>(i);
    const auto* from = reinterpret_cast<const sockaddr*>(&receive_->from[slot]);
    if (from->sa_family != AF_INET && from->sa_family != AF_INET6) continue;
    Address address(from);
    arrived_at_ = destination_of(receive_->messages[slot].msg_hdr);
    BytesView bytes =
        as_bytes(receive_->bytes.data() + slot * kReceiveSlotBytes, receive_->messages[slot].msg_len);
    size_t segment = receive_->segment_bytes(slot);
    while (!bytes.empty()) {
      packet(address, bytes.substr(0, segment));
      bytes.remove_prefix(std::min(segment, bytes.size()));
    }
  }
}

}  // namespace aspen::net
