// The named stores on one member, as a kind of replicated object. As the leader of the default store it also
// creates and deletes stores.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/roles.h"
#include "core/modules/stores/replica.h"
#include "core/replicas/host.h"

namespace aspen::stores {

class Host final : public replicas::Host {
 public:
  // Its background tasks are in `region`, which is closed after stop().
  Host(const Ground& ground, Catalog& catalog, rt::Region& region);

  rt::Task<Result<>> handle(rt::Cx& cx, const module::Caller& caller, const Request& request);

  Replica* find(uint64_t id) const;
  std::vector<Replica*> all() const;

  // In kind.cc.
  bool shows(const crypto::Membership& who, const std::string& name) const override;
  bool owns(raft::GroupId group) const override { return node::is_named_store_group(group); }
  Bytes encode(const replicas::Entry& entry) const override;
  rt::Task<Result<>> recover(rt::Cx& cx, node::Groups& groups, replicas::Entry entry,
                             raft::Term term) override;
  std::unique_ptr<module::Capture> capture(uint64_t group) override;  // in backup.cc

  // The rest is for replicas.
  size_t cache_bytes() const;
  const node::Replica::Lanes& lanes();
  // The default store's rules for daemon hosts.
  const module::Mirror& cordons();
  // As ClusterVersion::may_raise. A store's version stays behind the default store's, which alone decides
  // whether an earlier release can be put back.
  Result<> may_raise_version();
  // To which a store is raised: that of the default store, but at least the first with pins in stores.
  uint32_t version_max() const;
  // Of the default store. Unlike may_raise_version(), it does not make a sole member raise that.
  bool has_version_max();

  const Ground& ground;

 private:
  std::shared_ptr<replicas::Replica> make_replica(const replicas::Entry& entry) override;
  rt::Task<Result<Stored>> list_files(rt::Cx& cx) override;
  rt::Task<Result<>> erase_files(rt::Cx& cx, raft::GroupId group, bool deleted) override;
  rt::Task<Result<>> write_restored(rt::Cx& cx, replicas::Entry entry,
                                    const module::BackupSource& source) override;  // in backup.cc
  rt::Task<Result<>> take_over(rt::Cx& cx, replicas::Entry entry) override;

  rt::Task<Result<>> follow_version(rt::Cx& cx);
  rt::Task<Result<>> check_version(rt::Cx& cx);
  rt::Task<Result<>> create(rt::Cx& cx, const module::Caller& caller, const Create& request);
  rt::Task<Result<>> set_replicas(rt::Cx& cx, const module::Caller& caller, const SetReplicas& request);
  rt::Task<Result<>> erase(rt::Cx& cx, const module::Caller& caller, const Delete& request);

  module::Audit& audit_ = node.modules().get<module::Audit>();
  PinSweeper sweeper_{*this};
  // Why the default store lacks version_max(), when this member last asked.
  Result<> default_version_ = fail(Code::UNAVAILABLE, "the cluster version is being checked; try again");
  bool wants_version_ = false;
  rt::Region& region_;
  rt::Notify changed_;
  std::optional<node::Replica::Lanes> lanes_;
  std::optional<module::Mirror> cordons_;
};

}  // namespace aspen::stores
