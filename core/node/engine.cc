#include "core/node/engine.h"

#include <algorithm>

#include "core/base/defaults_gen.h"
#include "core/base/limit_settings.h"
#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/kv_service/system_client.h"
#include "core/module/peer_table.h"
#include "core/modules/list.h"
#include "core/modules/upgrade/upgrades.h"
#include "core/net/address.h"
#include "core/node/forming.h"
#include "core/node/module_disk.h"
#include "core/node/successors.h"
#include "core/rt/timeout.h"

namespace aspen::node {
namespace {

constexpr DurationNs kExpiryPeriod = 200 * kMillisecond;
constexpr DurationNs kSpacePeriod = 10 * kMillisecond;
constexpr DurationNs kAskAgain = 20 * kMillisecond;

bool any_address(const std::string& address) {
  return address.starts_with("0.0.0.0:") || address.starts_with("[::]:");
}

bool names_port(const std::string& address) {
  return !address.empty() && !address.ends_with(":0");
}

}  // namespace

Engine::Engine(Platform& platform, const NodeOptions& options)
    : platform_(platform),
      env_(platform.executor().env()),
      options_(options),
      background_(platform.executor(), {.name = "background"}),
      operations_(platform.executor(), {.name = "operations"}) {
  crypto::initialize();
}

Engine::~Engine() = default;

// --- identity ---

Result<> Engine::join_by_ticket(crypto::Ticket ticket, crypto::Roles roles) {
  identity_->network = ticket.network;
  ASPEN_TRY(identity_->membership, crypto::admit(ticket, key_->id(), roles));
  identity_->invitation = std::move(ticket);
  return {};
}

Result<std::optional<crypto::Ticket>> Engine::given_ticket() const {
  if (!options_.secret.empty()) return ticket_of_secret(options_);
  if (options_.ticket.empty() && options_.mode != Mode::client) return std::nullopt;
  return crypto::parse_ticket(options_.ticket, env_.wall_now());
}

// In memory: it is saved when nothing stands in the node's way any more.
Result<> Engine::create_identity() {
  if (!options_.key_file.empty()) {
    ASPEN_TRY(key_file_, platform_.open_key_file(options_.key_file));
  }
  key_ = key_file_ ? crypto::KeyPair::from_seed(key_file_->seed) : crypto::KeyPair::generate();
  identity_.emplace();
  identity_->node_seed = key_->seed();
  identity_->data_only = options_.data_only;
  if (options_.mode == Mode::join || options_.mode == Mode::client) {
    ASPEN_TRY(std::optional<crypto::Ticket> given, given_ticket());
    crypto::Ticket ticket = std::move(given).value();
    // A client may do what its ticket lets it: change who the members are, too.
    const crypto::Roles granted = ticket.chain.empty() ? 0 : ticket.chain.back().roles & crypto::kRolesAll;
    return join_by_ticket(std::move(ticket), is_member() ? crypto::kRolesAll : granted | crypto::kRoleClient);
  }
  crypto::KeyPair root = crypto::KeyPair::generate();
  identity_->network = root.id();
  identity_->root_seed = root.seed();
  crypto::Grant grant{.kind = crypto::GrantKind::node, .subject = key_->id(), .roles = crypto::kRolesAll};
  ASPEN_TRY(grant, crypto::issue(root.id(), {}, root, std::move(grant)));
  identity_->membership = {std::move(grant)};
  return {};
}

Result<> Engine::identify_by_dir() {
  ASPEN_TRY(std::optional<crypto::Ticket> ticket, given_ticket());
  ASPEN_TRY(home_, platform_.open_home(options_.dir));
  ASPEN_CHECK(settle_kind());
  const bool restores = !options_.restore_from.empty();
  if (home_->node() && home_->node()->restoring && !restores && !ASPEN_MUTANT("node-restore-not-marked")) {
    return fail(Code::CORRUPT,
                "a restore into {} was interrupted: open it with `restore_from` again, or remove it",
                options_.dir);
  }
  if (home_->node() && !home_->node()->restoring && restores && !options_.spreads_backup()) {
    return fail(Code::ALREADY_EXISTS, "{} holds a node; a backup is restored into a new directory",
                options_.dir);
  }
  if (!home_->node()) {
    if (options_.mode == Mode::join && !ticket) {
      return fail(Code::INVALID_ARGUMENT, "{} is new: joining needs a ticket", options_.dir);
    }
    return create_identity();
  }
  identity_ = *home_->node();
  key_ = crypto::KeyPair::from_seed(identity_->node_seed);
  if (!ticket) return {};
  if (ticket->network != identity_->network) {
    const char* advice = identity_->has_log ? "" : "; it never joined that one: remove the directory";
    return fail(Code::WRONG_NODE, "{} belongs to network {}, the {} is of network {}{}", options_.dir,
                identity_->network.to_string(), options_.secret.empty() ? "ticket" : "secret",
                ticket->network.to_string(), advice);
  }
  if (!options_.secret.empty()) return {};  // it keeps the ticket that it made for itself
  identity_->invitation = std::move(ticket);
  return renew_membership();
}

// A member that joined by a ticket of a limited time is one until then, or until it is started with a later
// one. Another ticket that lasts as long is adopted too, so that the old one can be revoked.
Result<> Engine::renew_membership() {
  const WallNs ends = identity_->membership.back().not_after;
  const WallNs later = identity_->invitation->chain.back().not_after;
  const crypto::GrantChain& offered = identity_->invitation->chain;
  const crypto::GrantChain used(identity_->membership.begin(), identity_->membership.end() - 1);
  const bool for_members = offered.back().roles == crypto::kRolesAll && offered.back().scope.empty();
  const bool replaces = later == ends && for_members && !used.empty() && offered != used;
  if (!replaces && (ends == 0 || (later != 0 && later <= ends))) return {};
  ASPEN_TRY(identity_->membership, crypto::admit(*identity_->invitation, key_->id(), crypto::kRolesAll));
  return home_->save(*identity_);
}

Result<> Engine::identify() {
  if (options_.data_only && !is_member())
    return fail(Code::INVALID_ARGUMENT, "`data_only` is for a node that joins as a member, not for a client");
  ASPEN_CHECK(is_member() ? identify_by_dir() : create_identity());
  ASPEN_TRY(auto membership,
            crypto::verify_chain(identity_->network, identity_->membership, key_->id(), env_.wall_now()));
  if (is_member() && !membership.scope.empty()) {
    return fail(Code::PERMISSION_DENIED,
                "the ticket allows only keys that start with its scope; a member holds all keys");
  }
  module_identity_.emplace(*key_, identity_->network, identity_->membership, std::move(membership),
                           env_.random_u64(), options_.process);
  return {};
}

// --- coming up ---

Result<> Engine::open_logs() {
  ASPEN_TRY(logs_, LogHost::open(platform_, *home_, options_.journal_segment_bytes));
  return {};
}

// Streams that come while a backup is restored are for nobody yet.
std::function<void(net::Stream&)> Engine::when_up(std::function<void(net::Stream&)> accept) {
  return [this, accept = std::move(accept)](net::Stream& stream) {
    if (backups_ != nullptr) return accept(stream);
    stream.reset(Code::UNAVAILABLE, "the node is opening");
  };
}

std::vector<crypto::TicketPeer> Engine::members() const {
  // The mesh spreads its records through these, so without a cluster the nodes in reach stand in.
  if (!is_member() && forming_ && router_->known() == 0) return forming_->met();
  if ((!replica_ && !data_member_) || failure()) return router_->members();
  if (forming_ && roster().members.empty()) return router_->members();
  std::vector<crypto::TicketPeer> all;
  for (const raft::Member& member : roster().members) {
    all.push_back({member.node, member.address});
  }
  return all;
}

Result<> Engine::make_modules() {
  peers_ = std::make_unique<module::PeerTable>(
      platform_.executor(), *module_identity_, [this] { return members(); },
      [this] { return data_members(); });
  system_store_ = make_system_client(*router_, *watch_client_.system);
  module_disk_ = std::make_unique<ModuleDisk>(platform_, home_.get());
  modules_ = std::make_unique<module::ModuleSet>(module::schema());
  ASPEN_CHECK(modules_->make({platform_.executor(), background_, *module_identity_, *peers_,
                              system_store_.get(), module_disk_.get(), nullptr, options_.defaults},
                             *this));
  gate_ = &modules_->get<module::Gate>();
  named_groups_ = &modules_->get<named_groups::NamedGroups>();
  router_->may_retry = [this]() -> Result<> {
    ASPEN_CHECK(check_grant());
    if (successors_ && !has_replica()) successors_->consider_neighbours();
    const bool follows_addresses = options_.mode == Mode::client && !router_->members_are_searched;
    return follows_addresses && successors_ ? successors_->check_not_replaced() : Result<>();
  };
  return {};
}

module::Counters Engine::store_counters() const {
  return {{"requests_total", service_->requests()}, {"watches", watch_service_.user->watchers()}};
}

void Engine::list_operations(module::Activities& into) {
  for (Operation* one = pending_operations.front(); one != nullptr; one = pending_operations.next(*one))
    into.push_back(one->pending.door->describe(*one));
}

void Engine::cancel_operations() {
  std::set<uint64_t> in_order;
  for (const auto& [id, task] : cancels) in_order.insert(id);
  for (const uint64_t id : in_order) cancel(id);
}

Result<> Engine::open_endpoint() {
  if (options_.mode == Mode::embedded) return {};
  if (!options_.advertise.empty()) ASPEN_CHECK(net::split_host_port(options_.advertise));
  net::EndpointOptions options;
  options.key = &*key_;
  options.network = identity_->network;
  options.membership = identity_->membership;
  options.listen = options_.listen;
  options.spare_ports = !names_port(options_.listen) || options_.defaults.is_on(defaults::kLeavesListenPort);
  options.trains = options_.network.trains;
  options.connections_max = limit_setting(LimitSetting::connections, options.connections_max);
  const DurationNs patience = options_.network.silence_timeout;
  if (patience != 0 && (patience < limits::kUnreachableAfter || patience > limits::kSilenceTimeoutMax)) {
    return fail(Code::INVALID_ARGUMENT, "`silence_timeout` is {} s; use {} to {} s", in_seconds(patience),
                limits::kUnreachableAfter / kSecond, limits::kSilenceTimeoutMax / kSecond);
  }
  options.idle_timeout = patience != 0 ? patience : limits::kSilenceTimeout;
  options.unreachable_after = limits::kUnreachableAfter;
  options.keep_alive = limits::kPingPeriod;
  net::Subprotocol raft{.id = kRaft, .version_max = kv::kClusterVersionMax, .vital = true};
  net::Subprotocol snapshot{.id = kSnapshot};
  net::Subprotocol store{.id = kStore, .version_max = std::max(kv::kCutScansVersion, kv::kClusterVersionMax)};
  net::Subprotocol watch{.id = kWatch};
  net::Subprotocol system_watch{.id = kSystemWatch};
  net::Subprotocol backup{.id = kBackup, .version_max = std::max(kLostKeysVersion, kv::kClusterVersionMax)};
  if (is_member()) {
    raft.required_roles = snapshot.required_roles = crypto::kRoleMember;
    store.required_roles = watch.required_roles = system_watch.required_roles = backup.required_roles =
        crypto::kRoleClient;
    raft.on_stream = when_up([this](net::Stream& stream) { links_->accept_raft(stream); });
    snapshot.on_stream = when_up([this](net::Stream& stream) { links_->accept_snapshot(stream); });
    store.on_stream = when_up(
        [this](net::Stream& stream) { service_ ? service_->accept(stream) : data_service_->accept(stream); });
    watch.on_stream = when_up([this](net::Stream& stream) { watch_service_.user->accept(stream); });
    system_watch.on_stream = when_up([this](net::Stream& stream) { watch_service_.system->accept(stream); });
    if (!has_replica()) watch.on_stream = system_watch.on_stream = nullptr;
    backup.on_stream = when_up([this](net::Stream& stream) { backups_->accept(stream); });
    options.subprotocols = {raft, snapshot, store, watch, backup, system_watch};
  } else {
    options.subprotocols = {store, watch, backup, system_watch};
  }
  std::ranges::move(modules_->subprotocols(), std::back_inserter(options.subprotocols));
  if (forming_) options.subprotocols.push_back(forming_->subprotocol());
  options.subprotocols.push_back(successors_->subprotocol());
  options.admit = std::bind_front(&module::Gate::admit, gate_);
  options.on_connected = [this](net::Connection& connection) {
    if (!modules_->connection_began(connection)) return;
    router_->on_connected(connection);
    if (member_router_) member_router_->on_connected(connection);
    if (data_member_) data_member_->on_connected(connection);
    peers_->on_connected(connection);
    modules_->on_connected(connection);
  };
  options.on_disconnected = [this](net::Connection& connection, const Error& why) {
    // The mesh keeps dialing failed storeless nodes, which would fill the log.
    const bool redialed = connection.connected() && why.code == Code::UNAVAILABLE;
    const bool notable =
        (connection.membership().roles != 0 && !redialed && why.code != net::kClosedUnused) ||
        std::ranges::count(members(), connection.peer(), &crypto::TicketPeer::node) > 0;
    log(notable ? LogLevel::info : LogLevel::debug, "connection to {} {}: {}",
        connection.peer().short_string(), connection.connected() ? "is interrupted" : "ended",
        why.to_string());
    gate_->connection_ended(connection.peer(), why);
    router_->on_disconnected(connection, successors_->on_disconnected(connection, why));
    if (member_router_) member_router_->on_disconnected(connection, why);
    peers_->on_disconnected(connection, why);
    modules_->on_disconnected(connection, why);
  };
  options.on_reachable = options.on_connected;
  options.on_unreachable = options.on_disconnected;
  options.on_liveness = [this](net::Connection& connection) { modules_->on_liveness(connection); };
  options.on_refused = [](const std::string& from, const Error& why) {
    log(LogLevel::info, "refused a connection from {}: {}", from, why.to_string());
  };
  ASPEN_TRY(endpoint_, platform_.open_endpoint(std::move(options)));
  // Without an address of its own, a client advertises the one that members see it at.
  const bool bound = !options_.listen.empty() && !any_address(endpoint_->local_address());
  if (is_member() || bound || !options_.advertise.empty()) {
    address_ = options_.advertise.empty() ? endpoint_->local_address() : options_.advertise;
    ASPEN_TRY(auto host_port, net::split_host_port(address_));
    if (host_port.second == "0")
      return fail(Code::INVALID_ARGUMENT, "nobody can dial port 0 of {}", address_);
    if (any_address(address_)) {
      return fail(Code::INVALID_ARGUMENT,
                  "{} means every address; say with `advertise` which one others dial", address_);
    }
  }
  return {};
}

Result<> Engine::open_replica() {
  if (!is_member()) return {};
  links_ = std::make_unique<GroupLinks>(background_);
  links_->limit_moves(options_.move_bytes_per_second);
  GroupOptions group;
  group.node = key_->id();
  group.address = address_;
  group.heartbeat = options_.heartbeat;
  group.election = options_.election;
  group.lease_reads = options_.lease_reads;
  group.clock_drift_ppm_max = options_.clock_drift_ppm_max;
  group.dead_voter_after = options_.dead_voter_after;
  group.log_bytes_max = LogHost::log_bytes_max(*home_);
  member_router_ = std::make_unique<MemberRouter>(
      platform_.executor(), id(), module::schema(), endpoint_.get(),
      [this](Request request, GroupResponder respond) {
        if (service_) return service_->handle(Caller::member(id()), std::move(request), std::move(respond));
        data_service_->handle(Caller::member(id()), request, std::move(respond));
      });
  groups_ = std::make_unique<Groups>(platform_, *links_, *logs_, *member_router_, group);
  if (!has_replica()) return open_data_member();
  group.log_entries_max = options_.log_entries_max;
  if (options_.member_reads) router_->read_here();
  group.on_state = [this](const raft::Status& status) {
    learn_members(status.config);
    const raft::Member* leader = status.config.find(status.leader);
    if (leader == nullptr) return;
    router_->set_leader(leader->node);
    if (std::exchange(led_in_, status.term) != status.term) {
      log(LogLevel::info, "{} at {} leads, in term {}", leader->node.short_string(), leader->address,
          status.term);
    }
  };
  ReplicaOptions options{std::move(group), options_.cache_bytes, options_.member_reads, options_.history,
                         &module::schema()};
  options.object_capacity_bytes = options_.object_capacity_bytes;
  options.mends = options_.defaults.is_on(defaults::kMendsState);
  ASPEN_TRY(replica_, Replica::open(platform_, background_, *home_, *links_, *logs_, std::move(options)));
  replica_->version().is_held = [this] { return modules_->get<upgrade::Upgrades>().is_held(); };
  ASPEN_CHECK(begin_replica());
  member_router_->set_members(roster());
  service_ = std::make_unique<Service>(
      platform_.executor(), *replica_, *groups_, [this] { return member_status(); },
      modules_->get<module::Audit>().make_auditor());
  for (kv::Keyspace keyspace : kv::kKeyspaces) {
    watch_service_[keyspace] = std::make_unique<WatchService>(platform_.executor(), *replica_, keyspace);
  }
  return {};
}

void Engine::start_replica() {
  links_->attach(endpoint_.get());
  background_.spawn("store", [this](rt::Cx& cx) { return replica_->keep(cx); });
  background_.spawn("steps", [this](rt::Cx& cx) { return service_->steps().run(cx); });
  background_.spawn("groups", [this](rt::Cx& cx) {
    auto has_removed = [this](const NodeId& node) {
      const raft::Config& config = replica_->driver().core().committed_config();
      return config.find(node) == nullptr &&
             std::ranges::count(config.removed, node, &raft::RemovedMember::node) > 0;
    };
    return groups_->keep(cx, {has_removed, [this] { return replica_->driver().failure().has_value(); }});
  });
  for (kv::Keyspace keyspace : kv::kKeyspaces) {
    background_.spawn("leases", [this, keyspace](rt::Cx& cx) { return replica_->leases(keyspace).run(cx); });
  }
  background_.spawn("log check", [this](rt::Cx& cx) {
    return logs_->verify(cx, replica_->background(), [this](const Error& error) {
      replica_->driver().storage_failed(error);
      groups_->storage_failed(error);
    });
  });
  background_.spawn("scrubber", [this](rt::Cx& cx) {
    return replica_->scrubber().run(cx, *member_router_, [] { return size_t{1}; });
  });
  mender_ = std::make_unique<Mender>(*replica_, *backups_, *home_, options_.cache_bytes);
  background_.spawn("mender", [this](rt::Cx& cx) { return mender_->run(cx); });
}

Result<> Engine::begin_replica() {
  bool founder = identity_->root_seed.has_value();
  size_t members = replica_->driver().core().config().members.size();
  if (options_.mode == Mode::embedded && (!founder || members > 1)) {
    return fail(Code::WRONG_NODE, "{} belongs to a member of a network; open it as a member", options_.dir);
  }
  if (!replica_->group().empty() || !founder) return {};
  if (!identity_->has_log) {
    replica_->group().bootstrap();
  } else if (!identity_->invitation) {
    return fail(Code::CORRUPT,
                "{} has lost its log; a founder cannot begin a second time, only join what it founded",
                options_.dir);
  }
  return {};
}

rt::Task<Result<NodeFacts>> Engine::open(rt::Cx& cx) {
  ASPEN_CO_CHECK(check_restore_options());
  ASPEN_CO_CHECK(identify());
  backup_lane_ = platform_.open_lane(LaneUse::background);
  if (may_restore()) ASPEN_CO_CHECK(co_await prepare_restore(cx));
  router_ = std::make_unique<Router>(platform_.executor(), key_->id(), module::schema());
  for (kv::Keyspace keyspace : kv::kKeyspaces) {
    watch_client_[keyspace] = std::make_unique<WatchClient>(*router_, key_->id(), keyspace,
                                                            [this] { return router_->may_retry(); });
  }
  ASPEN_CO_CHECK(make_modules());
  make_forming();
  ASPEN_CO_CHECK(open_endpoint());
  const std::vector<crypto::TicketPeer> ticket_peers = identity_->invitation.value_or(crypto::Ticket()).peers;
  for (const auto& one : modules_->all())
    ASPEN_CO_CHECK(one->attach(endpoint_.get(), address_, ticket_peers));
  if (home_ && !home_->node()) ASPEN_CO_CHECK(home_->save(*identity_));
  if (is_member()) ASPEN_CO_CHECK(open_logs());
  if (may_restore() && !identity_->restoring) ASPEN_CO_CHECK(co_await choose_restorer(cx));
  if (may_restore() && identity_->restoring) ASPEN_CO_CHECK(co_await restore(cx));
  restored_from_.reset();
  ASPEN_CO_CHECK(open_replica());
  if (options_.spreads_backup() && replica_) ASPEN_CO_CHECK(check_restored());
  backups_ = std::make_unique<Backups>(platform_, background_, *backup_lane_, *router_, replica_.get(),
                                       identity_->network, key_->id());
  backups_->modules = modules_.get();
  backups_->prepare = std::bind_front(&Engine::name_history, this);
  backups_->on_begun = [this](const Caller& caller) {
    modules_->get<module::Audit>().note({caller.node, *caller.ticket}, {"backup", id().to_string()}, [] {});
  };
  router_->attach(endpoint_.get(), service_.get());
  peers_->attach(endpoint_.get(), address_, modules_->subprotocols());
  ASPEN_CO_CHECK(gate_->activate());
  for (kv::Keyspace keyspace : kv::kKeyspaces) {
    watch_client_[keyspace]->attach(watch_service_[keyspace].get());
  }
  open_watches_ = std::make_unique<OpenWatches>(*watch_client_.user);
  if (replica_) start_replica();
  if (data_member_) start_data_member();
  if (endpoint_) background_.spawn("expiry", [this](rt::Cx& cx) { return end_expired(cx); });
  if (endpoint_ && is_member())
    background_.spawn("second cluster", [this](rt::Cx& cx) { return successors_->watch(cx); });
  renewer_ = std::make_unique<LeaseRenewer>(platform_.executor(), *router_, options_.defaults);
  background_.spawn("lease renewal", [this](rt::Cx& cx) { return renewer_->run(cx); });
  background_.spawn("history holds", [this](rt::Cx& cx) { return router_->history.run(cx, *router_); });
  background_.spawn("leader watch", [this](rt::Cx& cx) { return router_->watch_leader(cx); });
  if (!has_replica()) {
    background_.spawn("members", [this](rt::Cx& cx) { return router_->follow_members(cx); });
  }
  if (identity_->invitation) {
    for (const crypto::TicketPeer& peer : identity_->invitation->peers)
      router_->learn(peer.node, peer.address);
  }
  ASPEN_CO_CHECK(co_await serve(cx));
  ASPEN_CO_CHECK(co_await modules_->start(cx));
  if (has_formed_) ASPEN_CO_CHECK(co_await await_voters(cx));
  if (replica_) ASPEN_CO_CHECK(co_await spread_backup(cx));
  serving_ = true;
  co_return NodeFacts{key_->id().to_string(), address_};
}

Result<> Engine::check_grant() const {
  const WallNs ends = identity_->membership.back().not_after;
  if (ends == 0 || env_.wall_now() < ends) return access();
  return fail(Code::GRANT_EXPIRED, "this node's ticket has expired; open it with a new one");
}

rt::Task<Result<>> Engine::serve(rt::Cx& cx) {
  if (forming_) ASPEN_CO_CHECK(co_await form(cx));
  if (forming_ && !is_member() && router_->known() == 0) co_return Result<>();
  if (data_member_) co_return co_await enter_as_data_member(cx);
  if (!replica_) {
    // A client serves when a member has answered it.
    auto reply = co_await router_->call(cx, {.kind = RequestKind::members});
    ASPEN_CO_CHECK(reply);
    ASPEN_CO_TRY(MemberList list, decode_member_list(*reply));
    router_->learn_members(list);
    co_return Result<>();
  }
  const bool outside = replica_->driver().core().config().find(replica_->group().peer()) == nullptr;
  if (outside) ASPEN_CO_CHECK(check_invitation());
  // One whose log was lost begins anew, as another incarnation.
  const bool admitted = identity_->has_log && !replica_->group().empty();
  ASPEN_CO_CHECK(co_await replica_->group().enter(
      cx, background_, [this](rt::Cx& task, bool again) { return join(task, again); }, admitted));
  co_return remember_log();
}

Result<> Engine::remember_log() {
  if (identity_->has_log) return {};
  identity_->has_log = true;
  return home_->save(*identity_);
}

// A founder's first ticket names only the founder.
Result<> Engine::check_invitation() const {
  if (!identity_->invitation) return {};
  auto is_self = [this](const crypto::TicketPeer& peer) { return peer.node == key_->id(); };
  const auto& peers = identity_->invitation->peers;
  if (peers.empty() || !std::ranges::all_of(peers, is_self)) return {};
  return fail(
      Code::INVALID_ARGUMENT,
      "{} has lost its data, and the ticket names no other node that has them; use a ticket that another "
      "member gives out now",
      key_->id().short_string());
}

rt::Task<Result<>> Engine::join(rt::Cx& cx, bool again) {
  Bytes body = encode(JoinRequest{kStoreGroup, replica_->group().peer(), address_, again});
  ASPEN_CO_CHECK(co_await router_->call(cx, {.kind = RequestKind::join, .body = std::move(body)}));
  if (!again) service_->note_joined();
  // From here on it is a member until it is told otherwise.
  co_return remember_log();
}

// The hello checked the membership; it may run out while the connection lives.
rt::Task<Result<>> Engine::end_expired(rt::Cx& cx) {
  for (;;) {
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), kExpiryPeriod)));
    for (net::Connection* connection : endpoint_->open_connections()) {
      WallNs not_after = connection->membership().not_after;
      if (not_after != 0 && env_.wall_now() > not_after) {
        connection->close(Code::GRANT_EXPIRED, "the peer's membership has expired");
      }
    }
  }
}

