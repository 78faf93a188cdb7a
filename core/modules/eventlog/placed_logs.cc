#include "core/modules/eventlog/placed_logs.h"

#include "core/modules/eventlog/host.h"

namespace aspen::eventlog {
namespace {

std::vector<module::Placed> all_placed(const Rows& all) {
  std::vector<module::Placed> groups;
  groups.reserve(all.rows.size());
  for (const Row& row : all.rows) groups.push_back(placed(row.entry, row.revision));
  return groups;
}

}  // namespace

module::Placed placed(const Entry& entry, uint64_t revision) {
  return {entry.name, kFirstLogGroup + entry.id(), entry.settings.replicas, entry.nodes, revision};
}

bool PlacedLogs::shows(const crypto::Membership& who, const std::string& name) const {
  return who.allows(crypto::Permission::log_read, name) || who.allows(crypto::Permission::log_write, name);
}

std::vector<module::Placed> PlacedLogs::known() const {
  return all_placed(rows_of(mirror_).value_or(Rows()));
}

rt::Task<Result<std::vector<module::Placed>>> PlacedLogs::read(rt::Cx& cx) {
  ASPEN_CO_TRY(const Rows all, co_await host_.catalog.list(cx, false));
  co_return all_placed(all);
}

rt::Task<Result<>> PlacedLogs::assign(rt::Cx& cx, module::Placed group) {
  ASPEN_CO_TRY(Rows found, co_await host_.catalog.find(cx, group.name));
  if (found.rows.empty() || found.rows[0].revision != group.revision)
    co_return fail(Code::UNAVAILABLE, "the entry of {} has changed", title(group.name));
  found.rows[0].entry.nodes = std::move(group.nodes);
  co_return co_await host_.publish(cx, group.revision, std::move(found.rows[0].entry));
}

std::vector<module::PlacedGroups::Held> PlacedLogs::held() {
  std::vector<Held> all;
  all.reserve(host_.replicas().size());
  for (const auto& [name, replica] : host_.replicas()) {
    if (const std::optional<Held> one = replica->held()) all.push_back(*one);
  }
  return all;
}

}  // namespace aspen::eventlog
