#include "core/modules/relay/relays.h"

#include "core/module/exchange.h"
#include "core/module/peer_table.h"
#include "core/modules/relay/traversal.h"
#include "core/rt/timeout.h"

namespace aspen::relay {
namespace {

class RelaysDriver final : public Relays, private Directory {
 public:
  RelaysDriver(const module::Context& context, mesh::Mesh& mesh, const Settings& settings)
      : context_(context), mesh_(mesh), settings_(settings) {
    mesh.set_reach({settings.relay, settings.nat});
    mesh.listen([this](const mesh::Change& change) { changed(change.peer); });
  }

  std::vector<net::Subprotocol> subprotocols() override;
  rt::Task<Result<>> start(rt::Cx& /*cx*/) override {
    if (traversal_) traversal_->neighbours().relays_changed();
    co_return Result<>();
  }
  // Forwarding goes on until the endpoint closes: the mesh's farewell may need it.
  rt::Task<Result<>> stop(rt::Cx& /*cx*/) override {
    stopped_ = true;
    co_return Result<>();
  }
  module::Counters status() const override;

  // Joining may need a relay.
  Result<> attach(net::Endpoint* endpoint, const std::string& /*address*/,
                  const std::vector<crypto::TicketPeer>& /*ticket_peers*/) override {
    if (endpoint == nullptr || endpoint->paths() == nullptr) return {};
    Directory& directory = *this;
    traversal_ = std::make_unique<Traversal>(context_.executor, *endpoint, directory, context_.identity.id(),
                                             settings_);
    return {};
  }
  void set_port_mapping(std::string state, std::string address) override {
    port_mapping_ = std::move(state);
    mapped_address_ = std::move(address);
  }
  rt::Task<Result<Ping>> ping(rt::Cx& cx, std::optional<NodeId> peer) override;
  rt::Task<Result<NatStatus>> nat(rt::Cx& cx) override;

 private:
  // Directory.
  const std::set<NodeId>& relays() const override { return relays_; }
  std::vector<NodeId> home_relays(const NodeId& node) const override {
    const mesh::Peer* peer = mesh_.peer(node);
    return peer != nullptr ? peer->record.reach.relays : std::vector<NodeId>();
  }
  std::vector<std::string> addresses(const NodeId& node) const override {
    const mesh::Peer* peer = mesh_.peer(node);
    return peer != nullptr ? peer->record.addresses : std::vector<std::string>();
  }
  void dial(const NodeId& node) override {
    if (!stopped_) (void)context_.peers.dial(node);
  }
  void publish(mesh::Reach reach) override {
    if (!stopped_) mesh_.set_reach(std::move(reach));
  }

  void changed(const mesh::Peer& peer);
  rt::Task<Result<>> survey(rt::Cx& cx);

