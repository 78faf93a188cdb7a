// The newest record and the state of every known node, this one included, with an index of their offers.
//
// A higher version always wins. Within one version a node only goes from alive to suspect to failed, so it
// clears a suspicion by signing a new version (SWIM's incarnation number; Das et al. 2002, section 4.2).
// Another node's "failed" only makes a live peer suspect here: after a partition each side has declared the
// other failed, and must not convince it of that.
//
// Thread safety: none.
#pragma once

#include <functional>
#include <map>

#include "core/modules/mesh/offer_log.h"
#include "core/modules/mesh/protocol.h"

namespace aspen::mesh {

// Whether the entry is of a node that failed or left a while ago. A catalog that never had that node gains
// nothing by fetching it or passing it on.
inline bool is_long_gone(const Entry& entry) {
  return entry.status.state >= State::failed && entry.age > kRepairPeriod;
}

class Catalog {
 public:
  struct Listener {
    // `visible`: its PeerInfo changed.
    std::function<void(const Change&, bool visible)> changed = [](const Change&, bool) {};
    std::function<void(const NodeId&)> forgotten = [](const NodeId&) {};
  };
  enum class Merge : uint8_t { unchanged, changed, record_needed, refused };
  struct Suspicion {
    TimeNs since = 0;
    bool confirmed = false;  // another node has it as failed
  };

  // `key` outlives the catalog.
  Catalog(const crypto::KeyPair& key, const NetworkId& network, Peer self, Listener listener);

  // This node's record. Each change raises its version; it is signed when it is next sent.
  const Peer& self() const { return self_->peer; }
  Result<> offer(const Offer& offer);
  void withdraw(const Offer& offer);
  // The record lists the addresses of all sources, in the order of their names. Gossip's source is empty.
  // These say whether the record changed.
  bool set_addresses(std::vector<std::string> addresses, const std::string& source = {});
  bool set_reach(Reach reach);
  bool set_capabilities(Capabilities capabilities);
  // Requires: `membership` is what `chain` amounts to.
  void set_chain(crypto::GrantChain chain, crypto::Membership membership);
  void leave();

  // Takes in what another node says. An entry about this node is refuted if need be.
  Merge merge(const Entry& entry, TimeNs now, WallNs wall);
  // Records that merge() dropped because a later version was here. Gossip delivers some of them late.
  uint64_t records_replayed() const { return records_replayed_; }
  const std::map<NodeId, Suspicion>& suspects() const { return suspects_; }
  // Requires: it is a suspect.
  void mark_failed(const NodeId& node, TimeNs now) { set_state(rows_.at(node), State::failed, now); }
  // Forgets the nodes that failed or left long enough ago.
  void forget_old(TimeNs now);
  // Gives suspects their full time again, after this process was paused.
  void restart_suspicions(TimeNs now);
  // The nodes whose entries changed since the last call.
  std::set<NodeId> take_news() { return std::exchange(news_, {}); }
  bool has_news() const { return !news_.empty(); }

  const Peer* find(const NodeId& node) const;
  bool is_alive(const NodeId& node) const;
  // These two leave this node out.
  bool is_live(const NodeId& node) const { return live_.contains(node); }
  size_t live_count() const { return live_.size(); }
  std::vector<const Peer*> all() const;
  std::vector<const Peer*> providers(OfferKind kind, const std::string& name) const;
  // The first other live node after `from` in the ring of ids; null when there is none.
  const Peer* successor(const NodeId& from) const;
  const Peer* next_failed(const NodeId& from) const;
  Status status(const NodeId& node) const;
  // With the record if that is at most `record_bytes_max`. For a peer that has version `base`, a large record
  // becomes a delta. Requires: the node is known.
  Entry entry(const NodeId& node, size_t record_bytes_max, TimeNs now, uint64_t base = 0);
  // Equal in catalogs that have the same versions of the same live nodes.
  uint64_t checksum() const;
  size_t size() const { return rows_.size(); }

 private:
  struct Row {
    Peer peer;
    OfferDigest digest = {};
    OfferLog log = OfferLog();
    size_t bytes = 0;      // at least those of the signed record; 0 for this node
    Bytes signature = {};  // of this node: empty until it is needed
    TimeNs since = 0;      // of its state

    void log_change(const Offer& offer) { log.note(peer.record.version, offer, digest.offer_bytes() / 2); }
  };

  Merge merge_own(const Entry& entry, TimeNs now, WallNs wall);
  Merge merge_newer(const Entry& entry, TimeNs now, WallNs wall);
  void replace(Row& row, Peer peer, const std::vector<Offer>& changed);
  void set_state(Row& row, State state, TimeNs now);
  void file_by_state(const Row& row);
  void raise_version();
  void announce(const Change& change, bool visible);
  bool within_share(const Peer& peer, size_t bytes) const;
  bool make_space(const NodeId& node, size_t bytes);
  void forget(NodeId node);

  const crypto::KeyPair& key_;
  NetworkId network_;
  Listener listener_;
  std::map<NodeId, Row> rows_;
  Row* self_;
  size_t bytes_ = 0;  // of other nodes' records
  std::map<Offer, size_t> offer_counts_;
  std::map<std::pair<OfferKind, std::string>, std::map<NodeId, size_t>> providers_;
  std::map<std::string, std::vector<std::string>> addresses_;  // by source
  std::set<NodeId> news_;
  // The other nodes, by state.
  std::set<NodeId> live_;
  std::map<NodeId, Suspicion> suspects_;
  std::set<NodeId> failed_;
  TimeNs forget_at_ = kNever;
  crypto::VerifiedChains chains_;
  uint64_t others_checksum_ = 0;
  TimeNs overtake_at_ = 0;
  uint64_t records_replayed_ = 0;
};

}  // namespace aspen::mesh
