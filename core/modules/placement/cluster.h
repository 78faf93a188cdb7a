// What one member knows about all members: their standing, failure domains and last reports. It turns that
// into the planner's terms.
//
// Thread safety: none; the engine thread.
#pragma once

#include <unordered_map>

#include "core/module/wiring.h"
#include "core/modules/placement/planner.h"
#include "core/modules/placement/protocol.h"
#include "core/replicas/host.h"

namespace aspen::mesh {
class Mesh;
}

namespace aspen::placement {

// Errors: the member's own; UNSUPPORTED if its release lacks the subprotocol; UNAVAILABLE.
rt::Task<Result<Reply>> ask(rt::Cx& cx, module::PeerTable& peers, NodeId node, Request request,
                            DurationNs time);

// The members at one moment. An Id is an index of both lists.
struct Roll {
  std::vector<NodeId> nodes;
  std::vector<Member> members;
  bool outdated = false;  // a member's release lacks the subprotocol

  bool operator==(const Roll&) const = default;
  std::optional<Id> find(const NodeId& node) const;
  // A node that is not listed is added, with the standing `otherwise`.
  Ids add(const std::vector<NodeId>& some, Standing otherwise);
  std::vector<NodeId> nodes_of(const Ids& ids) const;
};

// What the members that answered the last survey say about a group. Valid until the caller suspends.
struct Sighting {
  const Led* led = nullptr;
  NodeId leader = {};
  std::vector<NodeId> ready = {};
  uint64_t lag = 0;
};
using Sightings = std::unordered_map<uint64_t, Sighting>;

class Cluster {
 public:
  Cluster(const module::Context& context, module::Host& node, const mesh::Mesh& mesh)
      : context(context), node(node), mesh_(mesh) {}

  // Health is by the surveys if `surveyed`, and else by this member's connections.
  Roll roll(bool surveyed) const;
  Standing standing(const NodeId& member) const;
  // Asks all members at once, for at most kSurveyTime.
  rt::Task<Result<>> survey(rt::Cx& cx);
  // After a time without surveys, in which members may have come and gone.
  void forget_health();
  Sightings sightings() const;
  // Rises when the sightings change.
  uint64_t version() const { return version_; }

  bool knows_lag(const NodeId& peer) const;

  // This member's answers.
  Report report(const Survey& survey, const NodeId& caller);
  void hand_over(const HandOver& request);

  const module::Context context;
  module::Host& node;
  std::vector<replicas::Host*> kinds;

 private:
  struct Seen {
    bool answers = false;
    TimeNs since = 0;  // it has answered, or has not
    Report report = {};
  };
  rt::Task<Result<>> survey_one(rt::Cx& cx, NodeId member, std::set<NodeId> full);
  Health health(const NodeId& member) const;

  const mesh::Mesh& mesh_;
  std::map<NodeId, Seen> seen_;
  std::set<NodeId> full_;  // as the default store's leader said last
  uint64_t version_ = 0;
};

}  // namespace aspen::placement
