// Runs Gossip on the node's clock and connections.
#include "core/modules/mesh/mesh.h"

#include "core/base/mutant.h"
#include "core/crypto/statement.h"
#include "core/crypto/tag_rules.h"
#include "core/kv/limits.h"
#include "core/module/access.h"
#include "core/modules/mesh/capabilities.h"
#include "core/modules/mesh/connection_watches.h"
#include "core/modules/mesh/finder.h"
#include "core/modules/mesh/gossip.h"
#include "core/modules/mesh/links.h"
#include "core/modules/mesh/record.h"
#include "core/modules/mesh/unreached.h"
#include "core/modules/mesh/unused_connections.h"
#include "core/modules/mesh/watches.h"
#include "core/net/liveness.h"
#include "core/rt/timeout.h"
namespace aspen::mesh {
namespace {

class MeshDriver final : public Mesh {
 public:
  MeshDriver(const module::Context& context, Peer self, bool enter_at_start, bool is_member)
      : context_(context),
        enter_at_start_(enter_at_start),
        is_member_(is_member),
        catalog_(context.identity.key, context.identity.network, std::move(self),
                 {[this](const Change& change, bool visible) { changed(change, visible); },
                  [this](const NodeId& node) {
                    context_.peers.set_addresses(node, {});
                    undialable_.erase(node);
                  }}),
        links_(context.peers, gossip_,
               [this](const NodeId& node, bool was_connected) {
                 gossip_.lost(node, was_connected);
                 progress_.notify_all();
               }),
        tick_(context.executor, [this] { tick(); }),
        spread_(context.executor, [this] {
          gossip().spread();
          flush();
        }) {}

  std::vector<net::Subprotocol> subprotocols() override {
    return {{.id = module::kMesh,
             .version_max = kVersion,
             .required_roles = crypto::kRoleClient,
             .on_stream = [this](net::Stream& stream) { accept(stream); }}};
  }
  rt::Task<Result<>> start(rt::Cx& cx) override;
  rt::Task<Result<>> stop(rt::Cx& cx) override;
  module::Counters status() const override;
  void on_connected(net::Connection& connection) override {
    undialable_.erase(connection.peer());
    links_.dial_ended(connection.peer());
    connection_watches_.on_connected();
    if (!running()) return;
    gossip().connected(connection.peer());
    flush();
  }
  void on_disconnected(net::Connection& connection, const Error& why) override {
    links_.dial_ended(connection.peer());
    connection_watches_.on_disconnected(connection.peer(), why);
    if (phase_ != Phase::inside) return;
    unreached_.on_disconnected(connection.peer(), why, context_.executor.now());
    if (connection.connected()) gossip_.lost(connection.peer(), why.code == Code::CONNECTION_LOST);
  }
  void on_liveness(net::Connection& connection) override {
    connection_watches_.on_liveness(connection);
    const net::LivenessDetector* detector = connection.detector();
    if (phase_ != Phase::inside || detector == nullptr || !detector->was_refused()) return;
    gossip().refused(connection.peer());
    flush();
  }
  void on_new_ticket() override {
    if (ASPEN_MUTANT("mesh-keeps-old-ticket")) return;
    catalog_.set_chain(context_.identity.chain, context_.identity.membership);
    flush();
  }
  rt::Task<std::vector<module::Diagnosis>> find_problems(rt::Cx& cx, DurationNs patience) override {
    std::vector<module::Diagnosis> found;
    if (patience > 0 && co_await rt::timeout(cx, patience, [this](rt::Cx& task) { return sync(task); }))
      found.push_back(unreached_.diagnose());
    co_return found;
  }

