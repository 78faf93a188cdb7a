// The mesh protocol without I/O: spreads a catalog's changes, repairs differences and probes peers.
//
// A node talks to its neighbours: one member of the store, its two successors in the ring of node ids, and
// the nodes a half, a quarter, ... of the ring ahead. That keeps connections and hops logarithmic in the size
// of the mesh, and every node has a predecessor that probes it.
//
//   Changes  are flooded to neighbours, and to the nodes that probe this one.
//   Probes   follow SWIM (Das et al. 2002): a ping, then pings through others, then a suspicion.
//   Repair   An ack carries a checksum of the catalog; a difference starts a sync. Failed nodes are pinged
//            until they are forgotten and members for ever, so the sides of a partition find each other.
//            A sync leaves out the failed and departed nodes that its sender has no use for (Scope).
//   Pushes   also go through members, which are connected even to nodes that nobody can dial.
//
// Any message may be lost. Thread safety: none.
#pragma once

#include "core/modules/mesh/catalog.h"

namespace aspen::mesh {

class Gossip {
 public:
  struct Send {
    NodeId to;
    Bytes frame;
  };
  enum class Exchange : uint8_t { pending, done, failed };

  // The protocol version of the connection to a node; 0 without one.
  using VersionOf = std::function<uint32_t(const NodeId&)>;

  Gossip(Catalog& catalog, bool is_member, VersionOf version_of)
      : catalog_(catalog), is_member_(is_member), version_of_(std::move(version_of)) {}

  // Without this call the node advertises the addresses that members observe.
  void advertise(const std::string& address) {
    observes_ = false;
    catalog_.set_addresses({address});
  }
  // Before each input.
  void set_time(TimeNs now, WallNs wall);
  void set_members(std::vector<NodeId> members) { members_ = std::move(members); }
  // `address` is where the frame came from.
  void receive(const NodeId& from, const std::string& address, const Frame& frame);
  // Every kTickPeriod.
  void tick();
  // Sends the catalog's news on.
  void spread();
  // Frames to `node` were lost. If a connection that was up has ended, the node is probed at the next tick.
  void lost(const NodeId& node, bool was_connected);
  std::vector<Send> take_sends() { return std::exchange(sends_, {}); }

  // Starts to exchange catalogs with `node`, in place of an earlier exchange. `whole`: with Scope::all.
  void sync(const NodeId& node, bool whole = false);
  Exchange exchange(const NodeId& node) const;
  // Whether `node` has confirmed `version` of this node's record, or a later one. If not, it is sent, unless
  // it just was.
  bool push(const NodeId& node, uint64_t version);
  void request_dial(const NodeId& node);

  std::vector<NodeId> neighbours() const;
  uint64_t records_refused() const { return records_refused_; }

 private:
  // What is under way with one node; dropped when unused.
  struct Contact {
    TimeNs used_at = 0;
    TimeNs listens_until = 0;
    uint64_t confirmed = 0;  // versions of this node's record
    uint64_t pushed = 0;
    TimeNs pushed_at = 0;
    Exchange exchange = Exchange::failed;
    uint64_t sync_id = 0;
    uint64_t delta_version = 0;  // of this node's record, if the Sync carried only a delta
    uint64_t corrections = 0;    // corrections_ when the Sync left
    bool whole = false;
    std::string seen_at;
    std::set<NodeId> disputed;  // live there and not here, so this exchange lists them in any scope
  };
  struct Probe {
    Status target;
    TimeNs started = 0;
    bool indirect = false;
  };
  struct RelayedProbe {
    NodeId requester;
    uint64_t id = 0;
    TimeNs started = 0;
  };
  struct RelayedPush {
    Status requester;
    uint64_t ping_id = 0;
    TimeNs started = 0;
  };

  void handle(const NodeId& from, const Ping& message);
  void handle(const NodeId& from, const Ack& message);
  void handle(const NodeId& from, const PingRequest& message);
  void handle(const NodeId& from, const Update& message);
  void handle(const NodeId& from, const Want& message);
  void handle(const NodeId& from, const SyncReply& message);
  void handle(const NodeId& from, const PushRequest& message);
  void handle(const NodeId& from, const Pushed& message);
  void handle(const NodeId& from, const DialRequest& message);
  // The connected nodes that are asked to reach `target`.
  std::vector<NodeId> go_betweens(const NodeId& target) const;
  void check_relayed_pushes(const NodeId& target, uint64_t ping_id);
  void confirm_relayed_pushes(const NodeId& target, const Status& known);
  Scope own_scope() const;
  void send_sync(const NodeId& node);
  void answer_sync(const NodeId& from, const std::string& address, const Sync& message);
  void merge(const NodeId& from, const std::vector<Entry>& entries);
  void correct(const NodeId& from, const Status& belief);
  void report_address(const NodeId& node, const std::string& address);
  void observe(const NodeId& member, const std::string& address);
  void probe(const NodeId& node);
  void probe_neighbours();
  void advance_probes();
  void ping_absent();
  void ping(const NodeId& node, uint64_t id = 0) { send(node, Ping{id, catalog_.status(node)}); }
  void ack(const NodeId& node, uint64_t id) {
    send(node, Ack{id, catalog_.status(node), catalog_.checksum()});
  }
  void send(const NodeId& to, const Frame& frame);
  // `known`: the versions that the receiver has.
  Update update(const std::vector<Status>& known, size_t record_bytes_max);
  bool shareable(const NodeId& node) const;
  Contact& contact(const NodeId& node);
  const NodeId& self() const { return catalog_.self().id(); }

  Catalog& catalog_;
  const bool is_member_;
  const VersionOf version_of_;
  bool observes_ = true;
  TimeNs now_ = 0;
  WallNs wall_ = 0;
  std::vector<NodeId> members_;
  std::map<NodeId, std::string> observed_;  // by member
  std::map<NodeId, Contact> contacts_;
  std::map<uint64_t, Probe> probes_;
  std::map<uint64_t, RelayedProbe> relayed_;
  std::multimap<NodeId, RelayedPush> relayed_pushes_;  // by target
  std::set<NodeId> disconnected_;
  std::vector<Send> sends_;
  uint64_t last_id_ = 0;
  uint64_t corrections_ = 0;  // changes of this node's record that other nodes caused
  uint64_t records_refused_ = 0;
  size_t probe_round_ = 0;
  NodeId last_failed_;
  TimeNs probe_at_ = 0;
  TimeNs ping_absent_at_ = 0;
  TimeNs repair_at_ = 0;
};

}  // namespace aspen::mesh