// --- going down ---

rt::Task<Result<>> Engine::close(rt::Cx& cx) {
  rt::CancelReason reason{rt::CancelKind::shutdown, "the node is closing"};
  if (serving_) (void)co_await named_groups_->hand_over(cx);
  if (replica_ || data_member_) {
    for (size_t i = 0; serving_ && i < modules_->all().size(); ++i)
      (void)co_await modules_->all()[i]->prepare_stop(cx);
    (void)co_await groups_->hand_over(cx);
    if (replica_) (void)co_await replica_->group().hand_over(cx);
  }
  serving_ = false;
  operations_.cancel(reason);
  co_await operations_.close();
  open_watches_.reset();
  if (modules_) co_await modules_->stop(cx);
  if (named_groups_ != nullptr) co_await std::exchange(named_groups_, nullptr)->close_all(cx);
  if (groups_) co_await groups_->close_all(cx);
  background_.cancel(reason);
  co_await background_.close();
  if (endpoint_) {
    rt::Oneshot<bool> closed;
    endpoint_->close(Code::SHUTDOWN, "the node is closing", [&closed] { closed.set(true); });
    (void)co_await closed.recv(cx);
  }
  if (peers_) peers_->close();
  if (links_) links_->attach(nullptr);
  if (replica_) {
    replica_->group().detach();
    rt::Oneshot<bool> closed;
    replica_->group().close([&closed] { closed.set(true); });
    (void)co_await closed.recv(cx);
  }
  endpoint_.reset();
  forming_.reset();
  successors_.reset();
  modules_.reset();
  module_disk_.reset();
  system_store_.reset();
  peers_.reset();
  watch_client_ = {};
  watch_service_ = {};
  service_.reset();
  mender_.reset();
  backups_.reset();
  restored_from_.reset();
  backup_lane_.reset();
  replica_.reset();
  data_service_.reset();
  data_member_.reset();
  groups_.reset();
  member_router_.reset();
  links_.reset();
  logs_.reset();
  renewer_.reset();
  router_.reset();
  home_.reset();
  key_file_.reset();
  co_return Result<>();
}

