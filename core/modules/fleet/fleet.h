// Supervision, groups and placement of daemons. capi/api/fleet.toml documents the operations.
//
// An operation with a `life` other than 0 fails with NOT_FOUND unless the daemon or group has it.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/attribution.h"
#include "core/module/belongings.h"
#include "core/module/headers.h"
#include "core/modules/daemon/placement/types.h"

namespace aspen::daemon {

class Daemons;
class Edit;
class JobSide;
class Operator;
struct Group;

// Zero or empty means the default.
struct SupervisorOptions {
  std::string strategy = {};
  uint32_t restarts_max = 0;
  DurationNs period = 0;
  DurationNs backoff = 0;
  DurationNs backoff_max = 0;
  std::vector<std::string> restarts = {};  // one per child
  std::vector<std::string> tags = {};      // one per child: its required tags, separated by spaces
  std::string spread = {};
  bool is_volatile = false;
  std::vector<std::string> where = {};     // one per child
  std::vector<std::string> settings = {};  // one per child: KEY=VALUE, separated by spaces
  std::vector<Bytes> payloads = {};        // one per child; those of jobs count
  std::vector<std::string> rights = {};    // one per child: empty, or a job's rights as JSON
};

// As in SupervisorOptions.
struct ChildOptions {
  std::vector<std::string> restarts = {};
  std::vector<std::string> tags = {};
  std::vector<std::string> where = {};
  std::vector<std::string> settings = {};
  uint64_t life = 0;  // of the supervisor
  std::vector<Bytes> payloads = {};
  std::vector<std::string> rights = {};
};

struct GroupOptions {
  std::vector<std::string> tags = {};
  std::string spread = {};
  bool is_volatile = false;
  std::string where = {};
  uint64_t parent_life = 0;  // of forks
};

class Fleet final : public module::Module, public module::Attributor, public module::Belongings {
 public:
  explicit Fleet(Daemons& daemons);
  ~Fleet() override;

  rt::Task<Result<>> stop(rt::Cx& cx) override;
  module::Counters status() const override;
  rt::Task<std::vector<module::Diagnosis>> find_problems(rt::Cx& cx, DurationNs patience) override;
  Result<bool> attribute(const crypto::Membership& writer, const Rows& rows,
                         kv::Transaction& transaction) const override;
  rt::Task<Result<std::vector<module::Belonging>>> made_by(rt::Cx& cx, std::string ticket_id,
                                                           size_t count_max) override;

  // These return once the members run. Errors: ALREADY_EXISTS, REMOTE_ERROR, and those of placement.
  rt::Task<Result<GroupInfo>> supervise(rt::Cx& cx, std::string name, std::vector<std::string> children,
                                        std::vector<std::string> kinds, SupervisorOptions options);
  rt::Task<Result<GroupInfo>> replica_group(rt::Cx& cx, std::string kind, std::string name, uint32_t size,
                                            GroupOptions options);
  rt::Task<Result<GroupInfo>> standby_group(rt::Cx& cx, std::string kind, std::string name, uint32_t size,
                                            GroupOptions options);
  rt::Task<Result<GroupInfo>> fork_group(rt::Cx& cx, std::string parent, std::string name, uint32_t size,
                                         GroupOptions options);
  // Any of the four above. `parent` is that of forks.
  rt::Task<Result<GroupInfo>> create(rt::Cx& cx, Group group, std::string parent = {},
                                     uint64_t parent_life = 0);
  rt::Task<Result<GroupInfo>> resize(rt::Cx& cx, std::string name, uint32_t size, uint64_t life);
  rt::Task<Result<GroupInfo>> add_children(rt::Cx& cx, std::string name, std::vector<std::string> children,
                                           std::vector<std::string> kinds, ChildOptions options);
  rt::Task<Result<>> remove_child(rt::Cx& cx, std::string name, std::string child, uint64_t life);

  // Supervisors are groups too.
  rt::Task<Result<GroupInfo>> group(rt::Cx& cx, std::string name, uint64_t life);
  rt::Task<Result<std::vector<GroupInfo>>> groups(rt::Cx& cx, std::string after);
  rt::Task<Result<std::vector<MemberInfo>>> members(rt::Cx& cx, std::string name, uint64_t life);
  rt::Task<Result<Bytes>> call(rt::Cx& cx, std::string name, Bytes data, Bytes key, module::Headers headers,
                               bool headers_optional, uint64_t life);
  rt::Task<Result<>> send(rt::Cx& cx, std::string name, Bytes data, Bytes key, module::Headers headers,
                          bool headers_optional, uint64_t life);
  rt::Task<Result<>> resume_group(rt::Cx& cx, std::string name, uint64_t life);
  rt::Task<Result<>> stop_group(rt::Cx& cx, std::string name, uint64_t life);

  // See relations.h and monitors.h.
  rt::Task<Result<>> link(rt::Cx& cx, std::string name, std::string other, bool trap, uint64_t life,
                          uint64_t other_life);
  rt::Task<Result<>> unlink(rt::Cx& cx, std::string name, std::string other, uint64_t life,
                            uint64_t other_life);
  rt::Task<Result<>> monitor(rt::Cx& cx, std::string name, std::string other, uint64_t life,
                             uint64_t other_life);
  rt::Task<Result<>> demonitor(rt::Cx& cx, std::string name, std::string other, uint64_t life,
                               uint64_t other_life);
  rt::Task<Result<>> kill(rt::Cx& cx, std::string name, std::string message, uint64_t life);
  rt::Task<Result<>> resume(rt::Cx& cx, std::string name, uint64_t life);
  rt::Task<Result<uint64_t>> open_exits(rt::Cx& cx, std::string name, uint64_t life);
  rt::Task<Result<std::vector<ExitInfo>>> next_exits(rt::Cx& cx, uint64_t id);
  void close_exits(uint64_t id);

  // See operator.h.
  rt::Task<Result<std::vector<HostInfo>>> hosts(rt::Cx& cx);
  rt::Task<Result<>> cordon(rt::Cx& cx, std::optional<NodeId> node);
  rt::Task<Result<>> uncordon(rt::Cx& cx, std::optional<NodeId> node);
  rt::Task<Result<HostInfo>> drain(rt::Cx& cx, std::optional<NodeId> node);
  rt::Task<Result<HostInfo>> drain_wait(rt::Cx& cx, std::optional<NodeId> node, uint64_t daemons);
  Operator& orders();
  // See balancer.h.
  rt::Task<Result<Rebalanced>> rebalance(rt::Cx& cx, std::string kind);

  // See job_records.h. `side` outlives the fleet's work.
  void set_job_side(JobSide& side);
  void keep_jobs();

  // Closes this node's registrations and waits until their daemons have moved.
  rt::Task<Result<>> hand_over(rt::Cx& cx);

 private:
  struct Parts;
  std::unique_ptr<Parts> parts_;
};

}  // namespace aspen::daemon
