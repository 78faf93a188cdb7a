#include "core/modules/stores/stores.h"

#include "core/module/belongings.h"
#include "core/module/exchange.h"
#include "core/module/tasks.h"
#include "core/modules/daemon/actors/actor_partition.h"
#include "core/modules/fleet/fleet.h"
#include "core/modules/fleet/operator.h"
#include "core/modules/stores/backup.h"
#include "core/modules/stores/metrics.h"
#include "core/modules/stores/visit.h"
#include "core/rt/backoff.h"
#include "core/rt/timeout.h"

namespace aspen::stores {
namespace {

constexpr DurationNs kRequestTime = 5 * kSecond;
constexpr DurationNs kQuorumPatience = 2 * kSecond;  // outlasts an election
constexpr size_t kRequestsPerPeerMax = 64;

std::unexpected<Error> no_such_store(const std::string& name) {
  return std::unexpected(
      Error(Code::NOT_FOUND, Applied::NO,
            fmt::format("there is no {}; create it with `aspen store create`", title(name))));
}

class StoresModule final : public Stores, public module::Belongings, public daemon::ActorStores {
 public:
  StoresModule(const module::Context& context, module::Host& node) : ground_{context, node} {}

  std::vector<net::Subprotocol> subprotocols() override {
    const auto accept = [this](net::Stream& stream) {
      stream.on_frame([this, &stream](const Bytes& frame) {
        if (const Result<> taken = direct(stream, frame); !taken)
          stream.reset(taken.error().code, taken.error().message);
      });
    };
    return {{.id = module::kInStore,
             .version_max = kv::kClusterVersionMax,
             .required_roles = crypto::kRoleClient,
             .on_stream = accept}};
  }
  Result<> attach(net::Endpoint* endpoint, const std::string& /*address*/,
                  const std::vector<crypto::TicketPeer>& /*ticket_peers*/) override {
    ground_.endpoint = endpoint;
    return {};
  }
  rt::Task<Result<>> start(rt::Cx& /*cx*/) override {
    region_.emplace(ground_.context.background);
    closing_.emplace(ground_.context.executor);
    offer_operators();
    if (ground_.node.is_member()) host_.emplace(ground_, catalog_, *region_);
    co_return Result<>();
  }
  rt::Task<Result<>> stop(rt::Cx& cx) override;
  module::Counters status() const override;
  rt::Task<module::Counters> measure(rt::Cx& cx, DurationNs patience) override {
    if (!host_) co_return module::Counters();
    co_return co_await measure_led_stores(cx, *host_, patience);
  }
  void count_usage(CountersByModule& by_module) override;
  std::map<std::string, module::ModuleSet*> in_use() override;
  module::Custodian* custodian() override { return host_ ? &*host_ : nullptr; }
  rt::Task<Result<>> back_up(rt::Cx& cx, module::Backup& backup) override {
    return back_up_stores(cx, catalog_, backup);
  }
  rt::Task<Result<>> restore(rt::Cx& cx, const module::BackupSource& source) override {
    return restore_stores(cx, ground_, source);
  }
  void on_connected(net::Connection& connection) override {
    for (Access* access : accesses()) access->on_connected(connection);
  }
  void on_disconnected(net::Connection& connection, const Error& why) override {
    for (Access* access : accesses()) access->on_disconnected(connection, why);
  }

  rt::Task<Result<>> create(rt::Cx& cx, std::string name, uint32_t replicas) override;
  rt::Task<Result<>> set_replicas(rt::Cx& cx, std::string name, uint32_t replicas) override;
  rt::Task<Result<>> remove(rt::Cx& cx, std::string name) override;
  rt::Task<Result<std::vector<StoreInfo>>> list(rt::Cx& cx) override;
  rt::Task<Result<std::shared_ptr<View>>> open(rt::Cx& cx, std::string name) override;
  rt::Task<Result<>> hand_over(rt::Cx& cx) override;
  rt::Task<Result<std::vector<module::Belonging>>> made_by(rt::Cx& cx, std::string ticket_id,
                                                           size_t count_max) override {
    return belongings_in_stores(cx, *this, std::move(ticket_id), count_max);
  }
  rt::Task<Result<>> use_store(rt::Cx& cx, std::string store, daemon::ActorStores::Use use) override {
    return visit_store(
        cx, *this, std::move(store),
        [use = std::move(use)](rt::Cx& task, const std::string&, const node::StoreClient& client) {
          return use(task, *client.modules);
        });
  }

