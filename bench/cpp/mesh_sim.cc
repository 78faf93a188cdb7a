// The simulation of bench/mesh: `mesh_sim NODES SEED` runs the mesh module of so many nodes on the lab's
// network, and prints its figures as JSON.
#include <dlfcn.h>

#include <cstdio>
#include <unordered_map>

#include "core/lab/world/world.h"
#include "core/module/module_set.h"
#include "core/module/peer_table.h"
#include "core/modules/mesh/mesh.h"

// Replaces libsodium's function. All nodes verify the same records, so they share the results.
extern "C" int crypto_sign_verify_detached(const unsigned char* signature, const unsigned char* message,
                                           unsigned long long size, const unsigned char* key) {
  static auto* const verify = reinterpret_cast<decltype(&crypto_sign_verify_detached)>(
      dlsym(RTLD_NEXT, "crypto_sign_verify_detached"));
  static std::unordered_map<std::string, int> results;
  std::string input(signature, signature + aspen::crypto::kSignatureBytes);
  input.append(key, key + aspen::NodeId::kSize).append(message, message + size);
  const auto [result, added] = results.try_emplace(std::move(input));
  if (added) result->second = verify(signature, message, size, key);
  return result->second;
}

namespace aspen::bench {
namespace {

constexpr size_t kMembers = 3;
constexpr size_t kChanges = 10;
constexpr size_t kDeaths = 5;
constexpr DurationNs kJoinTime = kSecond;
constexpr DurationNs kSettleTime = 40 * kSecond;
constexpr DurationNs kIdleTime = 20 * kSecond;
constexpr DurationNs kPatience = 60 * kSecond;

double seconds(DurationNs duration) {
  return static_cast<double>(duration) / kSecond;
}

std::string address_of(size_t index) {
  return fmt::format("10.0.{}.{}:1", index / 250, index % 250 + 1);
}

struct MeshNode {
  MeshNode(lab::World& world, size_t index)
      : host(world.events(), world.random("host", index), fmt::format("n{}", index)) {}

  lab::Host host;
  crypto::KeyPair key = crypto::KeyPair::generate();
  module::Identity identity{.key = key};
  rt::Region background{host.executor()};
  std::unique_ptr<module::PeerTable> peers;
  std::unique_ptr<mesh::Mesh> mesh;
  std::unique_ptr<net::Endpoint> endpoint;
};

class Simulation {
 public:
  Simulation(size_t size, uint64_t seed) : world_({.seed = seed}), random_(world_.random("choices")) {
    world_.network().faults = {.latency = 5 * kMillisecond, .jitter = 10 * kMillisecond, .loss = 0.05};
    for (size_t i = 0; i < size; ++i) nodes_.push_back(std::make_unique<MeshNode>(world_, i));
    for (size_t i = 0; i < kMembers; ++i) members_.push_back({nodes_[i]->key.id(), address_of(i)});
  }

  // The time from the last start until every node has every other as alive.
  double form() {
    for (size_t i = 0; i < nodes_.size(); ++i) {
      nodes_[i]->host.deliver([this, i] { start(*nodes_[i], i); });
      world_.run_for(kJoinTime / static_cast<int64_t>(nodes_.size()));
    }
    size_t done = 0;
    return wait([&] {
      while (done < nodes_.size() && nodes_[done]->mesh->status().at("alive") == nodes_.size()) ++done;
      return done == nodes_.size();
    });
  }

  // JSON fields: means over all nodes, and over the members.
  std::string idle() {
    world_.run_for(kSettleTime);
    std::map<uint32_t, size_t> sent;
    world_.network().trace = [&sent](std::string_view what, uint32_t from, uint32_t, size_t bytes) {
      if (what == "send") sent[from] += bytes;
    };
    world_.run_for(kIdleTime);
    world_.network().trace = nullptr;
    auto means = [&](size_t count) {
      double bytes = 0;
      double connections = 0;
      for (size_t i = 0; i < count; ++i) {
        bytes += static_cast<double>(sent[world_.network().port_of(address_of(i))]) / seconds(kIdleTime);
        connections += static_cast<double>(nodes_[i]->peers->connections().size());
      }
      return fmt::format(R"({{"bytes_per_s": {}, "connections": {}}})", bytes / static_cast<double>(count),
                         connections / static_cast<double>(count));
    };
    return fmt::format(R"("node": {}, "member": {})", means(nodes_.size()), means(kMembers));
  }

