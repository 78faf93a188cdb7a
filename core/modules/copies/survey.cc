#include "core/modules/copies/survey.h"

#include "core/base/utf8.h"
#include "core/modules/copies/unavailable.h"

namespace aspen::copies {

module::Shortfalls Survey::findings(const Judge& judge) const {
  using Level = replicas::Verdict::Level;
  module::Shortfalls all;
  for (const auto& [kind, objects] : kinds) {
    std::map<std::string, module::Shortfall> by_kind;
    for (const replicas::Object& object : objects) {
      replicas::Verdict verdict = judge(object);
      if (verdict.is_fine()) continue;
      std::string name =
          verdict.level == Level::unavailable ? std::string(kUnavailable) + kind->noun : kind->noun;
      if (!object.on_members) name = kClientGroup;
      module::Shortfall& found = by_kind.try_emplace(name, name, kind->remedy).first->second;
      while (verdict.detail.size() > module::kShortfallDetailBytesMax || !is_utf8(verdict.detail))
        verdict.detail.pop_back();
      (verdict.level == Level::lost && object.on_members ? found.lost : found.lacking)
          .add(object.entry.name, std::move(verdict.detail));
    }
    for (auto& [name, found] : by_kind) all.push_back(std::move(found));
  }
  return all;
}

bool Survey::has_lag() const {
  const auto lags = [](const replicas::Object& one) {
    return std::ranges::any_of(one.quorum.voters, [](const auto& voter) { return voter.lag > 0; });
  };
  return std::ranges::any_of(kinds, [&](const auto& kind) { return std::ranges::any_of(kind.second, lags); });
}

replicas::Object Survey::default_store() const {
  replicas::Object store{census, {.group = node::kStoreGroup}, {}};
  for (const raft::Member& member : census->members.members) {
    if (member.role != raft::MemberRole::voter) continue;
    const bool works =
        census->answers.contains(member.node) && census->fault(member.node, node::kStoreGroup) == nullptr;
    store.quorum.voters.push_back(
        {member.node, works ? replicas::Fitness::current : replicas::Fitness::away});
    store.entry.nodes.push_back(member.node);
    ++store.entry.replicas;
  }
  static const Part& kAny = *new Part;
  store.quorum.newest = &kAny;
  return store;
}

std::vector<std::string> sentences_of(module::Shortfalls all, std::string_view rest, size_t named_max) {
  std::vector<std::string> lines;
  for (module::Shortfall& one : all) {
    if (one.kind == kClientGroup) continue;
    if (one.unchecked) lines.push_back(fmt::format("the {}s are still being checked", one.kind));
    for (module::Shortfall::Objects* objects : {&one.lost, &one.lacking}) {
      objects->named.resize(std::min(objects->named.size(), named_max));
      std::ranges::move(module::describe(plain_kind(one.kind), *objects, rest), std::back_inserter(lines));
    }
  }
  return lines;
}

module::Shortfalls merge_inspections(const module::Shortfalls& inspections, bool of_departure) {
  std::map<std::pair<std::string, std::string>, std::vector<const module::Shortfall*>> by_kind;
  for (const module::Shortfall& one : inspections) by_kind[{one.kind, one.remedy}].push_back(&one);
  const auto lost = [](const module::Shortfall* one) { return one->lost.count; };
  const auto lacking = [](const module::Shortfall* one) { return one->lacking.count; };
  const auto both = [](const module::Shortfall* one) { return one->lost.count + one->lacking.count; };
  module::Shortfalls merged;
  for (auto& [key, all] : by_kind) {
    const bool unchecked = std::erase_if(all, [](const auto* one) { return one->unchecked; }) > 0;
    module::Shortfall& sum = merged.emplace_back(
        module::Shortfall{.kind = key.first, .remedy = key.second, .unchecked = unchecked});
    if (all.empty()) continue;
    if (of_departure) {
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
