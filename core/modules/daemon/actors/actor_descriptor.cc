#include "core/module/wiring.h"
#include "core/modules/daemon/actors/actors.h"
#include "core/modules/daemon/actors/call_claims.h"
#include "core/modules/daemon/storage.h"

namespace aspen::daemon {
namespace {

constexpr size_t kSmallActorRowBytes = 64;  // a header or a mark

bool is_archive_key(BytesView key) {
  return key.contains('\0');
}

bool is_small_put(const kv::Op& put) {
  return put.kind == kv::Op::Kind::put && put.value.size() <= kSmallActorRowBytes;
}

// The name in a key, for the audit log.
std::string actor_of(const kv::Op& change) {
  return change.key.substr(1, change.key.find('\0') - 1);
}

void charge_actor(BytesView key, BytesView value, std::vector<kv::Charge>& charges) {
  module::charge_row<kv::UseKind::daemons>(key, value, charges);
  if (!is_archive_key(key)) {
    charges.back().objects = 1;
  } else if (key.ends_with(kActorHeaderSuffix)) {  // a deletion leaves one
    charges.back().refusal = kv::Refusal::beyond_reserve;
  }
}

uint32_t claims_version(const kv::Op& /*put*/) {
  return kv::kClusterVersionOrderedRuns;
}

uint32_t actors_version(const kv::Op& put) {
  const bool archives = put.key.front() == static_cast<char>(module::Area::actor) && is_archive_key(put.key);
  return archives ? claims_version(put) : kv::kClusterVersionTeams;
}

bool is_header_put(const kv::Op& put) {
  return is_small_put(put) && put.key.ends_with(kActorHeaderSuffix);
}

// No other put may have an entry, or `admin` could write any actor.
std::optional<module::AuditEvent> actor_removal(const kv::Op& change) {
  if (change.kind != kv::Op::Kind::erase && !is_header_put(change)) return std::nullopt;
  return module::AuditEvent{"actor-delete", actor_of(change)};
}
std::optional<module::AuditEvent> letter_removal(const kv::Op& change) {
  if (change.kind != kv::Op::Kind::erase) return std::nullopt;
  return module::AuditEvent{"actor-discard", actor_of(change)};
}
// An empty put is the probe of supports_claims(), which comes before a deletion and is never applied.
std::optional<module::AuditEvent> mark_removal(const kv::Op& change) {
  if (change.kind != kv::Op::Kind::put || !change.value.empty() || !change.key.ends_with('\0'))
    return std::nullopt;
  return module::AuditEvent{"actor-delete", actor_of(change)};
}
std::optional<module::AuditEvent> alarm_removal(const kv::Op& /*change*/) {
  return std::nullopt;
}

constexpr module::AreaRule kActorAreas[] = {
    {.area = module::Area::actor,
     .read = module::by_name(crypto::Permission::daemon),
     .write = module::by_name(crypto::Permission::daemon),
     .on_full_disk =
         [](const kv::Op& put) {
           return is_header_put(put) ? module::OnFullDisk::accepted : module::OnFullDisk::rewritten;
         },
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
     .version_of = claims_version},
    {.area = module::Area::actor_letter,
     .read = module::by_name(crypto::Permission::daemon),
     .write = module::by_name(crypto::Permission::daemon),
     .authorize_value = authorize_dead_letter,
     .use = {module::charge_row<kv::UseKind::daemons>},
     .version_of = claims_version,
     .removal = letter_removal},
    {.area = module::Area::actor_key,
     .read = module::by_name(crypto::Permission::daemon),
     .write = module::by_name(crypto::Permission::daemon),
     .use = {module::charge_row<kv::UseKind::daemons>},
     .version_of = claims_version},
    {.area = module::Area::actor_mark,
     .read = module::by_name(crypto::Permission::daemon),
     .write = module::by_name(crypto::Permission::daemon),
     .on_full_disk =
         [](const kv::Op& put) {
           return is_small_put(put) ? module::OnFullDisk::accepted : module::OnFullDisk::refused;
         },
     .use = {module::charge_row<kv::UseKind::daemons, kv::Refusal::beyond_reserve>},
     .version_of = claims_version,
     .removal = mark_removal},
};

constexpr module::Metric kActorMetrics[] = {
    {"actors_kinds", "Actor kinds that this node hosts."},
    {"actors_loaded", "Actors in this node's memory."},
    {"actors_running", "Actors on this node that are in a method."},
    {"actors_stuck",
     "Methods on this node that have run for 5 s, or that block a thread after their timeout."},
    {"actors_calls_total", "Methods run, by kind."},
    {"actors_failures_total", "Methods that raised, or whose result was refused."},
    {"actors_writes_total", "Writes of actors to the store."},
    {"actors_loads_total", "Reads of actors from the store."},
    {"actors_conflicts_total", "Times that calls ran again because another node had changed their actor."},
    {"actors_outputs_total", "Outputs to channels, daemons and other actors."},
    {"actors_dropped_total", "Outputs and timers that were given up without a dead letter."},
    {"actors_dead_letters_total", "Told calls, timers and outputs that became dead letters."},
    {"actors_dead", "Stored dead letters, up to 1,000. Every member reports the same ones."},
    {"actors_blocked",
     "Actors whose timers or one-way calls fail or lack a host, among the first 256 with any. Every member "
     "reports the same ones."},
    {"actors_expired_total", "Idle actors that this node deleted."},
};

module::Made make_actors(const module::Wiring& wiring) {
  return Actors::make(wiring.get<Daemons>(), wiring.node);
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
