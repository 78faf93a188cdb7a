#include "core/module/wiring.h"
#include "core/modules/revocation/limits.h"
#include "core/modules/revocation/revocation_host.h"
#include "core/modules/revocation/revocations.h"

namespace aspen::revocation {
namespace {

constexpr module::AreaRule kAreas[] = {
    {module::Area::revocation, module::kOnlyLeader, module::kOnlyLeader},
    {module::Area::author, module::kOnlyAdmin, module::kOnlyLeader,
     module::every_put<module::OnFullDisk::accepted>},
};

constexpr module::Metric kMetrics[] = {
    {"revocation_revoked", "Revoked tickets and nodes."},
    {"revocation_lists_refused_total", "Revocation lists that could not be verified."},
    {"revocation_tickets_taken_total", "New tickets that the running node took from its file or its secret."},
};

constexpr module::Limit kLimits[] = {
    {"revocations", "revocations", "give tickets an expiry instead of revoking them", kEntriesMax, "revoked"},
};

module::Made make_module(const module::Wiring& wiring) {
  return Revocations::make(wiring.context, node::make_revocation_host(wiring.node));
}

}  // namespace

extern constexpr module::Descriptor kModule{
    .name = "revocation", .make = make_module, .areas = kAreas, .metrics = kMetrics, .limits = kLimits};

}  // namespace aspen::revocation
