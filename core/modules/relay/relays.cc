#include "core/modules/relay/relays.h"

#include <fmt/ranges.h>

#include "core/base/defaults_gen.h"
#include "core/module/exchange.h"
#include "core/module/peer_table.h"
#include "core/modules/relay/classify.h"
#include "core/modules/relay/gateway_list.h"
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
  rt::Task<std::vector<module::Diagnosis>> find_problems(rt::Cx& cx, DurationNs patience) override;

  // Joining may need a relay.
  Result<> attach(net::Endpoint* endpoint, const std::string& address,
                  const std::vector<crypto::TicketPeer>& ticket_peers) override {
    if (!settings_.listen_tcp.empty()) ASPEN_CHECK(listen(endpoint, address));
    if (settings_.relay && !settings_.accepts_relay(context_.identity.membership))
      return fail(Code::PERMISSION_DENIED, "`relay` needs a ticket without a scope or a list of permissions");
    gateways_.read_ticket(ticket_peers);
    if (endpoint == nullptr || endpoint->paths() == nullptr) return {};
    Directory& directory = *this;
    traversal_ = std::make_unique<Traversal>(context_.executor, *endpoint, directory, context_.identity.id(),
                                             settings_);
    return {};
  }
  rt::Task<Result<>> fetch_addresses(rt::Cx& cx) override;
  void add_addresses(std::vector<crypto::TicketPeer>& members) const override {
    std::vector<GatewayUrl> all = live_gateways();
    all.insert(all.end(), fetched_.begin(), fetched_.end());
    add_urls(members, all);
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
  std::vector<NodeId> members() const override {
    std::vector<NodeId> nodes;
    for (const crypto::TicketPeer& member : context_.peers.all_members()) nodes.push_back(member.node);
    return nodes;
  }
  bool is_live(const NodeId& node) const override {
    const mesh::Peer* peer = mesh_.peer(node);
    return peer != nullptr && peer->live();
  }
  void dial(const NodeId& node) override {
    if (!stopped_) (void)context_.peers.dial(node);
  }
  void publish(mesh::Reach reach) override {
    if (!stopped_) mesh_.set_reach(std::move(reach));
  }
  std::vector<GatewayUrl> gateways() const override {
    std::vector<GatewayUrl> all = gateways_.all();
    all.insert(all.begin(), fetched_.begin(), fetched_.end());
    return all;
  }
  void tunnel_opened() override;

  net::Tunnels* tunnels() const { return traversal_ ? traversal_->host().paths.tunnels() : nullptr; }
  Result<> listen(net::Endpoint* endpoint, const std::string& address);
  std::vector<GatewayUrl> live_gateways() const;
  rt::Task<Result<>> follow_urls(rt::Cx& cx);
  std::string describe_path(const NodeId& node) const;
  void changed(const mesh::Peer& peer);
  rt::Task<Result<>> survey(rt::Cx& cx);

  const module::Context context_;
  mesh::Mesh& mesh_;
  Settings settings_;
  GatewayList gateways_;
  std::vector<GatewayUrl> fetched_;  // from a member
  uint64_t urls_learned_ = 0;
  bool follows_urls_ = false;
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
  auto answer_ping = [this](net::Stream& stream) {
    stream.on_frame([this, &stream](const Bytes&) {
      const GatewayUrls urls{live_gateways()};
      (void)stream.send(urls.gateways.empty() ? Bytes() : codec::encode(urls));
      stream.finish();
    });
  };
  return {{.id = module::kRelay, .on_datagram = to(&Traversal::receive_relay)},
          {.id = module::kNat,
           .version_max = kMembersForwardVersion,
           .on_stream = answer_ping,
           .on_datagram = to(&Traversal::receive_nat)}};
}

Result<> RelaysDriver::listen(net::Endpoint* endpoint, const std::string& address) {
  if (endpoint == nullptr)
    return fail(Code::INVALID_ARGUMENT, "an embedded node has no network; leave out `listen_tcp`");
  if (!may_relay(context_.identity.membership))
    return fail(Code::PERMISSION_DENIED,
                "`listen_tcp` needs a ticket without a scope or a list of permissions");
  if (endpoint->paths() == nullptr || endpoint->paths()->tunnels() == nullptr) return {};  // it is simulated
  ASPEN_TRY(const net::Address bound,
            endpoint->paths()->tunnels()->listen(settings_.listen_tcp, context_.identity.id()));
  if (settings_.url.empty()) {
    ASPEN_TRY(settings_.url, default_url(bound, address));
  }
  mesh_.set_extra_addresses("tcp", {settings_.url});
  return {};
}

void RelaysDriver::tunnel_opened() {
  if (stopped_) return;
  if (!std::exchange(follows_urls_, true))
    context_.background.spawn("gateways", [this](rt::Cx& cx) { return follow_urls(cx); });
  // No member observes an address in a tunnel, and a record needs one. Nodes nearby can even use these.
  if (!context_.peers.own_address().empty()) return;
  constexpr size_t kOfferedMax = 2;
  std::vector<std::string> addresses;
  const std::vector<net::Address> local = traversal_->host().paths.local_addresses();
  for (const net::Address& address : local) {
    if (is_external(address) && addresses.size() < kOfferedMax) addresses.push_back(address.to_string());
  }
  if (addresses.empty() && !local.empty()) addresses.push_back(local.front().to_string());
  mesh_.set_extra_addresses("interfaces", std::move(addresses));
}

