// One kind of replicated object on a member. Health, removals, recovery, backups and placement use only this
// interface. A module offers it as its Module::custodian(); Host implements it for the kinds that are placed.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/group/groups.h"
#include "core/module/module_set.h"
#include "core/replicas/catalog.h"
#include "core/replicas/verdicts.h"

namespace aspen::replicas {

// What survived of an object.
struct Recovery {
  NodeId source;           // the member whose replica was used
  uint64_t end = 0;        // of a log: the offset after the last record that survived
  WallNs time = 0;         // of the last write; 0: there is none
  uint32_t survivors = 0;  // of its voters
  uint32_t voters = 0;
  std::string warning = {};  // what may be missing, as a sentence
};

class Kind : public module::Custodian {
 public:
  // `remedy` is for objects that are lost. `catalog` may be null.
  Kind(const char* noun, const char* remedy, Catalog* catalog)
      : noun(noun), remedy(remedy), catalog_(catalog) {}
  std::string title_of(const Entry& entry) const { return module::object_title(noun, entry.name); }

  // The catalog by name. Quick, and linearizable unless `stale`.
  virtual rt::Task<Result<std::vector<Entry>>> list(rt::Cx& cx, bool stale);
  // Those objects, in a census of the members.
  virtual rt::Task<Result<std::vector<Object>>> objects(rt::Cx& cx, std::shared_ptr<const Census> census,
                                                        bool stale, Targets& targets);
  // Whether a ticket without `admin` may see the object.
  virtual bool shows(const crypto::Membership& /*who*/, const std::string& /*name*/) const { return false; }

  // The rest is about this member's replicas.
  virtual bool owns(raft::GroupId /*group*/) const { return false; }
  // Beside those that the open groups show.
  virtual std::vector<Fault> faults() const { return {}; }
  // The disk space that another replica needs.
  virtual uint64_t size_of(node::Group& /*group*/) { return 0; }
  // Makes the replica its group's only voter. Errors: CORRUPT, UNAVAILABLE.
  virtual rt::Task<Result<>> recover(rt::Cx& cx, node::Groups& groups, Entry entry, raft::Term term);
  // Completes `outcome` once it leads, and says what may be missing.
  virtual std::string describe_gap(const Entry& entry, Recovery& outcome);

  const std::string noun;  // "log", "store" or "group"
  const std::string remedy;

 private:
  Catalog* const catalog_;
};

std::vector<Kind*> kinds_of(const module::ModuleSet& modules);

// A member's parts in all groups but the default store's.
std::vector<Part> parts_of(node::Groups& groups);
Fault fault_of(raft::GroupId group, const Error& failure);
std::optional<Fault> fault_of(const node::Group& group);
std::string utc_text(WallNs time);

}  // namespace aspen::replicas
