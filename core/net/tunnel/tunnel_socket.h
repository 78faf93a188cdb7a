// A socket with tunnels: packets to a tunnel's address go into that tunnel, and all others to the inner
// socket.
//
// Thread safety: none; the loop's thread.
#pragma once

#include <set>

#include "core/net/datagram_socket.h"
#include "core/net/resolver.h"
#include "core/net/tunnel/tcp_listener.h"
#include "core/net/tunnel/tunnel.h"
#include "core/net/tunnel/tunnels.h"

namespace aspen::net {

class TunnelSocket final : public DatagramSocket, public Tunnels {
 public:
  TunnelSocket(rt::Loop& loop, std::unique_ptr<DatagramSocket> inner, ProxySettings proxy,
               Resolver::LookUp look_up = Address::resolve_all);

  // DatagramSocket.
  Address local_address() const override { return inner_->local_address(); }
  std::vector<Address> local_addresses() const override { return inner_->local_addresses(); }
  bool reaches(const Address& to) const override { return is_tunnel(to) || inner_->reaches(to); }
  size_t packet_bytes_max(const Address& to) const override { return inner_->packet_bytes_max(to); }
  size_t first_hop_bytes(const Address& to) const override { return inner_->first_hop_bytes(to); }
  bool is_neighbour(const Address& to) const override { return inner_->is_neighbour(to); }
  void set_callbacks(std::function<void()> readable, std::function<void()> writable) override;
  void on_refusal(const Receive& refused) override { inner_->on_refusal(refused); }
  uint8_t* reserve() override { return reserved_ = inner_->reserve(); }
  void commit(size_t size, const Address& to) override { commit_from(size, to, {}); }
  void commit_from(size_t size, const Address& to, const Address& source) override;
  void flush() override;
  bool blocked(const Address& to) const override { return inner_->blocked(to); }
  int send_error(const Address& to) const override { return inner_->send_error(to); }
  uint16_t spare_port() override { return inner_->spare_port(); }
  SocketStatus status() const override { return inner_->status(); }
  void receive(const Receive& packet) override;
  Address arrived_at() const override { return reading_ != nullptr ? Address() : inner_->arrived_at(); }
  Tunnels* tunnels() override { return this; }

  // Tunnels.
  void set_listener(Listener listener) override { listener_ = std::move(listener); }
  Result<Address> listen(std::string_view address, const NodeId& self) override;
  Result<Address> open(const std::string& url) override;
  void note_use(const Address& tunnel, TimeNs at) override;
  void close(const Address& tunnel, Error why) override;
  size_t size() const override { return tunnels_.size(); }

 private:
  Tunnel* find(uint64_t number);
  void resolved(const std::string& name, const Resolver::Addresses& addresses);
  std::vector<Address> failed_ones_last(std::vector<Address> addresses) const;
  bool make_space();
  void accept(const NodeId& self);
  void read(Tunnel& tunnel);
  void remove(Tunnel& tunnel, const Error& why);

  static constexpr size_t kFailedAddressesMax = 64;

  struct Lookup {
    std::string name;
    std::vector<Address> earlier;  // used if it fails
  };

  std::unique_ptr<DatagramSocket> inner_;
  const ProxySettings proxy_;
  Tunnel::Context context_;
  Resolver resolver_;
  Listener listener_;
  std::function<void()> readable_;
  std::unique_ptr<TcpListener> tcp_listener_;
  uint8_t* reserved_ = nullptr;
  Tunnel* reading_ = nullptr;

  std::deque<Address> failed_;  // where tunnels have not opened, the latest last

  // By the tunnels' numbers, which rise.
  uint64_t last_number_ = 0;
  std::map<uint64_t, Tunnel> tunnels_;
  std::map<uint64_t, Lookup> resolving_;
  std::map<uint64_t, TimeNs> strangers_;  // since when
  std::set<uint64_t> unflushed_;
};

}  // namespace aspen::net
