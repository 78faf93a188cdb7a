#include "core/module/wiring.h"
#include "core/modules/daemon/actors/actor_row.h"
#include "core/modules/daemon/actors/actors.h"
#include "core/modules/daemon/storage.h"

namespace aspen::daemon {
namespace {

void charge_actor(BytesView key, BytesView value, std::vector<kv::Charge>& charges) {
  module::charge_row<kv::UseKind::daemons>(key, value, charges);
  charges.back().objects = 1;
}

uint32_t actors_version(const kv::Op& /*put*/) {
  return kv::kClusterVersionTeams;
}

// A put must have no entry, or `admin` could write any actor.
std::optional<module::AuditEvent> actor_removal(const kv::Op& change) {
  if (change.kind != kv::Op::Kind::erase) return std::nullopt;
  return module::AuditEvent{"actor-delete", change.key.substr(1)};
}
std::optional<module::AuditEvent> alarm_removal(const kv::Op& /*change*/) {
  return std::nullopt;
}

constexpr module::AreaRule kActorAreas[] = {
    {.area = module::Area::actor,
     .read = module::by_name(crypto::Permission::daemon),
     .write = module::by_name(crypto::Permission::daemon),
     .on_full_disk = module::every_put<module::OnFullDisk::rewritten>,
     .authorize_value = authorize_actor_row,
     .use = {charge_actor},
     .version_of = actors_version,
     .removal = actor_removal},
    {.area = module::Area::actor_alarm,
     .read = module::by_name(crypto::Permission::daemon),
     .write = module::by_name(crypto::Permission::daemon),
     .on_full_disk =
         [](const kv::Op& put) {
           return put.value.empty() ? module::OnFullDisk::accepted : module::OnFullDisk::refused;
         },
     .use = {module::charge_row<kv::UseKind::daemons, kv::Refusal::beyond_reserve>},
     .version_of = actors_version,
     .removal = alarm_removal},
    {.area = module::Area::actor_call,
     .read = module::by_name(crypto::Permission::daemon),
     .write = module::by_name(crypto::Permission::daemon),
     .use = {module::charge_row<kv::UseKind::daemons>},
     .version_of = [](const kv::Op& /*put*/) { return kv::kClusterVersionOrderedRuns; }},
};

constexpr module::Metric kActorMetrics[] = {
    {"actors_kinds", "Actor kinds that this node hosts."},
    {"actors_loaded", "Actors in this node's memory."},
    {"actors_running", "Actors on this node that are in a method."},
    {"actors_stuck", "Actors on this node that have been in one method for 5 s."},
    {"actors_calls_total", "Methods run, by kind."},
    {"actors_failures_total", "Methods that raised, or whose result was refused."},
    {"actors_writes_total", "Writes of actors to the store."},
    {"actors_loads_total", "Reads of actors from the store."},
    {"actors_conflicts_total", "Times that calls ran again because another node had changed their actor."},
    {"actors_outputs_total", "Outputs to channels, daemons and other actors."},
    {"actors_dropped_total", "Outputs that could not be delivered, and timers that were given up."},
};

module::Made make_actors(const module::Wiring& wiring) {
  return Actors::make(wiring.get<Daemons>());
}

}  // namespace

extern constexpr module::Descriptor kActorsModule{.name = "actors",
                                                  .needs = "daemon",
                                                  .make = make_actors,
                                                  .areas = kActorAreas,
                                                  .metrics = kActorMetrics,
                                                  .metrics_need = crypto::Permission::daemon,
                                                  .per_store = true};

}  // namespace aspen::daemon
