// The replicas of named stores on one member. It follows the catalog, and as the leader of the default store
// it creates and deletes stores.
//
// The catalog is mirrored from a replica that may lag. That is enough to reopen a replica, so a store keeps
// working while the default store has no quorum.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/stores/placed_stores.h"
#include "core/modules/stores/replica.h"

namespace aspen::stores {

class Host final : public module::Custodian {
 public:
  Host(const Ground& ground, Catalog& catalog) : ground(ground), catalog(catalog) {}

  // Its background tasks are in `region`, which is closed after stop().
  rt::Task<Result<>> start(rt::Cx& cx, rt::Region& region);
  rt::Task<void> stop();
  void on_catalog_changed() { changed_.notify_one(); }
  rt::Task<Result<>> handle(rt::Cx& cx, const module::Caller& caller, const Request& request);

  Replica* find(uint64_t id);
  const std::map<uint64_t, std::unique_ptr<Replica>>& replicas() const { return replicas_; }

  // In custody.cc.
  rt::Task<Result<module::Shortfalls>> judge(rt::Cx& cx, const copies::Census& census) override;
  uint64_t received_bytes() const override;
  rt::Task<Result<std::vector<module::BackedGroup>>> backed_groups(rt::Cx& cx) override;
  std::unique_ptr<module::Capture> capture(uint64_t group) override;  // in backup.cc

  // The rest is for replicas.
  // Says whether it had files of the store before.
  bool add_files(uint64_t id) { return !stored_.insert(id).second; }
  void remove_files(uint64_t id) { stored_.erase(id); }
  size_t cache_bytes() const;
  const node::Replica::Lanes& lanes();
  // The default store's rules for daemon hosts.
  const module::Mirror& cordons();
  // As ClusterVersion::may_raise. A store's version stays behind the default store's, which alone decides
  // whether an earlier release can be put back.
  Result<> may_raise_version();
  // Of the default store. Unlike may_raise_version(), it does not make a sole member raise that.
  bool has_newest_version();

  const Ground& ground;
  Catalog& catalog;

 private:
  rt::Task<Result<>> follow(rt::Cx& cx);
  void begin(Row row);
  rt::Task<Result<>> check_version(rt::Cx& cx);
  rt::Task<Result<>> create(rt::Cx& cx, const module::Caller& caller, const Create& request);
  rt::Task<Result<>> erase(rt::Cx& cx, const module::Caller& caller, const Delete& request);
  rt::Task<Result<>> audit(rt::Cx& cx, const module::Caller& caller, module::AuditEvent event);

  PlacedStores placed_{*this};
  PinSweeper sweeper_{*this};
  // Why the default store lacks the newest cluster version, when this member last asked.
  Result<> default_version_ = fail(Code::UNAVAILABLE, "the cluster version is being checked; try again");
  bool wants_version_ = false;
  rt::Region* region_ = nullptr;
  rt::Region running_{ground.context.executor};  // the replicas, which end by stop() and not by a cancel
  rt::Notify changed_;
  bool stopped_ = false;
  std::set<uint64_t> stored_;  // the stores that have a state or a log here
  std::optional<node::Replica::Lanes> lanes_;
  std::optional<module::Mirror> cordons_;
  std::map<uint64_t, std::unique_ptr<Replica>> replicas_;
};

}  // namespace aspen::stores
