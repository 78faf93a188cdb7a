// What the life cycle of replicas (core/replicas) needs to know about named stores.
#include "core/crypto/store_name.h"
#include "core/modules/stores/host.h"

namespace aspen::stores {

Entry store_of(const replicas::Entry& entry) {
  return *codec::decode<Entry>(entry.row, "catalog entry of a store");
}

Result<replicas::Entry> Host::decode(const kv::Record& row) const {
  ASPEN_TRY(const Entry entry, codec::decode<Entry>(row.value, "catalog entry of a store"));
  ASPEN_TRY(raft::Config founders, raft::decode_config(entry.founders));
  std::erase_if(founders.members,
                [&](const raft::Member& one) { return !entry.may_found.contains(one.node); });
  return replicas::Entry{.name = entry.name,
                         .group = entry.group(),
                         .replicas = entry.replicas,
                         .nodes = entry.nodes,
                         .founders = std::move(founders),
                         .restored = entry.network != context.identity.network,
                         .revision = row.mod_revision,
                         .row = row.value};
}

std::shared_ptr<replicas::Replica> Host::make_replica(const replicas::Entry& entry) {
  return std::make_shared<Replica>(*this, entry);
}

bool Host::shows(const crypto::Membership& who, const std::string& name) const {
  return crypto::may_use_store(who, name);
}

rt::Task<Result<>> Host::assign(rt::Cx& cx, replicas::Entry entry) {
  Entry changed = store_of(entry);
  changed.nodes = entry.nodes;
  ASPEN_CO_TRY(const bool stored,
               co_await catalog.replace(cx, entry.revision, std::move(changed), node.roster()));
  co_return stored ? Result<>() : fail(Code::UNAVAILABLE, "the entry of {} has changed", title(entry.name));
}

// A store that the backup lacked does not begin empty.
rt::Task<Result<>> Host::take_over(rt::Cx& cx, replicas::Entry entry) {
  const module::Identity& self = context.identity;
  if (!holds(entry.group) || node.roster().find(self.id()) == nullptr) co_return Result<>();
  const Entry own = founded(store_of(entry), self.network, {self.id()}, node.roster());
  ASPEN_CO_CHECK(co_await catalog.replace(cx, entry.revision, own, node.roster()));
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
  Replica* replica = find(store_of(entry).id);
  node::Group* group = groups.find(entry.group);
  if (replica == nullptr || group == nullptr)
    co_return co_await Kind::recover(cx, groups, std::move(entry), term);
  ASPEN_CO_CHECK(group->machine().check_room_for_data(size_of(*group)));
  replica->restart_alone(term);
  co_return Result<>();
}

}  // namespace aspen::stores
