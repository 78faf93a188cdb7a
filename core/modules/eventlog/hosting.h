// What a member's engine lends to the replicas of logs, and how the module is made.
#pragma once

#include "core/kv/quotas.h"
#include "core/modules/eventlog/event_logs.h"
#include "core/raft/types.h"

namespace aspen::module {
class Host;
}

namespace aspen::eventlog {

// The functions work from Module::start() on, and are not called on a client.
struct Hosting {
  module::Host& node;
  std::function<std::vector<kv::Quota>(BytesView name)> quotas_over;  // as node::Replica's
  std::function<Bytes(Bytes key)> local_row;  // of the system keyspace, from the same state; empty: none
  // Whether the cluster version allows kLogsMax logs. With `raise` as node::ClusterVersion::require.
  std::function<Result<>(bool raise)> allow_all_logs;
  bool small_files = false;  // new logs get tiny pages and segments, so that tests cross many
};

std::unique_ptr<EventLogs> make_event_logs(const module::Context& context, Hosting hosting);

}  // namespace aspen::eventlog
