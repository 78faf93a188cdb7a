#include "core/modules/stores/host.h"

#include "core/module/roles.h"
#include "core/module/steps/step.h"
#include "core/module/tasks.h"
#include "core/modules/blob/store_pin.h"
#include "core/modules/stores/partitions.h"

namespace aspen::stores {
namespace {

constexpr DurationNs kCatalogPeriod = kSecond;
constexpr DurationNs kTakeOverTime = 5 * kSecond;

}  // namespace

rt::Task<Result<>> Host::start(rt::Cx& /*cx*/, rt::Region& region) {
  region_ = &region;
  ASPEN_CO_TRY(const std::vector<uint64_t> ids, ground.node.home()->stores());
  stored_ = {ids.begin(), ids.end()};
  for (const raft::GroupId group : ground.node.logs()->writer().logs().groups()) {
    if (node::is_named_store_group(group)) stored_.insert(group - node::kNamedStoreGroupsAfter);
  }
  catalog.follow(region);
  ground.node.modules().get<module::Placer>().offer(placed_);
  region.spawn("store host", [this](rt::Cx& cx) { return follow(cx); });
  region.spawn("store pins", [this](rt::Cx& cx) { return sweeper_.run(cx); });
  co_return Result<>();
}

rt::Task<void> Host::stop() {
  stopped_ = true;
  for (const auto& [id, replica] : replicas_) replica->stop();
  co_await running_.close();
}

Replica* Host::find(uint64_t id) {
  const auto found = replicas_.find(id);
  return found != replicas_.end() ? found->second.get() : nullptr;
}

size_t Host::cache_bytes() const {
  const size_t of_node = ground.node.options().cache_bytes;
  return of_node == 0 ? kStoreCacheBytes : std::max<size_t>(of_node / 16, 1u << 20);
}

const node::Replica::Lanes& Host::lanes() {
  if (!lanes_) lanes_ = node::Replica::Lanes::open(ground.node.platform());
  return *lanes_;
}

const module::Mirror& Host::cordons() {
  if (!cordons_) {
    cordons_.emplace(*ground.context.store, module::Span::prefix(module::Area::placement, {}),
                     module::MirrorOptions{});
    region_->spawn("store cordons", [this](rt::Cx& cx) { return cordons_->run(cx); });
  }
  return *cordons_;
}

bool Host::has_newest_version() {
  node::Replica* own = ground.node.replica();
  if (own == nullptr) return may_raise_version().has_value();
  return !own->driver().replacing() && own->machine().cluster_version() == kv::kClusterVersionMax;
}

Result<> Host::may_raise_version() {
  if (ground.node.replica() != nullptr && has_newest_version()) return {};
  if (!default_version_ && !std::exchange(wants_version_, true) &&
      default_version_.error().code != Code::UNSUPPORTED)
    changed_.notify_one();
  return default_version_;
}

// The leader checks the version of both branches, and this comparison never holds.
rt::Task<Result<>> Host::check_version(rt::Cx& cx) {
  static_assert(blob::kStorePinsVersion == kv::kClusterVersionMax, "the probe must need the newest version");
  kv::Transaction probe{.compares = {kv::mod_revision_is(cursor_key({}), 1)}};
  probe.then = {{.key = cursor_key({})}};
  const Result<kv::WriteReply> reply = co_await ground.context.store->write(cx, std::move(probe));
  if (reply) default_version_ = {};
  if (!reply && reply.error().code == Code::UNSUPPORTED) default_version_ = std::unexpected(reply.error());
  // An older leader does not know the area.
  if (!reply && reply.error().code == Code::PERMISSION_DENIED) {
    default_version_ = fail(Code::UNSUPPORTED, "this operation needs cluster version {}; upgrade all members",
                            kv::kClusterVersionMax);
  }
  co_return Result<>();
}

void Host::begin(Row row) {
  const uint64_t id = row.entry.id;
  if (stopped_ || replicas_.contains(id)) return;
  Replica& replica = *(replicas_[id] = std::make_unique<Replica>(*this, std::move(row)));
  running_.spawn("store replica", [&replica](rt::Cx& cx) { return replica.run(cx); })
      .then([this, id](const rt::Outcome<>&) { replicas_.erase(id); });
}

rt::Task<Result<>> Host::follow(rt::Cx& cx) {
  const module::Identity& self = ground.context.identity;
  for (;;) {
    ASPEN_CO_CHECK(co_await module::wait_until(cx, changed_, next_multiple(cx.now(), kCatalogPeriod)));
    if (catalog.revision() == 0) continue;
    std::set<uint64_t> unlisted = stored_;
    std::vector<Row> restored;
    for (const auto& [id, replica] : replicas_) unlisted.insert(id);
    for (const auto& [name, row] : catalog.rows()) {
      const bool has_files = stored_.contains(row.entry.id);
      unlisted.erase(row.entry.id);
      if (row.entry.network != self.network) {
        // A restored node is the founder of its network, and the only one that has the files.
        if (has_files && self.chain.size() == 1) restored.push_back(row);
      } else if (Replica* replica = find(row.entry.id)) {
        replica->update(&row);
      } else if (has_files || row.entry.places_on(self.id())) {
        begin(row);
      }
    }
    for (const uint64_t id : unlisted) {
      if (Replica* replica = find(id)) replica->update(nullptr);
      begin({{.id = id}});
    }
    if (std::exchange(wants_version_, false))
      (void)co_await module::within(cx, kCatalogPeriod, [this](rt::Cx& task) { return check_version(task); });
    for (const Row& row : restored) {
      (void)co_await module::within(cx, kTakeOverTime, [&](rt::Cx& task) -> rt::Task<Result<>> {
        const raft::Config& members = ground.node.roster();
        if (members.find(self.id()) == nullptr) co_return Result<>();
        ASPEN_CO_CHECK(co_await catalog.replace(
            task, row.revision, founded(row.entry, self.network, {self.id()}, members), members));
        co_return Result<>();
      });
    }
  }
}

rt::Task<Result<>> Host::handle(rt::Cx& cx, const module::Caller& caller, const Request& request) {
  ASPEN_CO_CHECK(caller.ticket.require(crypto::Permission::admin, {}));
  node::Replica* own = ground.node.replica();
  if (own == nullptr || !own->group().leads())
    co_return fail(Code::NOT_LEADER, "this node is not the leader");
  if (const auto* wanted = std::get_if<Create>(&request)) co_return co_await create(cx, caller, *wanted);
  co_return co_await erase(cx, caller, std::get<Delete>(request));
}

// Every creation rewrites the last id, so none is judged by an outdated list.
rt::Task<Result<>> Host::create(rt::Cx& cx, const module::Caller& caller, const Create& request) {
  ASPEN_CO_CHECK(check_store_name(request.name));
  module::SystemStore& store = *ground.context.store;
  for (;;) {
    ASPEN_CO_TRY(const kv::GetReply last, co_await store.get(cx, {entry_key({})}));
    ASPEN_CO_TRY(const std::vector<Row> rows, co_await catalog.list(cx));
    std::set<uint64_t> ranges;
    for (const Row& row : rows) {
      ranges.insert(node::first_revision_of_store(row.entry.id));
      if (row.entry.name != request.name) continue;
      if (row.entry.request == request.request) co_return Result<>();
      co_return fail(Code::ALREADY_EXISTS, "{} exists already", title(request.name));
    }
    if (rows.size() >= kStoresMax) {
      co_return fail(Code::LIMIT_EXCEEDED,
                     "cannot create {}: the network has {} stores, its limit; delete one",
                     title(request.name), kStoresMax);
    }
    Entry entry{.name = request.name,
                .id = last.record ? coord::from_sortable(last.record->value) : 0,
                .request = request.request,
                .replicas = request.replicas,
                .created = std::max<WallNs>(cx.env().wall_now(), 0)};
    do entry.id = (entry.id % kIdBounds.max) + 1;
    while (ranges.contains(node::first_revision_of_store(entry.id)));
    std::vector<NodeId> nodes =
        ground.node.modules().get<module::Placer>().choose(placed_, request.name, request.replicas);
    if (nodes.empty()) co_return fail(Code::UNAVAILABLE, "no member can take a store now");
    entry =
        founded(std::move(entry), ground.context.identity.network, std::move(nodes), ground.node.roster());
    kv::Transaction change{
        .compares = {kv::key_absent(cursor_key(entry.name)),
                     kv::mod_revision_is(entry_key({}), last.record ? last.record->mod_revision : 0)},
        .then = {{.key = entry_key({}), .value = coord::sortable(entry.id)},
                 {.key = entry_key(entry.name), .value = codec::encode(entry)}}};
    ASPEN_CO_TRY(const kv::WriteReply reply, co_await store.write(cx, std::move(change)));
    if (!reply.succeeded && reply.failed_compare == 0 && reply.current) {
      co_return fail(Code::UNAVAILABLE,
                     "the pins and logs of the deleted {} are still being removed; try again",
                     title(entry.name));
    }
    if (!reply.succeeded) continue;
    co_return co_await audit(cx, caller,
                             {"store-create", entry.name, fmt::format("{} replicas", entry.replicas)});
  }
}

rt::Task<Result<>> Host::erase(rt::Cx& cx, const module::Caller& caller, const Delete& request) {
  for (;;) {
    ASPEN_CO_TRY(const std::optional<Row> row, co_await catalog.find(cx, request.name));
    if (!row || row->entry.id != request.id) co_return Result<>();
    const Bytes key = entry_key(request.name);
    kv::Transaction change{.compares = {kv::mod_revision_is(key, row->revision)},
                           .then = {{.kind = kv::Op::Kind::erase, .key = key}}};
    // No earlier version has pins of stores.
    if (ground.node.replica()->machine().cluster_version() >= blob::kStorePinsVersion) {
      change.then.push_back(
          {.key = cursor_key(request.name), .value = codec::encode(PinCursor{request.id, 0, true})});
    }
    module::SystemStore& store = *ground.context.store;
    kv::Transaction counted = change;
    ASPEN_CO_CHECK(co_await keep_partition_count(cx, store, catalog, row->entry, counted));
    Result<kv::WriteReply> reply = co_await store.write(cx, std::move(counted));
    if (!reply && reply.error().code == Code::UNSUPPORTED)
      reply = co_await store.write(cx, std::move(change));
    ASPEN_CO_CHECK(reply);
    if (reply->succeeded) co_return co_await audit(cx, caller, {"store-delete", request.name});
  }
}

rt::Task<Result<>> Host::audit(rt::Cx& cx, const module::Caller& caller, module::AuditEvent event) {
  const auto done = std::make_shared<rt::Oneshot<bool>>();
  ground.node.modules().get<module::Audit>().note(caller, std::move(event), [done] { done->set(true); });
  (void)co_await done->recv(cx);
  co_return Result<>();
}

}  // namespace aspen::stores