 private:
  struct Used {
    std::shared_ptr<View> view;
    std::unique_ptr<Access> access;
    uint64_t found_at = 0;  // a revision at which the catalog had it
  };

  const crypto::Membership& ticket() const { return ground_.context.identity.membership; }
  module::SystemStore& default_store() override { return *ground_.context.store; }
  std::vector<Access*> accesses();
  Result<> direct(net::Stream& stream, BytesView frame);
  rt::Task<Result<std::optional<Row>>> find_to_open(rt::Cx& cx, std::string name);
  void open_to_attest(uint64_t id, const crypto::Membership& caller);
  void offer_operators();
  void on_catalog_changed();
  void end(uint64_t id, bool deleted);
  rt::Task<Result<Bytes>> answer(rt::Cx& cx, module::Caller caller, Bytes bytes);
  rt::Task<Result<>> ask_once(rt::Cx& cx, const Request& request);
  rt::Task<Result<>> ask_leader(rt::Cx& cx, Request request);

  Ground ground_;
  Catalog catalog_{ground_.context, module::Area::store, decode_store, [this] { on_catalog_changed(); }};
  std::optional<rt::Region> region_;
  std::optional<rt::Region> closing_;  // of views; never cancelled
  std::optional<Host> host_;
  std::map<uint64_t, Used> used_;  // by id, until they have closed
  std::set<uint64_t> opening_;     // to attest
  CountersByModule ended_totals_;  // of the stores that it no longer uses
  module::Responder responder_{
      ground_.context, {kRequestsPerPeerMax, kRequestTime}, std::bind_front(&StoresModule::answer, this)};
  Streams requests_{0};
  bool stopped_ = false;
};

std::vector<Access*> StoresModule::accesses() {
  std::vector<Access*> all;
  for (const auto& [id, used] : used_) all.push_back(used.access.get());
  if (!host_) return all;
  for (Replica* replica : host_->all()) {
    if (Access* access = replica->any_access()) all.push_back(access);
  }
  return all;
}

// Daemons are hosted where a program uses the store. All else is for a replica.
Result<> StoresModule::direct(net::Stream& stream, BytesView frame) {
  ASPEN_TRY(const Header header, codec::decode<Header>(frame, "header of a store's stream"));
  if (header.store == 0) {
    ASPEN_TRY(net::Stream * inner, requests_.adopt(stream, header.subprotocol));
    responder_.accept(*inner);
    return {};
  }
  const bool for_daemons = header.subprotocol == module::kDaemon;
  Replica* replica = host_ && !for_daemons ? host_->find(header.store) : nullptr;
  Access* access = replica != nullptr ? replica->access() : nullptr;
  if (const auto used = used_.find(header.store); for_daemons && used != used_.end())
    access = used->second.access.get();
  if (access == nullptr && for_daemons && host_)
    open_to_attest(header.store, stream.connection().membership());
  if (access == nullptr) return fail(Code::UNAVAILABLE, "the store is not open there");
  if (!crypto::may_use_store(stream.connection().membership(), access->name().name))
    return fail(Code::PERMISSION_DENIED, "the ticket does not allow this store");
  ASPEN_TRY(net::Stream * inner, access->streams().adopt(stream, header.subprotocol));
  for_daemons ? access->accept(*inner) : replica->accept(*inner);
  return {};
}

// A member uses a store once the host of a signed daemon needs its signature. The host asks again.
void StoresModule::open_to_attest(uint64_t id, const crypto::Membership& caller) {
  for (const auto& [name, row] : catalog_.entries()) {
    if (id_of(row) != id || stopped_ || !crypto::may_use_store(caller, name) || !opening_.insert(id).second)
      continue;
    const auto open_it = [this, id, store = std::string(name)](rt::Cx& cx) -> rt::Task<Result<>> {
      std::ignore = co_await open(cx, store);
      opening_.erase(id);
      co_return Result<>();
    };
    region_->spawn("open store", open_it);
  }
}

void StoresModule::on_catalog_changed() {
  for (const auto& [id, used] : used_) {
    if (catalog_.revision() < used.found_at) continue;
    const auto row = catalog_.entries().find(used.access->name().name);
    if (row == catalog_.entries().end() || id_of(row->second) != id) {
      end(id, true);
    } else if (!used.view->ended) {
      used.access->follow(store_of(row->second));
    }
  }
}

void StoresModule::end(uint64_t id, bool deleted) {
  const auto found = used_.find(id);
  if (found == used_.end() || found->second.view->ended) return;
  View& view = *found->second.view;
  Access& access = *found->second.access;
  if (deleted) {
    view.why = Error(Code::NOT_FOUND, Applied::NO, title(access.name().name) + " was deleted");
    access.refuse(view.why);
    add_totals(access, ended_totals_);
  }
  view.ended = true;
  closing_->spawn("close store", [this, id, &access](rt::Cx& cx) -> rt::Task<Result<>> {
    co_await access.close(cx);
    used_.erase(id);
    co_return Result<>();
  });
}

// Workers hand their work back first, for which this node's replicas may be needed.
rt::Task<Result<>> StoresModule::stop(rt::Cx& /*cx*/) {
  stopped_ = true;
  responder_.stop();
  for (const auto& [id, used] : used_) end(id, false);
  co_await closing_->close();
  if (host_) co_await host_->stop();
  region_->cancel({rt::CancelKind::shutdown, "the node is closing"});
  co_await region_->close();
  co_return Result<>();
}

module::Counters StoresModule::status() const {
  module::Counters counters{{"used", used_.size()}};
  if (host_) host_->report(counters);
  return counters;
}

void StoresModule::count_usage(CountersByModule& by_module) {
  for (const auto& [module, counters] : ended_totals_) {
    for (const auto& [key, value] : counters) by_module[module][key] += value;
  }
  for (const auto& [id, used] : used_) {
    if (!used.view->ended) add_usage(*used.access, by_module);
  }
  if (host_) add_hooks(*host_, by_module);
}

std::map<std::string, module::ModuleSet*> StoresModule::in_use() {
  std::map<std::string, module::ModuleSet*> all;
  for (const auto& [id, used] : used_) {
    if (!used.view->ended) all[used.access->name().name] = used.view->client.modules;
  }
  return all;
}

void StoresModule::offer_operators() {
  using daemon::Operator;
  ground_.node.modules().get<daemon::Fleet>().orders().reach_named_stores(
      [this](rt::Cx& cx, std::string store, Operator::Visit visit) {
        return visit_store(cx, *this, std::move(store),
                           [visit](rt::Cx& task, const std::string&, const node::StoreClient& client) {
                             return visit(task, client.modules->get<daemon::Fleet>().orders());
                           });
      });
}

rt::Task<Result<Bytes>> StoresModule::answer(rt::Cx& cx, module::Caller caller, Bytes bytes) {
  ASPEN_CO_TRY(const Request request, codec::decode<Request>(bytes, "request about a store"));
  Result<> done = fail(Code::NOT_LEADER, "this node is not a member");
  if (host_) done = co_await host_->handle(cx, caller, request);
  if (!done && cx.cancelled()) done = fail(Code::UNAVAILABLE, "{}", done.error().message);
  co_return codec::encode(done ? Outcome{} : Outcome{done.error()});
}

rt::Task<Result<>> StoresModule::ask_once(rt::Cx& cx, const Request& request) {
  module::PeerTable& peers = ground_.context.peers;
  ASPEN_CO_TRY(const NodeId leader, co_await ground_.node.leader_of(cx, node::kStoreGroup));
  (void)co_await module::within(cx, kSecond, [&](rt::Cx& task) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await peers.connect(task, leader));
    co_return Result<>();
  });
  net::Connection* connection = peers.find(leader);
  if (connection == nullptr)
    co_return fail(Code::UNAVAILABLE, "the leader, {}, is unreachable", leader.short_string());
  if (!connection->version(module::kInStore)) {
    co_return fail(Code::UNSUPPORTED, "named stores need cluster version 4: member {} runs an older release",
                   leader.short_string());
  }
  if (std::holds_alternative<SetReplicas>(request) &&
      connection->version(module::kInStore) < SetReplicas::kSince)
    co_return fail(Code::UNSUPPORTED, "member {} runs an older release; upgrade it", leader.short_string());
  ASPEN_CO_TRY(net::Stream * stream, requests_.open(*connection, module::kInStore));
  const Bytes frame = std::visit([](const auto& one) { return codec::encode(one); }, request);
  ASPEN_CO_TRY(const Bytes reply, co_await module::exchange(cx, *stream, frame, kRequestTime));
  ASPEN_CO_TRY(const Outcome outcome, codec::decode<Outcome>(reply, "reply about a store"));
  co_return outcome.error ? std::unexpected(*outcome.error) : Result<>();
}

