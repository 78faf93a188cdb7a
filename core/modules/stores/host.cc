#include "core/modules/stores/host.h"

#include "core/base/memory_budget.h"
#include "core/kv_service/data_member.h"
#include "core/module/ask.h"
#include "core/module/steps/step.h"
#include "core/module/tasks.h"
#include "core/modules/blob/store_pin.h"
#include "core/modules/stores/partitions.h"

namespace aspen::stores {
namespace {

constexpr DurationNs kVersionPeriod = kSecond;

}  // namespace

Host::Host(const Ground& ground, Catalog& catalog, rt::Region& region)
    : replicas::Host(
          "store",
          "run `aspen store recover` if a replica is left; else restore a backup, or delete the store",
          catalog, ground.context, ground.node),
      ground(ground),
      region_(region) {
  start(region);
  region.spawn("store version", [this](rt::Cx& cx) { return follow_version(cx); });
  region.spawn("store pins", [this](rt::Cx& cx) { return sweeper_.run(cx); });
}

Replica* Host::find(uint64_t id) const {
  return static_cast<Replica*>(replica_of(node::kNamedStoreGroupsAfter + id).get());
}

std::vector<Replica*> Host::all() const {
  std::vector<Replica*> found;
  for (const auto& [group, replica] : by_group()) found.push_back(static_cast<Replica*>(replica.get()));
  return found;
}

size_t Host::cache_bytes() const {
  const size_t of_node = ground.node.options().cache_bytes;
  return of_node == 0 ? fit_memory(MemoryPart::buffer, kStoreCacheBytes)
                      : std::max<size_t>(of_node / 16, 1u << 20);
}

const node::Replica::Lanes& Host::lanes() {
  if (!lanes_) lanes_ = node::Replica::Lanes::open(ground.node.platform());
  return *lanes_;
}

const module::Mirror& Host::cordons() {
  if (!cordons_) {
    cordons_.emplace(*ground.context.store, module::Span::prefix(module::Area::placement, {}),
                     module::MirrorOptions{});
    region_.spawn("store cordons", [this](rt::Cx& cx) { return cordons_->run(cx); });
  }
  return *cordons_;
}

uint32_t Host::version_max() const {
  node::Replica* own = ground.node.replica();
  return std::max(kv::kClusterVersionStorePins, own != nullptr ? own->machine().cluster_version()
                                                               : ground.node.data_member()->roster().version);
}

bool Host::has_version_max() {
  node::Replica* own = ground.node.replica();
  if (own == nullptr) return may_raise_version().has_value();
  return !own->driver().replacing() && own->machine().cluster_version() >= kv::kClusterVersionStorePins;
}

Result<> Host::may_raise_version() {
  if (ground.node.replica() != nullptr && has_version_max()) return {};
  if (!default_version_ && !std::exchange(wants_version_, true) &&
      default_version_.error().code != Code::UNSUPPORTED)
    changed_.notify_one();
  return default_version_;
}

// The leader checks the version of both branches, and this comparison never holds.
rt::Task<Result<>> Host::check_version(rt::Cx& cx) {
  kv::Transaction probe{.compares = {kv::mod_revision_is(cursor_key({}), 1)}};
  probe.then = {{.key = cursor_key({})}};
  const Result<kv::WriteReply> reply = co_await ground.context.store->write(cx, std::move(probe));
  if (reply) default_version_ = {};
  if (!reply && reply.error().code == Code::UNSUPPORTED) default_version_ = std::unexpected(reply.error());
  // An older leader does not know the area.
  if (!reply && reply.error().code == Code::PERMISSION_DENIED) {
    default_version_ = fail(Code::UNSUPPORTED, "this operation needs cluster version {}; upgrade all members",
                            kv::kClusterVersionStorePins);
  }
  co_return Result<>();
}

rt::Task<Result<>> Host::follow_version(rt::Cx& cx) {
  for (;;) {
    ASPEN_CO_CHECK(co_await module::wait_until(cx, changed_, next_multiple(cx.now(), kVersionPeriod)));
    if (std::exchange(wants_version_, false))
      (void)co_await module::within(cx, kVersionPeriod, [this](rt::Cx& task) { return check_version(task); });
  }
}

rt::Task<Result<>> Host::handle(rt::Cx& cx, const module::Caller& caller, const Request& request) {
  ASPEN_CO_CHECK(caller.ticket.require(crypto::Permission::admin, {}));
  node::Replica* own = ground.node.replica();
  if (own == nullptr || !own->group().leads())
    co_return fail(Code::NOT_LEADER, "this node is not the leader");
  if (const auto* wanted = std::get_if<Create>(&request)) co_return co_await create(cx, caller, *wanted);
  if (const auto* wanted = std::get_if<SetReplicas>(&request))
    co_return co_await set_replicas(cx, caller, *wanted);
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
      ranges.insert(node::first_revision_of_store(id_of(row)));
      if (row.name != request.name) continue;
      if (store_of(row).request == request.request) co_return Result<>();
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
        ground.node.modules().get<replicas::Placer>().choose(*this, request.name, request.replicas);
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
    co_return co_await module::audit(
        cx, audit_, caller, {"store-create", entry.name, fmt::format("{} replicas", entry.replicas)});
  }
}

rt::Task<Result<>> Host::set_replicas(rt::Cx& cx, const module::Caller& caller, const SetReplicas& request) {
  ASPEN_CO_TRY(std::optional<Row> row, co_await catalog.find(cx, request.name));
  if (!row || id_of(*row) != request.id)
    co_return fail(Code::NOT_FOUND, "{} was deleted", title(request.name));
  if (std::exchange(row->replicas, request.replicas) == request.replicas) co_return Result<>();
  ASPEN_CO_CHECK(co_await store(cx, *row));
  co_return co_await module::audit(cx, audit_, caller,
                                   {"store-set", request.name, fmt::format("{} replicas", request.replicas)});
}

rt::Task<Result<>> Host::erase(rt::Cx& cx, const module::Caller& caller, const Delete& request) {
  for (;;) {
    ASPEN_CO_TRY(const std::optional<Row> row, co_await catalog.find(cx, request.name));
    if (!row || id_of(*row) != request.id) co_return Result<>();
    const Bytes key = entry_key(request.name);
    kv::Transaction change{.compares = {kv::mod_revision_is(key, row->revision)},
                           .then = {{.kind = kv::Op::Kind::erase, .key = key}}};
    // No earlier version has pins of stores.
    if (ground.node.replica()->machine().cluster_version() >= kv::kClusterVersionStorePins) {
      change.then.push_back(
          {.key = cursor_key(request.name), .value = codec::encode(PinCursor{request.id, 0, true})});
    }
    module::SystemStore& store = *ground.context.store;
    kv::Transaction counted = change;
    ASPEN_CO_CHECK(co_await keep_partition_count(cx, store, catalog, store_of(*row), counted));
    Result<kv::WriteReply> reply = co_await store.write(cx, std::move(counted));
    if (!reply && reply.error().code == Code::UNSUPPORTED)
      reply = co_await store.write(cx, std::move(change));
    ASPEN_CO_CHECK(reply);
    if (reply->succeeded)
      co_return co_await module::audit(cx, audit_, caller, {"store-delete", request.name});
  }
}

}  // namespace aspen::stores
