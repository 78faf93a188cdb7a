#include "core/module/wiring.h"
#include "core/modules/group_reads/group_reads.h"
#include "core/modules/named_groups/named_groups.h"

namespace aspen::node {
namespace {

module::Made make_module(const module::Wiring& wiring) {
  return std::make_unique<GroupReads>(
      [&node = wiring.node, &named = wiring.get<named_groups::NamedGroups>()](uint64_t id) {
        Groups* groups = named.groups_of(id);
        return groups != nullptr ? groups : node.need_groups();
      });
}

}  // namespace

extern constexpr module::Descriptor kGroupReadsModule{
    .name = "group_reads", .needs = "named_groups", .make = make_module};

}  // namespace aspen::node
