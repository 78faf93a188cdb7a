#include "core/modules/stores/placed_stores.h"

#include "core/module/store_host.h"
#include "core/modules/stores/host.h"

namespace aspen::stores {
namespace {

module::Placed placed(const Row& row) {
  return {row.entry.name, row.entry.group(), row.entry.replicas, row.entry.nodes, row.revision};
}

}  // namespace

bool PlacedStores::shows(const crypto::Membership& who, const std::string& name) const {
  return crypto::may_use_store(who, name);
}

uint64_t PlacedStores::revision() const {
  return host_.catalog.rows().empty() ? 0 : host_.catalog.revision();
}

std::vector<module::Placed> PlacedStores::known() const {
  std::vector<module::Placed> groups;
  for (const auto& [name, row] : host_.catalog.rows()) groups.push_back(placed(row));
  return groups;
}

rt::Task<Result<std::vector<module::Placed>>> PlacedStores::read(rt::Cx& cx) {
  ASPEN_CO_TRY(const std::vector<Row> rows, co_await host_.catalog.list(cx));
  std::vector<module::Placed> groups;
  std::ranges::transform(rows, std::back_inserter(groups), placed);
  co_return groups;
}

rt::Task<Result<>> PlacedStores::assign(rt::Cx& cx, module::Placed group) {
  if (const auto row = host_.catalog.rows().find(group.name);
      row != host_.catalog.rows().end() && row->second.revision == group.revision) {
    Entry entry = row->second.entry;
    entry.nodes = std::move(group.nodes);
    ASPEN_CO_TRY(const bool stored, co_await host_.catalog.replace(cx, group.revision, std::move(entry),
                                                                   host_.ground.node.roster()));
    if (stored) co_return Result<>();
  }
  co_return fail(Code::UNAVAILABLE, "the entry of {} has changed", title(group.name));
}

// A store does not know its size, so it may move to any member that is not full.
std::vector<module::PlacedGroups::Held> PlacedStores::held() {
  std::vector<Held> all;
  for (const auto& [id, replica] : host_.replicas()) {
    if (node::Group* group = replica->group()) all.push_back({group, 0});
  }
  return all;
}

}  // namespace aspen::stores
