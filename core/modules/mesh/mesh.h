// The mesh: which nodes exist, where they are, what they offer and whether they are alive.
//
// Every node keeps a catalog of signed records, its own included. Records spread by gossip; nothing here
// needs the store's quorum. A member enters the mesh when it opens, a storeless node at its first use.
//
//   ASPEN_CO_CHECK(mesh.offer({OfferKind::service, "math"}));
//   ASPEN_CO_CHECK(co_await mesh.sync(cx));     // any node that syncs from now on finds the service
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/module.h"
#include "core/modules/mesh/types.h"

namespace aspen::mesh {

struct Options {
  std::vector<std::string> tags;
  bool enter_at_start = false;  // of a storeless node
  bool is_member = false;
  std::vector<std::string> capabilities = {};  // JSON objects, applied in turn as by set_capabilities
};

class Mesh : public module::Module {
 public:
  // Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED (tags, capabilities), PERMISSION_DENIED (tags).
  static Result<std::unique_ptr<Mesh>> make(const module::Context& context, const Options& options);

  // For programs. Their answers include this node. peers() also fetches the records that sync() leaves out.
  virtual rt::Task<Result<std::vector<PeerInfo>>> peers(rt::Cx& cx) = 0;
  // The live peers that have all of `tags` and meet `options`.
  virtual rt::Task<Result<std::vector<PeerInfo>>> select(rt::Cx& cx, std::vector<std::string> tags,
                                                         FindOptions options) = 0;
  rt::Task<Result<std::vector<PeerInfo>>> find(rt::Cx& cx, std::vector<std::string> tags) {
    return select(cx, std::move(tags), {});
  }
  // For every known peer, whether select() would list it, and if not, why.
  virtual rt::Task<Result<std::vector<Verdict>>> explain(rt::Cx& cx, std::vector<std::string> tags,
                                                         FindOptions options) = 0;
  // Merges a JSON object into this node's capabilities; null removes one. Waits for the rate limit, and then
  // syncs. Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
  virtual module::Ordered<> set_capabilities(std::string json) = 0;
  // A watch delivers a peer whenever its PeerInfo changes. A reader that is behind gets only the latest state
  // of each peer.
  virtual rt::Task<Result<uint64_t>> watch(rt::Cx& cx) = 0;
  // Waits for a change; empty once the watch is closed.
  virtual rt::Task<Result<std::vector<PeerInfo>>> next(rt::Cx& cx, uint64_t watch) = 0;
  virtual void close(uint64_t watch) = 0;
  // A connection watch reports when this node loses its last connection to a member, and when it has one
  // again. It does not enter the mesh.
  virtual module::Ordered<uint64_t> watch_connection() = 0;
  virtual rt::Task<Result<std::vector<ConnectionEvent>>> next_connection_events(rt::Cx& cx,
                                                                                uint64_t watch) = 0;
  virtual void close_connection_watch(uint64_t watch) = 0;
  // With the node's key. Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
  virtual rt::Task<Result<Bytes>> sign(rt::Cx& cx, std::string purpose, Bytes data) = 0;

  // For modules. Adds to this node's record; the local catalog shows it at once. Offers are counted: one that
  // was made twice is withdrawn twice. Errors: LIMIT_EXCEEDED.
  virtual Result<> offer(Offer offer) = 0;
  virtual void withdraw(const Offer& offer) = 0;
  // These two change this node's record and run the listeners, unless the record has the values already.
  virtual void set_reach(Reach reach) = 0;
  // Replaces the addresses from `source`. The record lists the advertised or observed ones, and then those of
  // each source, at most kAddressesMax in all.
  virtual void set_extra_addresses(const std::string& source, std::vector<std::string> addresses) = 0;
  // Exchanges records with the members in reach (if none is, with other peers): they get this node's current
  // record, and this node gets what they know. Of two nodes that sync, the later one sees the earlier.
  // Concurrent calls share a round. An unreachable node delays it for a bounded time and does not fail it.
  // The first sync of a storeless node waits until it gets an answer. It brings no nodes that have left, and
  // failed ones only if they have subscriptions and this node is a publisher or a member.
  virtual rt::Task<Result<>> sync(rt::Cx& cx) = 0;
  // sync(), unless one has completed before.
  virtual rt::Task<Result<>> enter(rt::Cx& cx) = 0;
  // Returns when each of `nodes` has this node's current record and has run its listeners, or is not alive;
  // at the latest after kExchangeTime. Nodes without a connection to this one get it through the members.
  virtual rt::Task<Result<>> push(rt::Cx& cx, std::vector<NodeId> nodes) = 0;
  // Unless `node` is connected, asks it through the members to dial this node. The request may be lost.
  virtual void request_dial(const NodeId& node) = 0;
  // Tries one of the failed nodes with such an offer, which comes back if it answers. At a limited rate.
  virtual void recall(OfferKind kind, const std::string& name) = 0;

  // Pointers are valid until the caller suspends. Null: unknown.
  virtual const Peer* peer(const NodeId& node) const = 0;
  // In every state, by id.
  virtual std::vector<const Peer*> catalog() const = 0;
  // The live nodes with such an offer, by id.
  virtual std::vector<const Peer*> providers(OfferKind kind, const std::string& name) const = 0;
  // `listener` runs after every change of the catalog, for this node's own inside the call that makes it. It
  // must not change this node's record.
  virtual void listen(std::function<void(const Change&)> listener, const void* owner = nullptr) = 0;
  // Drops the listeners of an owner that ends before the mesh. Not from a listener.
  virtual void forget_listeners(const void* owner) = 0;
};

}  // namespace aspen::mesh
