#include "core/module/wiring.h"
#include "core/modules/mesh/mesh.h"
#include "core/modules/projection/folds.h"
#include "core/modules/projection/limits.h"

namespace aspen::projection {
namespace {

constexpr module::AreaRule kAreas[] = {
    {module::Area::fold,
     module::by_name(crypto::Permission::log_read),
     module::by_name(crypto::Permission::log_write),
     module::every_put<module::OnFullDisk::refused>,
     nullptr,
     nullptr,
     {module::charge_row<kv::UseKind::logs, kv::Refusal::beyond_reserve>}},
};

constexpr module::Metric kMetrics[] = {
    {"folds_open", "Folds and models that this node runs."},
    {"folds_failed", "Open folds that have stopped with an error."},
    {"folds_watches", "Open watches of folds and models."},
    {"folds_queries_total", "Queries of models."},
};

constexpr module::Limit kLimits[] = {
    {"folds", "open folds", "close some", kFoldsMax, "open"},
};

module::Made make_module(const module::Wiring& wiring) {
  return std::make_unique<Folds>(wiring.context, wiring.get<eventlog::EventLogs>(), wiring.get<mesh::Mesh>());
}

}  // namespace

extern constexpr module::Descriptor kModule{.name = "folds",
                                            .needs = "mesh event_logs",
                                            .make = make_module,
                                            .areas = kAreas,
                                            .metrics = kMetrics,
                                            .limits = kLimits};

}  // namespace aspen::projection