rt::Task<Result<>> StoresModule::ask_leader(rt::Cx& cx, Request request) {
  for (rt::Backoff backoff(10 * kMillisecond, kSecond / 2);;) {
    const Result<> done = co_await ask_once(cx, request);
    if (done || (!cx.cancelled() && !is_transient(done.error()))) co_return done;
    if (const Result<> slept = co_await cx.sleep(backoff.next()); !slept)
      co_return std::unexpected(Error(slept.error().code, Applied::MAYBE, done.error().message));
  }
}

rt::Task<Result<>> StoresModule::create(rt::Cx& cx, std::string name, uint32_t replicas) {
  ASPEN_CO_CHECK(check_store_name(name));
  if (replicas > kStoreReplicasMax)
    co_return fail(Code::LIMIT_EXCEEDED, "a store with {} replicas; at most {}", replicas, kStoreReplicasMax);
  ASPEN_CO_CHECK(ticket().require(crypto::Permission::admin, {}));
  co_return co_await ask_leader(
      cx, Create{std::move(name), replicas != 0 ? replicas : kStoreReplicasDefault, cx.env().random_u64()});
}

rt::Task<Result<>> StoresModule::set_replicas(rt::Cx& cx, std::string name, uint32_t replicas) {
  ASPEN_CO_CHECK(check_store_name(name));
  if (replicas < 1 || replicas > kStoreReplicasMax) {
    co_return fail(replicas < 1 ? Code::INVALID_ARGUMENT : Code::LIMIT_EXCEEDED,
                   "a store with {} replicas; use 1 to {}", replicas, kStoreReplicasMax);
  }
  ASPEN_CO_CHECK(ticket().require(crypto::Permission::admin, {}));
  ASPEN_CO_TRY(const std::optional<Row> row, co_await catalog_.find(cx, name));
  if (!row) co_return no_such_store(name);
  co_return co_await ask_leader(cx, SetReplicas{name, id_of(*row), replicas});
}

