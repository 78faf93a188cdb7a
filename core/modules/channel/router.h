// Routes a node's messages to the outboxes of the nodes that subscribe to them. Sans-I/O.
//
// The subscriptions of a failed node stay routed, so that it learns what it missed if it returns.
//
// Thread safety: none.
#pragma once

#include "core/module/series.h"
#include "core/modules/channel/outbox.h"
#include "core/modules/channel/policy.h"

namespace aspen::channel {

// The messages of one call.
struct Publication {
  std::string channel = {};
  std::vector<Bytes> messages = {};
  std::shared_ptr<const Extras> extras = {};
  std::shared_ptr<Tally> tally = {};  // requires one message
  uint64_t producer = 0;
  bool snapshot = false;                              // the one message replaces the producer's snapshot
  std::vector<std::shared_ptr<Payload>> packed = {};  // instead of `messages`: from a PayloadArena
  std::shared_ptr<Ledger> ledger = {};                // requires one message, with a stamp
  bool may_repeat = false;                            // an earlier host of the daemon may have published it

  size_t cost() const;
};

// The sending end of a typed stream.
struct Producer {
  std::string channel;
  std::shared_ptr<const ProducerOptions> options;
  std::set<uint64_t> admitted = {};     // by Feed::serial; used if selective()
  std::vector<SharedPayload> log = {};  // the snapshot, then the messages since
  size_t log_bytes = 0;
  TimeNs paid_at = 0;  // when the egress limit will have allowed all that was sent

  bool selective() const { return options->consumers_max > 0 || !log.empty(); }
  void charge(size_t bytes, TimeNs now);
};

// `handled` also waits for reliable groups' acknowledgements.
// `handled_by_all` includes the groups whose last member has just closed.
enum class Flush : uint8_t { received, handled, handled_by_all };

class Router {
 public:
  // Both outlive the router.
  Router(const PolicyTable& policies, const mesh::Peer& self, Defaults release = {});

  // Follows the catalog. For a peer that is not routed yet, `change` needs no offers.
  void update(const mesh::Change& change, TimeNs now);
  void on_policies_changed() { feeds_.changed = true; }
  void set_alone(bool alone) { feeds_.alone = alone; }
  // After subscriptions changed, redelivers in queue groups and admits consumers.
  void rebalance(TimeNs now);
  // Applies the time limits. Call it every kCloseTime while expiring().
  void expire(TimeNs now);
  bool expiring() const { return expiring_; }

  // Moves all messages to the matching feeds. False: it has to wait, and has moved none.
  // Errors: PERMISSION_DENIED; of a producer, CANCELLED and LIMIT_EXCEEDED.
  Result<bool> try_publish(Publication& publication, TimeNs now);
  // The cost that can be published on a channel before a publish has to wait; 0 if it is not allowed.
  size_t free_space(const std::string& channel) const;
  // Messages were refused after their calls had completed. The next flush fails.
  void note_refusal(const Error& why);
  // A node for which a publish on the channel has to wait.
  std::optional<NodeId> full_node(const std::string& channel) const;
  // Tells the program what is lost because the node closes.
  void report_undelivered() const;
  // Whether no outbox holds a message up to `sequence`. Errors: UNAVAILABLE, once live nodes have theirs and
  // a reliable subscription has not, or one on a node that is alive and out of reach.
  Result<bool> flushed(uint64_t sequence, Flush level, TimeNs now);
  // Whether every outcome is known, or its node is unresponsive.
  bool complete(const Tally& tally, TimeNs now);

  // Errors: PERMISSION_DENIED, LIMIT_EXCEEDED.
  Result<uint64_t> open_producer(std::string channel, ProducerOptions options);
  void close_producer(uint64_t id) { producers_.erase(id); }
  // Errors: CANCELLED (it is closed).
  Result<Producer*> producer(uint64_t id);
  std::vector<ConsumerInfo> consumers(const Producer& producer, TimeNs now);

  // For ledgers. A creditor is known while it has a feed, or messages wait for one.
  const Feed* find(const Receiver& receiver);
  bool knows(const Creditor& creditor, bool counts_failed = true);
  void expect(const Creditor& creditor);
  void note_recall() { feeds_.changed = has_recalled_ = true; }

  // The nodes whose outbox was filled, changed or removed since the last call.
  std::set<NodeId> take_changed() { return std::exchange(changed_, {}); }
  Outbox* find(const NodeId& node);
  const std::map<NodeId, Outbox>& outboxes() const { return outboxes_; }
  const mesh::Peer& self() const { return self_; }
  uint64_t sequence() const { return sequence_; }
  void add_status(std::map<std::string, uint64_t>& counters, TimeNs now) const;

 private:
  struct Audience {
    std::vector<Feed*> singles;
    std::map<std::string_view, std::vector<Feed*>> groups;
    std::vector<std::pair<Feed*, Outcome>> refused;
    VacantGroups::Groups vacant;
  };

  // A subscription that a daemon has stored, on a node that the mesh does not show.
  struct Unknown {
    std::string pattern;
    TimeNs since = kNever;
    std::vector<SharedPayload> outputs = {};
    size_t bytes = 0;
  };

  // The feeds that match a channel. `producer` may be null.
  Audience audience(const std::string& channel, const Producer* producer) const;
  // Empty if the message is not meant for the feed; `pending` if the feed may have it.
  std::optional<Outcome> judge(const Feed& feed, const Policy& policy, const std::string& channel,
                               const Producer* producer) const;
  bool must_wait(const Audience& audience, const Policy& policy, bool direct, TimeNs now) const;
  void distribute(const Audience& audience, std::span<const SharedPayload> payloads, const Policy& policy,
                  bool direct, TimeNs now);
  std::vector<SharedPayload> number(Publication& publication, const Producer* producer);
  void replay(Feed& feed, const SharedPayload& payload, MessageKind kind, TimeNs now);

  // router_groups.cc
  Feed& choose(const std::vector<Feed*>& members, TimeNs now) const;
  Feed& take_turn(const std::vector<Feed*>& members, TimeNs now);
  Feed* successor(std::string_view group, const Payload& payload, TimeNs now) const;
  void move_unsent(TimeNs now);
  void redeliver(TimeNs now);
  void expire_backlog(TimeNs now);

  // router_outputs.cc
  Result<bool> try_output(Publication& publication, const Policy& policy, TimeNs now);
  void note_creditors(Ledger& ledger, const Audience& all) const;
  void keep_for_unknown(const Receiver& receiver, SharedPayload output);
  // Passes on what was kept for those that have returned, and gives up others at their limits.
  void settle_unknown(TimeNs now);
  void pay_debts(Ledger& ledger, const SharedPayload& output, TimeNs now);

  // router_producers.cc
  Result<bool> try_produce(Publication& publication, const Policy& policy, TimeNs now);
  void admit(Producer& producer, TimeNs now);
  void catch_up(Producer& producer, Feed& feed, TimeNs now);

  const PolicyTable& policies_;
  const mesh::Peer& self_;
  Feeds feeds_;
  std::map<NodeId, Outbox> outboxes_;
  std::map<uint64_t, Producer> producers_;
  std::map<Receiver, Unknown> unknown_;
  std::set<NodeId> changed_;
  module::CounterByName sent_;
  uint64_t sequence_ = 0;
  uint64_t replayed_ = 0;  // with sequence_, bounds the position of every feed
  uint64_t redelivered_ = 0;
  uint64_t last_turn_ = 0;
  uint64_t last_producer_ = 0;
  bool expiring_ = false;
  bool has_recalled_ = false;  // messages that wait for a member
};

}  // namespace aspen::channel
