#include "core/modules/mesh/store_mesh.h"

#include "core/module/store_host.h"

namespace aspen::mesh {
namespace {

// The detail of an offer of the kind `in_store`, which has the name of the one inside.
struct StoreOffer {
  static constexpr uint64_t kKind = 1;
  std::string store;
  OfferKind kind = OfferKind::daemon_kind;
  Bytes detail = {};

  static void fields(auto& self, auto& field) {
    field("store", self.store, {.max = module::kNameBytesMax, .text = true});
    field("kind", self.kind, {.max = UINT8_MAX});
    field("detail", self.detail, {.max = kOfferDetailBytesMax});
  }
};

class StoreMesh final : public Mesh {
 public:
  StoreMesh(Mesh& shared, std::string store) : shared_(shared), store_(std::move(store)) {
    shared_.listen([this](const Change& change) { changed(change); }, this);
  }
  ~StoreMesh() override { shared_.forget_listeners(this); }

  module::Counters status() const override { return {}; }
  rt::Task<Result<>> stop(rt::Cx& /*cx*/) override {
    stopped_ = true;
    for (const Offer& offer : std::exchange(offered_, {})) shared_.withdraw(wrap(offer));
    co_return Result<>();
  }

  Result<> offer(Offer offer) override {
    if (stopped_) return fail(Code::SHUTDOWN, "the store is closed on this node");
    if (offer.detail.size() + store_.size() + kWrapperBytes > kOfferDetailBytesMax)
      return fail(Code::LIMIT_EXCEEDED, "the options of {} are too long for a named store", offer.name);
    used_ = true;
    ASPEN_CHECK(shared_.offer(wrap(offer)));
    offered_.insert(std::move(offer));
    return {};
  }
  void withdraw(const Offer& offer) override {
    if (offered_.extract(offer)) shared_.withdraw(wrap(offer));
  }
  const Peer* peer(const NodeId& node) const override {
    const Peer* known = shared_.peer(node);
    used_ = true;
    if (known == nullptr) return nullptr;
    const auto found = peers_.find(node);
    return found != peers_.end() ? &found->second : &(peers_[node] = narrow(*known));
  }
  std::vector<const Peer*> catalog() const override {
    std::vector<const Peer*> all = shared_.catalog();
    for (const Peer*& one : all) one = peer(one->id());
    return all;
  }
  std::vector<const Peer*> providers(OfferKind kind, const std::string& name) const override {
    std::vector<const Peer*> found;
    for (const Peer* candidate : shared_.providers(OfferKind::in_store, name)) {
      const Peer* one = peer(candidate->id());
      const auto offer = one->record.offers.lower_bound({kind, name});
      if (offer != one->record.offers.end() && offer->kind == kind && offer->name == name)
        found.push_back(one);
    }
    return found;
  }
  void listen(std::function<void(const Change&)> listener, const void* /*owner*/) override {
    listeners_.push_back(std::move(listener));
  }
  void forget_listeners(const void* /*owner*/) override {}  // their owners end together with this

