#include "core/kv_service/data_member.h"
#include "core/kv_service/replica.h"
#include "core/module/wiring.h"
#include "core/modules/eventlog/admission.h"
#include "core/modules/eventlog/backup.h"
#include "core/modules/eventlog/hosting.h"
#include "core/modules/eventlog/limits.h"
#include "core/modules/eventlog/verify.h"

namespace aspen::eventlog {
namespace {

constexpr module::AreaRule kAreas[] = {
    {module::Area::event_log,
     module::kOnlyAdmin,
     module::kOnlyAdmin,
     module::every_put<module::OnFullDisk::rewritten>,
     nullptr,
     nullptr,
     {charge_log}},
    {module::Area::log_use,
     module::kOnlyAdmin,
     module::kOnlyAdmin,
     module::every_put<module::OnFullDisk::accepted>,
     nullptr,
     nullptr,
     {charge_log_size}},
};

constexpr module::Metric kMetrics[] = {
    {"event_logs_appended_total", "Records that this node appended."},
    {"event_logs_read_total", "Records that this node read."},
    {"event_logs_readers", "Open readers on this node."},
    {"event_logs_replicas", "Logs of which this member holds a replica."},
    {"event_logs_replicas_joining", "Replicas here that are opening or catching up."},
    {"event_logs_replicas_stopped", "Replicas here that cannot be opened."},
    {"event_logs_replicas_leaderless", "Replicas here whose log has no leader."},
    {"event_logs_replicas_quiet", "Replicas here whose log is idle and sends no heartbeats."},
    {"event_logs_degraded",
     "Logs that this member counts as joining, stopped, leaderless or under-replicated."},
    {"event_logs_replicas_rebuilt_total", "Replicas here that were discarded to be copied from the others."},
    {"event_logs_leading", "Logs that this member leads."},
    {"event_logs_under_replicated", "Logs led here that have a replica which is away or catching up."},
    {"event_logs_damaged_pages", "Damaged pages here that have not been repaired."},
    {"event_logs_damage_found_total", "Damaged pages and checkpoints found here."},
    {"event_logs_pages_repaired_total", "Damaged pages that were replaced from another replica."},
    {"event_logs_records", "Records kept in a log. Each of its replicas reports it."},
    {"event_logs_bytes", "Size of a log's records on this member."},
};

constexpr module::Limit kLimits[] = {
    {"logs",
     "event logs",
     "delete some, or raise logs in the members' ASPEN_LIMITS",
     0,
     {},
     module::Area::event_log,
     logs_max},
    {"log_cursors", "cursors of a log", "delete those that are not used"},
    {"log_producers", "producers of a log",
     "a forgotten producer's resends are stored twice, so use fewer names or more logs, and trim old "
     "records"},
    {"log_readers", "open readers of logs", "close some", kReadersMax, "readers"},
};

Bytes local_system_row(node::Replica& replica, Bytes key) {
  if (replica.driver().replacing()) return {};
  const Result<kv::GetReply> row = replica.machine().get({std::move(key)}, kv::Keyspace::system);
  return row && row->record ? row->record->value : Bytes();
}

// A member without a replica of the store is in a cluster of at least that version.
Result<> allow_all_logs(node::Replica* replica, bool raise) {
  if (replica == nullptr) return {};
  if (replica->driver().replacing()) return fail(Code::UNAVAILABLE, "this member is receiving a snapshot");
  if (replica->machine().cluster_version() >= kv::kClusterVersionManyLogs) return {};
  return raise ? replica->version().require(kv::kClusterVersionManyLogs)
               : fail(Code::UNSUPPORTED, "the cluster is older");
}

module::Made make_module(const module::Wiring& wiring) {
  module::Host& node = wiring.node;
  const size_t segment_bytes = node.options().journal_segment_bytes;
  return make_event_logs(
      wiring.context,
      {.node = node,
       .quotas_over =
           [&node](BytesView name) {
             return node.replica() != nullptr ? node.replica()->quotas_over(name)
                                              : node.data_member()->quotas_over(name);
           },
       .local_row =
           [&node](Bytes key) {
             return node.replica() != nullptr ? local_system_row(*node.replica(), std::move(key))
                                              : node.data_member()->log_use(key);
           },
       .allow_all_logs = [&node](bool raise) { return allow_all_logs(node.replica(), raise); },
       .small_files = segment_bytes > 0 && segment_bytes < (1U << 20U)});
}

}  // namespace

extern constexpr module::Descriptor kModule{.name = "event_logs",
                                            .make = make_module,
                                            .areas = kAreas,
                                            .metrics = kMetrics,
                                            .limits = kLimits,
                                            .references = make_log_references,
                                            .verifier = make_log_verifier};

}  // namespace aspen::eventlog
