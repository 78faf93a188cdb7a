#include "core/net/udp_descriptor.h"

#include <linux/errqueue.h>
#include <linux/sock_diag.h>
#include <linux/sockios.h>
#include <netinet/udp.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <optional>

#include "core/base/fork.h"
#include "core/base/log.h"
#include "core/net/mtu_guard.h"

namespace aspen::net {
namespace {

constexpr size_t kRunsPerCall = 64;
constexpr size_t kErrorsPerTurn = 256;
constexpr size_t kMtuMin = MtuGuard::kSafeBytes + 28;  // with the headers of IPv4 and UDP
constexpr size_t kReceiveSlots = 16;
constexpr size_t kReceiveSlotBytes = 65'536;
// A connection stops when its descriptor is blocked, so only the rest of one batch has to wait.
constexpr size_t kWaitingBytesMax = 512u << 10;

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
  if (source.is_wildcard()) return;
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

}  // namespace

struct UdpDescriptor::ReceiveBuffers {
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

UdpDescriptor::Shared::Shared(rt::Loop& owner) : loop(owner), buffers(std::make_unique<ReceiveBuffers>()) {}

UdpDescriptor::Shared::~Shared() = default;

UdpDescriptor::UdpDescriptor(Shared& shared, int family)
    : shared_(shared),
      fd_(open_private([family] { return ::socket(family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0); })) {
  if (fd_ < 0) return;
  set_option(fd_, SOL_SOCKET, SO_RCVBUF, kSocketBufferBytes);  // the system caps it at its own limit
  set_option(fd_, SOL_SOCKET, SO_SNDBUF, kSocketBufferBytes);
  set_option(fd_, SOL_UDP, UDP_GRO, 1);  // absent before Linux 5.0: packets come one by one
  shared_.segmentation &= set_option(fd_, SOL_UDP, UDP_SEGMENT, 0);
  // PROBE forbids fragmentation and ignores ICMP, which may be forged. A dual-stack socket needs both.
  set_option(fd_, IPPROTO_IP, IP_MTU_DISCOVER, IP_PMTUDISC_PROBE);
  set_option(fd_, IPPROTO_IPV6, IPV6_MTU_DISCOVER, IPV6_PMTUDISC_PROBE);
  set_option(fd_, IPPROTO_IP, IP_RECVERR, 1);
  set_option(fd_, IPPROTO_IPV6, IPV6_RECVERR, 1);
}

UdpDescriptor::~UdpDescriptor() {
  if (fd_ < 0) return;
  for (const Waiting& one : waiting_) shared_.send_drops += one.run.packets();
  shared_.closed_receive_drops += receive_drops();
  watch_.reset();
  close_private(fd_);
}

Result<std::unique_ptr<UdpDescriptor>> UdpDescriptor::open(Shared& shared, const Address& local,
                                                           std::string_view text) {
  std::unique_ptr<UdpDescriptor> opened(new UdpDescriptor(shared, local.family()));
  if (opened->fd_ < 0) return std::unexpected(system_error(Code::IO, "cannot open a UDP socket for", text));
  if (opened->bind(local)) return opened;
  if (errno == EADDRINUSE)
    return fail(Code::IN_USE, "address {} is in use by another process; choose another port", text);
  const Code code = errno == EADDRNOTAVAIL ? Code::INVALID_ARGUMENT : Code::IO;
  return std::unexpected(system_error(code, "cannot listen on", text));
}

// A node binds its first descriptor without SO_REUSEPORT, so a second node still finds the address in use.
std::unique_ptr<UdpDescriptor> UdpDescriptor::open_towards(const Address& peer) const {
  std::unique_ptr<UdpDescriptor> opened(new UdpDescriptor(shared_, local_.family()));
  const Address to = dual_stack_ ? peer.mapped() : peer;
  if (!set_option(opened->fd_, SOL_SOCKET, SO_REUSEPORT, 1) ||
      !set_option(fd_, SOL_SOCKET, SO_REUSEPORT, 1) || !opened->bind(local_) ||
      ::connect(opened->fd_, to.data(), to.size()) != 0)
    return nullptr;
  return opened;
}

bool UdpDescriptor::bind(const Address& address) {
  if (address.is_wildcard() && address.family() == AF_INET) {
    set_option(fd_, IPPROTO_IP, IP_PKTINFO, 1);
  } else if (address.is_wildcard()) {
    dual_stack_ = set_option(fd_, IPPROTO_IPV6, IPV6_V6ONLY, 0);
    set_option(fd_, IPPROTO_IPV6, IPV6_RECVPKTINFO, 1);
  }
  sockaddr_in6 storage{};
  auto* bound = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof storage;
  if (::bind(fd_, address.data(), address.size()) != 0 || getsockname(fd_, bound, &size) != 0) return false;
  local_ = Address(bound);
  return true;
}

void UdpDescriptor::watch() {
  watch_ = std::make_unique<rt::FdWatch>(shared_.loop, fd_, EPOLLIN, [this](uint32_t events) {
    if ((events & EPOLLOUT) != 0) send_waiting();
    if ((events & ~uint32_t{EPOLLOUT}) != 0) shared_.readable(*this);
    if ((events & EPOLLERR) != 0) read_errors();
  });
}

size_t UdpDescriptor::receive_buffer_bytes() const {
  return static_cast<size_t>(get_option(fd_, SOL_SOCKET, SO_RCVBUF));
}

size_t UdpDescriptor::send_buffer_bytes() const {
  return static_cast<size_t>(get_option(fd_, SOL_SOCKET, SO_SNDBUF));
}

uint64_t UdpDescriptor::receive_drops() const {
  std::array<uint32_t, SK_MEMINFO_VARS> figures{};
  socklen_t size = sizeof figures;
  getsockopt(fd_, SOL_SOCKET, SO_MEMINFO, figures.data(), &size);
  return figures[SK_MEMINFO_DROPS];
}

bool UdpDescriptor::has_input() const {
  int bytes = 0;
  ioctl(fd_, SIOCINQ, &bytes);
  return bytes > 0;
}

bool UdpDescriptor::is_empty() const {
  int bytes = 0;
  ioctl(fd_, SIOCOUTQ, &bytes);
  return waiting_.empty() && bytes == 0 && !has_input();
}

int UdpDescriptor::send_batch(std::span<const PacketRun> runs) const {
  mmsghdr messages[kRunsPerCall];
  iovec vectors[kRunsPerCall];
  Control control[kRunsPerCall];
  sockaddr_in6 names[kRunsPerCall];
  const size_t count = std::min(runs.size(), kRunsPerCall);
  for (size_t i = 0; i < count; ++i) {
    const PacketRun& run = runs[i];
    const Address to = dual_stack_ ? run.to.mapped() : run.to;
    std::memcpy(&names[i], to.data(), to.size());
    vectors[i] = {const_cast<char*>(run.bytes.data()), run.bytes.size()};
    messages[i] = {};
    msghdr& header = messages[i].msg_hdr;
    header.msg_name = &names[i];
    header.msg_namelen = to.size();
    header.msg_iov = &vectors[i];
    header.msg_iovlen = 1;
    header.msg_control = control[i].bytes;
    if (run.bytes.size() > run.packet_bytes)
      add_control(header, SOL_UDP, UDP_SEGMENT, static_cast<uint16_t>(run.packet_bytes));
    set_source(header, run.source);
  }
  return sendmmsg(fd_, messages, static_cast<unsigned>(count), 0);
}

std::span<const PacketRun> UdpDescriptor::send(std::span<const PacketRun> runs) {
  for (bool repeated = false; !runs.empty();) {
    int done = send_batch(runs);
    if (done < 0) {
      if (errno == EAGAIN) break;
      // An ICMP error fails the next send, to whichever peer that goes.
      if (errno == EINTR || (errno != ENOBUFS && !std::exchange(repeated, true))) continue;
      give_up(runs.front(), errno);
      done = 1;
    }
    repeated = false;
    runs = runs.subspan(static_cast<size_t>(done));
  }
  return runs;
}

// To QUIC, the packets are lost like any other.
void UdpDescriptor::give_up(const PacketRun& run, int error) {
  if (error == ENOBUFS) return void(shared_.send_drops += run.packets());
  // Segmentation is refused by some devices and tunnels only when it is used.
  const bool refused = run.packets() > 1 && (error == EIO || error == EOPNOTSUPP);
  if (refused && std::exchange(shared_.segmentation, false))
    log(LogLevel::info, "net: segmented sends refused ({}); sending packets one by one",
        std::strerror(error));
  // Segments over the device's MTU (EINVAL on older kernels). The shorter last one may still fit.
  if (refused || (run.packets() > 1 && (error == EMSGSIZE || error == EINVAL))) {
    for (size_t offset = 0; offset < run.bytes.size(); offset += run.packet_bytes) {
      const PacketRun alone{run.bytes.substr(offset, run.packet_bytes), run.packet_bytes, run.to, run.source};
      shared_.send_drops += send({&alone, 1}).size();
    }
  } else if (error != EMSGSIZE || run.bytes.size() <= MtuGuard::kSafeBytes) {  // a larger one is a trial
    shared_.failed(run.to, error);
  }
}

void UdpDescriptor::send_or_keep(const PacketRun& run) {
  if (waiting_.empty() && send({&run, 1}).empty()) return;
  if (waiting_bytes_ + run.bytes.size() > kWaitingBytesMax) return void(shared_.send_drops += run.packets());
  if (waiting_.empty()) watch_->set_events(EPOLLIN | EPOLLOUT);
  Waiting& kept = waiting_.emplace_back(Waiting{Bytes(run.bytes), run});
  kept.run.bytes = kept.bytes;
  waiting_bytes_ += kept.bytes.size();
}

void UdpDescriptor::send_waiting() {
  for (; !waiting_.empty(); waiting_.pop_front()) {
    if (!send({&waiting_.front().run, 1}).empty()) return;
    waiting_bytes_ -= waiting_.front().bytes.size();
  }
  watch_->set_events(EPOLLIN);
  shared_.writable();
}

void UdpDescriptor::read_errors() {
  for (size_t left = kErrorsPerTurn; left > 0; --left) {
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
    if (!error || to.sin6_family == AF_UNSPEC) continue;
    if (error->ee_errno == EMSGSIZE && error->ee_info >= kMtuMin) continue;  // smaller packets pass
    const Address peer(reinterpret_cast<const sockaddr*>(&to));
    if (error->ee_errno != ECONNREFUSED) {
      shared_.failed(peer, static_cast<int>(error->ee_errno));
    } else if (shared_.refused) {
      shared_.refused(peer, as_bytes(quoted, static_cast<size_t>(size)));
    }
  }
}

void UdpDescriptor::receive(Address& arrived_at, const DatagramSocket::Receive& packet) {
  ReceiveBuffers& buffers = *shared_.buffers;
  buffers.arm();
  const int count = recvmmsg(fd_, buffers.messages.data(), kReceiveSlots, MSG_DONTWAIT, nullptr);
  has_received_ |= count > 0;
  for (size_t slot = 0; std::cmp_less(slot, count); ++slot) {
    const auto* from = reinterpret_cast<const sockaddr*>(&buffers.from[slot]);
    if (from->sa_family != AF_INET && from->sa_family != AF_INET6) continue;
    const Address address(from);
    arrived_at = destination_of(buffers.messages[slot].msg_hdr);
    BytesView bytes =
        as_bytes(buffers.bytes.data() + (slot * kReceiveSlotBytes), buffers.messages[slot].msg_len);
    const size_t segment = buffers.segment_bytes(slot);
    while (!bytes.empty()) {
      packet(address, bytes.substr(0, segment));
      bytes.remove_prefix(std::min(segment, bytes.size()));
    }
  }
}

}  // namespace aspen::net
