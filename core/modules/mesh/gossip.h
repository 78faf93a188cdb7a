// The mesh protocol without I/O: spreads a catalog's changes, repairs differences and probes peers.
//
// A node talks to its neighbours: its home, which is a member of the store, its two successors in the ring of
// node ids, and the nodes a quarter, a sixteenth, ... of the ring ahead. That keeps connections and hops
// logarithmic in the size of the mesh, and every node has a predecessor that probes it.
//
//   Changes  are flooded to connected neighbours, and to the nodes that ping this one. In a large mesh, a
//   node
//            is served by its home: it exchanges changes only with that, and the homes flood them.
//   Probes   follow SWIM (Das et al. 2002): a ping, then pings through others, then a suspicion.
//   Repair   An ack carries a checksum of the catalog; a difference starts a sync. Failed nodes are pinged
//            until they are forgotten and members for ever, so the sides of a partition find each other.
//            A sync leaves out the failed and departed nodes that its sender has no use for (Scope).
//   Pushes   also go through members, which are connected even to nodes that nobody can dial.
//
// Lateness must not make work. So a peer has one probe and one sync under way, a record one request, and
// LocalHealth stretches the times.
//
// Any message may be lost. Thread safety: none.
#pragma once

#include <deque>
#include <ranges>
#include <span>

#include "core/modules/mesh/catalog.h"
#include "core/modules/mesh/local_health.h"
#include "core/modules/mesh/timing.h"

namespace aspen::mesh {

class Gossip {
 public:
  struct Send {
    NodeId to;
    Bytes frame;  // empty: only connect
  };
  enum class Exchange : uint8_t { pending, done, failed };

  // The connection to a node.
  struct Link {
    enum class State : uint8_t { none, queued, unreachable, silent, answering };  // `queued`: its dial waits
    State state = State::none;
    uint32_t version = 0;  // of the protocol

    bool answering() const { return state == State::answering; }
    bool open() const { return state >= State::unreachable; }
    bool reachable() const { return state >= State::silent; }
  };
  using LinkOf = std::function<Link(const NodeId&)>;

  Gossip(Catalog& catalog, bool is_member, LinkOf link_of)
      : catalog_(catalog), is_member_(is_member), link_of_(std::move(link_of)) {}

  // A program watches the mesh, so it is told of short visits too.
  bool watched = false;

  // Without this call the node advertises the addresses that members observe.
  void advertise(const std::string& address) {
    observes_ = false;
    catalog_.set_addresses({address});
  }
  // Before each input.
  void set_time(TimeNs now, WallNs wall, DurationNs lateness = 0);
  void set_members(std::vector<NodeId> members);
  // `address` is where the frame came from.
  void receive(const NodeId& from, const std::string& address, Frame frame);
  // Checks a few of the records that receive() has put off. To be called in each turn until none is left.
  void work();
  bool has_work() const { return !backlog_.empty(); }
  // Every kTickPeriod.
  void tick();
  // Sends the catalog's news on.
  void spread();
  TimeNs spread_at() const;
  void connected(const NodeId& node);
  // The node's host says that its port is closed.
  void refused(const NodeId& node);
  // Pings the next failed node with such an offer, unless that was just done.
  std::optional<NodeId> recall(OfferKind kind, const std::string& name);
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
  const std::vector<NodeId>& members() const { return members_; }
  bool is_member(const NodeId& node) const { return std::ranges::binary_search(members_, node); }
  const LocalHealth& health() const { return health_; }
  uint64_t records_refused() const { return records_refused_; }

 private:
  // Of two checksums.
  struct Difference {
    uint64_t amount = 0;
    TimeNs steady_since = 0;
    TimeNs since = 0;
  };
  // What is under way with one node; dropped when unused.
  struct Contact {
    TimeNs used_at = 0;
    TimeNs heard_at = 0;
    TimeNs listens_until = 0;
    uint64_t confirmed = 0;  // versions of this node's record
    uint64_t pushed = 0;
    TimeNs pushed_at = 0;
    Exchange exchange = Exchange::failed;
    uint64_t sync_id = 0;
    std::optional<Difference> difference;
    uint64_t delta_version = 0;  // of this node's record, if the Sync carried only a delta
    uint64_t corrections = 0;    // corrections_ when the Sync left
    bool whole = false;
    std::string seen_at;
    std::set<NodeId> disputed;  // live there and not here, so this exchange lists them in any scope
  };
  struct Probe {
    uint64_t id = 0;
    uint64_t version = 0;  // of the target's record
    TimeNs started = 0;
    TimeNs pinged_at = 0;
    bool indirect = false;
  };
  struct Source {
    NodeId from;
    Status told;
  };
  struct Fetch {
    NodeId asked;
    uint64_t version = 0;
    TimeNs started = 0;
    std::optional<NodeId> other = {};  // that has it too
  };
  struct Arrival {
    NodeId from;
    std::string address;
    Frame frame;
    size_t bytes = 0;
    size_t merged = 0;  // of its entries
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

