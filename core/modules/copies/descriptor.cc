#include "core/kv_service/data_member.h"
#include "core/kv_service/replica.h"
#include "core/kv_service/router.h"
#include "core/module/wiring.h"
#include "core/modules/copies/copies.h"
#include "core/modules/copies/group_archive.h"
#include "core/modules/copies/inspector.h"
#include "core/modules/copies/program_groups.h"
#include "core/modules/copies/verify.h"

namespace aspen::copies {
namespace {

rt::Task<Result<>> confirm_members(rt::Cx& cx, module::Host& node) {
  if (node.replica() == nullptr) return node.data_member()->refresh(cx);
  node::Group& store = node.replica()->group();
  return confirm(cx, store, store.leads() ? raft::ReadKind::index : raft::ReadKind::member);
}

Hosting hosting_of(const module::Wiring& wiring) {
  module::Host& node = wiring.node;
  const auto audit = [&node](rt::Cx& cx, module::Caller caller, std::string action, std::string target,
                             std::string detail) -> rt::Task<Result<>> {
    const auto noted = std::make_shared<rt::Oneshot<bool>>();
    node.modules().get<module::Audit>().note(
        caller, {std::move(action), std::move(target), std::move(detail)}, [noted] { noted->set(true); });
    ASPEN_CO_CHECK(co_await noted->recv(cx));
    co_return Result<>();
  };
  return {.node = node,
          .modules = node.modules(),
          .remove_from_store =
              [&node](rt::Cx& cx, NodeId id) { return node.remove_from_group(cx, node::kStoreGroup, id); },
          .learn_member = [&node](const NodeId& id,
                                  const std::string& address) { node.router().learn(id, address); },
          .groups = [&node]() -> node::Groups& { return *node.groups(); },
          .members = [&node]() -> const raft::Config& { return node.roster(); },
          .confirm_members = [&node](rt::Cx& cx) { return confirm_members(cx, node); },
          .failure =
              [&node] {
                return node.replica() != nullptr ? node.replica()->driver().failure()
                                                 : node.data_member()->failure();
              },
          .journal = [&node]() -> raft::LogJournal& { return node.logs()->writer().logs(); },
          .open_group_files = [&node] { return node.home()->open_groups(); },
          .self =
              [&node, id = wiring.context.identity.id()] {
                return raft::Member{.node = id, .address = node.address()};
              },
          .audit = audit};
}

constexpr module::AreaRule kGroupsAreas[] = {
    {module::Area::group, module::kOnlyAdmin, module::kOnlyAdmin},
};

module::Made make_program_groups_module(const module::Wiring& wiring) {
  return std::make_unique<ProgramGroups>(wiring.context, hosting_of(wiring));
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
  return Copies::make(wiring.context, hosting_of(wiring));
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
