#include "core/module/wiring.h"
#include "core/modules/blob/store_pin.h"
#include "core/modules/stores/backup.h"
#include "core/modules/stores/limits.h"
#include "core/modules/stores/stores.h"
#include "core/modules/stores/verify.h"

namespace aspen::stores {
namespace {

uint32_t pins_version(const kv::Op& /*put*/) {
  return kv::kClusterVersionStorePins;
}

constexpr module::AreaRule kAreas[] = {
    {.area = module::Area::store,
     .read = module::kAnyTicket,
     .write = module::kOnlyAdmin,
     .on_full_disk = module::every_put<module::OnFullDisk::rewritten>,
     .version_of = [](const kv::Op&) { return kv::kClusterVersionTeams; }},
    {.area = module::Area::pin_outbox,
     .read = module::kOnlyAdmin,
     .write = module::kOnlyAdmin,
     .version_of = pins_version},
    {.area = module::Area::store_upkeep,
     .read = module::kAnyTicket,
     .write = module::kOnlyAdmin,
     .on_full_disk = module::every_put<module::OnFullDisk::accepted>,
     .version_of = pins_version},
};

constexpr module::Metric kMetrics[] = {
    {"stores_used", "Named stores that this node's program uses."},
    {"stores_replicas", "Named stores of which this member serves a replica."},
    {"stores_replicas_joining", "Replicas here that are opening or catching up."},
    {"stores_replicas_stopped", "Replicas here that cannot be opened."},
    {"stores_replicas_leaderless", "Replicas here whose store has no leader."},
    {"stores_replicas_rebuilt_total", "Replicas here that were discarded to be copied from the others."},
    {"stores_leading", "Named stores that this member leads."},
    {"stores_requests_total", "Requests that a replica here has admitted."},
    {"stores_watches", "Watches that a replica here serves."},
    {"stores_entries_total", "Log entries that a store has applied."},
    {"stores_objects_bytes", "What a store's queues, collections, jobs and coordination objects store."},
};

constexpr module::Limit kLimits[] = {
    {"stores", "named stores", "delete some", kStoresMax, {}, module::Area::store},
};

module::Made make_module(const module::Wiring& wiring) {
  return Stores::make(wiring.context, wiring.node);
}

}  // namespace

extern constexpr module::Descriptor kModule{.name = "stores",
                                            .needs = "revocation admin",
                                            .make = make_module,
                                            .areas = kAreas,
                                            .metrics = kMetrics,
                                            .limits = kLimits,
                                            .references = make_store_references,
                                            .verifier = make_store_verifier};

}  // namespace aspen::stores
