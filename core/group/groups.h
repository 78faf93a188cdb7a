// A node's groups beside the store's: state machines of the program's own (core/raft/state_machine.h), each
// replicated by some of the network's nodes. They share the node's journal, its streams to each other node,
// and one lane for what takes long.
//
//   co_await groups.open(cx, {.id = 7, .machine = std::move(machine), .found = true});   // on one node
//   co_await groups.open(cx, {.id = 7, .machine = std::move(machine)});                  // on the others
//   auto reply = co_await groups.propose(cx, 7, command);                                // on any of them
//   auto now = co_await groups.query(cx, 7, [](raft::StateMachine& machine) { ... });
//
// A program that is not C++ has its machine behind a queue (program_machine.h).
//
// A group begins on the node that founds it; a node that opens it otherwise asks the network's nodes, one
// after the other, who has it, and is done when it is a voter. What was opened once goes on from its log,
// which decides: `found` then means nothing. A group that two nodes found is two groups of one number, whose
// nodes refuse each other's: found it once. Where another node that can be reached has a part in it, it is
// joined instead.
//
// A node that was removed from the store's members is one of no group any more: the leaders see to that.
//
// A part that is closed keeps its log, and its vote counts. leave() ends it for good; opened after that, the
// group is new to this node. A part that was removed from its group stays away until then.
//
// Timing: leaders speak every 150 ms and are given up after 900 to 1,800 ms of silence, unless the node's
// options say what holds for the store too. The engine's own groups go quiet while they are idle
// (Group::quiet); the housekeeping then looks at a fixed number of them in each round.
//
// Bounds: limits::kGroupsMax groups. Thread safety: none; the engine thread.
#pragma once

#include <map>
#include <memory>
#include <set>

#include "core/group/group.h"
#include "core/group/log_host.h"
#include "core/group/platform.h"
#include "core/rt/notify.h"
#include "core/rt/semaphore.h"
#include "core/rt/window.h"

namespace aspen::node {

class MemberAccess;

// The numbers from here on are taken by the engine's own groups, which are those of event logs.
inline constexpr raft::GroupId kEngineGroupsAfter = uint64_t{1} << 61;
inline constexpr raft::GroupId kEngineGroups = uint64_t{1} << 53;

// The last of them are those of named stores.
inline constexpr raft::GroupId kNamedStoreGroups = uint64_t{1} << 20;
inline constexpr raft::GroupId kNamedStoreGroupsAfter =
    kEngineGroupsAfter + kEngineGroups - kNamedStoreGroups;

inline bool is_named_store_group(raft::GroupId id) {
  return id > kNamedStoreGroupsAfter && id < kNamedStoreGroupsAfter + kNamedStoreGroups;
}

inline bool is_program_group(raft::GroupId id) {
  return id > kStoreGroup && (id <= kEngineGroupsAfter || id >= kEngineGroupsAfter + kEngineGroups);
}

// Where this node's Raft log of a group ends.
struct LogEnd {
  raft::PeerId peer = raft::kNobody;
  raft::Term term = 0;  // the highest that it has seen
  raft::Index last_index = 0;
  raft::Term last_term = 0;
  raft::Config config = {};  // the newest; empty if it has none, or has not been read
};

struct GroupSpec {
  raft::GroupId id = 0;  // above kStoreGroup; the program's choice
  std::unique_ptr<raft::StateMachine> machine = {};
  // Makes it instead, on another thread, where it may block. `anew`: this node has no log of the group.
  using Make = std::move_only_function<Result<std::unique_ptr<raft::StateMachine>>(bool anew)>;
  Make make = {};
  bool found = false;
  size_t log_entries_max = 0;  // 0: limits::kLogEntriesMax
  size_t log_bytes_max = 0;    // lowers the node's limit; 0: it does not
  // The incarnation of a log that is created now, for a machine whose restored() names the first members.
  // Read after `make` has run. Nobody, or no function: a random one.
  std::function<raft::PeerId()> first_peer = {};
  bool lazy_sync = false;  // as raft::DriverOptions say
  bool in_memory = false;  // the log ends with the process; the node then joins as a new incarnation
  // Runs once the group has closed, before it and the machine are destroyed.
  std::function<rt::Task<Result<>>(rt::Cx&)> on_closed = {};
  // Called when find() first has the group, and whenever Group::quiet() ends, also by a failure. An owner's
  // periodic work can wait for it while the group is quiet. It must not call the group, and lives as long.
  std::function<void()> on_wake = {};
  // As GroupOptions say. A member that is being removed is never promoted.
  std::function<bool(const NodeId&)> may_promote = {};
};

class Groups {
 public:
  // All outlive it. `defaults` are those of every group.
  Groups(Platform& platform, GroupLinks& links, LogHost& logs, MemberAccess& router, GroupOptions defaults);
  // Requires: close_all() was awaited.
  ~Groups();