  // gossip.cc
  void dispatch(const Arrival& arrival);
  void merge(const NodeId& from, std::span<const Entry> entries);
  bool should_fetch(const NodeId& from, const Entry& entry);
  void repeat_fetches();
  void correct(const NodeId& from, const Status& belief);
  void report_address(const NodeId& node, const std::string& address);
  void observe(const NodeId& member, const std::string& address);

  // gossip_news.cc
  std::vector<NodeId> preferred_members() const;
  bool is_served() const;
  bool spares(const NodeId& node) const;
  uint64_t ping_flags(const NodeId& node) const;
  void note_listener(const NodeId& node, const Ping& message);
  std::optional<NodeId> choose_home() const;
  void keep_home();
  void doubt_home();
  void catch_up(const std::set<NodeId>& nodes);
  void note_change(const NodeId& from, const Peer& peer, std::optional<uint64_t> session);
  std::vector<Status> take_news();
  void release_visitors();
  std::set<NodeId> audience(bool with_neighbours) const;
  void tell(const std::set<NodeId>& nodes, const std::vector<Status>& news, size_t record_bytes_max);

  // gossip_syncs.cc
  Scope own_scope() const;
  void send_due_syncs();
  void send_sync(const NodeId& node);
  void answer_sync(const NodeId& from, const std::string& address, const Sync& message);
  void repair(const NodeId& from, const Ack& message);

  // gossip_pushes.cc
  // The connected nodes that are asked to reach `target`.
  std::vector<NodeId> go_betweens(const NodeId& target) const;
  void check_relayed_pushes(const NodeId& target, uint64_t ping_id);
  void confirm_relayed_pushes(const NodeId& target, const Status& known);

  // gossip_probes.cc
  TimeNs after(DurationNs period) const;
  // False unless the node is live and has no probe under way.
  bool probe(const NodeId& node);
  void probe_neighbours();
  void probe_through_others(const NodeId& target, uint64_t id);
  bool advance(const NodeId& target, Probe& running);
  void advance_probes();
  void judge_suspects();
  void heard(const NodeId& node);
  void ping_absent();

  bool is_large() const { return catalog_.live_count() >= kSmallMeshMax && !undamped(); }
  void connect(const NodeId& node) { sends_.push_back({node, {}}); }
  void ping(const NodeId& node, uint64_t id = 0) {
    send(node, Ping{id | ping_flags(node), catalog_.status(node)});
  }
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
  const LinkOf link_of_;
  LocalHealth health_;
  bool observes_ = true;
  TimeNs now_ = 0;
  WallNs wall_ = 0;
  std::vector<NodeId> members_;
  std::map<NodeId, std::string> observed_;  // by member
  std::map<NodeId, Contact> contacts_;
  std::optional<NodeId> home_;
  TimeNs hub_until_ = 0;  // until then, this node is another's home
  TimeNs home_since_ = 0;
  TimeNs ping_home_at_ = 0;
  TimeNs told_at_ = 0;         // by spread(), plus a pause for each node
  std::set<NodeId> disputes_;  // of the news: suspicions, failures and refutations
  bool was_served_ = false;
  bool member_restarted_ = false;     // since the last spread()
  std::map<NodeId, Source> sources_;  // of the catalog's news
  std::map<NodeId, TimeNs> visitors_;
  std::map<NodeId, TimeNs> recent_news_;
  std::map<NodeId, Fetch> fetches_;
  std::deque<Arrival> backlog_;
  size_t backlog_bytes_ = 0;
  std::set<NodeId> due_syncs_;
  std::map<NodeId, TimeNs> sent_syncs_;  // unanswered
  bool far_behind_ = true;               // the last reply brought many records
  std::map<NodeId, Probe> probes_;
  std::map<uint64_t, RelayedProbe> relayed_;
  std::multimap<NodeId, RelayedPush> relayed_pushes_;  // by target
  std::set<NodeId> disconnected_;
  std::vector<Send> sends_;
  uint64_t last_id_ = 0;
  uint64_t corrections_ = 0;  // changes of this node's record that other nodes caused
  uint64_t records_refused_ = 0;
  size_t probe_round_ = 0;
  NodeId last_failed_;
  NodeId last_recalled_;
  size_t failures_in_a_row_ = 0;
  TimeNs recall_at_ = 0;
  TimeNs probe_at_ = 0;
  TimeNs probe_other_at_ = 0;
  TimeNs ping_absent_at_ = 0;
  TimeNs repair_at_ = 0;
  TimeNs eager_until_ = 0;  // until then, any difference is repaired
};

}  // namespace aspen::mesh
