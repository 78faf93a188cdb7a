#include "core/replicas/census.h"

#include "core/base/mutant.h"

namespace aspen::replicas {
namespace {

Fitness fitness_of(const Census& census, const Entry& entry, const raft::Member& voter) {
  const raft::Member* member = census.members.find(voter.node);
  if (member == nullptr) return Fitness::gone;
  if (!census.answers.contains(voter.node)) return Fitness::away;
  const Part* part = census.part(voter.node, entry.group);
  if (part != nullptr && part->peer == voter.peer) return part->running ? Fitness::current : Fitness::stopped;
  // A part without a configuration is being opened.
  if (part != nullptr)
    return voter.peer == raft::kNobody && !part->running ? Fitness::stopped : Fitness::gone;
  const bool founds = entry.founders.find(member->peer) != nullptr &&
                      (voter.peer == member->peer || voter.peer == raft::kNobody);
  return founds ? Fitness::stopped : Fitness::gone;
}

size_t count_voters(const std::vector<Quorum::Voter>& voters, Fitness worst,
                    const std::set<NodeId>& without) {
  return std::ranges::count_if(
      voters, [&](const auto& one) { return one.fitness <= worst && !without.contains(one.node); });
}

template <typename Map>
const typename Map::mapped_type* value_at(const Map& map, const typename Map::key_type& key) {
  const auto found = map.find(key);
  return found != map.end() ? &found->second : nullptr;
}

}  // namespace

void Census::add(const NodeId& node, std::vector<Part> parts, std::vector<Fault> faults) {
  Answer& answer = answers[node];
  for (Part& one : parts) answer.parts.try_emplace(uint64_t{one.group}, std::move(one));
  for (Fault& one : faults) answer.faults.try_emplace(uint64_t{one.group}, std::move(one));
}

const Part* Census::part(const NodeId& node, uint64_t group) const {
  const Answer* answer = value_at(answers, node);
  return answer != nullptr ? value_at(answer->parts, group) : nullptr;
}

const Fault* Census::fault(const NodeId& node, uint64_t group) const {
  const Answer* answer = value_at(answers, node);
  return answer != nullptr ? value_at(answer->faults, group) : nullptr;
}

size_t Quorum::count(Fitness worst, const std::set<NodeId>& without) const {
  return count_voters(voters, worst, without);
}

bool Quorum::has_majority(Fitness worst, const std::set<NodeId>& without) const {
  return 2 * count(worst, without) > voters.size() &&
         (outgoing.empty() || 2 * count_voters(outgoing, worst, without) > outgoing.size() ||
          ASPEN_MUTANT("replicas-ignore-joint-change"));
}

const Quorum::Voter* Quorum::find(const NodeId& node) const {
  for (const auto* half : {&voters, &outgoing}) {
    if (const auto found = std::ranges::find(*half, node, &Voter::node); found != half->end()) return &*found;
  }
  return nullptr;
}

Quorum quorum_of(const Census& census, const Entry& entry, Targets* targets) {
  Quorum quorum;
  const auto end_of = [](const Part& part) { return std::pair(part.last_term, part.last_index); };
  for (const auto& [node, answer] : census.answers) {
    const Part* part = value_at(answer.parts, entry.group);
    if (part == nullptr) continue;
    quorum.has_leader |= part->leads;
    if (quorum.newest != nullptr &&
        std::pair(end_of(*part), part->running) <= std::pair(end_of(*quorum.newest), quorum.newest->running))
      continue;
    Result<raft::Config> config = raft::decode_config(part->config);
    if (config && !config->members.empty()) quorum = {part, node, quorum.has_leader, *std::move(config)};
  }
  auto target = quorum.newest != nullptr ? end_of(*quorum.newest) : end_of({});
  if (targets != nullptr && quorum.newest != nullptr)
    target = targets->try_emplace(entry.group, target).first->second;
  const auto voter = [&](const raft::Member& member) {
    Quorum::Voter one{member.node, fitness_of(census, entry, member), 0,
                      census.fault(member.node, entry.group)};
    if (one.fitness != Fitness::current || ASPEN_MUTANT("replicas-health-ignores-lag")) return one;
    const Part& part = *census.part(member.node, entry.group);
    if (end_of(part) < target) one.lag = target.second - std::min(part.last_index, target.second - 1);
    // With an older configuration it may count on a voter that is gone.
    if (one.lag == 0 && quorum.newest != nullptr && end_of(part) < end_of(*quorum.newest) &&
        part.config != quorum.newest->config)
      one.lag = 1;
    if (one.lag > 0 || one.fault != nullptr) one.fitness = Fitness::behind;
    return one;
  };
  for (const raft::Member& one : quorum.config.members) {
    if (one.role == raft::MemberRole::voter) quorum.voters.push_back(voter(one));
  }
  for (const raft::PeerId peer : quorum.config.outgoing) {
    if (const raft::Member* one = quorum.config.find(peer)) quorum.outgoing.push_back(voter(*one));
  }
  if (quorum.newest != nullptr) return quorum;
  for (const NodeId& node : entry.nodes) quorum.voters.push_back(voter({.node = node, .address = {}}));
  return quorum;
}

}  // namespace aspen::replicas
