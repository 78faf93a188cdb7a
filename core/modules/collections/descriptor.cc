#include "core/module/steps/step_kind.h"
#include "core/module/wiring.h"
#include "core/modules/collections/collections.h"
#include "core/modules/collections/endpoint.h"
#include "core/modules/collections/limits.h"
#include "core/modules/collections/protocol.h"
#include "core/modules/collections/registry.h"
#include "core/modules/collections/rules.h"

namespace aspen::collections {
namespace {

constexpr coord::StepKind steps_of(coord::Kind kind) {
  return {kind, kCollectionRules, coord::versions<Write, coord::Since<3, Write>>};
}

constexpr module::AreaRule kAreas[] = {
    {module::Area::collection, module::by_name(crypto::Permission::coordinate), module::kOnlyLeader},
};

constexpr coord::StepKind kSteps[] = {
    steps_of(coord::Kind::map),  steps_of(coord::Kind::set),  steps_of(coord::Kind::list),
    steps_of(coord::Kind::cell), steps_of(coord::Kind::once), steps_of(coord::Kind::priority_queue),
};

constexpr module::Metric kMetrics[] = {
    {"collections_reads_total", "Reads of replicated collections."},
    {"collections_writes_total", "Writes to replicated collections."},
    {"collections_watches", "Open watches of collections."},
};

module::Made make_collections_module(const module::Wiring& wiring) {
  return std::make_unique<Collections>(wiring.context, wiring.get<coord::Client>());
}

std::optional<Bytes> outline_endpoint(BytesView /*key*/, BytesView value) {
  Result<Listing> listing = codec::decode<Listing>(value, "endpoint");
  if (!listing) return std::nullopt;
  listing->endpoint.metadata.clear();
  return codec::encode(*listing);
}

constexpr module::AreaRule kRegistryAreas[] = {
    {.area = module::Area::registry,
     .read = module::by_name(crypto::Permission::coordinate),
     .write = module::kOnlyLeader,
     .outline = outline_endpoint},
};

constexpr coord::StepKind kRegistrySteps[] = {
    {coord::Kind::registry, kRegistryRules, coord::versions<Listing, coord::Since<3, Listing>>},
};

constexpr module::Metric kRegistryMetrics[] = {
    {"registry_endpoints", "Endpoints that this node has registered."},
    {"registry_watches", "Open watches of the registry."},
    {"registry_leases_lost_total", "Registration leases that this node lost."},
};

constexpr module::Limit kRegistryLimits[] = {
    {"endpoints", "endpoints that a node has registered", "deregister some", kEndpointsMax, "endpoints"},
};

module::Made make_registry_module(const module::Wiring& wiring) {
  return std::make_unique<Registry>(wiring.context, wiring.get<coord::Client>());
}

}  // namespace

extern constexpr module::Descriptor kModule{.name = "collections",
                                            .needs = "coord",
                                            .make = make_collections_module,
                                            .areas = kAreas,
                                            .steps = kSteps,
                                            .metrics = kMetrics,
                                            .per_store = true};

extern constexpr module::Descriptor kRegistryModule{.name = "registry",
                                                    .needs = "coord",
                                                    .make = make_registry_module,
                                                    .areas = kRegistryAreas,
                                                    .steps = kRegistrySteps,
                                                    .metrics = kRegistryMetrics,
                                                    .limits = kRegistryLimits,
                                                    .per_store = true};

}  // namespace aspen::collections
