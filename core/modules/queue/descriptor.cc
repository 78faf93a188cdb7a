#include "core/module/steps/step_kind.h"
#include "core/module/wiring.h"
#include "core/modules/queue/capacity.h"
#include "core/modules/queue/protocol.h"
#include "core/modules/queue/queues.h"
#include "core/modules/queue/rules.h"

namespace aspen::coord::queue {
namespace {

constexpr module::AreaRule kAreas[] = {
    {module::Area::queue, module::by_name(crypto::Permission::coordinate), module::kOnlyLeader},
};

constexpr coord::StepKind kSteps[] = {
    {Kind::queue, kQueueRules,
     versions<Request, Since<3, Open, Delete, Batch, Put, Take, Settle, Redrive, Close, Leave>,
              Since<kv::kClusterVersionKeptWork, Configure>>},
};

constexpr module::Metric kMetrics[] = {
    {"queues_workers", "Workers on this node."},
    {"queues_handlers_running", "Items that this node's workers are handling."},
    {"queues_ready", "Items that can be taken. Every member reports the same queues."},
    {"queues_in_flight", "Items taken and not yet acknowledged."},
    {"queues_dead", "Dead letters."},
    {"queues_acked_total", "Items acknowledged."},
    {"queues_oldest_age_ns", "How long the next item has been ready. Absent without one."},
};

constexpr module::Limit kLimits[] = {
    {"queue_items", "items of a queue", "add takers, discard dead letters, or raise `items_max`"},
    {"queue_dedup_ids", "deduplication ids of a queue", "shorten `dedup_window`"},
    {"object_bytes", "bytes of one queue or collection",
     "remove items, divide them among several, or raise `--object-capacity`"},
    {"object_claims", "holders and waiters of one object", "divide them among several objects"},
};

module::Made make_module(const module::Wiring& wiring) {
  return std::make_unique<Queues>(wiring.context, wiring.get<Client>(), wiring.node.holds_default_store(),
                                  capacity_of(wiring.node));
}

}  // namespace

extern constexpr module::Descriptor kModule{.name = "queues",
                                            .needs = "coord",
                                            .make = make_module,
                                            .areas = kAreas,
                                            .steps = kSteps,
                                            .metrics = kMetrics,
                                            .limits = kLimits,
                                            .per_store = true};

}  // namespace aspen::coord::queue