  rt::Task<Result<std::vector<PeerInfo>>> peers(rt::Cx& cx) override {
    whole_wanted_ = true;
    return finder_.peers(cx);
  }
  rt::Task<Result<std::vector<PeerInfo>>> select(rt::Cx& cx, std::vector<std::string> tags,
                                                 FindOptions options) override {
    return finder_.select(cx, std::move(tags), std::move(options));
  }
  rt::Task<Result<std::vector<Verdict>>> explain(rt::Cx& cx, std::vector<std::string> tags,
                                                 FindOptions options) override {
    whole_wanted_ |= !options.cached;
    return finder_.explain(cx, std::move(tags), std::move(options));
  }
  module::Ordered<> set_capabilities(std::string json) override;
  rt::Task<Result<Bytes>> sign(rt::Cx& /*cx*/, std::string purpose, Bytes data) override {
    ASPEN_CO_CHECK(module::check_name("purpose", purpose));
    if (data.size() > limits::kValueBytesMax) {
      co_return fail(Code::LIMIT_EXCEEDED, "the data is {} bytes; at most {}: sign its digest instead",
                     data.size(), limits::kValueBytesMax);
    }
    const crypto::Signature signature =
        context_.identity.key.sign(hash_view(crypto::statement_hash(purpose, data)));
    co_return Bytes(as_bytes(signature.data(), signature.size()));
  }
  rt::Task<Result<uint64_t>> watch(rt::Cx& cx) override {
    ASPEN_CO_CHECK(co_await sync(cx));
    co_return watches_.open();
  }
  rt::Task<Result<std::vector<PeerInfo>>> next(rt::Cx& cx, uint64_t watch) override {
    return watches_.next(cx, watch);
  }
  void close(uint64_t watch) override { watches_.close(watch); }
  module::Ordered<uint64_t> watch_connection() override {
    return module::ready<uint64_t>(connection_watches_.open());
  }
  rt::Task<Result<std::vector<ConnectionEvent>>> next_connection_events(rt::Cx& cx, uint64_t watch) override {
    return connection_watches_.next(cx, watch);
  }
  void close_connection_watch(uint64_t watch) override { connection_watches_.close(watch); }

  Result<> offer(Offer offer) override {
    ASPEN_CHECK(catalog_.offer(offer));
    if (phase_ == Phase::outside) request_round();
    flush();
    return {};
  }
  void withdraw(const Offer& offer) override {
    catalog_.withdraw(offer);
    flush();
  }
  void set_reach(Reach reach) override {
    if (catalog_.set_reach(std::move(reach))) flush();
  }
  void set_extra_addresses(const std::string& source, std::vector<std::string> addresses) override {
    if (catalog_.set_addresses(std::move(addresses), source)) flush();
  }
  rt::Task<Result<>> sync(rt::Cx& cx) override;
  rt::Task<Result<>> enter(rt::Cx& cx) override {
    if (rounds_finished_ > 0 && supported_) co_return Result<>();
    co_return co_await sync(cx);
  }
  rt::Task<Result<>> push(rt::Cx& cx, std::vector<NodeId> nodes) override {
    return push_within(cx, std::move(nodes), kExchangeTime);
  }
  void request_dial(const NodeId& node) override {
    gossip().request_dial(node);
    flush();
  }
  void recall(OfferKind kind, const std::string& name) override {
    if (const std::optional<NodeId> node = gossip().recall(kind, name)) links_.forgive(*node);
    flush();
  }

  const Peer* peer(const NodeId& node) const override { return catalog_.find(node); }
  std::vector<const Peer*> catalog() const override { return catalog_.all(); }
  std::vector<const Peer*> providers(OfferKind kind, const std::string& name) const override {
    return catalog_.providers(kind, name);
  }
  void listen(std::function<void(const Change&)> listener, const void* owner) override {
    listeners_.emplace_back(owner, std::move(listener));
  }
  void forget_listeners(const void* owner) override {
    std::erase_if(listeners_, [owner](const auto& one) { return one.first == owner; });
  }

 private:
  enum class Phase : uint8_t { outside, inside, leaving, stopped };

  Gossip& gossip() {
    gossip_.watched = !watches_.empty();
    gossip_.set_time(context_.executor.now(), context_.executor.env().wall_now(),
                     context_.executor.lateness());
    return gossip_;
  }
  bool running() const { return phase_ == Phase::inside || phase_ == Phase::leaving; }
  void accept(net::Stream& stream);
  void changed(const Change& change, bool visible);
  void apply_capabilities();
  void tick();
  void work();
  void flush();
  std::vector<NodeId> refresh_members();
  void request_round();
  rt::Task<Result<>> run_rounds(rt::Cx& cx);
  rt::Task<Result<bool>> exchange(rt::Cx& cx, std::vector<NodeId> nodes, bool whole);
  rt::Task<Result<>> push_within(rt::Cx& cx, std::vector<NodeId> nodes, DurationNs time);

