#include "core/modules/copies/assessment.h"

#include "core/base/mutant.h"
#include "core/base/printable.h"
#include "core/modules/mesh/failure_domain.h"

namespace aspen::copies {
namespace {

constexpr size_t kCostsNamedMax = 3;  // of each kind

std::vector<std::string> costs_of(const Survey& survey, const Survey::Judge& judge, size_t named_max) {
  std::vector<std::string> costs = sentences_of(survey.findings(judge), "would stop or be lost", named_max);
  if (const replicas::Verdict own = judge(survey.default_store()); !own.is_fine())
    costs.insert(costs.begin(), "the default store " + own.detail);
  return costs;
}

}  // namespace

Assessed assess_member(const Survey& survey, const NodeId& member, bool empty) {
  bool lasting = false;
  const auto judge = [&](const replicas::Object& one) {
    // Whoever chose fewer than three replicas has accepted pauses, but not the loss of the data.
    const bool few = one.wanted() < 3;
    if (!one.on_members || (few && !(empty && one.entry.durable))) return replicas::Verdict();
    replicas::Verdict verdict = replicas::judge_loss(one, {member});
    lasting |= few && !verdict.is_fine();
    return verdict;
  };
  const DomainLoss loss{"", {member}, costs_of(survey, judge, kCostsNamedMax)};
  return {{{loss}}, lasting};
}

rt::Task<Result<Assessed>> assess_domains(rt::Cx& cx, const Hosting& hosting, const Survey& survey,
                                          TimeNs until, bool with_names) {
  const size_t named_max = with_names ? kCostsNamedMax : 0;
  std::map<std::string, std::set<NodeId>> domains;
  for (const raft::Member& member : survey.census->members.members) {
    const mesh::Peer* peer = hosting.modules.get<mesh::Mesh>().peer(member.node);
    const std::string domain = peer != nullptr ? mesh::failure_domain(*peer) : "";
    domains[domain.empty() ? "member " + member.node.short_string() : domain].insert(member.node);
  }
  Assessed all;
  std::vector<std::set<NodeId>> sets;
  for (const auto& [domain, members] : domains) {
    const auto judge = [&members](const replicas::Object& one) {
      return ASPEN_MUTANT("replicas-domain-always-safe") ? replicas::Verdict()
                                                         : replicas::judge_loss(one, members);
    };
    all.losses.push_back({{printable_message(domain.substr(0, module::kNameBytesMax)), members,
                           costs_of(survey, judge, named_max)}});
    sets.push_back(members);
  }
  for (module::Custodian* custodian : custodians(hosting)) {
    ASPEN_CO_TRY(const module::Shortfalls each, co_await custodian->judge_losses(cx, sets, until));
    for (size_t i = 0; i < each.size(); ++i)
      std::ranges::move(sentences_of({each[i]}, "would be lost", named_max),
                        std::back_inserter(all.losses[i].costs));
  }
  co_return all;
}

}  // namespace aspen::copies
