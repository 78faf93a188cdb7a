// The `scaling` scenario: a cluster grows from its voters to twelve members and shrinks again, with faults
// during each step, while users on all nodes work in several named stores and watch them. The application
// adds the other kinds of replicas. When health returns after a step, a member or a zone goes (blow_step.h).
//
// Oracles:
//   "linearizability"  of each store's history, with a last read of everything
//   "watches resume"   a watch that goes on at any node from its last revision is told each acknowledged put
//                      once and in order, and ends with the store's state
//   "members change"   joins and removals succeed, and the stores spread to the new members
//   "health is true"   health returns after each step
//
// Thread safety: none.
#pragma once

#include <deque>

#include "core/lab/operations/console.h"

namespace aspen::lab::operations {

class Scaling {
 public:
  // Requires: the cluster is formed. This outlives the world's events.
  Scaling(World& world, Cluster& cluster, FaultInjector& injector) : console_(world, cluster, injector) {}

  // With faults for about `faulty` in all.
  void run(DurationNs faulty);
  // Requires: the cluster has settled.
  void audit();

 private:
  struct Store {
    std::string name;
    std::unique_ptr<Script> script;
    History history;

    // What its watch was told. After a compaction it reads the store, and misses the revisions in between.
    uint64_t watched = 0;  // the last revision; 0: it has to read
    std::map<Bytes, Bytes> state = {};
    std::map<uint64_t, std::vector<kv::Event>> told = {};
    std::vector<std::pair<uint64_t, uint64_t>> missed = {};  // after the first, up to the second
    uint64_t missed_after = 0;
    uint64_t watcher = 0;  // only the latest one counts
  };

  void send_users();
  rt::Task<Result<>> use(rt::Cx& cx, Visit at, Store& store, Operation::Call call);
  rt::Task<Result<>> watch(rt::Cx& cx, Visit at, Store& store, uint64_t until);
  rt::Task<Result<>> read_for_watch(rt::Cx& cx, Visit at, Store& store, node::Router& router);
  rt::Task<Result<>> probe(rt::Cx& cx, Visit at);
  // Survives a blow, and is healthy again.
  bool await_health();
  bool await_spread(size_t voters);
  void check_watch(const Store& store);

  Console console_;
  std::deque<Store> stores_;
  uint64_t users_ = 0;
  bool open_ = false;
};

}  // namespace aspen::lab::operations