  // Errors: INVALID_ARGUMENT, ALREADY_EXISTS when it is open, LIMIT_EXCEEDED, those of Group::open, and of a
  // join that did not come about within the task's time. It is closed again then.
  rt::Task<Result<>> open(rt::Cx& cx, GroupSpec spec);
  // Errors: NOT_FOUND, UNAVAILABLE while it is being opened.
  rt::Task<Result<>> close(rt::Cx& cx, raft::GroupId id);
  // Takes this node out of the group, if it is open here and has other members, closes it and erases its log.
  // Of a group that is not open the others are not told: as if the log was
  // lost. Errors: as close(), but NOT_FOUND only when there is no log; as change().
  // `erase` forgets what else there is of it, on another thread.
  using Erase = std::move_only_function<Result<>()>;
  rt::Task<Result<>> leave(rt::Cx& cx, raft::GroupId id, Erase erase = {});
  // Requires: no open or close is under way but those whose tasks were cancelled; nor is one begun later.
  rt::Task<Result<>> close_all(rt::Cx& cx);

  // The machine's reply, once the command is applied at the leader, wherever that is. It is sent once: after
  // an error of Applied::MAYBE it may have been applied.
  // Errors: NOT_FOUND, LIMIT_EXCEEDED, UNAVAILABLE, the task's.
  rt::Task<Result<Bytes>> propose(rt::Cx& cx, raft::GroupId id, Bytes command);
  // The machine here, when it has applied all that was committed before the call. Not to be kept. Errors: as
  // propose.
  rt::Task<Result<raft::StateMachine*>> readable(rt::Cx& cx, raft::GroupId id);
  // What it answers to a question (raft::StateMachine::query).
  rt::Task<Result<Bytes>> ask(rt::Cx& cx, raft::GroupId id, Bytes question);
  // What `ask` says of it. Errors: as propose, and those of `ask`.
  using Query = std::function<Result<Bytes>(raft::StateMachine&)>;
  rt::Task<Result<Bytes>> query(rt::Cx& cx, raft::GroupId id, Query ask);
  // A request about its members (RequestKind::remove_member, transfer_leadership), made of its leader as
  // often as it needs.
  rt::Task<Result<Bytes>> change(rt::Cx& cx, raft::GroupId id, Request request);
  // Errors: NOT_FOUND.
  Result<raft::Status> status(raft::GroupId id);
  // Notified when any group changes its role, term or leader, stops or closes.
  rt::Notify& changed() { return changed_; }

  GroupLinks& links() { return links_; }
  // Runs `work` on the thread of GroupSpec::make, in turn with it.
  rt::Task<Result<>> on_disk(rt::Cx& cx, Erase work);
  // Null when it is not open here.
  Group* find(raft::GroupId id);
  // Those that are, by number.
  std::vector<const Group*> all() const;

  // Of every group that has a log here, open or not.
  std::map<raft::GroupId, LogEnd> log_ends() const;
  bool has_log(raft::GroupId id) const { return parts_.contains(id) || closed_.contains(id); }
  std::map<raft::GroupId, LogEnd> program_log_ends() const;
  // The log of a group that is not open. Errors: UNAVAILABLE if it is, or has none; CORRUPT, IO.
  rt::Task<Result<raft::Durable>> read_closed(rt::Cx& cx, raft::GroupId id);

