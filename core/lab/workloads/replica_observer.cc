#include "core/lab/workloads/replica_observer.h"

#include "core/base/model_event.h"

namespace aspen::lab {
namespace {

// A leader decides on a change, and proposes it when the members have answered, at most this much later.
constexpr DurationNs kProposalDelayMax = kSecond;

// Of a joint configuration, the new half.
std::string words_of(const raft::Config& config) {
  std::string words;
  for (const raft::Member& one : config.members) {
    words += fmt::format(" {}:{}:{}", one.node.to_string(), one.peer,
                         one.role == raft::MemberRole::voter ? "voter" : "learner");
  }
  return words;
}

// True if that changes the set.
bool set_contains(std::set<NodeId>& set, const NodeId& member, bool contains) {
  return contains ? set.insert(member).second : set.erase(member) > 0;
}

}  // namespace

ReplicaObserver::ReplicaObserver(World& world, const node::Group& leader, const std::vector<NodeId>& members)
    : world_(world),
      group_(leader.id()),
      write_(leader.driver().core().commit()),
      members_(members.begin(), members.end()) {}

void ReplicaObserver::note(const char* event, const NodeId& member) const {
  ASPEN_MODEL_EVENT("replica {} {} {}", group_, event, member.to_string());
}

void ReplicaObserver::observe_disk(Machine& machine, const NodeId& member) {
  const bool damaged = std::ranges::any_of(machine.disk().files(), [](const auto& file) {
    return file.second.damaged && file.first.starts_with(kFolder);
  });
  if (set_contains(rotten_, member, damaged)) note(damaged ? "rot" : "rewritten", member);
}

bool ReplicaObserver::observe(Machine& machine) {
  node::Engine* engine = machine.engine();
  if (engine == nullptr) return false;
  if (rotten_.contains(engine->id())) observe_disk(machine, engine->id());
  if (node::Replica* store = machine.replica()) {
    for (const raft::RemovedMember& one : store->driver().core().committed_config().removed) {
      if (members_.erase(one.node) > 0) note("removed", one.node);
    }
  }
  const node::Group* group = engine->groups()->find(group_);
  if (group == nullptr) return false;
  const raft::Core& core = group->driver().core();
  if (core.last_index() >= write_ && holders_.insert(core.self()).second)
    ASPEN_MODEL_EVENT("replica {} holds {}", group_, core.self());
  if (core.role() != raft::Role::leader || core.term_at(core.commit()) != core.term() || core.term() < term_)
    return false;

  if (std::exchange(term_, core.term()) != core.term()) leaving_since_.clear();
  observe_departures(*engine->groups());
  if (committed_ != core.committed_config()) {
    committed_ = core.committed_config();
    ASPEN_MODEL_EVENT("replica {} committed{}", group_, words_of(committed_));
  }
  if (proposed_ == core.config()) return false;
  proposed_ = core.config();
  ASPEN_MODEL_EVENT("replica {} proposed{}", group_, words_of(proposed_));
  return proposed_ != committed_;
}

void ReplicaObserver::observe_departures(const node::Groups& groups) {
  for (const NodeId& member : members_) {
    if (!groups.is_leaving(member)) leaving_since_.erase(member);
    const bool known =
        groups.is_leaving(member) &&
        world_.now() - leaving_since_.try_emplace(member, world_.now()).first->second > kProposalDelayMax;
    if (set_contains(leaving_, member, known)) note(known ? "leaving" : "staying", member);
  }
}

}  // namespace aspen::lab