  const module::Context context_;
  const bool enter_at_start_;
  const bool is_member_;
  Phase phase_ = Phase::outside;
  Catalog catalog_;
  Gossip gossip_{catalog_, is_member_, [this](const NodeId& node) { return links_.describe(node); }};
  Links links_;
  UnusedConnections unused_{context_.peers};
  Unreached unreached_{*this, context_.peers};
  Watches watches_;
  ConnectionWatches connection_watches_{context_};
  Finder finder_{*this, context_.peers};
  std::optional<Capabilities> wanted_;  // while they wait for the rate limit
  TimeNs capabilities_paid_at_ = 0;
  uint64_t capabilities_applied_ = 0;
  rt::Timer capability_timer_{context_.executor, [this] { apply_capabilities(); }};
  uint64_t messages_refused_ = 0;
  std::vector<std::pair<const void*, std::function<void(const Change&)>>> listeners_;
  rt::Timer tick_;
  rt::Timer spread_;
  TimeNs spread_due_ = 0;
  rt::Timer work_{context_.executor, [this] { work(); }};
  rt::Notify progress_;  // after every input of gossip_
  rt::Notify round_finished_;
  uint64_t rounds_wanted_ = 0;
  uint64_t rounds_started_ = 0;
  uint64_t rounds_finished_ = 0;
  bool answered_once_ = false;
  DurationNs first_patience_ =
      0;  // until then; asking an overloaded member again would only add to its queue
  bool whole_wanted_ = is_member_;  // in the next round; a member is asked for the whole catalog by others
  std::set<NodeId> undialable_;     // nodes that had their kDialGrace, and have not been connected since
  Result<> supported_;              // whether the last round met a member that runs the mesh
};

rt::Task<Result<>> MeshDriver::start(rt::Cx& cx) {
  if (const std::string& address = context_.peers.own_address(); !address.empty()) gossip_.advertise(address);
  // A member opens without waiting for others.
  if (is_member_) {
    request_round();
  } else if (enter_at_start_) {
    co_return co_await sync(cx);
  }
  co_return Result<>();
}

rt::Task<Result<>> MeshDriver::stop(rt::Cx& cx) {
  connection_watches_.close_all();
  Result<> departed;
  if (std::exchange(phase_, Phase::leaving) == Phase::inside) {
    catalog_.leave();
    std::vector<NodeId> connected;
    for (const Peer* other : catalog_.all()) {
      if (context_.peers.find(other->id()) != nullptr) connected.push_back(other->id());
    }
    departed = co_await push_within(cx, std::move(connected), kDepartureTime);
  }
  phase_ = Phase::stopped;
  tick_.disarm();
  spread_.disarm();
  work_.disarm();
  capability_timer_.disarm();
  co_return departed;
}

module::Counters MeshDriver::status() const {
  module::Counters counters{{"alive", 0},
                            {"suspect", 0},
                            {"failed", 0},
                            {"left", 0},
                            {"slowdown", gossip_.health().factor()},
                            {"dials", links_.dials()},
                            {"records_refused", gossip_.records_refused() + messages_refused_},
                            {"records_replayed", catalog_.records_replayed()}};
  for (const Peer* one : catalog_.all()) ++counters[to_string(one->state)];
  return counters;
}

void MeshDriver::accept(net::Stream& stream) {
  stream.make_patient();
  stream.background = true;
  stream.on_frame([this, &stream](const Bytes& bytes) {
    if (!running()) return;
    Result<Frame> frame = codec::decode<Frame>(bytes, "mesh message");
    if (!frame) {
      ++messages_refused_;  // such as one with an oversized record
      return stream.reset(Code::PROTOCOL, frame.error().message);
    }
    gossip().receive(stream.connection().peer(), stream.connection().remote_address(), *std::move(frame));
    flush();
    progress_.notify_all();
  });
}

void MeshDriver::changed(const Change& change, bool visible) {
  if (visible) finder_.changed(change.peer);
  if (phase_ >= Phase::leaving) return;  // the other modules have stopped
  if (visible) {
    log(LogLevel::debug, "mesh: node {} is {}", change.peer.id().short_string(),
        to_string(change.peer.state));
    context_.peers.set_addresses(change.peer.id(), change.peer.record.addresses);
    if (change.peer.state == State::alive) links_.forgive(change.peer.id());
    watches_.changed(change.peer);
  }
  for (const auto& [owner, listener] : listeners_) listener(change);
}

std::vector<NodeId> MeshDriver::refresh_members() {
  std::vector<NodeId> members;
  for (const crypto::TicketPeer& member : context_.peers.members()) members.push_back(member.node);
  gossip_.set_members(members);
  return members;
}

void MeshDriver::tick() {
  tick_.arm(next_multiple(context_.executor.now(), kTickPeriod));
  const std::vector<NodeId> members = refresh_members();
  links_.tick(context_.executor.now());
  if (!is_member_) unused_.close(context_.executor.now(), members);
  gossip().tick();
  // Under overload, naming slow peers would change every record.
  if (phase_ == Phase::inside && !gossip_.health().strained()) {
    const size_t turn = catalog_.live_count() / kSmallMeshMax * context_.identity.id().key[3];
    unreached_.tick(context_.executor.now(), static_cast<int64_t>(turn) * 20 * kMillisecond);
  }
  flush();
  progress_.notify_all();
}

void MeshDriver::work() {
  gossip().work();
  flush();
  progress_.notify_all();
}

void MeshDriver::flush() {
  if (!running()) return;
  for (Gossip::Send& send : gossip_.take_sends()) links_.send(send.to, std::move(send.frame));
  if (catalog_.has_news()) {
    spread_due_ = std::min(spread_.armed() ? spread_due_ : kNever, gossip().spread_at());
    spread_.arm(spread_due_);
  }
  if (gossip_.has_work() && !work_.armed()) work_.arm(context_.executor.now());
}

void MeshDriver::request_round() {
  if (phase_ == Phase::outside) {
    phase_ = Phase::inside;
    links_.tick(context_.executor.now());
    tick_.arm(next_multiple(context_.executor.now(), kTickPeriod));
  }
  const bool idle = rounds_wanted_ == rounds_finished_;
  rounds_wanted_ = rounds_started_ + 1;
  if (idle) context_.background.spawn("mesh sync", [this](rt::Cx& cx) { return run_rounds(cx); });
}

rt::Task<Result<>> MeshDriver::sync(rt::Cx& cx) {
  if (phase_ >= Phase::leaving) co_return fail(Code::SHUTDOWN, "the node is closing");
  request_round();
  for (const uint64_t round = rounds_wanted_; rounds_finished_ < round;) {
    if (auto woken = co_await round_finished_.wait(cx); !woken) {
      co_return std::unexpected(
          Error(woken.error().code, Applied::NO,
                woken.error().message + " while exchanging peer records with the members"));
    }
  }
  co_return supported_;
}

rt::Task<Result<>> MeshDriver::run_rounds(rt::Cx& cx) {
  while (rounds_started_ < rounds_wanted_) {
    ++rounds_started_;
    const TimeNs started = cx.now();
    const std::vector<NodeId> members = refresh_members();
    const bool whole = std::exchange(whole_wanted_, false);
    ASPEN_CO_TRY(bool answered, co_await exchange(cx, members, whole));
    // A crowd that overloads the members would overload their substitutes too, so a late node insists first.
    const auto crowd = static_cast<int64_t>(catalog_.live_count() / kSmallMeshMax);
    while (!answered && !is_member_ && cx.now() - started < 4 * crowd * context_.executor.lateness() &&
           std::ranges::any_of(members, std::bind_front(&Catalog::is_live, &catalog_))) {
      ASPEN_CO_CHECK(co_await cx.sleep(gossip_.health().stretch(kTickPeriod)));
      ASPEN_CO_TRY(answered, co_await exchange(cx, members, whole));
    }
    if (!answered && !is_member_) {
      // Every node picks the same ones, so two nodes that sync still meet.
      std::vector<NodeId> others;
      for (const Peer* other : catalog_.all()) {
        const bool usable = other->state == State::alive && other != &catalog_.self();
        if (usable && others.size() < kFallbackPeers && std::ranges::count(members, other->id()) == 0) {
          others.push_back(other->id());
        }
      }
      ASPEN_CO_TRY(answered, co_await exchange(cx, std::move(others), whole));
    }
    whole_wanted_ |= whole && !answered;
    supported_ = {};
    for (const NodeId& member : members) {
      const net::Connection* connection = context_.peers.find(member);
      if (answered || is_member_ || connection == nullptr || connection->version(module::kMesh)) continue;
      supported_ = fail(Code::UNSUPPORTED, "member {} runs a release without the mesh; upgrade it",
                        member.short_string());
    }
    // Until its first answer a storeless node knows no subscriber, and would discard what it publishes.
    answered_once_ |= answered || members.empty();  // or it is the first node of a mesh without members
    if (!is_member_ && !answered_once_ && supported_) {
      ASPEN_CO_CHECK(co_await cx.sleep(gossip_.health().stretch(kTickPeriod)));
      first_patience_ = std::min(2 * (cx.now() - started), LocalHealth::kFactorMax * kExchangeTime);
      rounds_wanted_ = rounds_started_ + 1;
      continue;
    }
    first_patience_ = 0;
    rounds_finished_ = rounds_started_;
    round_finished_.notify_all();
  }
  co_return Result<>();
}

// True when at least one of `nodes` answered.
rt::Task<Result<bool>> MeshDriver::exchange(rt::Cx& cx, std::vector<NodeId> nodes, bool whole) {
  const TimeNs started = cx.now();
  for (const NodeId& node : nodes) gossip().sync(node, whole);
  flush();
  for (bool probed = false;;) {
    const bool answered = std::ranges::any_of(
        nodes, [this](const NodeId& node) { return gossip_.exchange(node) == Gossip::Exchange::done; });
    const bool waiting = std::ranges::any_of(nodes, [&](const NodeId& node) {
      if (gossip_.exchange(node) != Gossip::Exchange::pending) return false;
      const bool connected = context_.peers.find(node) != nullptr;
      const DurationNs waited = cx.now() - started;
      // A node that was given up on and is connected again has probably returned.
      if (catalog_.status(node).state != State::alive) return connected && waited < kDialGrace;
      if (connected && answered && context_.peers.is_silent(node)) return waited < kDialGrace;
      if (connected && !answered)
        return waited < std::max(first_patience_, gossip_.health().stretch(kExchangeTime));
      if (connected || !(answered || is_member_)) return waited < kExchangeTime;
      if (!answered) return waited < kDialGrace;
      if (catalog_.find(node) == nullptr) return false;
      if (waited >= kDialGrace) undialable_.insert(node);
      return !undialable_.contains(node);
    });
    if (!waiting) co_return answered;
    if (cx.now() - started >= gossip_.health().stretch(kTickPeriod) / 2 && !std::exchange(probed, true)) {
      for (const NodeId& node : nodes) {
        const net::Connection* connection = context_.peers.find(node);
        if (connection != nullptr && gossip_.exchange(node) == Gossip::Exchange::pending) connection->probe();
      }
    }
    ASPEN_CO_CHECK(co_await progress_.wait(cx));
  }
}

rt::Task<Result<>> MeshDriver::push_within(rt::Cx& cx, std::vector<NodeId> nodes, DurationNs time) {
  const uint64_t version = catalog_.self().record.version;
  for (const TimeNs end = cx.after(time); running() && cx.now() < end;) {
    std::erase_if(
        nodes, [&](const NodeId& node) { return gossip().push(node, version) || !catalog_.is_alive(node); });
    flush();
    if (nodes.empty()) break;
    ASPEN_CO_CHECK(co_await progress_.wait(cx));
  }
  co_return Result<>();
}

module::Ordered<> MeshDriver::set_capabilities(std::string json) {
  Result<Capabilities> merged =
      merge_capabilities(wanted_.value_or(catalog_.self().record.capabilities), json);
  if (!merged) return module::ready<void>(forward_error(std::move(merged)));
  wanted_ = *std::move(merged);
  const uint64_t before = capabilities_applied_;
  apply_capabilities();
  return [this, before](rt::Cx& cx) -> rt::Task<Result<>> {
    Result<> done;
    while (done && capabilities_applied_ == before) done = co_await progress_.wait(cx);
    if (done) done = co_await sync(cx);
    if (!done) done.error().applied = Applied::MAYBE;
    co_return done;
  };
}

// The generic cell rate algorithm. Changes that wait for it become one.
void MeshDriver::apply_capabilities() {
  const TimeNs now = context_.executor.now();
  const TimeNs allowed_at =
      capabilities_paid_at_ - static_cast<DurationNs>(kCapabilityBurst - 1) * kCapabilityPeriod;
  if (now < allowed_at && wanted_ != catalog_.self().record.capabilities)
    return capability_timer_.arm(allowed_at);
  capability_timer_.disarm();
  if (catalog_.set_capabilities(*std::exchange(wanted_, {})))
    capabilities_paid_at_ = std::max(capabilities_paid_at_, now) + kCapabilityPeriod;
  ++capabilities_applied_;
  flush();
  progress_.notify_all();
}

}  // namespace

Result<std::unique_ptr<Mesh>> Mesh::make(const module::Context& context, const Options& options) {
  const module::Identity& identity = context.identity;
  // Starting at the wall clock makes a restarted node's versions higher than those of its last run.
  Record record{.node = identity.id(),
                .version = static_cast<uint64_t>(std::max<WallNs>(context.executor.env().wall_now(), 1)),
                .session = identity.session,
                .chain = identity.chain,
                .tags = {options.tags.begin(), options.tags.end()}};
  if (identity.process.pid != 0)
    record.offers.insert({OfferKind::process, "", codec::encode(ProcessDetail{identity.process})});
  record.tags.merge(crypto::required_tags(identity.membership.tags));
  ASPEN_CHECK(check_tags(record.tags));
  ASPEN_CHECK(crypto::check_claim(identity.membership.tags, record.tags));
  for (const std::string& change : options.capabilities) {
    ASPEN_TRY(record.capabilities, merge_capabilities(std::move(record.capabilities), change));
  }
  return std::make_unique<MeshDriver>(context, Peer{std::move(record), identity.membership},
                                      options.enter_at_start, options.is_member);
}

}  // namespace aspen::mesh
