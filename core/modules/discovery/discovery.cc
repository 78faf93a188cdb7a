#include "core/modules/discovery/discovery.h"

#include "core/modules/discovery/hints.h"
#include "core/modules/discovery/peers_file.h"
#include "core/modules/discovery/port_mapper.h"
#include "core/modules/discovery/source.h"
#include "core/net/tunnel/tunnels.h"
#include "core/rt/notify.h"

namespace aspen::discovery {
namespace {

using Members = std::vector<crypto::TicketPeer>;

bool lists(const Members& members, const NodeId& node) {
  return std::ranges::count(members, node, &crypto::TicketPeer::node) > 0;
}

class DiscoveryDriver final : public Discovery {
 public:
  DiscoveryDriver(const module::Context& context, module::NetworkOptions options, Host host)
      : context_(context),
        options_(std::move(options)),
        host_(std::move(host)),
        timer_(context.executor, [this] { wake_.notify_one(); }) {
    for (const char* name :
         {"announcements_total", "announcements_refused_total", "announcements_outdated_total", "dials_total",
          "mdns_sent_total", "mdns_malformed_total", "dht_stored_total", "peers_file_errors_total"}) {
      counters_[name] = 0;
    }
  }

  rt::Task<Result<>> start(rt::Cx& cx) override;
  rt::Task<Result<>> stop(rt::Cx& cx) override;
  module::Counters status() const override {
    module::Counters all = counters_;
    all["hints"] = hints_.size();
    all["port_mapped"] = mapped_.empty() ? 0 : 1;
    return all;
  }

  Result<> attach(net::Endpoint* endpoint, const std::string& address, const Members& ticket_peers) override {
    ASPEN_CHECK(begin(endpoint, address, ticket_peers));
    host_.searches(can_search());
    return {};
  }
  void connection_began(net::Connection& connection) override;
  void add_addresses(Members& members) const override {
    if (!mapped_.empty()) host_.add_addresses(members);
  }

 private:
  Result<> begin(net::Endpoint* endpoint, std::string address, const Members& ticket_peers);
  bool can_search() const { return !sources_.empty() || !remembered_.empty() || has_alternatives_; }
  Result<> recall();
  Result<> open_sources();
  rt::Task<Result<>> run(rt::Cx& cx);
  Members others() const;
  bool connected(const NodeId& node) const { return endpoint_->find(node) != nullptr; }
  bool stranded(const Members& members) const;
  bool search(TimeNs now);
  void hear(BytesView sealed);
  void announce();
  void remember();
  void note_mapping(const std::string& state, const std::string& address);

  const module::Context context_;
  const module::NetworkOptions options_;
  const Host host_;
  module::Counters counters_;
  net::Endpoint* endpoint_ = nullptr;  // null: discovery is off
  net::Address bound_;
  std::string address_;
  rt::Notify wake_;
  rt::Timer timer_;

  Hints hints_;
  bool has_alternatives_ = false;  // the ticket has several addresses of one member
  TimeNs stranded_at_ = kNever;
  Retry lookups_;

  std::vector<std::unique_ptr<Source>> sources_;
  std::optional<std::vector<Interface>> interfaces_;
  Announcement announced_;

  std::string peers_file_;  // empty: none
  RememberedPeers remembered_;
  std::set<NodeId> earlier_peers_;  // connected at the last review
  std::unique_ptr<rt::ThreadLane> file_lane_;
  std::shared_ptr<std::atomic<uint64_t>> write_errors_ = std::make_shared<std::atomic<uint64_t>>(0);