rt::Task<Result<>> StoresModule::remove(rt::Cx& cx, std::string name) {
  ASPEN_CO_CHECK(check_store_name(name));
  ASPEN_CO_CHECK(ticket().require(crypto::Permission::admin, {}));
  ASPEN_CO_TRY(const std::optional<Row> row, co_await catalog_.find(cx, name));
  if (!row) co_return fail(Code::NOT_FOUND, "there is no {}; `aspen store list` shows all", title(name));
  ASPEN_CO_CHECK(co_await ask_leader(cx, Delete{name, id_of(*row)}));
  end(id_of(*row), true);
  co_return Result<>();
}

rt::Task<Result<std::vector<StoreInfo>>> StoresModule::list(rt::Cx& cx) {
  ASPEN_CO_TRY(const std::vector<Row> rows, co_await catalog_.list(cx));
  std::vector<StoreInfo> all;
  for (const Row& entry : rows) {
    if (!crypto::may_use_store(ticket(), entry.name)) continue;
    StoreInfo& info = all.emplace_back(entry.name, id_of(entry), entry.replicas);
    for (const NodeId& node : entry.nodes) info.nodes.push_back(node.to_string());
  }
  co_return all;
}

// Without a quorum, any replica's catalog shows where a store is, so that stale reads work. Only a quorum
// can say that there is none.
rt::Task<Result<std::optional<Row>>> StoresModule::find_to_open(rt::Cx& cx, std::string name) {
  for (;;) {
    const auto found =
        co_await rt::timeout(cx, kQuorumPatience, [&](rt::Cx& task) { return catalog_.find(task, name); });
    if (found || found.error().code != Code::DEADLINE_EXCEEDED || cx.cancelled()) co_return found;
    const auto stale =
        co_await rt::timeout(cx, kQuorumPatience, [&](rt::Cx& task) { return catalog_.list(task, true); });
    const auto row = catalog_.entries().find(name);
    if (stale && row != catalog_.entries().end() && !row->second.restored) co_return row->second;
  }
}

