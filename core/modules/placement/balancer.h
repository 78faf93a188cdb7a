// The placement service proper. While this member leads the default store, it surveys the members, plans, and
// carries the plan out.
//
// It stores nothing, so the next leader goes on from the catalogs, the pins and a survey. Two that act at
// once do no harm: entries change by compare-and-swap. Without groups it sends nothing, and while nothing
// changes it only compares digests.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/mirror.h"
#include "core/modules/placement/cluster.h"
#include "core/rt/backoff.h"

namespace aspen::placement {

class Balancer {
 public:
  explicit Balancer(Cluster& cluster) : cluster_(cluster) {}

  // Until cancelled.
  rt::Task<Result<>> run(rt::Cx& cx);
  module::Counters status() const;

 private:
  // A transfer of leadership that has not been seen to succeed.
  struct Attempt {
    NodeId to = {};
    TimeNs at = 0;
    TimeNs again_at = 0;
    rt::Backoff pause{kTransferTime, kTransferPauseMax};
  };
  struct Actions {
    std::vector<std::pair<replicas::Host*, replicas::Entry>> assignments;
    std::map<NodeId, HandOver> hand_overs;
    size_t moving = 0;
  };

  bool is_in_charge() const;
  // Changes with what calls for a round at once: catalogs, pins, and members' standing.
  std::vector<uint64_t> triggers() const;
  rt::Task<Result<>> serve(rt::Cx& cx);
  // False if nothing is going on.
  rt::Task<Result<bool>> round(rt::Cx& cx);
  void plan_kind(replicas::Host& kind, Roll roll, const Sightings& sightings, Actions& actions);
  void add_pins(Group& group, const Bytes& key, const Roll& roll) const;
  rt::Task<Result<>> carry_out(rt::Cx& cx, const Actions& actions);
  // Those of deleted groups.
  rt::Task<Result<>> erase_stale_pins(rt::Cx& cx);

  Cluster& cluster_;
  module::Mirror pins_{*cluster_.context.store, module::Span::prefix(module::Area::group_placement, {}), {}};
  std::map<uint64_t, Attempt> attempts_;  // by group
  size_t pins_used_ = 0;                  // by the last plan

  // The inputs of the last plan, if it was empty.
  Roll calm_roll_;
  std::vector<uint64_t> calm_versions_;

  uint64_t moving_ = 0;
  uint64_t moves_ = 0;
  uint64_t transfers_ = 0;
};

}  // namespace aspen::placement
