// This node's part in one consensus group: its log in the node's journal, the driver, the way to the other
// members, and, on the leader, the care for who they are. A node that asked to join was added as a learner,
// and is promoted to voter by a committed change once it has caught up; so are voters that are dead demoted
// (raft::Steward).
//
// What the group carries is its state machine's: the key-value store's (replica.h) or any other.
//
// Thread safety: none; the engine thread.
#pragma once

#include <memory>
#include <string>

#include "core/group/protocol.h"
#include "core/group/raft_transport.h"
#include "core/raft/driver.h"
#include "core/raft/steward.h"

namespace aspen::node {

struct GroupOptions {
  raft::GroupId id = 0;
  NodeId node;
  std::string address;       // that others dial; empty without a network
  DurationNs heartbeat = 0;  // 0, as of what follows: raft::Options' default
  DurationNs election = 0;
  size_t log_entries_max = 0;  // 0, and of the next: limits::kLogEntriesMax and kLogBytesMax
  size_t log_bytes_max = 0;
  bool lazy_sync = false;    // as raft::DriverOptions say
  bool lease_reads = false;  // as NodeOptions say
  uint32_t clock_drift_ppm_max = 0;
  DurationNs dead_voter_after = 0;
  std::function<void(const raft::Status&)> on_state;
  std::function<void(const Error&)> on_failure;
  DurationNs quiet_after = 0;                           // as raft::Options say
  std::function<void()> on_wake = {};                   // as raft::DriverOptions say
  std::function<bool(const NodeId&)> may_promote = {};  // a learner that has caught up; no function: any
};

// A number for a new incarnation of a member.
raft::PeerId fresh_peer(rt::Env& env);

class Group {
 public:
  // What a group stands on; all of it outlives the group. `region` is closed before the group goes,
  // `background` has ended what it runs before the machine goes.
  struct Ground {
    rt::Executor& executor;
    rt::Region& region;
    rt::Lane& background;
    GroupLinks& links;
  };
  struct Log {
    raft::LogStore store;
    raft::Durable durable;
  };
  // Opens or creates it, for `machine`. Blocks on the disk; on any thread, while nobody else uses the
  // machine. Errors: those of LogStore::open and Driver::load.
  static Result<Log> open_log(raft::LogWriter& writer, raft::GroupId id, raft::PeerId fresh,
                              const raft::StateMachine& machine, bool may_halt = false);
  Group(const Ground& ground, raft::StateMachine& machine, GroupOptions options, Log log);

  // Makes this the first member of a new group. Requires: empty().
  void bootstrap();
  bool empty() const { return driver_->empty(); }

  // A node asks to take part (or says that it is another incarnation, or has moved). Calls back when the
  // change is committed. Errors: NOT_LEADER, UNAVAILABLE while another change is under way; NOT_A_MEMBER when
  // this incarnation was removed.
  void join(const NodeId& node, const JoinRequest& request, raft::Driver::ReadReady done);
  // An operator takes the node out of the group. Calls back when the change is committed, or it had been
  // removed before. A leader that is to go hands over first, and lets the next one do it. Errors: as join,
  // and those of raft::without and raft::check_quorum; NOT_FOUND for one that is not known.
  void remove(const NodeId& node, std::move_only_function<void(Result<MemberRemoved>)> done);
  // Begins to change the members in one step, if a majority of the new voters answers.
  void change_to(const std::vector<raft::Member>& members);
  // As raft::Driver::force_sole_voter.
  Result<> force_sole_voter(raft::Term term);
  // Asks the voter to lead, or for none the one that is furthest. Calls back when another one leads, or it is
  // so already. Errors: NOT_LEADER; NOT_FOUND when it is no voter; UNAVAILABLE when it did not come about, or
  // another one is under way.
  void transfer(const TransferRequest& request, std::move_only_function<void(Result<NewLeader>)> done);
  // The housekeeping, every kHousekeepingPeriod.
  void keep(TimeNs now);
  // False: until the group wakes, keep() is needed only every few seconds.
  bool needs_keeping() const { return !quiet() || needs_care_ || transfer_ || check_; }
  // Keeps the links to the members up, and checks a quiet group against them; every few seconds.
  void keep_links();