rt::Task<Result<std::shared_ptr<View>>> StoresModule::open(rt::Cx& cx, std::string name) {
  ASPEN_CO_CHECK(check_store_name(name));
  if (!crypto::may_use_store(ticket(), name)) co_return std::unexpected(crypto::store_denial(name));
  ASPEN_CO_TRY(std::optional<Row> row, co_await find_to_open(cx, name));
  // A store from a backup takes a moment to get its group in this network.
  for (const TimeNs until = cx.after(kRequestTime); row && row->restored && cx.now() < until;) {
    ASPEN_CO_CHECK(co_await cx.sleep(20 * kMillisecond));
    ASPEN_CO_TRY(row, co_await catalog_.find(cx, name));
  }
  if (!row) co_return no_such_store(name);
  if (stopped_) co_return fail(Code::SHUTDOWN, "the node is closing");
  const auto [place, is_new] = used_.try_emplace(id_of(*row));
  if (!is_new) co_return place->second.view;
  const auto view = std::make_shared<View>();
  place->second = {view, std::make_unique<Access>(ground_, store_of(*row), nullptr), row->revision};
  Access& access = *place->second.access;
  view->id = id_of(*row);
  view->client = access.client();
  catalog_.follow(*region_);
  // Modules that are made for each store do not wait when they start.
  if (const Result<> started = co_await access.start(cx); !started) {
    end(id_of(*row), false);
    co_return std::unexpected(started.error());
  }
  on_catalog_changed();
  co_return view;
}

rt::Task<Result<>> StoresModule::hand_over(rt::Cx& cx) {
  std::vector<rt::Join<>> tasks;
  for (const auto& [id, used] : used_) {
    if (used.view->ended) continue;
    tasks.push_back(used.view->client.operations->spawn(
        "hand over", [&fleet = used.access->modules().get<daemon::Fleet>()](rt::Cx& task) {
          return fleet.hand_over(task);
        }));
  }
  for (rt::Join<>& task : tasks) (void)co_await task.wait(cx);
  co_return cx.checkpoint();
}

}  // namespace

std::unique_ptr<Stores> Stores::make(const module::Context& context, module::Host& node) {
  return std::make_unique<StoresModule>(context, node);
}

}  // namespace aspen::stores
