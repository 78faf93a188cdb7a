#include "core/module/wiring.h"
#include "core/modules/blob/blobs.h"
#include "core/modules/daemon/daemons.h"
#include "core/modules/daemon/limits.h"
#include "core/modules/daemon/placement/placement.h"
#include "core/modules/daemon/row_access.h"
#include "core/modules/daemon/storage.h"
#include "core/modules/eventlog/event_logs.h"

namespace aspen::daemon {
namespace {

// A full disk accepts what a daemon needs to finish its logged events, to close, and to say what is wrong.
module::OnFullDisk accepted_if_small(bool needed, const kv::Op& put) {
  return needed && put.value.size() <= kSmallRowBytesMax ? module::OnFullDisk::accepted
                                                         : module::OnFullDisk::refused;
}
module::OnFullDisk outcomes_put(const kv::Op& put) {
  if (is_certificate_key(put.key)) return accepted_if_small(true, put);
  return accepted_if_small(put.key.size() > 24 && put.key.substr(put.key.size() - 25, 17) == Bytes(17, '\0'),
                           put);
}
module::OnFullDisk checkpoint_put(const kv::Op& put) {
  return accepted_if_small(put.key.ends_with(Bytes(8, '\0')), put);
}
module::OnFullDisk record_put(const kv::Op& put) {
  const bool notes = put.key.back() == 0;
  return notes ? accepted_if_small(true, put) : module::OnFullDisk::rewritten;
}

// A quota at its limit refuses new daemons and inputs. What a daemon needs to finish them uses the reserve.
constexpr module::UseRule kInputUse{module::charge_row<kv::UseKind::daemons>};
constexpr module::UseRule kStateUse{module::charge_row<kv::UseKind::daemons, kv::Refusal::beyond_reserve>};
void charge_record(BytesView key, BytesView value, std::vector<kv::Charge>& charges) {
  kStateUse.charge(key, value, charges);
  if (key.back() != 0)
    charges.push_back({charges.back().names, kv::UseKind::daemons, 1, 1, kv::Refusal::at_limit});
}

uint32_t quarantine_version(const kv::Op& put) {
  // See storage_quarantine.cc.
  if (!put.key.contains('\0'))
    return put.value.empty() ? kv::kClusterVersionOrderedRuns : kv::kClusterVersionKeptWork;
  if (is_certificate_key(put.key)) return kv::kClusterVersionSignedDaemons;
  return is_headers_key(put.key) ? kv::kClusterVersionTeams : 0;
}

// Only a forced action may freeze or thaw.
std::optional<module::AuditEvent> audit_placement(const kv::Op& change) {
  const Result<NodeId> node = NodeId::from_bytes(change.key.substr(1));
  if (!node) return std::nullopt;
  if (change.kind != kv::Op::Kind::put) return module::AuditEvent{"uncordon", node->to_string()};
  const Result<NodeRule> rule = codec::decode<NodeRule>(change.value, "node rule");
  if (!rule) return std::nullopt;
  return module::AuditEvent{rule->state == NodeState::draining ? "drain" : "cordon", node->to_string()};
}

std::optional<module::AuditEvent> record_removal(const kv::Op& change) {
  const Result<Record> record = codec::decode<Record>(change.value, "daemon record");
  if (!record || record->phase != Phase::stopping || change.key.contains('\0')) return std::nullopt;
  return module::AuditEvent{"daemon-stop", change.key.substr(1)};
}
std::optional<module::AuditEvent> no_entry(const kv::Op& /*change*/) {
  return std::nullopt;
}

constexpr module::KeyRule kByName = module::by_name(crypto::Permission::daemon);
constexpr module::AreaRule kAreas[] = {
    {.area = module::Area::daemon_record,
     .read = kByName,
     .write = kByName,
     .on_full_disk = record_put,
     .authorize_value = authorize_record_row,
     .use = {charge_record},
     .removal = record_removal},
    {.area = module::Area::daemon_owner,
     .read = kByName,
     .write = kByName,
     .on_full_disk = module::every_put<module::OnFullDisk::accepted>,
     .use = kStateUse,
     .removal = no_entry},
    {.area = module::Area::daemon_input,
     .read = kByName,
     .write = kByName,
     .use = kInputUse,
     .removal = no_entry},
    {.area = module::Area::daemon_quarantine,
     .read = kByName,
     .write = kByName,
     .on_full_disk = outcomes_put,
     .use = kStateUse,
     .version_of = quarantine_version,
     .removal = no_entry},
    {.area = module::Area::daemon_checkpoint,
     .read = kByName,
     .write = kByName,
     .on_full_disk = checkpoint_put,
     .use = kStateUse,
     .removal = no_entry},
    {.area = module::Area::placement,
     .read = module::kAnyTicket,
     .write = module::kOnlyAdmin,
     .on_full_disk = module::every_put<module::OnFullDisk::accepted>,
     .audit = audit_placement},
};

constexpr module::Metric kMetrics[] = {
    {"daemon_kinds", "Daemon kinds that this node can host."},
    {"daemon_instances", "Daemon instances on this node."},
    {"daemon_senders", "Daemons that this node sends events to."},
    {"daemon_running", "Daemons on this node, by kind."},
    {"daemon_events_total", "Events processed, by kind."},
    {"daemon_migrating", "The phase of a migration from this node, from 1 (snapshot) to 6 (complete)."},
    {"daemon_migrations_total", "Migrations from this node."},
    {"daemon_quarantined_total", "Events and outputs that were put into a quarantine."},
    {"daemon_event_failures_total", "Events whose processing failed."},
    {"daemon_events_refused_total", "Events that a mailbox refused."},
    {"daemon_outputs_total", "Outputs to channels and other daemons."},
    {"daemon_outputs_dropped_total", "Outputs that could not be delivered."},
    {"daemon_checkpoints_total", "Checkpoints written."},
    {"daemon_snapshot_failures_total", "Snapshots that failed."},
    {"daemon_migration_failures_total", "Migrations from this node that failed."},
    {"daemon_diverged", "Daemons of the network that serve nothing because a replay disagreed."},
    {"daemon_failing", "Daemons of the network that cannot start."},
    {"daemon_fatal", "Daemons of the network that exited because a callback killed their hosts."},
    {"daemon_stuck", "Daemons of the network that have been in one callback for 5 s."},
    {"daemon_unhosted", "Daemons of the network whose kind no live node has registered."},
    {"daemon_revoked", "Daemons of the network that were spawned or subscribed by a revoked ticket."},
    {"daemon_differed", "Daemons of the network that serve despite a problem, such as a differing replay."},
    {"daemon_quarantining",
     "Daemons of the network whose only problem is that their quarantine is not empty."},
    {"daemon_problem", "1 for each of the worst daemons with a problem."},
};

constexpr module::Limit kLimits[] = {
    {"daemons", "daemons on a host", "add hosts, use actors, or raise host_daemons in ASPEN_LIMITS"},
    {"daemon_state", "bytes of a daemon's state",
     "split the daemon, or raise daemon_state_mib in ASPEN_LIMITS"},
};

module::Made make_module(const module::Wiring& wiring) {
  return Daemons::make(wiring.context, wiring.get<mesh::Mesh>(), wiring.get<channel::Channels>(),
                       wiring.get<blob::Blobs>(), wiring.get<eventlog::EventLogs>(),
                       wiring.get<module::Authors>());
}

}  // namespace

extern constexpr module::Descriptor kModule{.name = "daemon",
                                            .needs = "revocation event_logs mesh channels blobs",
                                            .make = make_module,
                                            .areas = kAreas,
                                            .metrics = kMetrics,
                                            .limits = kLimits,
                                            .metrics_need = crypto::Permission::daemon,
                                            .per_store = true};

}  // namespace aspen::daemon
