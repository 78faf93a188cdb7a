// How a module lets the placement service (core/modules/placement) place its Raft groups.
//
// The module's catalog lists the nodes that each group should have, and the service changes that list. The
// group's leader follows it: it removes a replica only when every listed node votes.
//
//   placer.offer(catalog);                                      // in Module::start()
//   entry.nodes = placer.choose(catalog, name, replicas);       // for a new group
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/module.h"

namespace aspen::node {
class Group;
}

namespace aspen::module {

// A group's catalog entry.
struct Placed {
  std::string name;
  uint64_t group = 0;
  uint32_t replicas = 0;
  std::vector<NodeId> nodes = {};
  uint64_t revision = 0;  // of the entry's last change
};

// The groups of one kind, on a member. Each kind is evened out by itself.
class PlacedGroups {
 public:
  virtual ~PlacedGroups() = default;

  // "log" or "store".
  virtual std::string_view kind() const = 0;
  // Whether a ticket without `admin` may list the group.
  virtual bool shows(const crypto::Membership& who, const std::string& name) const = 0;

  // This member's copy of the catalog, by name, which may lag. The revision changes only with it, and is 0
  // while there is no copy or no group.
  virtual uint64_t revision() const = 0;
  virtual std::vector<Placed> known() const = 0;
  // The catalog by name, linearizable.
  virtual rt::Task<Result<std::vector<Placed>>> read(rt::Cx& cx) = 0;
  // Stores `nodes` in the entry, unless it has changed since `revision`.
  virtual rt::Task<Result<>> assign(rt::Cx& cx, Placed group) = 0;

  struct Held {
    node::Group* group;  // valid until the caller suspends
    uint64_t bytes;      // of disk space that another replica needs; used only on the leader
  };
  // The replicas that are open here. Called every second or two.
  virtual std::vector<Held> held() = 0;
};

// ModuleSet::get finds it, once all modules are made. Its functions are for members.
class Placer {
 public:
  virtual ~Placer() = default;

  // `groups` lives as long as its module, which core/modules/list.def lists before the service.
  virtual void offer(PlacedGroups& groups) = 0;
  // The nodes of a new group; the first should lead. Fewer in a small cluster, and none while this member
  // knows no members. Requires: `groups` were offered.
  virtual std::vector<NodeId> choose(PlacedGroups& groups, const std::string& name, uint32_t replicas) = 0;
  // For a group's leader: the nodes that it should store in the entry. They are the entry's own, unless the
  // default store's leader is too old to run the service and the group needs repair.
  virtual std::vector<NodeId> repair_unserved(PlacedGroups& groups, const Placed& group) = 0;
  // How many members may take replicas.
  virtual size_t candidates() const = 0;
};

}  // namespace aspen::module
