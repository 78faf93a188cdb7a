// QUIC endpoints with relays and NAT traversal, behind simulated NATs on a simulated network.
#pragma once

#include "core/module/module.h"
#include "core/modules/relay/test_tunnels.h"
#include "core/modules/relay/traversal.h"
#include "core/net/simulated_network.h"
#include "core/net/test_node.h"

namespace aspen::relay {

using mesh::NatClass;

// A host behind a NAT that lets in only what comes from an address that the mapping has sent to.
class NatSocket final : public net::DatagramSocket {
 public:
  NatSocket(net::SimulatedNetwork& network, const net::Address& local, std::string host, bool symmetric)
      : network_(network), local_(local), host_(std::move(host)), symmetric_(symmetric) {}

  net::Address local_address() const override { return local_; }
  bool reaches(const net::Address&) const override { return true; }
  void set_callbacks(std::function<void()> readable, std::function<void()>) override {
    readable_ = std::move(readable);
  }
  uint8_t* reserve() override { return room_; }
  void commit(size_t size, const net::Address& to) override {
    Mapping& mapping = mappings_[symmetric_ ? to.to_string() : ""];
    if (!mapping.socket) {
      mapping.socket = network_.open(fmt::format("{}:{}", host_, ++last_port_));
      mapping.socket->set_callbacks(
          [this, &mapping] {
            arrived_ = &mapping;
            readable_();
          },
          {});
    }
    mapping.contacted.insert(to.to_string());
    std::memcpy(mapping.socket->reserve(), room_, size);
    mapping.socket->commit(size, to);
  }
  void flush() override {}
  void receive(const Receive& packet) override {
    arrived_->socket->receive([&](const net::Address& from, BytesView bytes) {
      if (arrived_->contacted.contains(from.to_string())) packet(from, bytes);
    });
  }
  // As when the router restarts.
  void forget_mappings() { mappings_.clear(); }

 private:
  struct Mapping {
    std::unique_ptr<net::DatagramSocket> socket;
    std::set<std::string> contacted;
  };

  net::SimulatedNetwork& network_;
  net::Address local_;
  std::string host_;
  bool symmetric_;
  int last_port_ = 40'000;
  std::map<std::string, Mapping> mappings_;
  Mapping* arrived_ = nullptr;
  std::function<void()> readable_;
  uint8_t room_[net::kPacketBytesMax];
};

struct World;

// Its directory is a mesh in which news spreads at once, and nobody is declared failed.
struct TestHost final : net::TestNode, Directory {
  TestHost(World& owner, uint8_t number, NatClass kind, const Settings& settings);
  ~TestHost() { endpoint.reset(); }

  const std::set<NodeId>& relays() const override { return known_relays; }
  std::vector<NodeId> home_relays(const NodeId& node) const override;
  std::vector<std::string> addresses(const NodeId& node) const override;
  std::vector<NodeId> members() const override { return known_members; }
  void dial(const NodeId& node) override;
  void publish(mesh::Reach given) override { reach = std::move(given); }
  std::vector<GatewayUrl> gateways() const override;

  const Statistics& statistics() const { return traversal->host().statistics; }
  bool relayed(const TestHost& other) { return sees(other) && traversal->host().relayed(other.id()); }
  bool direct(const TestHost& other) { return traversal->host().direct(other.id()) != nullptr; }
  std::vector<NodeId> via(const TestHost& other) { return endpoint->paths()->route(other.id())->relays; }

  World& world;
  const NatClass nat;
  const std::string public_host;
  NatSocket* gateway = nullptr;
  std::set<NodeId> known_relays;
  std::vector<NodeId> known_members;
  mesh::Reach reach;
  std::unique_ptr<Traversal> traversal;
};

struct World {
  explicit World(uint64_t seed = 1) : env(seed), network(executor, seed) {
    network.faults.delay_min = network.faults.delay_max = 5 * kMillisecond;
    network.connected = [this](const net::Address& from, const net::Address& to) {
      return !cuts.contains(std::minmax(host_of(from), host_of(to))) && !dead.contains(host_of(from)) &&
             !dead.contains(host_of(to));
    };
  }
  static std::string host_of(const net::Address& address) {
    return net::split_host_port(address.to_string())->first;
  }