  // The group is idle, and no timer of it runs (core/raft/core_quiet.cc). Its role, members and commit index
  // stay as they are until GroupOptions::on_wake. A proposal, a read or a change wakes it.
  bool quiet() const { return driver_->quiet(); }
  // For a follower that sends a client to the leader: it should know at once if that one is gone.
  void wake() {
    if (quiet()) driver_->end_quiet();
  }

  raft::GroupId id() const { return options_.id; }
  raft::Driver& driver() { return *driver_; }
  const raft::Driver& driver() const { return *driver_; }
  raft::StateMachine& machine() { return machine_; }
  RaftTransport& transport() { return transport_; }
  raft::PeerId peer() const { return driver_->core().self(); }
  bool leads() const { return driver_->core().role() == raft::Role::leader; }
  // This incarnation is a voter in the newest configuration it knows to be committed.
  bool is_voter() const;
  // Asked on the leader before remove() takes out a voter, which then erases its copy. It may be null.
  std::function<Result<>()> check_resignation;
  // No other member holds the state, or is getting it.
  bool is_alone() const;
  const raft::Member* leader() const;
  // The error as others are told it: UNAVAILABLE when this member has stopped, which is not the end of the
  // group as long as there are others.
  Error stopped_here(Error error) const;

  // Takes this node's place in the group, by `join`, which asks its leader for that: returns when this member
  // is a voter, knows who leads, and has applied what is committed. A member that comes back asks meanwhile,
  // in `region`; the group may need it for a majority, so it waits only as long as another one leads. One
  // that was `admitted` before, by a change that cannot be lost, does so too, and again whenever it has heard
  // no leader for a while: it may have been removed, which nobody tells who does not ask. Then it stops,
  // NOT_A_MEMBER.
  using Join = std::function<rt::Task<Result<>>(rt::Cx&, bool again)>;
  rt::Task<Result<>> enter(rt::Cx& cx, rt::Region& region, Join join, bool admitted);
  // Asks another voter to lead, if this one does; returns when it no longer leads or after a while.
  rt::Task<Result<>> hand_over(rt::Cx& cx);
  // Nothing comes or goes for the group any more.
  void detach();
  void close(std::move_only_function<void()> done);

 private:
  void state_changed(const raft::Status& status, TimeNs now);
  rt::Task<Result<>> wait_for_membership(rt::Cx& cx);
  rt::Task<Result<>> catch_up(rt::Cx& cx);
  // Says to the leader who and where this member is.
  void announce();
  rt::Task<Result<>> ask_again(rt::Cx& cx);
  void notice_removal();
  void finish_transfer();
  void remove_itself(std::move_only_function<void(Result<MemberRemoved>)> done);
  // Calls back when the group could go on with these members, which are to be: a majority of their voters has
  // answered since the call. Errors: UNAVAILABLE. A requested check displaces one that the leader began by
  // itself. The leader repeats its own without a pause, and may be waiting for the member that asks to go.
  void check_quorum(std::vector<raft::Member> members, raft::Driver::ReadReady done,
                    bool is_requested = false);
  void finish_check();
  rt::Executor& executor_;
  GroupOptions options_;
  raft::StateMachine& machine_;
  raft::LogStore log_;
  RaftTransport transport_;
  std::unique_ptr<raft::Driver> driver_;
  raft::Steward steward_;
  bool needs_care_ = false;  // it leads, and its members are not as they should be or might not stay so

  struct Transfer {
    NodeId to;  // zeros: anybody
    TimeNs until;
    std::move_only_function<void(Result<NewLeader>)> done;
  };
  std::optional<Transfer> transfer_ = {};

  struct Check {
    std::vector<raft::Member> before;
    std::vector<raft::Member> members;
    uint64_t asked;
    TimeNs until;
    raft::Driver::ReadReady done;
    bool is_requested;
  };
  std::optional<Check> check_ = {};

  // Of enter().
  rt::Region* region_ = nullptr;
  Join join_ = {};
  bool admitted_ = false;
  bool listed_ = false;  // in a configuration that it has known to be committed
  bool announcing_ = false;
  TimeNs led_at_ = 0;  // when it last knew a leader
};

// As the default heartbeat: a node wakes up once for both.
inline constexpr DurationNs kHousekeepingPeriod = 50 * kMillisecond;

}  // namespace aspen::node
