#include "core/net/udp_socket.h"

#include <sys/resource.h>

#include <algorithm>

#include "core/base/mutant.h"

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

constexpr size_t kPeerQueuesMax = 256;  // and an eighth of the process's descriptors
constexpr size_t kSparePortsMax = 32;
constexpr DurationNs kSweepPeriod = kSecond;
constexpr size_t kFreshPortSweeps = 2;
constexpr size_t kIdlePortSweeps = 30;  // three times the pause between an idle connection's pings
constexpr size_t kSendErrorsMax = 64;
constexpr DurationNs kSendErrorTime = 5 * kSecond;  // routers limit the rate of their messages

size_t peer_queues_max() {
  rlimit descriptors{};
  getrlimit(RLIMIT_NOFILE, &descriptors);
  return std::clamp<size_t>(descriptors.rlim_cur / 8, 1, kPeerQueuesMax);
}

}  // namespace

UdpSocket::UdpSocket(rt::Loop& loop)
    : shared_(loop), sweep_(loop.executor(), [this] { sweep(); }), send_buffer_(kSendBufferBytes) {
  shared_.failed = std::bind_front(&UdpSocket::note_error, this);
  runs_.reserve(kPacketsMax);
}

Result<std::unique_ptr<UdpSocket>> UdpSocket::open(rt::Loop& loop, std::string_view listen) {
  std::unique_ptr<UdpSocket> socket(new UdpSocket(loop));
  if (listen.empty()) {
    auto both = UdpDescriptor::open(socket->shared_, *Address::parse("[::]:0"), "[::]:0");
    if (both && (*both)->dual_stack()) socket->main_ = *std::move(both);
    listen = "0.0.0.0:0";
  }
  if (!socket->main_) {
    ASPEN_TRY(const Address address, Address::resolve(listen));
    ASPEN_TRY(socket->main_, UdpDescriptor::open(socket->shared_, address, listen));
  }
  socket->reading_ = socket->main_.get();
  return socket;
}

std::vector<Address> UdpSocket::local_addresses() const {
  if (!main_->local().is_wildcard()) return {main_->local()};
  std::vector<Address> addresses;
  for (const Address& host : Interfaces::list().ranked_addresses()) {
    if (reaches(host)) addresses.push_back(host.with_port(main_->local().port()));
  }
  return addresses;
}

size_t UdpSocket::packet_bytes_max(const Address& to) const {
  if (route_mtu(to) < kLoopbackMtuMin) return kPacketBytesMax;
  // A peer on this host has the same limit on its buffer.
  return std::clamp(main_->receive_buffer_bytes() / kLocalPacketsBufferedMin, kPacketBytesMax,
                    kLocalPacketBytesMax);
}

size_t UdpSocket::first_hop_bytes(const Address& to) const {
  constexpr int kHeadersBytes = 48;  // of IPv6 and UDP
  constexpr int kJumboMtuMax = 9216;
  return static_cast<size_t>(std::clamp(route_mtu(to), kHeadersBytes, kJumboMtuMax) - kHeadersBytes);
}

bool UdpSocket::is_neighbour(const Address& to) const {
  // Listing takes long on a host with many interfaces, and anyone can start a handshake.
  if (now() >= interfaces_until_) {
    interfaces_ = Interfaces::list();
    interfaces_until_ = now() + kSecond;
  }
  return interfaces_.is_neighbour(to);
}

void UdpSocket::set_callbacks(std::function<void()> readable, std::function<void()> writable) {
  shared_.writable = std::move(writable);
  shared_.readable = [this, readable = std::move(readable)](UdpDescriptor& descriptor) {
    reading_ = &descriptor;
    readable();
    reading_ = main_.get();
  };
  main_->watch();
}

uint8_t* UdpSocket::reserve() {
  if (packets_ == kPacketsMax || kSendBufferBytes - send_bytes_ < kLocalPacketBytesMax) flush();
  return send_buffer_.data() + send_bytes_;
}

bool UdpSocket::extends(const PacketRun& run, size_t size, const Address& to, const Address& source) const {
  return shared_.segmentation && size <= run.packet_bytes && run.bytes.size() % run.packet_bytes == 0 &&
         run.bytes.size() + size <= std::min(kSegmentedBytesMax, kSegmentsMax * run.packet_bytes) &&
         run.to == to && run.source == source;
}

void UdpSocket::commit_from(size_t size, const Address& to, const Address& source) {
  if (!runs_.empty() && extends(runs_.back(), size, to, source)) {
    runs_.back().bytes = BytesView(runs_.back().bytes.data(), runs_.back().bytes.size() + size);
  } else {
    runs_.push_back({as_bytes(send_buffer_.data() + send_bytes_, size), size, to, source});
  }
  send_bytes_ += size;
  ++packets_;
  // No other packet could share its send, and the peer can decrypt it while the next one is made.
  if (size > kSegmentedBytesMax / 2) flush();
}

void UdpSocket::flush() {
  std::erase_if(runs_, [this](const PacketRun& run) {
    if (run.source.port() == 0 && find_queue(run) == nullptr) return false;
    send_apart(run);
    return true;
  });
  for (const PacketRun& run : main_->send(runs_)) send_apart(run);
  runs_.clear();
  send_bytes_ = packets_ = 0;
}

