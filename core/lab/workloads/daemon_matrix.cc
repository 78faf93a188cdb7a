#include "core/lab/workloads/daemon_matrix.h"

#include "core/module/system_store.h"

namespace aspen::lab {
namespace {

constexpr DurationNs kMatrixPartitionTime = 8 * kSecond;  // longer than a host's lease
constexpr DurationNs kMatrixTrafficTime = 10 * kSecond;
constexpr DurationNs kMatrixDelayMax = 400 * kMicrosecond;  // shorter than any phase

}  // namespace

void DaemonMatrix::start() {
  const uint64_t role = world_.seed() % 3;
  const bool kills = world_.seed() / 3 % 2 == 0;
  const auto wanted = static_cast<daemon::Phase>(1 + (world_.seed() / 6 % 6));
  Machine& source = *cluster_.client_machines().at(0);
  Machine& target = *cluster_.client_machines().at(1);
  Machine& caller = *cluster_.client_machines().at(2);
  Random random = world_.random("daemon matrix");

  stop();  // the programs raise no errors
  world_.run_for(kSecond);
  start_programs();
  world_.run_for(kSecond);
  lab::visit(world_, cluster_, source, random, kMatrixTrafficTime, "daemon spawn",
             [this](rt::Cx& cx, Visit at) { return spawn(cx, at, kForwarder); });
  world_.run_until([this] { return phase().has_value(); }, kMatrixTrafficTime);
  // A host's own events reach it even while it is cut off.
  for (Machine* machine : {&source, &target, &caller}) keep_sending(*machine);
  world_.run_for(50 * kMillisecond);
  lab::visit(
      world_, cluster_, caller, random, kMatrixTrafficTime, "daemon migrate",
      [to = target.engine()->id()](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
        ASPEN_CO_CHECK(co_await at.engine->modules().get<daemon::Daemons>().migrate(cx, kForwarder, to, 0));
        co_return Result<>();
      });
  world_.run_until([&] { return phase() == wanted; }, kMatrixTrafficTime);
  world_.run_for(static_cast<DurationNs>(random.below(kMatrixDelayMax)));
  if (phase() != wanted)
    return world_.violate("the fault hits its phase",
                          fmt::format("the migration is not in phase {}", to_string(wanted)));
  strike(*std::array{&source, &target, cluster_.leader()}.at(role), kills);
}

std::optional<daemon::Phase> DaemonMatrix::phase() const {
  Machine* leader = cluster_.leader();
  if (leader == nullptr) return {};
  const auto row = leader->replica()->machine().get(
      {module::system_key(module::Area::daemon_record, kForwarder)}, kv::Keyspace::system);
  if (!row || !row->record) return {};
  return codec::decode<daemon::Record>(row->record->value, "record").value().phase;
}

// Without a break around the migration, and slowly after it.
void DaemonMatrix::keep_sending(Machine& machine) {
  const auto body = [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    for (const TimeNs busy_until = cx.after(300 * kMillisecond); !at.dead();) {
      Visit burst = at;
      burst.random = Random(at.random.below(UINT32_MAX));
      ASPEN_CO_CHECK(co_await send_events(cx, burst, kForwarder));
      ASPEN_CO_CHECK(co_await cx.sleep(cx.now() < busy_until ? kMicrosecond : 500 * kMillisecond));
    }
    co_return Result<>();
  };
  lab::visit(world_, cluster_, machine, world_.random("daemon traffic " + machine.address()),
             kMatrixTrafficTime, "daemon traffic", body);
}

void DaemonMatrix::strike(Machine& victim, bool kills) {
  world_.note(victim.index(), "matrix", "{} in phase {}", kills ? "killed" : "partitioned",
              to_string(phase().value()));
  if (kills) {
    for (size_t i = 0; i < cluster_.size(); ++i) {
      if (&cluster_.member(i) == &victim) return cluster_.crash(i, DiskCrash::power_cut);
    }
    return victim.crash(DiskCrash::power_cut);
  }
  for (const Machine* other : cluster_.machines()) {
    if (other != &victim) world_.network().partition({victim.address()}, {other->address()});
  }
  world_.events().after(kMatrixPartitionTime, [&world = world_] { world.network().heal(); });
}

}  // namespace aspen::lab