  // Until then the node is being removed: it becomes no voter, and joins no program's group.
  void mark_leaving(const NodeId& node, TimeNs until);
  bool is_leaving(const NodeId& node) const;

  // What is to be known of the store's group.
  struct Store {
    std::function<bool(const NodeId&)> has_removed;  // a node, from its members
    std::function<bool()> has_stopped;               // on this node
  };
  // The leaders' housekeeping; runs until cancelled.
  rt::Task<Result<>> keep(rt::Cx& cx, Store store);
  // Asks others to lead the groups that this node leads; returns when they do, or after a while.
  rt::Task<Result<>> hand_over(rt::Cx& cx);
  // Makes the writes of groups with `lazy_sync` durable. Blocks on the disk; on any thread.
  Result<> sync_journal() { return logs_.writer().logs().sync(); }
  // The journal was found damaged.
  void storage_failed(const Error& error);
  MemberAccess& members() { return router_; }

 private:
  // Destroyed in reverse.
  struct Part {
    explicit Part(rt::Executor& executor) : region(executor) {}
    rt::Region region;
    std::unique_ptr<raft::StateMachine> machine;
    std::unique_ptr<Group> group;
    std::function<rt::Task<Result<>>(rt::Cx&)> on_closed;
    std::shared_ptr<rt::Window> large_commands;  // made for the first; proposals can outlive the part
    bool opening = true;
    bool closing = false;
    bool in_memory = false;
  };

  // Of a part that is about to be there, or has gone.
  struct Opened {
    std::unique_ptr<raft::StateMachine> machine;
    Group::Log log;
  };
  Result<> check_new(const GroupSpec& spec) const;
  rt::Task<Result<Opened>> open_log(rt::Cx& cx, GroupSpec& spec);
  rt::Task<Result<>> erase_log(rt::Cx& cx, raft::GroupId id, Erase erase);
  Group* add_part(const GroupSpec& spec, Opened opened);
  // Whether another node has a part in it; then this one is about to be a member.
  rt::Task<Result<bool>> is_elsewhere(rt::Cx& cx, raft::GroupId id);
  rt::Task<Result<>> join(rt::Cx& cx, raft::GroupId id, bool again);
  rt::Task<Result<>> ask_to_join(rt::Cx& cx, Request request);
  rt::Task<Result<>> begin_to_end(rt::Cx& cx, raft::GroupId id);
  // Requires: the task is not cancelled.
  rt::Task<Result<>> end(rt::Cx& cx, raft::GroupId id);
  void keep_awake(TimeNs now);
  // Visits the next parts, in a circle.
  void patrol(const Store& store, size_t count);
  void look_after(Group& group, const Store& store);
  Result<Group*> need(raft::GroupId id);
  Result<> check_open(raft::GroupId id);

  Platform& platform_;
  GroupLinks& links_;
  LogHost& logs_;
  MemberAccess& router_;
  rt::Region ending_;  // of closes, which outlast the tasks that asked for them
  GroupOptions defaults_;
  rt::Notify changed_;
  std::unique_ptr<LogHost> memory_logs_;  // from the first group that is `in_memory` on
  std::unique_ptr<rt::Lane> background_;
  std::map<raft::GroupId, std::unique_ptr<Part>> parts_;
  std::map<raft::GroupId, LogEnd> closed_;  // the durable logs that are not in parts_
  std::set<raft::GroupId> awake_;           // has all parts that need keeping
  raft::GroupId patrolled_ = 0;             // the last one
  size_t suspects_ = 0;                     // so many are to be visited soon, because a link has changed
  std::map<NodeId, TimeNs> leaving_;
  std::set<raft::GroupId> logs_changing_;  // of which the log is being opened or erased
  rt::Semaphore log_turn_{ending_, 1, "the log of a group"};
};

}  // namespace aspen::node
