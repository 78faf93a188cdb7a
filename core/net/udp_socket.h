// A nonblocking UDP socket on an event loop. It collects packets, and chooses the descriptor for each.
//
// All peers share one descriptor, so that one system call serves many. But the kernel charges a packet to its
// descriptor until it has left the device, so slow peers can fill the shared send buffer. A packet that finds
// it full gets a descriptor on the same port for its peer alone, which lasts until it is empty. Only such a
// descriptor makes anybody wait. At the limit on their number, a new one replaces the least recently used.
#pragma once

#include <list>
#include <memory>
#include <vector>

#include "core/net/interfaces.h"
#include "core/net/udp_descriptor.h"

namespace aspen::net {

class UdpSocket final : public DatagramSocket {
 public:
  // Binds `listen` ("host:port"; a name is resolved, blocking). Empty: any port, IPv6 and IPv4 both where
  // the system has IPv6. Errors: INVALID_ARGUMENT, IN_USE naming the address, IO.
  static Result<std::unique_ptr<UdpSocket>> open(rt::Loop& loop, std::string_view listen);

  Address local_address() const override { return main_->local(); }
  std::vector<Address> local_addresses() const override;
  bool reaches(const Address& to) const override {
    return main_->dual_stack() || to.family() == main_->local().family();
  }
  size_t packet_bytes_max(const Address& to) const override;
  size_t first_hop_bytes(const Address& to) const override;
  bool is_neighbour(const Address& to) const override;
  void set_callbacks(std::function<void()> readable, std::function<void()> writable) override;
  void on_refusal(const Receive& refused) override { shared_.refused = refused; }
  uint8_t* reserve() override;
  void commit(size_t size, const Address& to) override { commit_from(size, to, {}); }
  void commit_from(size_t size, const Address& to, const Address& source) override;
  void flush() override;
  bool blocked(const Address& to) const override;
  void receive(const Receive& packet) override;
  Address arrived_at() const override;
  uint16_t spare_port() override;
  int send_error(const Address& to) const override;
  SocketStatus status() const override;

  // For tests: as on a kernel without segmentation.
  void disable_segmentation() { shared_.segmentation = false; }

 private:
  struct PeerQueue {
    Address peer;
    uint16_t port;  // of the packets' source
    std::unique_ptr<UdpDescriptor> descriptor;
  };
  struct SparePort {
    std::unique_ptr<UdpDescriptor> descriptor;
    size_t age = 0;  // both in sweeps, so that a pause of the process does not count
    size_t idle = 0;
  };
  struct SendError {
    Address to;
    int error;
    TimeNs at;
  };

  explicit UdpSocket(rt::Loop& loop);
  TimeNs now() const { return shared_.loop.executor().env().now(); }
  bool extends(const PacketRun& run, size_t size, const Address& to, const Address& source) const;
  // That of a spare port, which then counts as used, or else the main one.
  UdpDescriptor& descriptor_at(uint16_t port);
  // Both make it the most recently used. Null if there is none.
  UdpDescriptor* find_queue(const PacketRun& run);
  UdpDescriptor* open_queue(const PacketRun& run);
  void send_apart(const PacketRun& run);
  void note_error(const Address& to, int error);
  void start_sweeps();
  void sweep();

  UdpDescriptor::Shared shared_;
  std::unique_ptr<UdpDescriptor> main_;
  std::list<PeerQueue> queues_;    // the most recently used first
  std::vector<SparePort> spares_;  // the newest last
  rt::Timer sweep_;
  std::deque<SendError> errors_;  // the newest last
  UdpDescriptor* reading_ = nullptr;
  Address arrived_at_;
  mutable Interfaces interfaces_;
  mutable TimeNs interfaces_until_ = 0;
  std::vector<uint8_t> send_buffer_;
  size_t send_bytes_ = 0;
  size_t packets_ = 0;
  std::vector<PacketRun> runs_;
};

}  // namespace aspen::net
