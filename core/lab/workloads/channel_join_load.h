// The part of the channel scenario in which subscribers come and go. Oracles:
//
// - "queue group": a job reaches a second member only as a redelivery, and each job of a running publisher
//   is handled although members crash, close and nack it.
// - "late joiner": a consumer gets a snapshot and then every later value once. After the faults, a subscriber
//   gets the retained messages and then every later one once, also after a rolling restart. It gets none from
//   before the removal of their policy.
#pragma once

#include <deque>

#include "core/lab/workloads/visit.h"
#include "core/modules/channel/channels.h"

namespace aspen::lab {

// One run of a node.
struct ChannelProcess {
  Machine* machine = nullptr;
  uint64_t incarnation = 0;
  NodeId node;
  uint64_t session = 0;

  static ChannelProcess of(const Visit& at);
  static const mesh::Record& record_of(node::Engine& engine);
  bool running() const { return machine->incarnation() == incarnation && machine->engine() != nullptr; }
  // Whether `viewer` has that version of its mesh record.
  bool known_to(node::Engine& viewer, uint64_t version) const;
};

class ChannelJoinLoad {
 public:
  ChannelJoinLoad(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {}
  void visit(Random& random);
  // Requires: the faults are over.
  void finish_jobs();
  // Requires: the mesh has healed.
  void check_retained();
  // Requires: check_retained() has passed.
  void check_rolling_restart();
  // Likewise. Restarts a member.
  void check_absent_keeper();

 private:
  using Role = rt::Task<Result<>> (ChannelJoinLoad::*)(rt::Cx&, Visit);
  struct Member {
    ChannelProcess process;
    uint64_t version = 0;  // of a record with its subscription; 0 once that is closed
  };
  struct Job {
    ChannelProcess publisher;
    bool owed = false;  // the publisher knew a member
    bool delivered = false;
    bool handled = false;
  };

  void start(Random& random, Role role);
  void start_at(Machine& machine, Random& random, Role role);
  rt::Task<Result<>> submit(rt::Cx& cx, Visit at);
  rt::Task<Result<>> work(rt::Cx& cx, Visit at);
  rt::Task<Result<>> produce(rt::Cx& cx, Visit at);
  rt::Task<Result<>> consume(rt::Cx& cx, Visit at);
  rt::Task<Result<>> publish_retained(rt::Cx& cx, Visit at);
  rt::Task<Result<>> join_late(rt::Cx& cx, Visit at);
  rt::Task<Result<>> join_cleared(rt::Cx& cx, Visit at);

  World& world_;
  Cluster& cluster_;
  std::deque<Member> members_;
  std::deque<Job> jobs_;
  std::set<uint64_t> producers_;  // by session
  uint64_t retained_ = 0;         // published so far
  uint64_t rounds_ = 1;           // of retained messages
  size_t joined_ = 0;
  bool finishing_ = false;
};

}  // namespace aspen::lab
