// The replicas of one kind on a member. It follows the kind's catalog, and runs a Replica for each object
// that is listed here or has files here.
//
// The catalog is mirrored from a replica of the default store that may lag. That is enough to reopen a
// replica, so objects keep working while the default store has no quorum.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/replicas/replica.h"

namespace aspen::replicas {

class Host : public Kind {
 public:
  Host(const char* noun, const char* remedy, Catalog& catalog, const module::Context& context,
       module::Host& node)
      : Kind(noun, remedy, &catalog), catalog(catalog), context(context), node(node) {}

  // Its background tasks are in `region`, which is closed after stop().
  void start(rt::Region& region);
  rt::Task<void> stop();

  // The entry's row, with the changes of its other fields.
  virtual Bytes encode(const Entry& entry) const = 0;
  // Errors: UNAVAILABLE if its row has changed since it was read.
  rt::Task<Result<>> store(rt::Cx& cx, Entry entry);

  // Writes an awaited object's records from a backup, and gives it a group of this member alone. A log
  // without records begins empty. Succeeds also if it has a group already. Errors: NOT_FOUND; those of
  // `source`.
  rt::Task<Result<>> receive(rt::Cx& cx, std::string name, raft::GroupId group, module::BackupSource source);

  // Of the objects that exist.
  const std::map<std::string, std::shared_ptr<Replica>>& by_name() const { return by_name_; }
  // Also those that are being deleted.
  const std::map<raft::GroupId, std::shared_ptr<Replica>>& by_group() const { return by_group_; }
  std::shared_ptr<Replica> replica_of(raft::GroupId group) const;
  // Returns whether the catalog has been looked at, without which they are incomplete.
  bool report(module::Counters& counters) const;

  std::vector<Fault> faults() const override;
  uint64_t size_of(node::Group& group) override;
  uint64_t received_bytes() const override;

  // The rest is for replicas.
  bool holds(raft::GroupId group) const { return stored_.contains(group) && stored_.at(group); }
  void note_files(raft::GroupId group) { stored_[group] = true; }
  // Requires: it is closed.
  rt::Task<Result<>> erase_replica(rt::Cx& cx, raft::GroupId group, bool deleted);

  Catalog& catalog;
  const module::Context context;
  module::Host& node;
  uint64_t rebuilt = 0;  // replicas that were erased to be copied again

 protected:
  // The groups that have files, and whether those have data or only marks.
  using Stored = std::map<raft::GroupId, bool>;

  virtual std::shared_ptr<Replica> make_replica(const Entry& entry) = 0;
  virtual rt::Task<Result<Stored>> list_files(rt::Cx& cx) = 0;
  // Unless the object is `deleted`, what Replica::forbid_founding wrote stays.
  virtual rt::Task<Result<>> erase_files(rt::Cx& cx, raft::GroupId group, bool deleted) = 0;
  // The records may be of an object with another name and group.
  virtual rt::Task<Result<>> write_restored(rt::Cx& cx, Entry entry, const module::BackupSource& source) = 0;
  // Gives an object from a backup a new group of this member alone.
  virtual rt::Task<Result<>> take_over(rt::Cx& cx, Entry entry) = 0;
  // A restored node is the founder of its network, and the only one that has the files.
  bool is_to_take_over(const Entry& entry) const {
    return entry.restored && !entry.awaited && context.identity.chain.size() == 1;
  }

 private:
  void learn(const std::string& name, const Entry* entry, uint64_t revision);
  rt::Task<Result<>> follow(rt::Cx& cx);
  rt::Task<Result<>> compare(rt::Cx& cx);
  std::set<raft::GroupId> orphans() const;

  Stored stored_;
  std::set<raft::GroupId> incoming_;  // whose files receive() is writing
  std::map<std::string, std::shared_ptr<Replica>> by_name_;
  std::map<raft::GroupId, std::shared_ptr<Replica>> by_group_;
  rt::Region running_{context.executor};  // the replicas; never cancelled
  uint64_t compared_at_ = 0;              // the catalog's revision that the replicas match; 0: none
  bool looked_ = false;
  bool listed_files_ = false;
  bool stopped_ = false;
};

// The placement service. ModuleSet::get finds it, once all modules are made.
class Placer {
 public:
  virtual ~Placer() = default;
  // The nodes of a new group; the first should lead. Fewer in a small cluster, and none while this member
  // knows no members.
  virtual std::vector<NodeId> choose(Host& kind, const std::string& name, uint32_t replicas) = 0;
  // For a group's leader: the nodes that it should store in the entry. They are the entry's own, unless the
  // default store's leader is too old to run the service and the group needs repair.
  virtual std::vector<NodeId> repair_unserved(Host& kind, const Entry& entry) = 0;
  // The writes that keep an object's pins when it goes from the first group to the second.
  virtual rt::Task<Result<std::vector<kv::Op>>> pass_pins(rt::Cx& cx, Host& kind, std::string name,
                                                          std::pair<raft::GroupId, raft::GroupId> groups) = 0;
  // How many members may take replicas.
  virtual size_t candidates() const = 0;
};

// The encoded first configuration of a group. Requires: the nodes are among `members`.
Bytes encode_founders(const std::vector<NodeId>& nodes, const raft::Config& members);

}  // namespace aspen::replicas
