// One of a UdpSocket's descriptors: a socket of the kernel with its options, its system calls and its errors.
//
// A run of packets to one peer goes out as one segmented send (UDP_SEGMENT) and comes in merged (UDP_GRO),
// many of them per system call (sendmmsg, recvmmsg). Where the kernel refuses segmentation, packets go out
// one by one. Packets are never fragmented (RFC 9000, section 14). A socket on [::] also speaks IPv4.
//
// Thread safety: none; the loop's thread.
#pragma once

#include <deque>
#include <memory>
#include <span>

#include "core/net/datagram_socket.h"
#include "core/rt/loop.h"

namespace aspen::net {

// Packets that leave together. All but the last have `packet_bytes`.
struct PacketRun {
  BytesView bytes;
  size_t packet_bytes = 0;
  Address to;
  Address source;  // as in DatagramSocket::commit_from

  size_t packets() const { return (bytes.size() + packet_bytes - 1) / packet_bytes; }
};

class UdpDescriptor {
 public:
  struct ReceiveBuffers;
  // What the descriptors of one UdpSocket have in common.
  struct Shared {
    explicit Shared(rt::Loop& owner);
    ~Shared();
    Shared(const Shared&) = delete;
    Shared& operator=(const Shared&) = delete;

    rt::Loop& loop;
    std::unique_ptr<ReceiveBuffers> buffers;
    std::function<void(UdpDescriptor&)> readable;
    std::function<void()> writable;
    DatagramSocket::Receive refused;
    std::function<void(const Address& to, int error)> failed;  // a send, or an ICMP message says so
    bool segmentation = true;
    uint64_t send_drops = 0;
    uint64_t closed_receive_drops = 0;  // of descriptors that are gone
  };

  // `text` is the address for errors. Errors: INVALID_ARGUMENT, IN_USE, IO.
  static Result<std::unique_ptr<UdpDescriptor>> open(Shared& shared, const Address& local,
                                                     std::string_view text);
  // Another one on the same address, with buffers of its own. It receives what `peer` sends. Null if the
  // system refuses.
  std::unique_ptr<UdpDescriptor> open_towards(const Address& peer) const;
  UdpDescriptor(const UdpDescriptor&) = delete;
  UdpDescriptor& operator=(const UdpDescriptor&) = delete;
  ~UdpDescriptor();

  // Starts the callbacks of Shared.
  void watch();
  const Address& local() const { return local_; }
  bool dual_stack() const { return dual_stack_; }
  bool has_received() const { return has_received_; }
  size_t receive_buffer_bytes() const;
  size_t send_buffer_bytes() const;
  uint64_t receive_drops() const;

  // Returns the runs for which the send buffer has no space. The others have left, or are lost.
  std::span<const PacketRun> send(std::span<const PacketRun> runs);
  // What finds no space waits here, and `writable` follows when it has left.
  void send_or_keep(const PacketRun& run);
  bool blocked() const { return !waiting_.empty(); }
  bool has_input() const;
  // No packet waits here or in the kernel, in either direction.
  bool is_empty() const;

  // Sets `arrived_at` before each call of `packet`: the local host, or empty unless local() is a wildcard.
  void receive(Address& arrived_at, const DatagramSocket::Receive& packet);

 private:
  struct Waiting {
    Bytes bytes;
    PacketRun run;
  };

  UdpDescriptor(Shared& shared, int family);
  bool bind(const Address& address);
  // Returns how many runs have left, or -1 with errno.
  int send_batch(std::span<const PacketRun> runs) const;
  void give_up(const PacketRun& run, int error);
  void send_waiting();
  void read_errors();

  Shared& shared_;
  int fd_;
  bool dual_stack_ = false;
  bool has_received_ = false;
  Address local_;
  std::deque<Waiting> waiting_;
  size_t waiting_bytes_ = 0;
  std::unique_ptr<rt::FdWatch> watch_;
};

}  // namespace aspen::net