void UdpSocket::send_apart(const PacketRun& run) {
  UdpDescriptor& common = descriptor_at(run.source.port());
  UdpDescriptor* own = find_queue(run);
  if (own == nullptr && common.send({&run, 1}).empty()) return;
  if (own == nullptr) own = open_queue(run);
  if (own == nullptr) return void(shared_.send_drops += run.packets());
  own->send_or_keep(run);
}

UdpDescriptor& UdpSocket::descriptor_at(uint16_t port) {
  for (SparePort& spare : spares_) {
    if (spare.descriptor->local().port() != port) continue;
    spare.idle = 0;
    return *spare.descriptor;
  }
  return *main_;
}

UdpDescriptor* UdpSocket::find_queue(const PacketRun& run) {
  const auto found = std::ranges::find_if(
      queues_, [&](const PeerQueue& one) { return one.peer == run.to && one.port == run.source.port(); });
  if (found == queues_.end()) return nullptr;
  queues_.splice(queues_.begin(), queues_, found);
  return found->descriptor.get();
}

// The kernel still sends what a closed descriptor had given it.
UdpDescriptor* UdpSocket::open_queue(const PacketRun& run) {
  if (ASPEN_MUTANT("net-peers-share-one-queue")) return nullptr;
  if (queues_.size() >= peer_queues_max()) {
    const auto loses_nothing = [this](const PeerQueue& one) {
      return one.descriptor.get() != reading_ && !one.descriptor->blocked() && !one.descriptor->has_input();
    };
    const auto found = std::ranges::find_if(queues_.rbegin(), queues_.rend(), loses_nothing);
    const auto replaced = std::prev(found != queues_.rend() ? found.base() : queues_.end());
    if (replaced->descriptor.get() == reading_) return nullptr;
    queues_.erase(replaced);
  }
  std::unique_ptr<UdpDescriptor> opened = descriptor_at(run.source.port()).open_towards(run.to);
  if (!opened) return nullptr;
  opened->watch();
  start_sweeps();
  return queues_.emplace_front(PeerQueue{run.to, run.source.port(), std::move(opened)}).descriptor.get();
}

bool UdpSocket::blocked(const Address& to) const {
  return std::ranges::any_of(
      queues_, [&](const PeerQueue& one) { return one.peer == to && one.descriptor->blocked(); });
}

void UdpSocket::receive(const Receive& packet) {
  reading_->receive(arrived_at_, packet);
}

Address UdpSocket::arrived_at() const {
  const Address& local = reading_->local();
  if (local.port() == main_->local().port()) return arrived_at_;
  return local.is_wildcard() ? arrived_at_.with_port(local.port()) : local;
}

uint16_t UdpSocket::spare_port() {
  if ((spares_.empty() || spares_.back().age >= kFreshPortSweeps) && spares_.size() < kSparePortsMax) {
    if (auto opened = UdpDescriptor::open(shared_, main_->local().with_port(0), {})) {
      (*opened)->watch();
      spares_.push_back({*std::move(opened)});
      start_sweeps();
    }
  }
  return spares_.empty() ? 0 : spares_.back().descriptor->local().port();
}

void UdpSocket::start_sweeps() {
  if (!sweep_.armed()) sweep_.arm(now() + kSweepPeriod);
}

void UdpSocket::sweep() {
  std::erase_if(queues_, [](const PeerQueue& one) { return one.descriptor->is_empty(); });
  for (SparePort& spare : spares_) {
    ++spare.age;
    ++spare.idle;
  }
  std::erase_if(spares_, [](const SparePort& one) {
    return one.idle > (one.descriptor->has_received() ? kIdlePortSweeps : kFreshPortSweeps);
  });
  shared_.writable();  // a blocked descriptor may have been replaced
  if (!queues_.empty() || !spares_.empty()) start_sweeps();
}

void UdpSocket::note_error(const Address& to, int error) {
  std::erase_if(errors_, [&](const SendError& one) { return one.to == to; });
  if (errors_.size() == kSendErrorsMax) errors_.pop_front();
  errors_.push_back({to, error, now()});
}

int UdpSocket::send_error(const Address& to) const {
  const auto found = std::ranges::find(errors_, to, &SendError::to);
  return found != errors_.end() && now() - found->at < kSendErrorTime ? found->error : 0;
}

SocketStatus UdpSocket::status() const {
  SocketStatus status{.receive_buffer_bytes = main_->receive_buffer_bytes(),
                      .send_buffer_bytes = main_->send_buffer_bytes(),
                      .descriptors = 1 + queues_.size() + spares_.size(),
                      .receive_drops = shared_.closed_receive_drops + main_->receive_drops(),
                      .send_drops = shared_.send_drops};
  for (const PeerQueue& one : queues_) status.receive_drops += one.descriptor->receive_drops();
  for (const SparePort& one : spares_) status.receive_drops += one.descriptor->receive_drops();
  return status;
}

}  // namespace aspen::net
