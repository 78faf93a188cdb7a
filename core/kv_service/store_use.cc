#include "core/kv_service/store_use.h"

#include "core/kv/index_limits.h"
#include "core/module/steps/step.h"
#include "core/module/usage.h"

namespace aspen::node {

uint64_t objects_bytes(Replica& replica) {
  const auto row = replica.machine().get({.key = coord::stored_bytes_key()}, kv::Keyspace::system);
  return row && row->record ? coord::from_sortable(row->record->value) : 0;
}

void note_store_use(Replica& replica, const std::string& store, module::Counters& into) {
  if (replica.driver().replacing()) return;
  const kv::StateMachine& machine = replica.machine();
  module::note_use(into, "leases", machine.lease_counts(kv::Keyspace::user), limits::kLeasesMax, store);
  module::note_use(into, "engine_leases", machine.lease_counts(kv::Keyspace::system), limits::kLeasesMax,
                   store);
  module::note_use(into, "indexes", machine.indexes().size(), limits::kIndexesMax, store);
  module::note_use(into, "object_capacity", objects_bytes(replica), replica.object_capacity_bytes(), store);
  const std::vector<kv::Quota> quotas = machine.quotas();
  module::note_use(into, "quotas", quotas.size(), limits::kQuotasMax, store);
  for (const kv::Quota& quota : quotas) {
    const std::string name = store.empty() ? quota.prefix : store + '/' + quota.prefix;
    module::note_use(into, "quota_use", quota.total_bytes(), quota.bytes_max, name);
    module::note_use(into, "quota_use", quota.keys, quota.keys_max, name);
  }
}

}  // namespace aspen::node
