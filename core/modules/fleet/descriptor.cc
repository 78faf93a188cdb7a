#include "core/module/wiring.h"
#include "core/modules/daemon/daemons.h"
#include "core/modules/fleet/fleet.h"

namespace aspen::daemon {
namespace {

constexpr module::AreaRule kFleetAreas[] = {
    {module::Area::daemon_group, module::by_name(crypto::Permission::daemon),
     module::by_name(crypto::Permission::daemon), module::every_put<module::OnFullDisk::rewritten>},
};

constexpr module::Metric kFleetMetrics[] = {
    {"fleet_restarts_total", "Restarts of supervised daemons."},
    {"fleet_groups", "Daemon groups that this node supervises."},
    {"fleet_monitors", "Open monitors of daemons."},
    {"fleet_cordoned", "1 if this node takes no new daemons."},
    {"fleet_frozen", "1 if placement is frozen."},
};

module::Made make_module(const module::Wiring& wiring) {
  return std::make_unique<Fleet>(wiring.get<Daemons>());
}

}  // namespace

extern constexpr module::Descriptor kFleetModule{
    .name = "fleet", .needs = "daemon", .make = make_module, .areas = kFleetAreas, .metrics = kFleetMetrics};

}  // namespace aspen::daemon
