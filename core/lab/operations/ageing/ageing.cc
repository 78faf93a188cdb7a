#include "core/lab/operations/ageing/ageing.h"

#include <fmt/ranges.h>

#include "core/kv/history.h"
#include "core/lab/operations/ageing/churn.h"
#include "core/lab/operations/console.h"
#include "core/modules/blob/blobs.h"

namespace aspen::lab::operations {
namespace {

constexpr const char* kNothingRefused = "nothing is refused";
constexpr uint64_t kScaledObjectBytes = 128U << 10;
constexpr uint64_t kScaledBlobBytes = 768U << 10;
constexpr size_t kJudgedWeeksMin = 40;  // so that the longest retention ends in the first quarter
// After a start, a member keeps the files of deleted blobs for a while. A week must outlast that.
constexpr DurationNs kSimulatedPartOfDay = blob::kUnlistedTime / 6;

using TableSizes = std::map<std::string, uint64_t>;

const char* area_name(char first) {
  switch (static_cast<module::Area>(first)) {
#define ASPEN_AREA(id, number) \
  case module::Area::id:       \
    return #id;
#include "core/module/areas.def"
  }
  return "unknown";
}

void count_rows(const kv::StateMachine& machine, const std::string& store, TableSizes& sizes) {
  // The ids of deleted queues are in a hash table of a fixed size.
  const Bytes deleted_ids = module::system_key(module::Area::queue, {}) + '\0';
  const Bytes prefix = kv::layout::generation_prefix(machine.generation(kv::Keyspace::user).number);
  const std::unique_ptr<store::Iterator> rows = machine.store().iterate();
  for (rows->seek(prefix); rows->valid() && rows->key().starts_with(prefix); rows->next()) {
    using kv::layout::RowKind;
    const kv::layout::RowName name = kv::layout::parse_row_name(rows->key().substr(prefix.size())).value();
    if (kv::is_obsolete(rows->key(), rows->value(), machine.compacted()) ||
        name.record.starts_with(deleted_ids))
      continue;
    // Sessions have no retention and refuse nothing: beyond 10,000, the least recently used one goes.
    if (name.kind == RowKind::session) continue;
    if (name.kind != RowKind::record) {
      ++sizes[fmt::format("rows of kind {} in {}", std::to_underlying(name.kind), store)];
    } else if (name.keyspace == kv::Keyspace::system) {
      ++sizes[fmt::format("area {} in {}", area_name(name.record[0]), store)];
    } else if (name.record.starts_with('~')) {
      ++sizes["keys in " + store];
    }
  }
}

TableSizes measure_tables(Machine& member) {
  TableSizes sizes;
  node::Engine& engine = *member.engine();
  count_rows(engine.replica()->machine(), "the default store", sizes);
  for (const auto& [id, end] : engine.groups()->log_ends()) {
    ++sizes["Raft groups"];
    node::Group* group = engine.groups()->find(id);
    if (const auto* store = group != nullptr ? dynamic_cast<kv::StateMachine*>(&group->machine()) : nullptr)
      count_rows(*store, "the named store", sizes);
  }
  for (const std::string folder : {"blobs", "logs"})
    sizes["files of " + folder] = member.disk().files_in("node/" + folder).size();
  return sizes;
}

void check_growth(World& world, std::vector<TableSizes> weeks) {
  const size_t quarter = weeks.size() / 4;
  std::vector<std::string> growing;
  for (const auto& [table, last] : TableSizes(weeks.back())) {
    std::vector<uint64_t> sizes;
    for (TableSizes& week : weeks) sizes.push_back(week[table]);
    if (std::ranges::min(std::span(sizes).last(quarter)) >
        std::ranges::max(std::span(sizes).subspan(quarter, quarter)))
      growing.push_back(fmt::format("{}: {}", table, fmt::join(sizes, " ")));
  }
  if (!growing.empty()) world.violate("no table grows", fmt::to_string(fmt::join(growing, "; ")));
}

bool restart_node(Console& console, Machine& machine, bool crashes) {
  Cluster& cluster = console.cluster;
  const uint64_t before = machine.incarnation();
  const std::optional<size_t> member = cluster.index_of(machine);
  crashes ? cluster.crash(*member, DiskCrash::power_cut) : machine.stop();
  if (!console.world.run_until([&] { return machine.incarnation() > before && machine.engine() != nullptr; },
                               kInsistTime))
    console.world.violate("liveness", "a node does not restart");
  const auto configure = [](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await module_at<blob::Blobs>(at).configure(cx, {.capacity_bytes = kScaledBlobBytes}));
    co_return co_await require_health(cx, at);
  };
  return console.insist(kHealthIsTrue, "health --strict", configure, &machine);
}

rt::Task<Result<node::StoreClient>> store_at(rt::Cx& cx, Visit at, bool named) {
  if (named) co_return co_await open_store(cx, at, kItemStore);
  co_return node::StoreClient{.router = &at.router(), .modules = &at.engine->modules()};
}

bool work_for_a_week(Console& console, Machine& machine, size_t week, bool named) {
  for (const Churn& one : churns()) {
    const auto serve = [&one, named](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
      ASPEN_CO_TRY(const node::StoreClient store, co_await store_at(cx, at, named));
      co_return co_await one.serve(cx, {store, 0, ""});
    };
    if (one.serve != nullptr)
      visit(console.world, console.cluster, machine, Random(0), kNever, one.name, serve);
  }
  return std::ranges::all_of(churns(), [&](const Churn& one) {
    const auto run = [&](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
      ASPEN_CO_TRY(const node::StoreClient store, co_await store_at(cx, at, named));
      for (uint64_t number = week * one.rounds_per_week; number < (week + 1) * one.rounds_per_week;
           ++number) {
        const Result<> done =
            co_await one.run(cx, {store, number, fmt::format("{}-{:d}-{}", one.name, named, number)});
        if (!done) co_return fail(Code::INTERNAL, "in week {}: {}", week + 1, done.error().to_string());
      }
      co_return Result<>();
    };
    return console.insist(kNothingRefused, one.name, run, &machine);
  });
}

}  // namespace

void scale_limits_down(const Machine& /*machine*/, node::NodeOptions& options) {
  options.object_capacity_bytes = kScaledObjectBytes;
  options.history = {.keep_revisions = 500};
}

void age_cluster(World& world, Cluster& cluster, FaultInjector& injector, size_t weeks) {
  Console console(world, cluster, injector);
  cluster.repair_mean = 100 * kMillisecond;
  if (!console.insist("liveness", "set up",
                      [](rt::Cx& cx, Visit at) { return create_store(cx, at, kItemStore, 3); }))
    return;
  Machine& application = *cluster.client_machines().front();
  std::vector<TableSizes> sizes;
  for (size_t week = 0; week < weeks; ++week) {
    for (Machine* machine : cluster.machines()) {
      const bool crashes =
          machine != &application && injector.chosen().has(Fault::power_cut) && console.random.chance(0.1);
      if (!restart_node(console, *machine, crashes)) return;
    }
    if (!work_for_a_week(console, application, week, false) ||
        !work_for_a_week(console, application, week, true))
      return;
    for (int day = 0; day < 7; ++day) {
      world.run_for(kSimulatedPartOfDay);
      world.events().skipped += 86'400 * kSecond;
    }
    sizes.push_back(measure_tables(cluster.member(0)));
  }
  if (weeks >= kJudgedWeeksMin) check_growth(world, std::move(sizes));
  restart_node(console, application, false);
}

}  // namespace aspen::lab::operations
