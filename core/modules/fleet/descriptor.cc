#include "core/kv/command.h"
#include "core/module/scope_work.h"
#include "core/module/store_host.h"
#include "core/modules/daemon/daemons.h"
#include "core/modules/fleet/fleet.h"
#include "core/modules/fleet/group_spec.h"
#include "core/modules/fleet/operator.h"

namespace aspen::daemon {
namespace {

std::optional<module::AuditEvent> group_removal(const kv::Op& change) {
  if (change.kind != kv::Op::Kind::erase || change.key.contains('\0')) return std::nullopt;
  return module::AuditEvent{"daemon-group-stop", change.key.substr(1)};
}

// An earlier leader could not tell whose members a tree's daemons are.
uint32_t group_version(const kv::Op& put) {
  const Result<GroupSpec> spec = codec::decode<GroupSpec>(put.value, "daemon group");
  if (spec && spec->terms) return kv::kClusterVersionDescendants;
  if (spec && spec->jobs) return module::kClusterVersionOwners;
  return spec && spec->tree ? kv::kClusterVersionTeams : 0;
}

Result<> check_job_keeper(const crypto::Membership& who, BytesView /*value*/) {
  return who.is_member() ? Result<>() : fail(Code::PERMISSION_DENIED, "only members tie jobs to records");
}

constexpr module::AreaRule kFleetAreas[] = {
    {.area = module::Area::daemon_group,
     .read = module::by_name(crypto::Permission::daemon),
     .write = module::by_name(crypto::Permission::daemon),
     .on_full_disk = module::every_put<module::OnFullDisk::rewritten>,
     .use = {module::charge_row<kv::UseKind::daemons, kv::Refusal::beyond_reserve>},
     .version_of = group_version,
     .removal = group_removal},
    {module::kScopeWorkArea, module::kAnyTicket, module::kOnlyLeader},
    {.area = kJobTieArea,
     .read = module::kOnlyAdmin,
     .write = module::kOnlyAdmin,
     .on_full_disk = module::every_put<module::OnFullDisk::accepted>,
     .authorize_value = check_job_keeper},
};

constexpr module::Metric kFleetMetrics[] = {
    {"fleet_restarts_total", "Restarts of supervised daemons."},
    {"fleet_groups", "Daemon groups that this node supervises."},
    {"fleet_monitors", "Open monitors of daemons."},
    {"fleet_cordoned", "1 if this node takes no new daemons."},
    {"fleet_frozen", "1 if placement is frozen."},
};

module::Made make_module(const module::Wiring& wiring) {
  auto fleet = std::make_unique<Fleet>(wiring.get<Daemons>());
  if (wiring.context.named != nullptr)
    fleet->orders().defer_to(module::shared_modules(wiring).get<Fleet>().orders());
  return fleet;
}

}  // namespace

extern constexpr module::Descriptor kFleetModule{.name = "fleet",
                                                 .needs = "daemon",
                                                 .make = make_module,
                                                 .areas = kFleetAreas,
                                                 .metrics = kFleetMetrics,
                                                 .metrics_need = crypto::Permission::daemon,
                                                 .per_store = true};

}  // namespace aspen::daemon
