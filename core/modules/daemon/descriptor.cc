#include "core/module/wiring.h"
#include "core/modules/daemon/daemons.h"
#include "core/modules/daemon/row_access.h"

namespace aspen::daemon {
namespace {

// A full disk accepts what a daemon needs to finish its logged events, to close, and to say what is wrong.
module::OnFullDisk accepted_if_small(bool needed, const kv::Op& put) {
  return needed && put.value.size() <= kSmallRowBytesMax ? module::OnFullDisk::accepted
                                                         : module::OnFullDisk::refused;
}
module::OnFullDisk outcomes_put(const kv::Op& put) {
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

constexpr module::AreaRule kAreas[] = {
    {module::Area::daemon_record, module::by_name(crypto::Permission::daemon),
     module::by_name(crypto::Permission::daemon), record_put, authorize_record_row},
    {module::Area::daemon_owner, module::by_name(crypto::Permission::daemon),
     module::by_name(crypto::Permission::daemon), module::every_put<module::OnFullDisk::accepted>},
    {module::Area::daemon_input, module::by_name(crypto::Permission::daemon),
     module::by_name(crypto::Permission::daemon)},
    {module::Area::daemon_quarantine, module::by_name(crypto::Permission::daemon),
     module::by_name(crypto::Permission::daemon), outcomes_put},
    {module::Area::daemon_checkpoint, module::by_name(crypto::Permission::daemon),
     module::by_name(crypto::Permission::daemon), checkpoint_put},
    {module::Area::placement, module::kAnyTicket, module::kOnlyAdmin,
     module::every_put<module::OnFullDisk::accepted>},
};

constexpr module::Metric kMetrics[] = {
    {"daemon_kinds", "Daemon kinds that this node can host."},
    {"daemon_instances", "Daemon instances on this node."},
    {"daemon_senders", "Daemons that this node sends events to."},
    {"daemon_running", "Daemons on this node, by kind."},
    {"daemon_events_total", "Events processed, by kind."},
    {"daemon_migrating", "The phase of a migration from this node, from 1 (snapshot) to 6 (complete)."},
    {"daemon_migrations_total", "Migrations from this node."},
    {"daemon_quarantined_total", "Events set aside after crashing their daemon repeatedly."},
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
    {"daemon_differed", "Daemons of the network that serve despite a problem, such as a differing replay."},
    {"daemon_problem", "1 for each of the worst daemons with a problem."},
};

module::Made make_module(const module::Wiring& wiring) {
  return Daemons::make(wiring.context, wiring.get<mesh::Mesh>(), wiring.get<channel::Channels>());
}

}  // namespace

extern constexpr module::Descriptor kModule{
    .name = "daemon", .needs = "mesh channels", .make = make_module, .areas = kAreas, .metrics = kMetrics};

}  // namespace aspen::daemon