  rt::Task<Result<std::vector<PeerInfo>>> peers(rt::Cx& cx) override { return shared_.peers(cx); }
  rt::Task<Result<std::vector<PeerInfo>>> select(rt::Cx& cx, std::vector<std::string> tags,
                                                 FindOptions options) override {
    return shared_.select(cx, std::move(tags), std::move(options));
  }
  rt::Task<Result<std::vector<Verdict>>> explain(rt::Cx& cx, std::vector<std::string> tags,
                                                 FindOptions options) override {
    return shared_.explain(cx, std::move(tags), std::move(options));
  }
  module::Ordered<> set_capabilities(std::string json) override {
    return shared_.set_capabilities(std::move(json));
  }
  rt::Task<Result<uint64_t>> watch(rt::Cx& cx) override { return shared_.watch(cx); }
  rt::Task<Result<std::vector<PeerInfo>>> next(rt::Cx& cx, uint64_t watch) override {
    return shared_.next(cx, watch);
  }
  void close(uint64_t watch) override { shared_.close(watch); }
  module::Ordered<uint64_t> watch_connection() override { return shared_.watch_connection(); }
  rt::Task<Result<std::vector<ConnectionEvent>>> next_connection_events(rt::Cx& cx, uint64_t watch) override {
    return shared_.next_connection_events(cx, watch);
  }
  void close_connection_watch(uint64_t watch) override { shared_.close_connection_watch(watch); }
  rt::Task<Result<Bytes>> sign(rt::Cx& cx, std::string purpose, Bytes data) override {
    return shared_.sign(cx, std::move(purpose), std::move(data));
  }
  void set_reach(Reach reach) override { shared_.set_reach(std::move(reach)); }
  void set_extra_addresses(const std::string& source, std::vector<std::string> addresses) override {
    shared_.set_extra_addresses(source, std::move(addresses));
  }
  rt::Task<Result<>> sync(rt::Cx& cx) override { return shared_.sync(cx); }
  rt::Task<Result<>> enter(rt::Cx& cx) override { return shared_.enter(cx); }
  rt::Task<Result<>> push(rt::Cx& cx, std::vector<NodeId> nodes) override {
    return shared_.push(cx, std::move(nodes));
  }
  void request_dial(const NodeId& node) override { shared_.request_dial(node); }
  void recall(OfferKind /*kind*/, const std::string& name) override {
    shared_.recall(OfferKind::in_store, name);
  }

 private:
  static constexpr size_t kWrapperBytes = 16;

  Offer wrap(const Offer& offer) const {
    return {OfferKind::in_store, offer.name, codec::encode(StoreOffer{store_, offer.kind, offer.detail})};
  }

  std::vector<Offer> unwrap(const Peer& of, const auto& offers) const {
    std::vector<Offer> inside;
    if (!crypto::may_use_store(of.membership, store_)) return inside;
    for (const Offer& offer : offers) {
      if (offer.kind == OfferKind::process) inside.push_back(offer);
      if (offer.kind != OfferKind::in_store) continue;
      Result<StoreOffer> inner = codec::decode<StoreOffer>(offer.detail, "offer in a store");
      if (inner && inner->store == store_)
        inside.push_back({inner->kind, offer.name, std::move(inner->detail)});
    }
    return inside;
  }

  Peer narrow(Peer peer) const {
    const std::vector<Offer> inside = unwrap(peer, peer.record.offers);
    peer.record.offers = {inside.begin(), inside.end()};
    return peer;
  }

  // Most stores have no daemons on this node, and then copy nothing.
  void changed(const Change& change) {
    if (!used_ || stopped_) return;
    const NodeId node = change.peer.id();
    std::erase_if(peers_,
                  [&](const auto& one) { return one.first != node && shared_.peer(one.first) == nullptr; });
    const Change inside{peers_[node] = narrow(change.peer), unwrap(change.peer, change.removed),
                        unwrap(change.peer, change.added)};
    for (const auto& listener : listeners_) listener(inside);
  }

  Mesh& shared_;
  const std::string store_;
  mutable std::map<NodeId, Peer> peers_;
  mutable bool used_ = false;
  bool stopped_ = false;
  std::multiset<Offer> offered_;
  std::vector<std::function<void(const Change&)>> listeners_;
};

}  // namespace

std::unique_ptr<Mesh> make_store_mesh(Mesh& shared, std::string store) {
  return std::make_unique<StoreMesh>(shared, std::move(store));
}

std::set<std::string> stores_hosted_by(const Peer& peer) {
  std::set<std::string> stores;
  for (const Offer& offer : peer.record.offers) {
    if (offer.kind != OfferKind::in_store) continue;
    const Result<StoreOffer> inner = codec::decode<StoreOffer>(offer.detail, "offer in a store");
    if (inner && (inner->kind == OfferKind::daemon_kind || inner->kind == OfferKind::actor_kind) &&
        crypto::may_use_store(peer.membership, inner->store))
      stores.insert(inner->store);
  }
  return stores;
}

}  // namespace aspen::mesh
