// What the life cycle of replicas (core/replicas) needs to know about named stores.
#include "core/crypto/store_name.h"
#include "core/modules/stores/host.h"

namespace aspen::stores {

std::shared_ptr<replicas::Replica> Host::make_replica(const replicas::Entry& entry) {
  return std::make_shared<Replica>(*this, entry);
}

bool Host::shows(const crypto::Membership& who, const std::string& name) const {
  return crypto::may_use_store(who, name);
}

Bytes Host::encode(const replicas::Entry& entry) const {
  Entry changed = store_of(entry);
  changed.nodes = entry.nodes;
  changed.replicas = entry.replicas;
  std::erase_if(changed.may_found, [&](const NodeId& one) { return entry.founders.find(one) == nullptr; });
  return codec::encode(settled(std::move(changed), node.roster()));
}

// A store that the backup lacked does not begin empty.
rt::Task<Result<>> Host::take_over(rt::Cx& cx, replicas::Entry entry) {
  const module::Identity& self = context.identity;
  if (!holds(entry.group) || node.roster().find(self.id()) == nullptr) co_return Result<>();
  const Entry own = founded(store_of(entry), self.network, {self.id()}, node.roster());
  ASPEN_CO_CHECK(co_await catalog.replace(cx, entry.name, entry.revision, codec::encode(own)));
  co_return Result<>();
}

rt::Task<Result<Host::Stored>> Host::list_files(rt::Cx& cx) {
  Stored stored;
  const auto list = [&]() -> Result<> {
    ASPEN_TRY(const std::vector<uint64_t> ids, node.home()->stores());
    for (const uint64_t id : ids) stored[node::kNamedStoreGroupsAfter + id] = true;
    return {};
  };
  ASPEN_CO_CHECK(co_await node.groups()->on_disk(cx, list));
  co_return stored;
}

rt::Task<Result<>> Host::erase_files(rt::Cx& cx, raft::GroupId group, bool /*deleted*/) {
  return node.groups()->on_disk(
      cx, [this, group] { return node.home()->erase_store(group - node::kNamedStoreGroupsAfter); });
}

rt::Task<Result<>> Host::recover(rt::Cx& cx, node::Groups& groups, replicas::Entry entry, raft::Term term) {
  Replica* replica = find(id_of(entry));
  node::Group* group = groups.find(entry.group);
  if (replica == nullptr || group == nullptr)
    co_return co_await Kind::recover(cx, groups, std::move(entry), term);
  ASPEN_CO_CHECK(group->machine().check_room_for_data(size_of(*group)));
  replica->restart_alone(term);
  co_return Result<>();
}

}  // namespace aspen::stores