  std::unique_ptr<PortMapper> mapper_;
  std::optional<rt::Join<>> mapping_;
  std::string mapping_state_;
  std::string mapped_;
};

Result<> DiscoveryDriver::begin(net::Endpoint* endpoint, std::string address, const Members& ticket_peers) {
  if (endpoint == nullptr && (options_.mdns || options_.port_mapping || !options_.dht_bootstrap.empty() ||
                              !options_.peers_file.empty())) {
    return fail(Code::INVALID_ARGUMENT,
                "an embedded node has no network; leave out `mdns`, `dht_bootstrap`, `port_mapping` and "
                "`peers_file`");
  }
  if (endpoint == nullptr || host_.loop == nullptr) return {};
  ASPEN_TRY(bound_, net::Address::parse(endpoint->local_address()));
  address_ = std::move(address);
  Members dialable = ticket_peers;
  std::erase_if(dialable, [](const crypto::TicketPeer& peer) { return net::is_tunnel_url(peer.address); });
  for (const crypto::TicketPeer& peer : dialable) {
    hints_.keep(peer, true);
    has_alternatives_ |= std::ranges::count(dialable, peer.node, &crypto::TicketPeer::node) > 1;
  }
  ASPEN_CHECK(recall());
  ASPEN_CHECK(open_sources());
  endpoint_ = endpoint;
  context_.background.spawn("discovery", [this](rt::Cx& cx) { return run(cx); });
  return {};
}

Result<> DiscoveryDriver::recall() {
  const bool named = !options_.peers_file.empty();
  const std::string& path = named ? options_.peers_file : host_.default_peers_file;
  if (path.empty()) return {};
  Result<RememberedPeers> peers = read_peers(path, context_.identity.network);
  if (!peers) {
    if (named) return std::unexpected(std::move(peers).error());
    log(LogLevel::warn, "peers are not remembered: {}", peers.error().message);
    return {};
  }
  peers_file_ = path;
  remembered_ = std::move(*peers);
  for (const auto& [peer, member] : remembered_) hints_.keep(peer, member);
  file_lane_ = std::make_unique<rt::ThreadLane>(*host_.loop);
  return {};
}

Result<> DiscoveryDriver::open_sources() {
  const Source::Setting setting{*host_.loop, context_.identity, counters_,
                                [this](BytesView sealed) { hear(sealed); }};
  if (options_.port_mapping) {
    ASPEN_TRY(mapper_, PortMapper::open(*host_.loop, bound_));
  }
  if (!options_.dht_bootstrap.empty()) {
    ASPEN_TRY(auto dht, open_dht(setting, options_.dht_bootstrap));
    sources_.push_back(std::move(dht));
  }
  if (options_.mdns) {
    ASPEN_TRY(auto mdns, open_mdns(setting, bound_.port()));
    sources_.push_back(std::move(mdns));
  }
  return {};
}

rt::Task<Result<>> DiscoveryDriver::run(rt::Cx& cx) {
  for (TimeNs review_at = 0;;) {
    ASPEN_CO_CHECK(cx.checkpoint());
    if (cx.now() >= review_at) {
      review_at = next_multiple(cx.now(), kReviewPeriod);
      announce();
      remember();
    }
    for (const auto& source : sources_) source->tick();
    const bool searching = search(cx.now()) && can_search();
    timer_.arm(next_multiple(cx.now(), searching ? kSearchPeriod : kIdlePeriod));
    ASPEN_CO_CHECK(co_await wake_.wait(cx));
  }
}

Members DiscoveryDriver::others() const {
  Members members = host_.members();
  std::erase_if(members,
                [this](const crypto::TicketPeer& one) { return one.node == context_.identity.id(); });
  return members;
}

// A client needs one member, and a member needs a majority.
bool DiscoveryDriver::stranded(const Members& members) const {
  const auto reached = static_cast<size_t>(
      std::ranges::count_if(members, [this](const crypto::TicketPeer& one) { return connected(one.node); }));
  return host_.is_member ? 2 * (reached + 1) <= members.size() + 1 : reached == 0;
}

// True while a member is looked for.
bool DiscoveryDriver::search(TimeNs now) {
  const Members members = others();
  std::vector<NodeId> missing;
  for (const crypto::TicketPeer& member : members) {
    if (!connected(member.node)) missing.push_back(member.node);
  }
  stranded_at_ = stranded(members) ? std::min(stranded_at_, now) : kNever;
  const bool anybody = stranded_at_ <= now - kStrangerDelay;
  const auto wanted = [&](const NodeId& node) {
    return node != context_.identity.id() && !connected(node) && (anybody || lists(members, node));
  };
  for (const crypto::TicketPeer& hint : hints_.take_dials(now, wanted)) {
    // A client heeds only a member's refusal, and a revoked one never gets the connection that proves one.
    if (!host_.is_member && !lists(members, hint.node) &&
        std::ranges::count(remembered_, RememberedPeer{hint, true}) > 0) {
      host_.learn(hint);
    }
    // The node dials the addresses that it knows by itself, when it needs them.
    if (std::ranges::count(members, hint) == 0 && endpoint_->connect(hint.node, hint.address)) {
      ++counters_["dials_total"];
    }
  }
  if (stranded_at_ == kNever && (missing.empty() || !host_.is_member)) {
    lookups_ = {};
    for (const auto& source : sources_) source->end_search();
    return false;
  }
  if (lookups_.take(now)) {
    for (const auto& source : sources_) source->look_up(missing);
  }
  return true;
}

void DiscoveryDriver::hear(BytesView sealed) {
  const Result<Announcement> announcement = unseal(sealed, context_.identity.network);
  if (!announcement) {
    ++counters_["announcements_refused_total"];
    return log(LogLevel::debug, "discovery: {}", announcement.error().message);
  }
  if (announcement->node == context_.identity.id()) return;
  const Members members = others();
  const Hints::Outcome outcome = hints_.hear(*announcement, context_.executor.now(),
                                             [&](const NodeId& node) { return lists(members, node); });
  if (outcome == Hints::Outcome::taken) ++counters_["announcements_total"];
  if (outcome == Hints::Outcome::outdated) ++counters_["announcements_outdated_total"];
  if (outcome == Hints::Outcome::full) ++counters_["announcements_refused_total"];
}

void DiscoveryDriver::connection_began(net::Connection& connection) {
  const NodeId& node = connection.peer();
  hints_.reached(node);
  if (hints_.names_member(node) && connection.membership().is_member() && !lists(others(), node)) {
    host_.learn({node, connection.remote_address()});
  }
}

void DiscoveryDriver::announce() {
  if (sources_.empty()) return;
  const std::vector<Interface> interfaces = interfaces_of(bound_);
  const bool moved = std::exchange(interfaces_, interfaces) != interfaces;
  if (moved) {
    for (const auto& source : sources_) source->use(interfaces);
    lookups_ = {};
  }
  if (!host_.is_member) return;
  std::vector<std::string> addresses;
  const auto add = [&](const std::string& address) {
    if (check_address(address) && std::ranges::count(addresses, address) == 0) addresses.push_back(address);
  };
  add(address_);
  add(mapped_);
  if (!bound_.is_wildcard()) add(bound_.to_string());
  for (const Interface& one : interfaces) {
    if (bound_.is_wildcard() && !one.loopback) add(fmt::format("{}:{}", ip_text(one.ip), bound_.port()));
  }
  if (!moved && addresses == announced_.addresses) return;
  const auto now_ms = static_cast<uint64_t>(context_.executor.env().wall_now() / kMillisecond);
  announced_ = {context_.identity.id(), std::max(now_ms, announced_.time_unix_ms + 1), std::move(addresses)};
  const Bytes sealed = seal(announced_, context_.identity.network, context_.identity.key);
  for (const auto& source : sources_) source->publish(sealed);
}

void DiscoveryDriver::remember() {
  if (peers_file_.empty()) return;
  const Members members = others();
  if (stranded(members)) return;  // the file may know better
  RememberedPeers peers;
  const auto add = [&](const RememberedPeer& one) {
    if (check_address(one.peer.address) && std::ranges::count(peers, one) == 0) peers.push_back(one);
  };
  for (const crypto::TicketPeer& member : members) add({member, true});
  // A client that outlives a move of all members can bring them together. Short-lived ones are left out.
  const std::set<NodeId> earlier = std::exchange(earlier_peers_, {});
  size_t clients = 0;
  for (const net::Connection* connection : endpoint_->connections()) {
    const NodeId& node = connection->peer();
    earlier_peers_.insert(node);
    const bool member = lists(members, node);
    if (member || (earlier.contains(node) && clients++ < kRememberedClientsMax)) {
      add({{node, connection->remote_address()}, member});
    }
  }
  const uint64_t errors = *write_errors_;
  const bool failed = std::exchange(counters_["peers_file_errors_total"], errors) != errors;
  if (peers == remembered_ && !failed) return;
  remembered_ = std::move(peers);
  auto write = [path = peers_file_, text = format_peers(remembered_, context_.identity.network),
                count = write_errors_] {
    const Result<> written = write_peers(path, text);
    if (!written && (*count)++ == 0) log(LogLevel::info, "{}", written.error().message);
  };
  (void)file_lane_->submit(std::move(write), [] {});
}

void DiscoveryDriver::note_mapping(const std::string& state, const std::string& address) {
  if (state == mapping_state_ && address == mapped_) return;
  mapping_state_ = state;
  mapped_ = address;
  log(address.empty() ? LogLevel::warn : LogLevel::info, "port mapping: {} {}", state, address);
  host_.mapped(state, address);
  announce();
}

rt::Task<Result<>> DiscoveryDriver::start(rt::Cx& cx) {
  if (endpoint_ != nullptr) remember();
  if (!mapper_) co_return Result<>();
  host_.mapped("searching", "");
  mapping_ = context_.background.spawn("port mapping", [this](rt::Cx& task) {
    return mapper_->run(task, std::bind_front(&DiscoveryDriver::note_mapping, this));
  });
  // So that the node's first ticket has the mapped address.
  const TimeNs end = cx.now() + std::min(kFirstMappingWait, (cx.deadline() - cx.now()) / 2);
  while (mapping_state_.empty() && cx.now() < end) ASPEN_CO_CHECK(co_await cx.sleep(10 * kMillisecond));
  co_return Result<>();
}

rt::Task<Result<>> DiscoveryDriver::stop(rt::Cx& cx) {
  if (endpoint_ != nullptr) remember();
  if (!mapping_) co_return Result<>();
  mapping_->cancel({rt::CancelKind::shutdown, "the node is closing"});
  (void)co_await mapping_->wait(cx);
  co_return co_await mapper_->remove(cx);
}

}  // namespace

std::unique_ptr<Discovery> Discovery::make(const module::Context& context, module::NetworkOptions options,
                                           Host host) {
  return std::make_unique<DiscoveryDriver>(context, std::move(options), std::move(host));
}

}  // namespace aspen::discovery
