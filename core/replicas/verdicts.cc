#include "core/replicas/verdicts.h"

#include "core/base/mutant.h"
#include "core/base/printable.h"

namespace aspen::replicas {
namespace {

using Level = Verdict::Level;

// Beyond any term of the lost replicas, in case one that was removed still runs, cut off from the others.
constexpr raft::Term kRecoveryLeap = 1 << 20;

std::string survivors(const Quorum& quorum, const std::set<NodeId>& without = {}) {
  return fmt::format("{} of {} voters left", quorum.count(Fitness::away, without), quorum.voters.size());
}

std::string describe(const Quorum::Voter& voter) {
  return fmt::format("its replica on {} {}", voter.node.short_string(),
                     voter.fault != nullptr ? printable_message(voter.fault->cause)
                     : voter.lag > 0        ? fmt::format("is {} entries behind", voter.lag)
                                            : "is not open");
}

// A replica that cannot open says why. One that is only opening does not.
const Quorum::Voter* first_failed(const Quorum& quorum) {
  const auto found = std::ranges::find_if(
      quorum.voters, [](const auto& one) { return one.fitness >= Fitness::stopped && one.fault != nullptr; });
  return found != quorum.voters.end() ? &*found : nullptr;
}

Verdict loses_majority(const Object& object, const std::set<NodeId>& members) {
  const Quorum& quorum = object.quorum;
  if (quorum.count(Fitness::away, members) > 0)
    return {Level::lost, "would lose its majority, with " + survivors(quorum, members)};
  return {Level::lost,
          object.entry.is_placed() ? "has no other replica" : "has no other member; open it on one"};
}

// An entry names the next members before they have a copy, and a silent member cannot say that it has one.
bool may_hold_only_copy(const Object& object, const NodeId& member) {
  const Quorum& quorum = object.quorum;
  return object.entry.is_placed() && quorum.newest == nullptr && !object.census->answers.contains(member) &&
         !object.entry.places_on(member) && quorum.count(Fitness::away) == quorum.count(Fitness::stopped);
}

// The same if the next members are silent too. A founder that is still listed has had a copy all along.
bool may_be_handing_over(const Object& object, const NodeId& member) {
  const Entry& entry = object.entry;
  const auto has_founded = [&entry](const NodeId& node) { return entry.founders.find(node) != nullptr; };
  return entry.durable && entry.is_placed() && object.quorum.newest == nullptr &&
         !object.census->answers.contains(member) && !entry.places_on(member) &&
         std::ranges::none_of(entry.nodes, has_founded);
}

// A damaged replica that has stopped never votes again.
std::set<NodeId> with_the_damaged(const Quorum& quorum, std::set<NodeId> members) {
  for (const auto* half : {&quorum.voters, &quorum.outgoing}) {
    for (const Quorum::Voter& one : *half) {
      if (one.fault != nullptr && one.fault->damaged) members.insert(one.node);
    }
  }
  return members;
}

}  // namespace

size_t Object::wanted() const {
  const std::vector<raft::Member>& members = census->members.members;
  const size_t holders =
      members.size() - std::ranges::count(members, raft::MemberRole::learner, &raft::Member::role);
  return entry.is_placed() ? std::min<size_t>(entry.replicas, holders) : quorum.voters.size();
}

bool Object::is_closed() const {
  return !entry.is_placed() && quorum.count(Fitness::behind) == 0 && first_failed(quorum) == nullptr;
}

Verdict judge_health(const Object& object) {
  const Entry& entry = object.entry;
  const Quorum& quorum = object.quorum;
  if (entry.restored)
    return {Level::lacking, "is being restored, or was not in the backup and has to be deleted"};
  const bool can_return = quorum.has_majority(Fitness::away);
  // A silent member may have been handing the object over.
  if (!can_return && entry.durable && (quorum.newest != nullptr || object.census->complete())) {
    if (quorum.newest == nullptr && quorum.count(Fitness::away) == 0)
      return {Level::lost, "has no replica left"};
    return {Level::lost, "has lost its majority for good, with " + survivors(quorum)};
  }
  const auto is_damaged = [](const auto& one) { return one.fault != nullptr && one.fault->damaged; };
  if (can_return && std::ranges::all_of(quorum.voters, is_damaged))
    return {Level::lost, "has no intact copy: " + describe(quorum.voters[0])};
  const size_t present = quorum.count(object.is_closed() ? Fitness::stopped : Fitness::behind);
  if (const size_t wanted = std::max(object.wanted(), quorum.voters.size()); present < wanted) {
    const Quorum::Voter* failed = first_failed(quorum);
    const bool stands = !quorum.has_leader && !quorum.has_majority(Fitness::behind) && !object.is_closed();
    const bool starts =
        (quorum.has_majority(Fitness::stopped) && failed == nullptr) || (!can_return && !entry.durable);
    const bool fails =
        stands && !starts && entry.is_placed() && !ASPEN_MUTANT("replicas-health-ignores-quorum");
    return {fails ? Level::unavailable : Level::lacking,
            fmt::format("has {} of {} replicas{}{}", present, wanted, stands ? ", and no quorum" : "",
                        failed != nullptr ? ": " + describe(*failed) : "")};
  }
  if (object.is_closed()) return {};
  if (!quorum.has_leader) return {Level::lacking, "has no leader"};
  for (const Quorum::Voter& voter : quorum.voters) {
    if (voter.fitness != Fitness::current) return {Level::lacking, "is not in step: " + describe(voter)};
  }
  const bool as_listed = entry.nodes.size() <= entry.replicas &&
                         std::ranges::is_permutation(quorum.voters, entry.nodes, {}, &Quorum::Voter::node);
  if (quorum.config.joint() || (entry.is_placed() && !as_listed)) return {Level::lacking, "is moving"};
  return {};
}

Verdict judge_loss(const Object& object, const std::set<NodeId>& members) {
  const Entry& entry = object.entry;
  const Quorum& quorum = object.quorum;
  size_t listed = 0;
  bool votes = false;
  for (const NodeId& member : members) {
    if (may_hold_only_copy(object, member)) return {Level::lost, "has no replica on the other members"};
    listed += entry.is_placed() && entry.places_on(member) ? 1 : 0;
    votes |= quorum.find(member) != nullptr;
  }
  if (votes && !quorum.has_majority(Fitness::away, members)) return loses_majority(object, members);
  const Fitness needed = object.is_closed() ? Fitness::stopped : Fitness::current;
  if (votes && !quorum.has_majority(needed, members) && !ASPEN_MUTANT("replicas-stop-counts-on-the-absent")) {
    return {Level::unavailable, fmt::format("would stop, with {} of {} voters running and in step",
                                            quorum.count(needed, members), quorum.voters.size())};
  }
  if (listed > 0 && 2 * listed >= entry.nodes.size())
    return {Level::lost, "is moving, and would then lose its majority"};
  return {};
}

Verdict judge_removal(const Object& object, const module::Departure& departure,
                      const std::set<NodeId>& going) {
  const Entry& entry = object.entry;
  const Quorum& quorum = object.quorum;
  const NodeId& member = departure.node;
  if (entry.awaited) return {};  // no member has it yet
  if (entry.restored) return judge_health(object);
  if (entry.durable && may_hold_only_copy(object, member))
    return {Level::lost, "has no replica on the other members"};
  if (may_be_handing_over(object, member))
    return {Level::lacking, "may be moving to a member that does not answer"};
  const bool has_newest = quorum.newest != nullptr && quorum.holder == member;
  const bool listed = entry.places_on(member) && (entry.is_placed() || quorum.newest == nullptr);
  // A program's part that was dropped stays on its member.
  if (!listed && quorum.config.find(member) == nullptr && !(has_newest && entry.is_placed())) return {};
  if (!quorum.has_majority(Fitness::away)) {
    // The others may only seem to be voters: they are listed and still empty, or were dropped.
    if (entry.durable && entry.is_placed() && !object.census->answers.contains(member) &&
        !ASPEN_MUTANT("replicas-silent-sole-voter-removed"))
      return {Level::lost, "may have its only current replica on this member"};
    if (!entry.durable || !has_newest) return {};
    return {Level::lost, "has lost its majority, and should be recovered first"};
  }
  // Also a silent member is dropped first: that verifies a copy, and ends a move that it is part of.
  const size_t others =
      quorum.voters.size() - std::ranges::count(quorum.voters, member, &Quorum::Voter::node);
  const bool drops = object.movable && object.census->outdated.empty() &&
                     quorum.has_majority(Fitness::behind) &&
                     2 * quorum.count(Fitness::behind, {member}) > others &&
                     (departure.moves || !ASPEN_MUTANT("replicas-silent-member-not-dropped"));
  // The engine's replicas that are closed reopen by themselves.
  if (drops || (departure.moves && entry.is_placed() && quorum.has_majority(Fitness::stopped))) {
    if (!quorum.has_leader) return {Level::lacking, "has no leader"};
    for (const Quorum::Voter& voter : quorum.voters) {
      if (voter.fault != nullptr && voter.node != member)
        return {Level::lacking, "waits, because " + describe(voter)};
    }
    if (listed) return {Level::lacking, "has found no other member with enough free disk space"};
    return {Level::lacking, "is being copied or verified"};
  }
  if (!entry.durable || ASPEN_MUTANT("replicas-removal-loses-majority")) return {};
  const std::set<NodeId> without =
      ASPEN_MUTANT("replicas-two-removals-one-majority") ? std::set{member} : with_the_damaged(quorum, going);
  if (!quorum.has_majority(Fitness::away, without)) return loses_majority(object, without);
  if (quorum.has_majority(Fitness::stopped, without)) return {};
  return {Level::lacking, "needs another member, which does not answer, for its majority"};
}

Verdict judge_readiness(const Object& object, const NodeId& member) {
  const Quorum& quorum = object.quorum;
  const Quorum::Voter* own = quorum.find(member);
  if (object.entry.restored || ASPEN_MUTANT("replicas-ready-while-behind")) return {};
  const bool listed = object.entry.is_placed() && object.entry.places_on(member);
  if (own == nullptr || own->fitness == Fitness::gone)
    return listed && quorum.has_leader ? Verdict{Level::lacking, "is being copied to this member"}
                                       : Verdict();
  const bool opens =
      own->fitness == Fitness::stopped && listed && (own->fault == nullptr || quorum.has_leader);
  const bool catches_up = own->fitness == Fitness::behind && quorum.has_majority(Fitness::behind);
  return opens || catches_up ? Verdict{Level::lacking, "is not in step: " + describe(*own)} : Verdict();
}

Verdict judge_doubt(const Object& object, const NodeId& member) {
  const Entry& entry = object.entry;
  const Quorum& quorum = object.quorum;
  if (entry.restored || judge_health(object).level == Level::lost || ASPEN_MUTANT("replicas-ready-in-doubt"))
    return {};
  // The member may not have been chosen yet.
  if (entry.is_placed() && quorum.count(Fitness::away) < object.wanted())
    return {Level::lacking, "is waiting for another replica"};
  const Quorum::Voter* own = quorum.find(member);
  const bool runs = own != nullptr && own->fitness <= Fitness::behind;
  if (!runs && !(entry.is_placed() && entry.places_on(member))) return {};
  if (!quorum.has_leader) return {Level::lacking, "has no leader that answers"};
  return quorum.config.joint() ? Verdict{Level::lacking, "is moving"} : Verdict();
}

Result<RecoveryPlan> plan_recovery(Census census, const Entry& entry) {
  raft::Term term = 0;
  for (auto& [node, answer] : census.answers) {
    const auto part = answer.parts.find(entry.group);
    if (part == answer.parts.end()) continue;
    term = std::max(term, part->second.term);
    // It never votes again, and resigns as soon as there is a leader.
    const Fault* fault = census.fault(node, entry.group);
    if (fault != nullptr && fault->damaged && !part->second.running)
      part->second = {.peer = UINT64_MAX, .running = true};
  }
  const Quorum quorum = quorum_of(census, entry);
  if ((quorum.has_majority(Fitness::away) && !ASPEN_MUTANT("replicas-recover-beside-majority")) ||
      !entry.durable || entry.restored)
    return fail(Code::INVALID_ARGUMENT, "has not lost its majority, and needs no recovery");
  RecoveryPlan plan{quorum.holder, term + kRecoveryLeap, static_cast<uint32_t>(quorum.count(Fitness::away)),
                    static_cast<uint32_t>(quorum.voters.size())};
  for (const Quorum::Voter& voter : quorum.voters) {
    if (voter.fitness == Fitness::stopped && (entry.is_placed() || voter.node == plan.source))
      return fail(Code::UNAVAILABLE, "cannot be recovered while {}", describe(voter));
  }
  if (quorum.newest != nullptr) return plan;
  // A sole replica that has lost its journal still has its other files.
  const Fault* sole = entry.nodes.size() == 1 ? quorum.voters[0].fault : nullptr;
  if (sole == nullptr || !sole->damaged || census.part(entry.nodes[0], entry.group) != nullptr)
    return fail(Code::CORRUPT, "has no replica left; restore a backup, or delete it");
  return RecoveryPlan{entry.nodes[0], 0, plan.survivors, plan.voters};
}

}  // namespace aspen::replicas