  const module::Context context_;
  mesh::Mesh& mesh_;
  const Settings settings_;
  std::set<NodeId> relays_;
  std::unique_ptr<Traversal> traversal_;  // null unless the endpoint speaks QUIC
  std::string port_mapping_ = "off";
  std::string mapped_address_;
  bool stopped_ = false;
};

std::vector<net::Subprotocol> RelaysDriver::subprotocols() {
  auto to = [this](void (Traversal::*receive)(net::Connection&, BytesView)) {
    return [this, receive](net::Connection& from, BytesView datagram) {
      if (traversal_) ((*traversal_).*receive)(from, datagram);
    };
  };
  auto answer_ping = [](net::Stream& stream) {
    stream.on_frame([&stream](const Bytes&) {
      (void)stream.send({});
      stream.finish();
    });
  };
  return {{.id = module::kRelay, .on_datagram = to(&Traversal::receive_relay)},
          {.id = module::kNat, .on_stream = answer_ping, .on_datagram = to(&Traversal::receive_nat)}};
}

void RelaysDriver::changed(const mesh::Peer& peer) {
  if (peer.id() == context_.identity.id()) return;
  const bool forwards = peer.live() && peer.record.reach.relay;
  const bool news = forwards ? relays_.insert(peer.id()).second : relays_.erase(peer.id()) > 0;
  if (news && traversal_) traversal_->neighbours().relays_changed();
}

module::Counters RelaysDriver::status() const {
  const Statistics counted = traversal_ ? traversal_->host().statistics : Statistics();
  return {{"known_relays", relays_.size()},
          {"home_relays", traversal_ ? traversal_->neighbours().homes().size() : 0},
          {"relayed_connections", traversal_ ? traversal_->relayed_connections() : 0},
          {"forwarded_packets_total", counted.forwarded_packets},
          {"forwarded_bytes_total", counted.forwarded_bytes},
          {"dropped_packets_total", counted.dropped_packets},
          {"refused_packets_total", counted.refused_packets},
          {"invalid_packets_total", counted.invalid_packets},
          {"fallbacks_total", counted.fallbacks},
          {"punch_attempts_total", counted.punch_attempts},
          {"punch_successes_total", counted.punch_successes}};
}

rt::Task<Result<Ping>> RelaysDriver::ping(rt::Cx& cx, std::optional<NodeId> peer) {
  if (!peer) co_return fail(Code::INVALID_ARGUMENT, "ping needs a node id");
  const NodeId node = *peer;
  if (context_.peers.find(node) == nullptr) ASPEN_CO_CHECK(co_await mesh_.sync(cx));
  Result<net::Connection*> dialed = co_await context_.peers.connect(cx, node);
  if (!dialed && dialed.error().code == Code::CONNECTION_LOST) dialed.error().code = Code::UNAVAILABLE;
  ASPEN_CO_TRY(net::Connection * connection, std::move(dialed));
  const TimeNs sent_at = context_.executor.env().now();
  ASPEN_CO_CHECK(co_await module::exchange(cx, *connection, module::kNat, {}, kPingTime));
  Ping answer{node, context_.executor.env().now() - sent_at};
  connection = context_.peers.find(node);
  if (connection == nullptr) {
    co_return fail(Code::CONNECTION_LOST, "the connection to node {} ended", node.short_string());
  }
  if (node == context_.identity.id()) {
    answer.path = PathKind::local;
  } else if (traversal_ && traversal_->host().relayed(node)) {
    answer.path = PathKind::relayed;
    answer.relays = traversal_->host().paths.route(node)->relays;
  } else {
    answer.address = connection->remote_address();
  }
  co_return answer;
}

// Returns when the members and the home relays have said where they see this node.
rt::Task<Result<>> RelaysDriver::survey(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await mesh_.enter(cx));
  std::vector<crypto::TicketPeer> members = context_.peers.members();
  auto connected = [this](const crypto::TicketPeer& member) {
    return context_.peers.find(member.node) != nullptr;
  };
  for (const crypto::TicketPeer& member : members) {
    if (!connected(member)) dial(member.node);
  }
  Neighbours& neighbours = traversal_->neighbours();
  while (!neighbours.survey() || !neighbours.has_homes() || !std::ranges::all_of(members, connected)) {
    ASPEN_CO_CHECK(co_await cx.sleep(kRetryPeriod / 10));
  }
  co_return Result<>();
}

rt::Task<Result<NatStatus>> RelaysDriver::nat(rt::Cx& cx) {
  NatStatus status{.nat = settings_.nat, .manual = settings_.nat != mesh::NatClass::unknown};
  if (traversal_) {
    // Peers that do not answer in time are left out.
    (void)co_await rt::timeout(cx, kSurveyTime, [this](rt::Cx& task) { return survey(task); });
    ASPEN_CO_CHECK(cx.checkpoint());
    const Neighbours& neighbours = traversal_->neighbours();
    const Host& host = traversal_->host();
    status.nat = neighbours.nat();
    for (const net::Address& local : host.paths.local_addresses())
      status.local_addresses.push_back(local.to_string());
    status.observed_addresses = neighbours.observed_addresses();
    status.relays = neighbours.homes();
    status.relayed_connections = traversal_->relayed_connections();
    status.fallbacks = host.statistics.fallbacks;
    status.punch_attempts = host.statistics.punch_attempts;
    status.punch_successes = host.statistics.punch_successes;
    status.forwarded_bytes = host.statistics.forwarded_bytes;
    status.dropped_packets = host.statistics.dropped_packets;
  }
  status.port_mapping = port_mapping_;
  status.mapped_address = mapped_address_;
  co_return status;
}

}  // namespace

Result<std::unique_ptr<Relays>> Relays::make(const module::Context& context, mesh::Mesh& mesh,
                                             const module::NetworkOptions& options) {
  ASPEN_TRY(const Settings settings, Settings::from(options));
  return std::make_unique<RelaysDriver>(context, mesh, settings);
}

}  // namespace aspen::relay
