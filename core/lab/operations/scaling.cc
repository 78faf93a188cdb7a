#include "core/lab/operations/scaling.h"

#include "core/kv/limits.h"
#include "core/lab/operations/blow_step.h"
#include "core/lab/operations/member_steps.h"
#include "core/lab/oracles/kv_check.h"
#include "core/lab/workloads/scripts.h"
#include "core/modules/stores/stores.h"

namespace aspen::lab::operations {
namespace {

constexpr const char* kWatchesResume = "watches resume";
constexpr size_t kScaledMembers = 12;
constexpr size_t kMembersPerStep = 3;
constexpr size_t kScaledStores = 4;
constexpr size_t kScaledKeys = 6;
constexpr DurationNs kStoreUserPeriod = 60 * kMillisecond;  // at the mean
constexpr double kWatcherShare = 0.1;
constexpr DurationNs kStepTime = 120 * kSecond;

// The balancer leaves the groups of a member alone for a while after its disk was slow.
bool holds_groups_on_probation(Machine* machine) {
  if (machine->engine() == nullptr || machine->engine()->groups() == nullptr) return false;
  return std::ranges::any_of(machine->engine()->groups()->all(), [machine](const node::Group* group) {
    return machine->host()->executor().now() < group->driver().standing().probation_ends;
  });
}

}  // namespace

void Scaling::run(DurationNs faulty) {
  Cluster& cluster = console_.cluster;
  const size_t voters = cluster.size();
  const size_t added = kScaledMembers - voters;
  console_.faults_mean = faulty / static_cast<DurationNs>(added + (added / kMembersPerStep));
  console_.application.use_only_tripled_parts();
  if (!console_.open_application()) return;
  for (size_t i = 0; i < kScaledStores; ++i) {
    const Store& store =
        stores_.emplace_back(fmt::format("store-{}", i), mixed_script(i, kScaledKeys), History());
    const auto create = [name = store.name](rt::Cx& cx, Visit at) { return create_store(cx, at, name, 3); };
    if (!console_.insist("liveness", "store create", create)) return;
  }
  open_ = true;
  send_users();
  while (cluster.size() < kScaledMembers && await_health()) {
    console_.begin_faults(console_.any_expendable());
    std::vector<Machine*> joining;
    while (joining.size() < kMembersPerStep && cluster.size() < kScaledMembers)
      joining.push_back(&cluster.add_member(/*data_only=*/true));
    const auto joined = [&] { return std::ranges::all_of(joining, &Machine::engine); };
    if (!console_.world.run_until(joined, kStepTime))
      console_.world.violate("members change", "a data member does not join");
  }
  if (!await_health() || !await_spread(voters)) return;
  while (cluster.size() > voters && await_health()) {
    size_t index = console_.random.below(cluster.size());
    while (!cluster.is_data_member(index)) index = console_.random.below(cluster.size());
    if (!remove_member(console_, cluster.member(index))) return;
  }
  open_ = false;
  console_.close_application();
}

// The histories tell whether anything was lost.
rt::Task<Result<>> Scaling::probe(rt::Cx& cx, Visit at) {
  for (Store& store : stores_) {
    const WriteCall put{.ops = {{.key = "k0", .value = fmt::format("probe-{}", users_)}}};
    Result<> used = co_await use(cx, at, store, GetCall{.key = "k0"});
    if (used) used = co_await use(cx, at, store, put);
    if (at.dead()) break;
    if (!used) co_return fail(used.error().code, "{}: {}", store.name, used.error().message);
  }
  co_return Result<>();
}

bool Scaling::await_health() {
  return strike_when_healthy(console_, [this](rt::Cx& cx, Visit at) { return probe(cx, at); }) &&
         console_.await_health();
}

bool Scaling::await_spread(size_t voters) {
  const auto may_balance = [this] {
    return std::ranges::none_of(console_.cluster.machines(), holds_groups_on_probation);
  };
  console_.world.run_until(may_balance, 2 * kStepTime);
  return console_.insist("members change", "store list",
                         [voters](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
                           ASPEN_CO_TRY(const auto all, co_await module_at<stores::Stores>(at).list(cx));
                           std::set<std::string> holders;
                           for (const stores::StoreInfo& store : all)
                             holders.insert(store.nodes.begin(), store.nodes.end());
                           if (holders.size() > 2 * voters) co_return Result<>();
                           co_return fail(Code::UNAVAILABLE, "only {} members hold a store", holders.size());
                         });
}

void Scaling::send_users() {
  if (!open_) return;
  Random& random = console_.random;
  Store& store = stores_[random.below(stores_.size())];
  if (random.chance(kWatcherShare)) {
    visit(console_.world, console_.cluster, random, "watcher",
          [this, &store](rt::Cx& cx, Visit at) { return watch(cx, at, store, UINT64_MAX); });
  } else {
    visit(console_.world, console_.cluster, random, "user",
          [this, &store, call = store.script->next(random)](rt::Cx& cx, Visit at) {
            return use(cx, at, store, call);
          });
  }
  console_.world.events().after(random.exponential(kStoreUserPeriod), [this] { send_users(); });
}

// The operation of a machine that crashes stays open.
rt::Task<Result<>> Scaling::use(rt::Cx& cx, Visit at, Store& store, Operation::Call call) {
  if (at.dead()) co_return Result<>();
  ASPEN_CO_TRY(const node::StoreClient client, co_await open_store(cx, at, store.name));
  if (at.dead()) co_return Result<>();
  ASPEN_CO_TRY(const size_t number, store.history.invoke(++users_, at.world->now(), call));
  const auto record = [&](auto reply) -> Result<> {
    if (at.dead()) return {};
    reply ? store.history.succeed(number, at.world->now(), *reply)
          : store.history.fail(number, at.world->now(), reply.error());
    at.world->note(at.machine->index(), "user", "{}: {}", store.name, describe(store.history.at(number)));
    store.script->done(store.history.at(number));
    return reply ? Result<>() : std::unexpected(reply.error());
  };
  if (const auto* write = std::get_if<WriteCall>(&call))
    co_return record(co_await client.router->write(cx, write->command()));
  if (const auto* get = std::get_if<GetCall>(&call))
    co_return record(co_await client.router->get(cx, {get->key}, get->freshness));
  const auto& range = std::get<RangeCall>(call);
  co_return record(co_await client.router->range(cx, range.request, range.freshness));
}

rt::Task<Result<>> Scaling::read_for_watch(rt::Cx& cx, Visit at, Store& store, node::Router& router) {
  const uint64_t watcher = store.watcher;
  std::map<Bytes, Bytes> state;
  for (kv::RangeRequest request;;) {
    ASPEN_CO_TRY(const kv::RangeReply page, co_await router.range(cx, request));
    for (const kv::KeyRecord& one : page.entries) state[one.key] = one.record.value;
    if (request.revision == 0) request.revision = page.revision;
    request.start = page.continuation;
    if (page.more) continue;
    if (at.dead() || store.watcher != watcher) co_return fail(Code::CANCELLED, "another watcher has come");
    store.state = std::move(state);
    store.watched = request.revision;
    store.missed.emplace_back(store.missed_after, request.revision);
    co_return Result<>();
  }
}

// Goes on from the last watcher's revision, until another one comes or it has been told `until`.
rt::Task<Result<>> Scaling::watch(rt::Cx& cx, Visit at, Store& store, uint64_t until) {
  if (at.dead()) co_return Result<>();
  ASPEN_CO_TRY(const node::StoreClient client, co_await open_store(cx, at, store.name));
  if (at.dead()) co_return Result<>();
  const uint64_t watcher = ++store.watcher;
  const auto counts = [&] { return !at.dead() && store.watcher == watcher; };
  if (store.watched == 0) ASPEN_CO_CHECK(co_await read_for_watch(cx, at, store, *client.router));
  node::OpenWatches& watches = *client.watches;
  const auto opened = co_await watches.open(
      cx, {.start = "k", .end = "l", .first_revision = store.watched + 1, .progress_every = kSecond},
      limits::kWatchWindowBytes);
  Result<> ended = opened ? Result<>() : std::unexpected(opened.error());
  while (ended && counts() && store.watched < until) {
    const Result<node::WatchBatch> batch = co_await watches.next(cx, watches.claim(opened->id, [] {}));
    if (!batch) ended = std::unexpected(batch.error());
    if (!batch || !counts()) break;
    for (const node::WatchItem& item : batch->items) {
      if (item.revision <= store.watched)
        at.world->violate(kWatchesResume,
                          fmt::format("{}: revision {} is told again", store.name, item.revision));
      store.watched = item.revision;
      store.told[item.revision] = item.events;
      for (const kv::Event& event : item.events)
        event.record ? void(store.state[event.key] = event.record->value)
                     : void(store.state.erase(event.key));
    }
    store.watched = std::max(store.watched, batch->revision);
  }
  if (opened) watches.close(opened->id);
  if (!ended && counts() && ended.error().code == Code::COMPACTED) {
    store.missed_after = std::exchange(store.watched, 0);
  } else if (!ended && counts() && !is_circumstance(ended.error())) {
    at.world->violate(kWatchesResume, fmt::format("{}: {}", store.name, ended.error().to_string()));
  }
  co_return ended;
}

void Scaling::audit() {
  World& world = console_.world;
  console_.audit_application();
  for (Store& store : stores_) {
    const auto read_all = [&](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
      std::map<Bytes, Bytes> state;
      uint64_t revision = 0;
      bool late = false;
      for (size_t i = 0; i < kScaledKeys; ++i) {
        ASPEN_CO_CHECK(co_await use(cx, at, store, GetCall{.key = fmt::format("k{}", i)}));
        const auto& got = std::get<GetCall>(store.history.operations().back().call);
        if (got.reply.record) state[got.key] = got.reply.record->value;
        if (i == 0) revision = got.reply.revision;
        late |= got.reply.revision != revision;
      }
      ASPEN_CO_CHECK(co_await watch(cx, at, store, revision));
      if (late || store.watched != revision) co_return fail(Code::UNAVAILABLE, "a late write was applied");
      if (store.state != state)
        world.violate(kWatchesResume, store.name + ": the watch ends with another state");
      co_return Result<>();
    };
    if (!console_.insist("liveness", "the last reads", read_all, &console_.cluster.member(0))) return;
    check_watch(store);
    if (const KvReport report = check_kv(store.history); !report.linearizable())
      world.violate("linearizability", fmt::format("{}: {}: {}", store.name, report.rule, report.text));
  }
}

void Scaling::check_watch(const Store& store) {
  for (const Operation& operation : store.history.operations()) {
    const WriteCall* write = operation.write();
    if (write == nullptr || !operation.ok() || !write->reply.succeeded) continue;
    const uint64_t revision = write->reply.revision;
    const auto covers = [revision](const auto& span) {
      return span.first < revision && revision <= span.second;
    };
    if (revision > store.watched || std::ranges::any_of(store.missed, covers)) continue;
    const auto told = store.told.find(revision);
    for (const kv::Op& op : write->ops) {
      const auto tells = [&op](const kv::Event& event) {
        return event.record && event.record->value == op.value;
      };
      if (op.kind == kv::Op::Kind::put &&
          (told == store.told.end() || std::ranges::none_of(told->second, tells)))
        console_.world.violate(kWatchesResume,
                               fmt::format("{}: not told {}", store.name, describe(operation)));
    }
  }
}

}  // namespace aspen::lab::operations