std::vector<GatewayUrl> RelaysDriver::live_gateways() const {
  std::vector<GatewayUrl> all = gateways_.live();
  if (!settings_.url.empty()) all.insert(all.begin(), {context_.identity.id(), settings_.url});
  all.resize(std::min(all.size(), kGatewaysMax));
  return all;
}

// Asks the member that was heard last. Without an answer, a new ticket gets the URLs that this node knows.
rt::Task<Result<>> RelaysDriver::fetch_addresses(rt::Cx& cx) {
  if (tunnels() == nullptr) co_return Result<>();
  std::vector<net::Connection*> members = context_.peers.connections();
  std::erase_if(members, [](const net::Connection* one) { return !one->membership().is_member(); });
  const auto heard_at = [this](const net::Connection* one) {
    return traversal_->host().paths.heard_at(one->peer());
  };
  Result<Bytes> answer;
  if (!members.empty())
    answer = co_await module::exchange(cx, *std::ranges::max(members, {}, heard_at), module::kNat, {},
                                       kSurveyTime);
  const Result<GatewayUrls> urls = codec::decode<GatewayUrls>(answer.value_or(""), "gateways");
  if (urls || fetched_.empty()) fetched_ = urls ? urls->gateways : gateways_.all();
  co_return cx.checkpoint();
}

// A client outside the mesh gets no peer records, and its gateway may be replaced.
rt::Task<Result<>> RelaysDriver::follow_urls(rt::Cx& cx) {
  while (co_await cx.sleep(kUrlsPeriod) && !stopped_) {
    if (relays_.empty() && traversal_->gateways().in_use()) ASPEN_CO_CHECK(co_await fetch_addresses(cx));
  }
  co_return Result<>();
}

void RelaysDriver::changed(const mesh::Peer& peer) {
  if (peer.id() == context_.identity.id()) return;
  if (gateways_.update(peer)) ++urls_learned_;
  const bool forwards = peer.live() && peer.record.reach.relay && settings_.accepts_relay(peer.membership);
  const bool news = forwards ? relays_.insert(peer.id()).second : relays_.erase(peer.id()) > 0;
  if (news && traversal_) traversal_->neighbours().relays_changed();
}

module::Counters RelaysDriver::status() const {
  const Statistics counted = traversal_ ? traversal_->host().statistics : Statistics();
  module::Counters counters{{"known_relays", relays_.size()},
                            {"home_relays", traversal_ ? traversal_->neighbours().homes().size() : 0},
                            {"relayed_connections", traversal_ ? traversal_->relayed_connections() : 0},
                            {"urls_learned_total", urls_learned_},
                            {"tunnels", tunnels() != nullptr ? tunnels()->size() : 0},
                            {"forwarded_packets_total", counted.forwarded_packets},
                            {"forwarded_bytes_total", counted.forwarded_bytes},
                            {"dropped_packets_total", counted.dropped_packets},
                            {"refused_packets_total", counted.refused_packets},
                            {"invalid_packets_total", counted.invalid_packets},
                            {"fallbacks_total", counted.fallbacks},
                            {"punch_attempts_total", counted.punch_attempts},
                            {"punch_successes_total", counted.punch_successes}};
  if (traversal_) traversal_->forwarded_pairs().report(counters, context_.executor.now());
  return counters;
}

// Empty if the node is not connected, or directly over UDP.
std::string RelaysDriver::describe_path(const NodeId& node) const {
  if (!traversal_ || context_.peers.find(node) == nullptr) return {};
  const Host& host = traversal_->host();
  const bool relayed = host.relayed(node);
  std::string text = relayed ? " through " + host.paths.route(node)->to_string() : "";
  if (const auto tunnel = host.tunnel_to(relayed ? host.paths.route(node)->relays.front() : node)) {
    const std::string url = traversal_->gateways().url_of(*tunnel);
    text += url.empty() ? " over tcp" : " over tcp to " + url;
  }
  return text.empty() ? text : node.short_string() + text;
}

rt::Task<std::vector<module::Diagnosis>> RelaysDriver::find_problems(rt::Cx& /*cx*/,
                                                                     DurationNs /*patience*/) {
  std::vector<std::string> paths;
  for (const crypto::TicketPeer& member : context_.peers.all_members())
    paths.push_back(describe_path(member.node));
  std::erase(paths, "");
  std::vector<module::Diagnosis> found;
  if (!paths.empty()) found.push_back({"path", fmt::format("this host reaches {}", fmt::join(paths, "; "))});
  co_return found;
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
  const NodeId& first_hop = answer.relays.empty() ? node : answer.relays.front();
  if (const auto tunnel = traversal_ ? traversal_->host().tunnel_to(first_hop) : std::nullopt) {
    if (first_hop == node) answer.path = PathKind::tcp;
    answer.address = traversal_->gateways().url_of(*tunnel);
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
  ASPEN_TRY(const Settings settings,
            Settings::from(options, context.defaults.is_on(defaults::kStrictForwarding)));
  return std::make_unique<RelaysDriver>(context, mesh, settings);
}

}  // namespace aspen::relay
