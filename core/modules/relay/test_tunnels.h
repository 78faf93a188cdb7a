// Tunnels in virtual time: ordered, reliable pipes that a test can break or stall.
#pragma once

#include <deque>
#include <map>

#include "core/net/datagram_socket.h"
#include "core/net/tunnel/tunnels.h"
#include "core/rt/executor.h"

namespace aspen::relay {

class SimulatedTunnels;

struct SimulatedWeb {
  std::map<std::string, std::vector<SimulatedTunnels*>> listeners;  // several are behind a load balancer
  uint64_t opened = 0;
  uint64_t black_holes = 0;  // the tunnels up to this number carry nothing
};

class SimulatedTunnels final : public net::DatagramSocket, public net::Tunnels {
 public:
  SimulatedTunnels(rt::Executor& executor, SimulatedWeb& web, std::unique_ptr<net::DatagramSocket> udp)
      : executor_(executor), web_(web), udp_(std::move(udp)) {}
  ~SimulatedTunnels() override {
    for (const auto& [number, end] : ends_) end.other->ends_.erase(number);
  }

  net::Address local_address() const override { return udp_->local_address(); }
  bool reaches(const net::Address& /*to*/) const override { return true; }
  void set_callbacks(std::function<void()> readable, std::function<void()> writable) override {
    readable_ = readable;
    udp_->set_callbacks(std::move(readable), std::move(writable));
  }
  uint8_t* reserve() override { return room_.data(); }
  void commit(size_t size, const net::Address& to) override {
    const uint64_t number = net::tunnel_number(to);
    if (number == 0) {
      std::copy_n(room_.data(), size, udp_->reserve());
      return udp_->commit(size, to);
    }
    if (!ends_.contains(number) || number <= web_.black_holes) return;
    SimulatedTunnels* other = ends_.at(number).other;
    other->later([other, to, packet = Bytes(as_bytes(room_.data(), size))] {
      other->arrived_ = {to, packet};
      other->readable_();
    });
  }
  void flush() override { udp_->flush(); }
  void receive(const Receive& packet) override {
    const auto arrived = std::exchange(arrived_, std::nullopt);
    arrived ? packet(arrived->first, arrived->second) : udp_->receive(packet);
  }
  net::Tunnels* tunnels() override { return this; }

  void set_listener(Listener listener) override { listener_ = std::move(listener); }
  Result<net::Address> listen(std::string_view url, const NodeId& self) override {
    self_ = self;
    web_.listeners[std::string(url)].push_back(this);
    return local_address();
  }
  Result<net::Address> open(const std::string& url) override {
    const auto& behind = web_.listeners[url];
    if (behind.empty()) return fail(Code::UNAVAILABLE, "Connection refused");
    SimulatedTunnels* other = behind[executor_.env().random_u64() % behind.size()];
    const net::Address tunnel = net::tunnel_address(++web_.opened);
    add(tunnel, other);
    other->add(tunnel, this);
    if (web_.opened > web_.black_holes)
      later([this, tunnel, other] { listener_.opened(tunnel, other->self_); });
    return tunnel;
  }
  void note_use(const net::Address& tunnel, TimeNs at) override {
    if (const auto end = ends_.find(net::tunnel_number(tunnel)); end != ends_.end())
      end->second.unused->arm(at + net::kTunnelUnusedTime);
  }
  void close(const net::Address& tunnel, Error why) override {
    if (const auto end = ends_.extract(net::tunnel_number(tunnel))) {
      later([this, tunnel, why] { listener_.closed(tunnel, why); });
      end.mapped().other->close(tunnel, why);
    }
  }
  size_t size() const override { return ends_.size(); }

 private:
  struct End {
    SimulatedTunnels* other;
    std::unique_ptr<rt::Timer> unused;
  };

  void add(const net::Address& tunnel, SimulatedTunnels* other) {
    const auto expire = [this, tunnel] { close(net::Address(tunnel), {Code::UNAVAILABLE, "unused"}); };
    ends_[net::tunnel_number(tunnel)] = {other, std::make_unique<rt::Timer>(executor_, expire)};
    note_use(tunnel, executor_.now());
  }
  void later(std::function<void()> event) {
    const auto jitter = static_cast<DurationNs>(executor_.env().random_u64() % (20 * kMillisecond));
    events_.emplace_back(executor_.now() + kMillisecond + jitter, std::move(event));
    next_.arm(events_.front().first);
  }
  void run_next() {
    const auto event = std::move(events_.front().second);
    events_.pop_front();
    if (!events_.empty()) next_.arm(events_.front().first);
    event();
  }

  rt::Executor& executor_;
  SimulatedWeb& web_;
  std::unique_ptr<net::DatagramSocket> udp_;
  NodeId self_;
  Listener listener_;
  std::function<void()> readable_;
  std::vector<uint8_t> room_ = std::vector<uint8_t>(net::kTunnelPacketBytesMax);
  std::optional<std::pair<net::Address, Bytes>> arrived_;
  std::map<uint64_t, End> ends_;
  std::deque<std::pair<TimeNs, std::function<void()>>> events_;
  rt::Timer next_{executor_, [this] { run_next(); }};
};

}  // namespace aspen::relay