// --- groups and members ---

rt::Task<Result<>> Engine::open_program_group(rt::Cx& cx, ProgramGroup program, ProgramMachine::Ways ways) {
  const raft::GroupId id = program.id;
  // A start carries out what is in the log since the last state, which may take the program long.
  constexpr size_t kLogEntries = 10'000;
  const size_t entries_max = program.log_entries_max > 0 ? program.log_entries_max : kLogEntries;
  ways.check_space = [this, next = TimeNs{0}, last = Result<>()]() mutable {
    if (env_.now() < next) return last;
    next = env_.now() + kSpacePeriod;
    return last = module_disk_->check_space(0);
  };
  ways.available_bytes = [this] { return module_disk_->available_bytes(); };
  const auto make_in = [&](std::unique_ptr<journal::Directory> directory,
                           bool anew) -> Result<std::unique_ptr<raft::StateMachine>> {
    // What is left of an earlier part in the group, whose log is gone.
    if (anew) ASPEN_CHECK(ProgramMachine::erase(*directory, id));
    return ProgramMachine::open(std::move(directory), id, std::move(program.queue), std::move(ways));
  };
  if (program.name) {
    GroupSpec spec{.found = program.found, .log_entries_max = entries_max};
    co_return co_await named_groups_->open(cx, *program.name, program.key, std::move(spec), make_in);
  }
  ASPEN_CO_TRY(Groups * groups, need_groups());
  if (named_groups_->groups_of(id) != nullptr)
    co_return fail(Code::INVALID_ARGUMENT, "{} is the number of a named group; open it by its name and key",
                   id);
  auto make = [&](bool anew) -> Result<std::unique_ptr<raft::StateMachine>> {
    ASPEN_TRY(auto directory, home_->open_groups());
    return make_in(std::move(directory), anew);
  };
  ASPEN_CO_CHECK(co_await groups->open(
      cx, {.id = id, .make = std::move(make), .found = program.found, .log_entries_max = entries_max}));
  // So that the group is missed if this member dies right away. Without the store's quorum it is listed
  // later.
  if (store_status().leader != raft::kNobody)
    (void)co_await rt::timeout(
        cx, kSecond, [this](rt::Cx& task) { return modules_->get<module::CopyKeeper>().group_opened(task); });
  co_return Result<>();
}

