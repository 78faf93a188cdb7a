#include "core/lab/crowd/crowd.h"

namespace aspen::lab {
namespace {

constexpr std::array kCrowdOffers{mesh::OfferKind::service, mesh::OfferKind::subscription};
constexpr DurationNs kCalmTime = 5 * kSecond;
constexpr DurationNs kCalmCostMax = 2 * kMillisecond;  // of a node in a second

rt::Task<Result<>> serve_in_crowd(rt::Cx& cx, Crowd::Node& node) {
  ASPEN_CO_CHECK(co_await node.mesh->start(cx));
  for (const mesh::OfferKind kind : kCrowdOffers) {
    ASPEN_CO_CHECK(node.mesh->offer({kind, "work"}));
    ASPEN_CO_CHECK(co_await node.mesh->sync(cx));
  }
  co_return Result<>();
}

rt::Task<Result<>> visit_crowd(rt::Cx& cx, Crowd::Node& node) {
  ASPEN_CO_CHECK(co_await node.mesh->start(cx));
  ASPEN_CO_CHECK(co_await node.mesh->stop(cx));
  node.endpoint->close(Code::SHUTDOWN, "the node is closing", nullptr);
  co_return Result<>();
}

}  // namespace

Crowd::Node::Node(World& world, size_t number, const crypto::Seed& seed, std::string address)
    : address(std::move(address)),
      host(world.events(), world.random("host", number), fmt::format("n{}", number)),
      key(crypto::KeyPair::from_seed(seed)) {}

Crowd::Crowd(World& world, size_t cores) : world_(world), processor_(world.events(), cores) {
  world.network().trace = nullptr;
  for (size_t i = 0; i < kMembers; ++i) {
    running_.push_back(&make_node());
    members_.push_back({running_[i]->key.id(), running_[i]->address});
  }
  for (Node* member : running_) start(*member, serve_in_crowd);
}

Crowd::~Crowd() {
  for (Node& node : all_) node.host.kill();
  world_.events().clear();
  for (Node& node : all_) {
    bool closed = false;
    node.background.cancel({rt::CancelKind::shutdown});
    node.background.close([&closed] { closed = true; });
    node.host.finish([&closed] { return closed; });
  }
}

// With the key and the address of `earlier`, if that is given.
Crowd::Node& Crowd::make_node(const Node* earlier) {
  const size_t number = all_.size();
  Node& node = earlier != nullptr
                   ? all_.emplace_back(world_, number, earlier->key.seed(), earlier->address)
                   : all_.emplace_back(world_, number, crypto::KeyPair::generate().seed(),
                                       fmt::format("10.0.{}.{}:1", number / 250, (number % 250) + 1));
  node.host.share(processor_);
  module::Identity& identity = node.identity;
  identity.network = root_.id();
  identity.chain = {
      crypto::issue(root_.id(), {}, root_, {.subject = identity.id(), .roles = crypto::kRolesAll}).value()};
  identity.membership = crypto::verify_chain(root_.id(), identity.chain, identity.id(), 0).value();
  identity.session = world_.random("session", number).next();
  return node;
}

void Crowd::start(Node& node, Life life) {
  rt::Executor& executor = node.host.executor();
  const bool is_member = std::ranges::count(members_, node.key.id(), &crypto::TicketPeer::node) > 0;
  node.peers = std::make_unique<module::PeerTable>(executor, node.identity, [this] { return members_; });
  const module::Context context{executor, node.background, node.identity, *node.peers, nullptr};
  node.mesh = mesh::Mesh::make(context, {.enter_at_start = true, .is_member = is_member}).value();
  node.mesh->listen([this](const mesh::Change& change) {
    if (change.peer.state == mesh::State::failed && !dead_sessions_.contains(change.peer.record.session))
      wrongly_failed_.insert(change.peer.id());
  });
  open_endpoint(node);
  node.host.deliver([&node, life = std::move(life)] {
    node.background.spawn("life", [&node, life](rt::Cx& cx) { return life(cx, node); });
  });
}

void Crowd::open_endpoint(Node& node) {
  net::EndpointOptions options{.key = &node.key, .network = root_.id(), .membership = node.identity.chain};
  options.idle_timeout = limits::kSilenceTimeout;
  options.unreachable_after = limits::kUnreachableAfter;
  options.keep_alive = limits::kPingPeriod;
  mesh::Mesh* module = node.mesh.get();
  options.subprotocols = module->subprotocols();
  options.on_reachable = options.on_connected = std::bind_front(&mesh::Mesh::on_connected, module);
  options.on_unreachable = options.on_disconnected = std::bind_front(&mesh::Mesh::on_disconnected, module);
  options.on_liveness = std::bind_front(&mesh::Mesh::on_liveness, module);
  node.endpoint = world_.network().open(node.host, node.address, std::move(options)).value();
  node.peers->attach(node.endpoint.get(), node.address, {});
}

void Crowd::add(size_t count) {
  for (; count > 0; --count) start(*running_.emplace_back(&make_node()), serve_in_crowd);
}

void Crowd::visit() {
  start(make_node(), visit_crowd);
}

void Crowd::kill(size_t place) {
  running_[place]->host.kill();
  dead_sessions_.insert(running_[place]->identity.session);
  running_.erase(running_.begin() + static_cast<ptrdiff_t>(place));
}

void Crowd::restart(size_t place) {
  Node& next = make_node(running_[place]);
  kill(place);
  running_.insert(running_.begin() + static_cast<ptrdiff_t>(place), &next);
  start(next, serve_in_crowd);
}

void Crowd::hog(size_t count, DurationNs time) {
  for (; count > 0; --count) spin(world_.now() + time);
}

void Crowd::spin(TimeNs until) {
  if (world_.now() < until)
    processor_.run([this] { processor_.charge(Processor::kTimeSlice); }, [this, until] { spin(until); });
}

std::string Crowd::difference() const {
  std::vector<const mesh::Peer*> truth;
  for (const Node* node : running_) {
    truth.push_back(node->mesh->peer(node->key.id()));
    if (!truth.back()->record.offers.contains({kCrowdOffers.back(), "work"}))
      return node->host.name() + " has not joined";
  }
  std::ranges::sort(truth, {}, &mesh::Peer::id);
  const auto summary = [](const mesh::Peer* peer) {
    return std::tuple(peer->id(), peer->record.version, peer->state);
  };
  for (const Node* node : running_) {
    std::vector<const mesh::Peer*> live = node->mesh->catalog();
    std::erase_if(live, std::not_fn(&mesh::Peer::live));
    if (live.size() != truth.size())
      return fmt::format("{} has {} nodes as live, of {}", node->host.name(), live.size(), truth.size());
    if (!std::ranges::equal(live, truth, {}, summary, summary))
      return node->host.name() + " has a suspect or an old record";
  }
  return {};
}

DurationNs Crowd::recover(std::string_view event, DurationNs limit) {
  const TimeNs began = world_.now();
  std::string fault;
  for (TimeNs right_at = kNever; !world_.violation() && world_.now() - began <= limit;) {
    if (fault = difference(); !fault.empty()) {
      right_at = kNever;
      world_.run_for(100 * kMillisecond);
      continue;
    }
    right_at = std::min(right_at, world_.now());
    const DurationNs used = processor_.used();
    world_.run_for(kCalmTime);
    const DurationNs cost = (processor_.used() - used) / std::ssize(running_) / (kCalmTime / kSecond);
    fault =
        cost > kCalmCostMax ? fmt::format("a node uses {} us a second", cost / kMicrosecond) : difference();
    if (fault.empty()) return right_at - began;
  }
  world_.violate("the mesh recovers", fmt::format("{} s after {}, {}", limit / kSecond, event, fault));
  return limit;
}

}  // namespace aspen::lab
