#include "core/modules/copies/census.h"

namespace aspen::copies {
namespace {

using State = Standing::State;

State state_of(const Census& census, uint64_t group, const raft::Member& voter,
               const raft::Config& founders) {
  const raft::Member* member = census.members.find(voter.node);
  if (member == nullptr) return State::gone;
  if (!census.answers.contains(voter.node)) return State::away;
  const Part* part = census.part(voter.node, group);
  if (part != nullptr && part->peer == voter.peer) return part->running ? State::running : State::stopped;
  const bool founds = part == nullptr && founders.find(member->peer) != nullptr &&
                      (voter.peer == member->peer || voter.peer == raft::kNobody);
  return founds ? State::stopped : State::gone;
}

bool is_majority(const std::vector<Standing::Voter>& voters, State worst, const std::set<NodeId>& without) {
  const auto counts = [&](const Standing::Voter& one) {
    return one.state <= worst && !without.contains(one.node);
  };
  return 2 * static_cast<size_t>(std::ranges::count_if(voters, counts)) > voters.size();
}

}  // namespace

const Part* Census::part(const NodeId& node, uint64_t group) const {
  const auto answer = answers.find(node);
  if (answer == answers.end()) return nullptr;
  const auto found = std::ranges::lower_bound(answer->second.parts, group, {}, &Part::group);
  return found != answer->second.parts.end() && found->group == group ? &*found : nullptr;
}

bool Standing::has_running_majority() const {
  return is_majority(voters, State::running, {}) &&
         (outgoing.empty() || is_majority(outgoing, State::running, {}));
}

bool Standing::can_have_majority(const std::set<NodeId>& without) const {
  return is_majority(voters, State::away, without) &&
         (outgoing.empty() || is_majority(outgoing, State::away, without));
}

bool Standing::is_sure_of_majority(const std::set<NodeId>& without) const {
  return is_majority(voters, State::stopped, without) &&
         (outgoing.empty() || is_majority(outgoing, State::stopped, without));
}

std::string Standing::survivors(const std::set<NodeId>& without) const {
  const auto left = std::ranges::count_if(
      voters, [&](const Voter& one) { return one.state != State::gone && !without.contains(one.node); });
  return fmt::format("{} of {} voters left", left, voters.size());
}

Standing standing_of(const Census& census, uint64_t group, const std::vector<NodeId>& expected,
                     const raft::Config& founders) {
  Standing standing;
  const auto rank = [](const Part& part) { return std::tuple(part.last_term, part.last_index, part.leads); };
  for (const auto& [node, holdings] : census.answers) {
    const Part* part = census.part(node, group);
    if (part == nullptr || (standing.newest != nullptr && rank(*part) <= rank(*standing.newest))) continue;
    Result<raft::Config> config = raft::decode_config(part->config);
    if (!config || config->members.empty()) continue;
    standing = {part, node, *std::move(config)};
  }
  const auto voter = [&](const raft::Member& one) {
    return Standing::Voter{one.node, state_of(census, group, one, founders)};
  };
  for (const raft::Member& one : standing.config.members) {
    if (one.role == raft::MemberRole::voter) standing.voters.push_back(voter(one));
  }
  for (const raft::PeerId peer : standing.config.outgoing) {
    if (const raft::Member* one = standing.config.find(peer)) standing.outgoing.push_back(voter(*one));
  }
  if (standing.newest != nullptr) return standing;
  for (const NodeId& node : expected) {
    standing.voters.push_back(voter({.node = node, .address = {}}));
    // A part without a configuration is being opened.
    if (const Part* part = census.part(node, group); part != nullptr && !part->running)
      standing.voters.back().state = State::stopped;
  }
  return standing;
}

module::Shortfalls merge_inspections(const Census& census) {
  std::map<std::pair<std::string, std::string>, std::vector<const module::Shortfall*>> by_kind;
  for (const auto& [node, holdings] : census.answers) {
    for (const module::Shortfall& one : holdings.shortfalls) by_kind[{one.kind, one.remedy}].push_back(&one);
  }
  const auto lost = [](const module::Shortfall* one) { return one->lost.count; };
  const auto lacking = [](const module::Shortfall* one) { return one->lacking.count; };
  const auto both = [](const module::Shortfall* one) { return one->lost.count + one->lacking.count; };
  module::Shortfalls merged;
  for (auto& [key, all] : by_kind) {
    const bool unchecked = std::erase_if(all, [](const auto* one) { return one->unchecked; }) > 0;
    module::Shortfall& sum = merged.emplace_back(
        module::Shortfall{.kind = key.first, .remedy = key.second, .unchecked = unchecked});
    if (all.empty()) continue;
    if (census.departure) {
      sum.lost = std::ranges::max(all, {}, lost)->lost;
      sum.lacking = std::ranges::max(all, {}, lacking)->lacking;
      continue;
    }
    sum.lost = std::ranges::min(all, {}, lost)->lost;
    const module::Shortfall* worst = std::ranges::max(all, {}, both);
    sum.lacking = {both(worst) - sum.lost.count, worst->lacking.named};
    sum.lacking.named.resize(std::min<size_t>(sum.lacking.named.size(), sum.lacking.count));
  }
  return merged;
}

}  // namespace aspen::copies