rt::Task<Result<>> Engine::leave_group(rt::Cx& cx, raft::GroupId id) {
  if (named_groups_->groups_of(id) != nullptr) co_return co_await named_groups_->leave(cx, id);
  ASPEN_CO_TRY(Groups * groups, need_groups());
  auto erase = [&]() -> Result<> {
    ASPEN_TRY(auto directory, home_->open_groups());
    return ProgramMachine::erase(*directory, id);
  };
  ASPEN_CO_CHECK(co_await groups->leave(cx, id, std::move(erase)));
  // If this fails, it is repeated in the background.
  (void)co_await rt::timeout(
      cx, kSecond, [&](rt::Cx& task) { return modules_->get<module::CopyKeeper>().group_left(task, id); });
  co_return Result<>();
}

rt::Task<Result<Bytes>> Engine::change_members(rt::Cx& cx, raft::GroupId group, Request request) {
  if (group == kStoreGroup) co_return co_await router_->change(cx, std::move(request));
  ASPEN_CO_TRY(Groups * groups, groups_of(group));
  co_return co_await groups->change(cx, group, std::move(request));
}

rt::Task<Result<bool>> Engine::remove_member(rt::Cx& cx, MemberRequest member) {
  if (member.group != kStoreGroup) return remove_from_group(cx, member.group, member.node);
  return modules_->get<module::CopyKeeper>().retire(cx, member.node);
}

