// A mesh of up to thousands of nodes that share a few cores. Each runs only the mesh module, on the lab's
// transport with the engine's times. The first three are the members.
//
//   Crowd crowd(world, 2);
//   crowd.add(256);
//   crowd.recover("the start", 60 * kSecond);
//
// Thread safety: none.
#pragma once

#include "core/lab/world/processor.h"
#include "core/lab/world/world.h"
#include "core/module/peer_table.h"
#include "core/modules/mesh/mesh.h"

namespace aspen::lab {

class Crowd {
 public:
  static constexpr size_t kMembers = 3;

  struct Node {
    Node(World& world, size_t number, const crypto::Seed& seed, std::string address);

    std::string address;
    Host host;
    crypto::KeyPair key;
    module::Identity identity{.key = key};
    rt::Region background{host.executor()};
    std::unique_ptr<module::PeerTable> peers;
    std::unique_ptr<mesh::Mesh> mesh;
    std::unique_ptr<net::Endpoint> endpoint;
  };

  Crowd(World& world, size_t cores);
  ~Crowd();
  Crowd(const Crowd&) = delete;
  Crowd& operator=(const Crowd&) = delete;

  // Nodes that enter the mesh, and then offer a service and a subscription.
  void add(size_t count);
  // Starts a node that enters the mesh and leaves it.
  void visit();
  // These take a place in nodes().
  void kill(size_t place);
  void restart(size_t place);
  // Keeps `count` more threads busy.
  void hog(size_t count, DurationNs time);

  // The oracle: within `limit`, every node has exactly the running nodes as live, with their current records,
  // and the cores are mostly idle. Returns how long the catalogs took.
  DurationNs recover(std::string_view event, DurationNs limit);

  // Those that run.
  const std::vector<Node*>& nodes() const { return running_; }
  const Processor& processor() const { return processor_; }
  // The running nodes that any has taken for failed since the last call.
  size_t take_wrongly_failed() { return std::exchange(wrongly_failed_, {}).size(); }

 private:
  using Life = std::function<rt::Task<Result<>>(rt::Cx&, Node&)>;

  Node& make_node(const Node* earlier = nullptr);
  void start(Node& node, Life life);
  void open_endpoint(Node& node);
  void spin(TimeNs until);
  std::string difference() const;

  World& world_;
  Processor processor_;
  crypto::KeyPair root_ = crypto::KeyPair::generate();
  std::vector<crypto::TicketPeer> members_;
  std::deque<Node> all_;
  std::vector<Node*> running_;
  std::set<uint64_t> dead_sessions_;
  std::set<NodeId> wrongly_failed_;
};

}  // namespace aspen::lab
