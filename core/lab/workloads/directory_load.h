// Directories that are made, moved, listed and removed by many, with keys in them.
//
// Tenants have a part of the tree to themselves, from any machine, one visit after the other: each knows what
// is in its part, and what every call must say. One that does not know whether a change was made leaves, and
// another begins elsewhere. Vandals make, move and remove directories of one part that is nobody's, against
// each other; what they are told is nothing to go by. In the end the rows of every member must make up a tree
// (directory_check.h), and the tenants' parts be as they left them.
//
// Thread safety: none.
#pragma once

#include <memory>
#include <set>

#include "core/lab/oracles/directory_check.h"
#include "core/lab/workloads/load.h"
#include "core/lab/workloads/visit.h"

namespace aspen::lab {

class DirectoryLoad final : public Load {
 public:
  // Both outlive it.
  DirectoryLoad(World& world, Cluster& cluster);
  ~DirectoryLoad() override;

  void visit(Random& random) override;
  void finish() override;

 private:
  class Tenant;

  void vandalize(Random& random);
  rt::Task<Result<>> stay(rt::Cx& cx, Visit visit);
  // Nobody has had the prefix of a new directory before.
  void made(const node::Directory& directory);
  std::string check_member(size_t member, uint64_t newest);

  World& world_;
  Cluster& cluster_;
  std::vector<std::unique_ptr<Tenant>> away_;  // between two visits
  size_t tenants_ = 0;
  std::set<Bytes> prefixes_;
};

}  // namespace aspen::lab
