// The seam between the QUIC engine and the network: something that sends and receives UDP payloads.
// UdpSocket is the real one; the lab and the tests put a simulated network here.
//
// Sending is batched: packets are written in place one after the other and leave together at flush(), so a
// socket can hand many to the kernel in one call.
//
// Thread safety: none; the endpoint's thread.
#pragma once

#include <functional>

#include "core/base/bytes.h"
#include "core/net/address.h"

namespace aspen::net {

// The largest UDP payload sent to another host, unless the path has jumbo frames.
inline constexpr size_t kPacketBytesMax = 1452;

// What a socket asks for in each direction. Linux caps it at net.core.rmem_max and wmem_max, and then doubles
// it for its own overhead.
inline constexpr int kSocketBufferBytes = 4 << 20;

struct SocketStatus {
  size_t receive_buffer_bytes = 0;  // as the system reports them
  size_t send_buffer_bytes = 0;
  size_t descriptors = 0;
  uint64_t receive_drops = 0;  // packets, or merged runs of them
  uint64_t send_drops = 0;
};

class Tunnels;

class DatagramSocket {
 public:
  using Receive = std::function<void(const Address& from, BytesView packet)>;

  virtual ~DatagramSocket() = default;
  virtual Address local_address() const = 0;
  // For a socket on a wildcard address, those of the host's interfaces, the most useful first.
  virtual std::vector<Address> local_addresses() const { return {local_address()}; }
  // False when no packet of this socket can go there: another address family.
  virtual bool reaches(const Address& to) const = 0;
  // Over kPacketBytesMax only if the route is known to carry that much, as on loopback.
  virtual size_t packet_bytes_max(const Address& /*to*/) const { return kPacketBytesMax; }
  // The largest payload of the route's first hop. The rest of the path may carry less.
  virtual size_t first_hop_bytes(const Address& /*to*/) const { return kPacketBytesMax; }
  // Whether it is on this host or on an attached subnet, so that no router is in between.
  virtual bool is_neighbour(const Address& /*to*/) const { return false; }

  // Who is told that receive() has something, and that a blocked() peer may be free again. Set once.
  // Never called from inside another method of this class.
  virtual void set_callbacks(std::function<void()> readable, std::function<void()> writable) = 0;

  // Who is told that a packet has met a closed port (ICMP), with its destination and its first bytes.
  virtual void on_refusal(const Receive& /*refused*/) {}

  // Room for one packet of first_hop_bytes(), valid until commit() or flush().
  virtual uint8_t* reserve() = 0;
  // Sends the first `size` bytes of the reserved room. A packet that cannot be sent is lost, as on a wire.
  virtual void commit(size_t size, const Address& to) = 0;
  // The same from `source`, an earlier result of arrived_at(). With an empty one the system chooses.
  virtual void commit_from(size_t size, const Address& to, const Address& /*source*/) { commit(size, to); }
  virtual void flush() = 0;
  // The queue towards this peer is full: what was committed waits, and more is better made after `writable`.
  virtual bool blocked(const Address& /*to*/) const { return false; }
  // The errno of the last send to there that has failed in the last seconds, or 0.
  virtual int send_error(const Address& /*to*/) const { return 0; }
  // Another local port, opened in the last seconds, for the `source` of commit_from(). It stays open while it
  // is used. 0 if there is none.
  virtual uint16_t spare_port() { return 0; }
  virtual SocketStatus status() const { return {}; }

  // Hands over packets that have arrived, a bounded number. `readable` is called again while there are more.
  virtual void receive(const Receive& packet) = 0;
  // During receive(): the local host that the packet was sent to, from which its sender expects the answer.
  // Empty if the socket has only one. The port is 0 unless it is a spare one.
  virtual Address arrived_at() const { return {}; }

  virtual Tunnels* tunnels() { return nullptr; }
};

}  // namespace aspen::net
