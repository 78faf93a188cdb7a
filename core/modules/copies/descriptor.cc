#include "core/module/wiring.h"
#include "core/modules/copies/copies.h"
#include "core/modules/copies/group_archive.h"
#include "core/modules/copies/program_groups.h"
#include "core/modules/copies/verify.h"

namespace aspen::copies {
namespace {

constexpr module::AreaRule kGroupsAreas[] = {
    {module::Area::group, module::kOnlyAdmin, module::kOnlyAdmin},
};

module::Made make_program_groups_module(const module::Wiring& wiring) {
  return std::make_unique<ProgramGroups>(wiring.context, Hosting{wiring.node, wiring.context.identity});
}

constexpr module::Metric kMetrics[] = {
    {"copies_lacking", "Logs, pinned blobs and programs' groups of the network that lack copies."},
    {"copies_lacking_object", "1 for each of the first of those."},
    {"copies_lost", "Logs, pinned blobs and programs' groups of the network that are lost."},
    {"copies_lost_object", "1 for each of the first of those."},
    {"copies_unavailable",
     "Named stores and logs of the network that have no quorum. They also lack copies."},
    {"copies_unavailable_object", "1 for each of the first of those."},
    {"copies_backups", "Backups for which this member keeps data."},
    {"copies_removal_left", "Copies that still have to move before this node's removal of a member ends."},
    {"copies_removal_moved_bytes", "Bytes that members have copied during that removal."},
};

module::Made make_copies_module(const module::Wiring& wiring) {
  return Copies::make(wiring.context, Hosting{wiring.node, wiring.context.identity});
}

}  // namespace

extern constexpr module::Descriptor kGroupsModule{.name = "program_groups",
                                                  .make = make_program_groups_module,
                                                  .areas = kGroupsAreas,
                                                  .references = make_group_references,
                                                  .verifier = make_group_verifier};

extern constexpr module::Descriptor kModule{
    .name = "copies", .needs = "admin mesh program_groups", .make = make_copies_module, .metrics = kMetrics};

}  // namespace aspen::copies