  TestHost& add(NatClass nat, const Settings& settings = {}) {
    const auto number = static_cast<uint8_t>(hosts.size() + 1);
    hosts.push_back(std::make_unique<TestHost>(*this, number, nat, settings));
    for (const auto& host : hosts) {
      for (const auto& other : hosts) {
        if (other != host && other->traversal->host().settings.relay) host->known_relays.insert(other->id());
      }
      host->traversal->neighbours().relays_changed();
    }
    return *hosts.back();
  }
  TestHost& add_relay() { return add(NatClass::open, {.relay = true}); }
  TestHost& host(const NodeId& node) {
    return **std::ranges::find_if(hosts, [&](const auto& one) { return one->id() == node; });
  }
  void cut(const TestHost& a, const TestHost& b) { cuts.insert(std::minmax(a.public_host, b.public_host)); }
  void kill(const TestHost& host) { dead.insert(host.public_host); }
  bool until(const std::function<bool()>& done, DurationNs limit = 5 * kSecond) {
    return net::run_until(executor, env, done, limit);
  }
  void wait(DurationNs time) {
    until([] { return false; }, time);
  }
  net::Connection* connect(TestHost& from, TestHost& to) {
    from.connect(to);
    until([&] { return from.sees(to) && to.sees(from); });
    return from.endpoint->find(to.id());
  }

  net::VirtualEnv env;
  rt::Executor executor{env};
  net::SimulatedNetwork network;
  SimulatedWeb web;
  crypto::AllowList allow;  // of the next host's ticket
  std::vector<GatewayUrl> gateways;
  std::set<std::pair<std::string, std::string>> cuts;
  std::set<std::string> dead;
  std::vector<std::unique_ptr<TestHost>> hosts;
};

inline TestHost::TestHost(World& owner, uint8_t number, NatClass kind, const Settings& settings)
    : TestNode(number), world(owner), nat(kind), public_host(fmt::format("198.18.0.{}", number)) {
  options.idle_timeout = options.unreachable_after = 2 * kSecond;  // the shortest that a node can have
  options.keep_alive = 500 * kMillisecond;
  if (!world.allow.empty()) {
    crypto::Grant grant{.kind = crypto::GrantKind::node, .subject = id(), .roles = crypto::kRoleClient};
    grant.allow = std::exchange(world.allow, {});
    options.membership = {crypto::issue(net::root_key().id(), {}, net::root_key(), grant).value()};
  }
  options.subprotocols.push_back(
      {.id = module::kRelay,
       .on_datagram = [this](auto& from, BytesView datagram) { traversal->receive_relay(from, datagram); }});
  options.subprotocols.push_back({.id = module::kNat, .on_datagram = [this](auto& from, BytesView datagram) {
                                    traversal->receive_nat(from, datagram);
                                  }});
  if (nat == NatClass::open) {
    open(world.executor, std::make_unique<SimulatedTunnels>(world.executor, world.web,
                                                            world.network.open(public_host + ":7000")));
  } else {
    auto socket = std::make_unique<NatSocket>(world.network,
                                              *net::Address::parse(fmt::format("10.0.0.{}:7000", number)),
                                              public_host, nat == NatClass::symmetric);
    gateway = socket.get();
    open(world.executor, std::move(socket));
  }
  traversal = std::make_unique<Traversal>(world.executor, *endpoint, *this, id(), settings);
  if (settings.url.empty()) return;
  EXPECT_TRUE(endpoint->paths()->tunnels()->listen(settings.url, id()));
  world.gateways.push_back({id(), settings.url});
}

inline std::vector<GatewayUrl> TestHost::gateways() const {
  return world.gateways;
}

inline std::vector<NodeId> TestHost::home_relays(const NodeId& node) const {
  return world.host(node).reach.relays;
}

inline std::vector<std::string> TestHost::addresses(const NodeId& node) const {
  return {world.host(node).address};
}

inline void TestHost::dial(const NodeId& node) {
  (void)endpoint->connect(node, world.host(node).address);
}

// Whether hole punching can succeed between the two.
inline bool can_be_direct(NatClass a, NatClass b) {
  return a == NatClass::open || b == NatClass::open || (a == NatClass::cone && b == NatClass::cone);
}

inline constexpr NatClass kClasses[] = {NatClass::open, NatClass::cone, NatClass::symmetric};

}  // namespace aspen::relay