rt::Task<Result<bool>> Engine::remove_from_group(rt::Cx& cx, raft::GroupId group, NodeId node) {
  const MemberRequest member{group, node};
  Request request{.kind = RequestKind::remove_member, .body = encode(member)};
  ASPEN_CO_TRY(Bytes reply, co_await change_members(cx, member.group, std::move(request)));
  ASPEN_CO_TRY(MemberRemoved removed, decode_member_removed(reply));
  co_return removed.was_member;
}

rt::Task<Result<NodeId>> Engine::transfer_leadership(rt::Cx& cx, raft::GroupId group, NodeId to) {
  TransferRequest transfer{.group = group, .to = to};
  if (to == NodeId()) {
    ASPEN_CO_TRY(transfer.from, co_await leader_of(cx, group));
  }
  Request request{.kind = RequestKind::transfer_leadership, .body = encode(transfer)};
  ASPEN_CO_TRY(Bytes reply, co_await change_members(cx, group, std::move(request)));
  ASPEN_CO_TRY(NewLeader leader, decode_new_leader(reply));
  co_return leader.node;
}

rt::Task<Result<NodeId>> Engine::leader_of(rt::Cx& cx, raft::GroupId group) {
  for (;;) {
    if (group == kStoreGroup) {
      ASPEN_CO_TRY(Bytes reply, co_await router_->call(cx, {.kind = RequestKind::members}));
      ASPEN_CO_TRY(MemberList list, decode_member_list(reply));
      if (list.leader) co_return list.leader->node;
    } else {
      ASPEN_CO_TRY(Groups * groups, groups_of(group));
      // A linearizable read, because this node may not have heard of the latest leader.
      Groups::Query nothing = [](raft::StateMachine&) -> Result<Bytes> { return Bytes(); };
      auto read = groups->query(cx, group, std::move(nothing));
      ASPEN_CO_CHECK(co_await std::move(read));
      ASPEN_CO_TRY(raft::Status status, groups->status(group));
      if (const raft::Member* leader = status.config.find(status.leader)) co_return leader->node;
    }
    if (auto slept = co_await cx.sleep(kAskAgain); !slept) {
      co_return fail(slept.error().code, "{}; nobody leads", slept.error().message);
    }
  }
}

}  // namespace aspen::node
