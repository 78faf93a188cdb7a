#include "core/module/wiring.h"
#include "core/modules/group_reads/group_reads.h"

namespace aspen::node {
namespace {

module::Made make_module(const module::Wiring& wiring) {
  return std::make_unique<GroupReads>([&node = wiring.node] { return node.need_groups(); });
}

}  // namespace

extern constexpr module::Descriptor kGroupReadsModule{.name = "group_reads", .make = make_module};

}  // namespace aspen::node
