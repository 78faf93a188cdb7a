// Keeps channel policies and subnet rules in the system keyspace, and a copy on each node that uses channels.
//
// A node follows them from its first use on. Operations wait for a read at that use, and when an
// administrator's mesh record announces a change. Without a quorum it reads any replica, and without a member
// it keeps its copy.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/mirror.h"
#include "core/modules/channel/policy.h"
#include "core/modules/mesh/mesh.h"
#include "core/rt/notify.h"

namespace aspen::channel {

class PolicyStore {
 public:
  // `on_read` runs after each attempt to read, and after each change.
  PolicyStore(const module::Context& context, mesh::Mesh& mesh, std::function<void(bool changed)> on_read);

  const PolicyTable& table() const { return table_; }
  // False while the first read or that of an announced change is pending.
  bool current() const { return finished_ > 0 && finished_ == wanted_; }
  bool reading() const { return finished_ != wanted_; }
  rt::Task<Result<>> wait_until_current(rt::Cx& cx);

  rt::Task<Result<>> set(rt::Cx& cx, Policy policy);
  rt::Task<Result<>> remove(rt::Cx& cx, std::string pattern);
  rt::Task<Result<std::vector<Policy>>> list(rt::Cx& cx);
  // Of the policies that retain messages. Needs no quorum, and does not begin to follow the policies.
  rt::Task<Result<std::vector<std::string>>> retaining_patterns(rt::Cx& cx, bool local);
  rt::Task<Result<>> set_subnet_rules(rt::Cx& cx, SubnetRules rules);
  rt::Task<Result<SubnetRules>> subnet_rules(rt::Cx& cx);
  rt::Task<Result<std::vector<SubnetNode>>> subnet_nodes(rt::Cx& cx);

  void on_change(const mesh::Change& change);
  // Reads what it may have missed, because a member without a quorum serves no watch.
  void on_member_connected();

 private:
  struct Listing {
    std::vector<Policy> policies;
    SubnetRules rules;
    SubnetMap subnets;
  };

  static Listing parse(const auto& rows);
  rt::Task<Result<Listing>> read(rt::Cx& cx);
  rt::Task<Result<>> follow(rt::Cx& cx);
  rt::Task<Result<>> announce(rt::Cx& cx, uint64_t revision);

  module::Context context_;
  mesh::Mesh& mesh_;
  std::function<void(bool)> on_read_;
  PolicyTable table_;
  module::Mirror mirror_;
  uint64_t wanted_ = 0;  // counts the reads that operations wait for
  uint64_t finished_ = 0;
  rt::Notify wake_;
  rt::Notify read_;
};

}  // namespace aspen::channel
