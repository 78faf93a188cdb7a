#include "core/module/wiring.h"
#include "core/modules/admin/admin.h"
#include "core/modules/fleet/fleet.h"

namespace aspen::admin {
namespace {

constexpr module::AreaRule kAreas[] = {
    {module::Area::audit, module::kOnlyAdmin, module::kOnlyLeader,
     module::every_put<module::OnFullDisk::accepted>},
};

constexpr module::Metric kMetrics[] = {
    {"admin_audit_pending", "Audit entries that this member holds until the leader has written them."},
    {"admin_audit_dropped_total", "Audit entries that this member could not have written."},
};

module::Made make_module(const module::Wiring& wiring) {
  return std::make_unique<Admin>(wiring.context, wiring.node, wiring.get<daemon::Fleet>().orders());
}

}  // namespace

extern constexpr module::Descriptor kModule{.name = "admin",
                                            .needs = "fleet",
                                            .make = make_module,
                                            .areas = kAreas,
                                            .metrics = kMetrics,
                                            .per_store = true};

}  // namespace aspen::admin