  // The time until 99% have a new offer of a random node.
  double change() {
    MeshNode& node = pick();
    const std::string name = std::to_string(world_.now());
    node.host.deliver([&] { node.mesh->offer({mesh::OfferKind::service, name}).value(); });
    return wait_for_most(
        [&](mesh::Mesh& at) { return !at.providers(mesh::OfferKind::service, name).empty(); });
  }

  // The time until 99% have a node as failed that stopped without a word.
  double death() {
    MeshNode& node = pick();
    node.host.kill();
    dead_.insert(node.key.id());
    return wait_for_most([&](mesh::Mesh& at) { return !at.peer(node.key.id())->live(); });
  }

  size_t wrongly_failed() const { return wrongly_failed_.size(); }

 private:
  void start(MeshNode& node, size_t index) {
    const NodeId& id = node.key.id();
    node.identity.network = root_.id();
    node.identity.chain = {
        *crypto::issue(root_.id(), {}, root_, {.subject = id, .roles = crypto::kRolesAll})};
    node.identity.membership = crypto::verify_chain(root_.id(), node.identity.chain, id, 0).value();
    node.identity.session = random_.next();
    rt::Executor& executor = node.host.executor();
    node.peers = std::make_unique<module::PeerTable>(executor, node.identity, [this] { return members_; });
    const module::Context context{executor, node.background, node.identity, *node.peers, nullptr};
    node.mesh = mesh::Mesh::make(context, {.enter_at_start = true, .is_member = index < kMembers}).value();
    node.mesh->listen([this](const mesh::Change& change) {
      if (!change.peer.live() && !dead_.contains(change.peer.id())) wrongly_failed_.insert(change.peer.id());
    });
    net::EndpointOptions options{.key = &node.key, .network = root_.id(), .membership = node.identity.chain};
    options.subprotocols = node.mesh->subprotocols();
    options.on_connected = [&node](net::Connection& connection) { node.mesh->on_connected(connection); };
    options.on_disconnected = [&node](net::Connection& connection, const Error& why) {
      node.mesh->on_disconnected(connection, why);
    };
    node.endpoint = world_.network().open(node.host, address_of(index), std::move(options)).value();
    node.peers->attach(node.endpoint.get(), address_of(index), {});
    node.background.spawn("start", [&node](rt::Cx& cx) { return node.mesh->start(cx); });
  }

  // A live storeless node, at a random time of its probe period.
  MeshNode& pick() {
    world_.run_for(random_.between(0, kSecond));
    for (;;) {
      MeshNode& node = *nodes_[kMembers + random_.below(nodes_.size() - kMembers)];
      if (!node.host.dead()) return node;
    }
  }

  double wait(const std::function<bool()>& done) {
    const TimeNs began = world_.now();
    do {
      world_.run_for(10 * kMillisecond);
    } while (world_.now() - began < kPatience && !done());
    return seconds(world_.now() - began);
  }

  double wait_for_most(const std::function<bool(mesh::Mesh&)>& knows) {
    return wait([&] {
      const auto behind = std::ranges::count_if(
          nodes_, [&](const auto& node) { return !node->host.dead() && !knows(*node->mesh); });
      return static_cast<size_t>(behind) * 100 <= nodes_.size() - dead_.size();
    });
  }

  lab::World world_;
  lab::Random random_;
  crypto::KeyPair root_ = crypto::KeyPair::generate();
  std::vector<std::unique_ptr<MeshNode>> nodes_;
  std::vector<crypto::TicketPeer> members_;
  std::set<NodeId> dead_;
  std::set<NodeId> wrongly_failed_;
};

}  // namespace
}  // namespace aspen::bench

int main(int argc, char** argv) {
  using namespace aspen::bench;
  if (argc != 3 || std::stoul(argv[1]) <= kMembers + kDeaths) {
    std::fputs("usage: mesh_sim NODES SEED, with at least 9 nodes; bench/mesh runs this program\n", stderr);
    return 2;
  }
  aspen::crypto::initialize();
  Simulation simulation(std::stoul(argv[1]), std::stoul(argv[2]));
  const double formed = simulation.form();
  const std::string idle = simulation.idle();
  double change = 0;
  double death = 0;
  for (size_t i = 0; i < kChanges; ++i) change = std::max(change, simulation.change());
  for (size_t i = 0; i < kDeaths; ++i) death = std::max(death, simulation.death());
  fmt::print(R"({{"formed_s": {}, {}, "change_s": {}, "death_s": {}, "wrongly_failed": {}}})"
             "\n",
             formed, idle, change, death, simulation.wrongly_failed());
  std::fflush(stdout);
  std::_Exit(0);  // the nodes still run
}
