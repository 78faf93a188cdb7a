#include "core/modules/copies/inspector.h"

#include <fmt/ranges.h>

#include "core/base/mutant.h"
#include "core/kv_service/data_member.h"
#include "core/kv_service/replica.h"
#include "core/module/peer_table.h"
#include "core/modules/copies/assessment.h"
#include "core/modules/copies/program_groups.h"
#include "core/modules/copies/recovery.h"
#include "core/modules/copies/unavailable.h"
#include "core/rt/timeout.h"

namespace aspen::copies {
namespace {

constexpr DurationNs kCensusPatience = 2 * kSecond;  // of a removal or a recovery
constexpr DurationNs kConfirmTime = kSecond;
constexpr DurationNs kNoticeTime = 500 * kMillisecond;
constexpr DurationNs kSettlePause = 100 * kMillisecond;
constexpr int kLooksMax = 4;

bool is_clean(const module::Shortfall& one) {
  return one.lacking.count == 0 && one.lost.count == 0;
}

std::string lack_of_quorum(const NodeId& node, const std::vector<raft::Member>& rest,
                           const std::set<NodeId>& alive) {
  size_t voters = 0, reachable = 0;
  for (const raft::Member& member : rest) {
    if (member.role != raft::MemberRole::voter) continue;
    ++voters;
    reachable += alive.contains(member.node) || ASPEN_MUTANT("raft-change-relies-on-the-dead") ? 1 : 0;
  }
  if (2 * reachable > voters) return "";
  return fmt::format(
      "without {} there would be {} voters, of which {} answer, which is no majority; start the others, or "
      "remove "
      "one of those that are gone",
      node.to_string(), voters, reachable);
}

std::set<NodeId> nodes_of(const raft::Config& config) {
  std::set<NodeId> nodes;
  for (const raft::Member& member : config.members) nodes.insert(member.node);
  return nodes;
}

uint64_t received_bytes(const Hosting& hosting) {
  uint64_t bytes = 0;
  for (const module::Custodian* custodian : custodians(hosting)) bytes += custodian->received_bytes();
  return bytes;
}

module::Shortfalls health_of(const Survey& survey) {
  module::Shortfalls all = merge_inspections(survey.inspections, false);
  // Older members hide their parts, and report on their logs themselves.
  if (survey.census->outdated.empty())
    std::ranges::move(survey.findings(replicas::judge_health), std::back_inserter(all));
  return all;
}

}  // namespace

rt::Task<Result<>> confirm(rt::Cx& cx, node::Group& group, raft::ReadKind kind) {
  const auto ready = std::make_shared<rt::Oneshot<Result<>>>();
  group.driver().read(kind, [ready](Result<> result) { ready->set(std::move(result)); });
  ASPEN_CO_TRY(Result<> confirmed, co_await ready->recv(cx));
  co_return confirmed;
}

rt::Task<Result<Reply>> Inspector::answer(rt::Cx& cx, const module::Caller& caller, const Inspect& request) {
  if (!caller.ticket.is_member()) co_return fail(Code::PERMISSION_DENIED, "only a member takes a census");
  std::optional<module::Departure> departure;
  if (request.leaving) departure = {*request.leaving, request.moves};
  if (departure && request.phase != Phase::look) {
    ASPEN_CO_CHECK(check_change(caller));
    const TimeNs until = request.phase == Phase::leave ? cx.after(kLeavingTime) : 0;
    hosting_.groups().mark_leaving(departure->node, until);
    for (module::Custodian* custodian : custodians(hosting_)) custodian->leave_until(departure->node, until);
  }
  Holdings holdings;
  if (request.phase == Phase::stay || request.patience == 0) co_return holdings;
  const TimeNs until = cx.after(request.patience / 2);
  for (module::Custodian* custodian : custodians(hosting_)) {
    ASPEN_CO_TRY(module::Shortfalls found, co_await custodian->inspect(cx, departure, until));
    std::ranges::move(found, std::back_inserter(holdings.shortfalls));
  }
  holdings.received_bytes = received_bytes(hosting_);
  holdings.parts = replicas::parts_of(hosting_.groups());
  if (asker_.version_of(caller.node) >= kVersionWithFaults) holdings.faults = own_faults();
  co_return holdings;
}

// The first one of a group counts.
std::vector<replicas::Fault> Inspector::own_faults() const {
  std::vector<replicas::Fault> faults;
  for (const replicas::Kind* kind : replicas::kinds_of(hosting_.modules))
    std::ranges::move(kind->faults(), std::back_inserter(faults));
  std::vector<const node::Group*> open = hosting_.groups().all();
  if (node::Replica* store = hosting_.node.replica()) open.push_back(&store->group());
  for (const node::Group* group : open) {
    if (std::optional<replicas::Fault> fault = replicas::fault_of(*group))
      faults.push_back(*std::move(fault));
  }
  return faults;
}

Result<> Inspector::check_change(const module::Caller& caller) const {
  if (!caller.ticket.is_member())
    return fail(Code::PERMISSION_DENIED, "removing members needs a member's ticket without a prefix");
  const raft::Config& config = hosting_.members();
  if (config.find(caller.node) == nullptr &&
      std::ranges::count(config.removed, caller.node, &raft::RemovedMember::node) > 0) {
    return fail(Code::PERMISSION_DENIED, "a removed member cannot remove others");
  }
  return {};
}

rt::Task<Result<raft::Config>> Inspector::current_members(rt::Cx& cx) {
  const Result<> current = co_await rt::timeout(cx, kConfirmTime, [this](rt::Cx& task) {
    if (hosting_.node.replica() == nullptr) return hosting_.node.data_member()->refresh(task);
    node::Group& store = hosting_.node.replica()->group();
    return confirm(task, store, store.leads() ? raft::ReadKind::index : raft::ReadKind::member);
  });
  if (current) co_return hosting_.members();
  co_return fail(Code::UNAVAILABLE, "member {} cannot confirm the quorum: {}",
                 context_.identity.id().short_string(), current.error().message);
}

rt::Task<Result<Survey>> Inspector::take_survey(rt::Cx& cx, raft::Config members, std::set<NodeId> nodes,
                                                Inspect request, Targets* targets) {
  Survey survey{std::make_shared<replicas::Census>(std::move(members))};
  ASPEN_CO_TRY(auto replies, co_await asker_.ask_all(cx, std::move(nodes), request, request.patience));
  for (auto& [node, reply] : replies) {
    Result<Holdings> holdings = expect<Holdings>(std::move(reply));
    if (!holdings && holdings.error().code == Code::UNSUPPORTED) survey.census->outdated.insert(node);
    // This member is not away because its own answer is late. Only the scan of its blobs takes time.
    if (!holdings && holdings.error().code == Code::UNAVAILABLE && node == context_.identity.id() &&
        !ASPEN_MUTANT("copies-census-misses-its-taker")) {
      survey.census->add(node, replicas::parts_of(hosting_.groups()), own_faults());
      survey.inspections.push_back({.kind = "blob", .unchecked = true});
    }
    if (!holdings) continue;
    survey.census->add(node, std::move(holdings->parts),
                       holdings->faults.value_or(std::vector<replicas::Fault>()));
    std::ranges::move(holdings->shortfalls, std::back_inserter(survey.inspections));
    survey.received_bytes += holdings->received_bytes;
  }
  for (replicas::Kind* kind : replicas::kinds_of(hosting_.modules)) {
    replicas::Targets own;
    ASPEN_CO_TRY(auto objects, co_await kind->objects(cx, survey.census, targets != nullptr,
                                                      targets != nullptr ? (*targets)[kind] : own));
    survey.kinds.emplace_back(kind, std::move(objects));
  }
  co_return survey;
}

rt::Task<Result<Survey>> Inspector::take_whole_survey(rt::Cx& cx) {
  ASPEN_CO_TRY(const raft::Config members, co_await current_members(cx));
  ASPEN_CO_TRY(Survey survey, co_await take_survey(cx, members, nodes_of(members), {kCensusPatience}));
  const replicas::Census& census = *survey.census;
  for (const raft::Member& member : census.members.members) {
    if (census.answers.contains(member.node)) continue;
    co_return fail(Code::UNAVAILABLE, "member {} may have a copy, and {}", member.node.short_string(),
                   census.outdated.contains(member.node)
                       ? "runs an older release; upgrade it"
                       : "does not answer; start it, or remove it with `aspen member remove --force`");
  }
  co_return survey;
}

// The members answer at different moments, and a new group takes one to form. So a finding is looked at
// again.
rt::Task<Result<Survey>> Inspector::take_settled_survey(rt::Cx& cx, DurationNs patience) {
  const TimeNs until = cx.after(patience / 2);
  Targets targets;
  for (int look = 1;; ++look) {
    // With an old roster, the copies on a new member would count as lost.
    if (context_.peers.is_data_member(context_.identity.id())) ASPEN_CO_CHECK(co_await current_members(cx));
    const raft::Config members = hosting_.members();
    ASPEN_CO_TRY(Survey survey, co_await take_survey(cx, members, nodes_of(members), {patience}, &targets));
    const module::Shortfalls found = health_of(survey);
    const bool lost = std::ranges::any_of(found, [](const auto& one) { return one.lost.count > 0; });
    const bool has_time = look < kLooksMax && cx.now() < until;
    const bool doubtful =
        (lost && look == 1) || (has_time && (survey.census->complete() || survey.has_lag()));
    if (!doubtful || std::ranges::all_of(found, is_clean)) co_return survey;
    ASPEN_CO_CHECK(co_await cx.sleep(look * kSettlePause));
  }
}

void Inspector::add_doubts(const Survey& survey, TimeNs now, std::vector<std::string>& waits) {
  if (was_ready_) return;
  const module::Shortfalls doubts = survey.findings(
      [this](const replicas::Object& one) { return replicas::judge_doubt(one, context_.identity.id()); });
  uint64_t count = 0;
  for (const module::Shortfall& one : doubts) count += one.lacking.count;
  if (!waits.empty() || count < doubts_min_) doubts_end_at_ = now + kStallTime;
  doubts_min_ = std::min(doubts_min_, count);
  if (waits.empty() && now < doubts_end_at_) waits = sentences_of(doubts, "may need this member", 1);
}

// Once it has caught up, only a snapshot counts: load and moves must not take a member out of service.
rt::Task<Result<>> Inspector::check_caught_up(rt::Cx& cx, DurationNs patience) {
  for (const node::Group* group : hosting_.groups().all())
    caught_up_ &= !(group->is_voter() && group->driver().receiving());
  if (caught_up_) co_return Result<>();
  ASPEN_CO_TRY(const Survey survey, co_await take_settled_survey(cx, patience));
  const auto judge = [this](const replicas::Object& one) {
    return replicas::judge_readiness(one, context_.identity.id());
  };
  std::vector<std::string> waits =
      sentences_of(survey.findings(judge), "this member has not caught up with", 1);
  add_doubts(survey, cx.now(), waits);
  // The copies that a replaced member had are made anywhere. Those that cannot be made must not keep it
  // unready.
  module::Shortfalls others = merge_inspections(survey.inspections, false);
  uint64_t lacking = 0;
  for (module::Shortfall& one : others) {
    one.lost = {};
    lacking += one.unchecked ? UINT32_MAX : one.lacking.count;
  }
  const uint64_t received = received_bytes(hosting_);
  if (std::exchange(received_bytes_, received) < received || lacking < lacking_min_)
    stalls_at_ = cx.after(kStallTime);
  lacking_min_ = std::min(lacking_min_, lacking);
  if (survey.census->complete() && cx.now() < stalls_at_)
    std::ranges::move(sentences_of(others, "lack copies", 1), std::back_inserter(waits));
  if (!survey.census->answers.contains(context_.identity.id()))
    waits = {"this member's replicas were not checked in time"};
  was_ready_ |= waits.empty();
  caught_up_ = waits.empty() && survey.census->complete();
  co_return waits.empty() ? Result<>() : fail(Code::UNAVAILABLE, "{}", fmt::join(waits, "; "));
}

rt::Task<Result<Reply>> Inspector::answer(rt::Cx& cx, const module::Caller& caller, const Check& request) {
  node::Replica* store = hosting_.node.replica();
  if (const auto& stopped =
          store != nullptr ? store->driver().failure() : hosting_.node.data_member()->failure())
    co_return fail(Code::UNAVAILABLE, "this member has stopped: {}", stopped->message);
  ASPEN_CO_TRY(const Survey survey, co_await take_settled_survey(cx, request.patience));
  const replicas::Census& census = *survey.census;
  Report report{health_of(survey)};
  // What a silent member knows is missing from the findings.
  if (census.answers.size() + census.outdated.size() < census.members.members.size())
    report.shortfalls.push_back({.kind = "member", .unchecked = true});
  checked_at_ = cx.now();
  last_ = report.shortfalls;
  if (asker_.version_of(caller.node) < kVersionWithFaults)
    std::erase_if(report.shortfalls, [](const auto& one) { return one.kind == kClientGroup; });
  if (caller.ticket.allows(crypto::Permission::admin, {})) co_return report;
  for (module::Shortfall& one : report.shortfalls) {
    one.lost.named = {};
    std::erase_if(one.lacking.named, [&](const auto& object) {
      return std::ranges::none_of(survey.kinds, [&](const auto& kind) {
        return one.kind == std::string(kUnavailable) + kind.first->noun &&
               kind.first->shows(caller.ticket, object.name);
      });
    });
  }
  co_return report;
}

rt::Task<Result<Reply>> Inspector::answer(rt::Cx& cx, const module::Caller& caller, const Vacate& request) {
  if (!check_change(caller)) co_return Report{};  // the store refuses it, unless it repeats its own removal
  ASPEN_CO_TRY(const raft::Config members, co_await current_members(cx));
  ASPEN_CO_TRY(const auto rest, raft::without(members, request.node));
  if (!rest) co_return Report{};
  // All hear of it before any looks, and the census does not wait for the dead.
  const Inspect notice{.leaving = request.node, .phase = request.phase};
  ASPEN_CO_TRY(const auto replies, co_await asker_.ask_all(cx, nodes_of(members), notice, kNoticeTime));
  std::set<NodeId> alive;
  for (const auto& [node, reply] : replies) {
    if (reply || reply.error().code == Code::UNSUPPORTED) alive.insert(node);
  }
  Report report{.member = true, .no_quorum = lack_of_quorum(request.node, *rest, alive)};
  if (request.phase == Phase::stay || !report.no_quorum.empty()) co_return report;
  const Inspect inspect{kCensusPatience, request.node, replies.at(request.node).has_value()};
  ASPEN_CO_TRY(const Survey survey, co_await take_survey(cx, members, alive, inspect));
  const replicas::Census& census = *survey.census;
  if (census.answers.size() + census.outdated.size() < alive.size())
    co_return fail(Code::UNAVAILABLE, "a member has stopped answering");
  if (!census.outdated.empty()) {
    report.immovable =
        fmt::format("member {} runs an older release", census.outdated.begin()->short_string());
  } else if (!inspect.moves) {
    report.immovable = "the member does not answer";
  }
  std::set<NodeId> going;
  for (const raft::RemovedMember& one : members.removed) going.insert(one.node);  // a named group may keep it
  for (const raft::Member& one : members.members) {
    if (one.node == request.node ||
        (hosting_.groups().is_leaving(one.node) && !census.answers.contains(one.node)))
      going.insert(one.node);
  }
  const auto judge = [&](const replicas::Object& one) {
    return one.on_members ? replicas::judge_removal(one, {request.node, report.immovable.empty()}, going)
                          : replicas::Verdict();
  };
  report.shortfalls = merge_inspections(survey.inspections, true);
  std::ranges::move(survey.findings(judge), std::back_inserter(report.shortfalls));
  report.received_bytes = survey.received_bytes;
  co_return report;
}

rt::Task<Result<Reply>> Inspector::answer(rt::Cx& cx, const module::Caller& caller, const Accept& request) {
  ASPEN_CO_CHECK(check_change(caller));
  const std::string detail =
      request.losses.empty() ? "nothing was at risk" : fmt::to_string(fmt::join(request.losses, "; "));
  ASPEN_CO_CHECK(
      co_await hosting_.audit(cx, caller, {"member-remove-force", request.node.to_string(), detail}));
  co_return Done{};
}

rt::Task<Result<Reply>> Inspector::answer(rt::Cx& cx, const module::Caller& caller, const Recover& request) {
  ASPEN_CO_CHECK(caller.ticket.require(crypto::Permission::admin, {}));
  const std::string kind = request.kind.value_or("log");
  ASPEN_CO_TRY(const Survey survey, co_await take_whole_survey(cx));
  ASPEN_CO_TRY(const Recovery outcome, co_await recover_object(cx, hosting_, survey, kind, request.log));
  ASPEN_CO_CHECK(co_await hosting_.audit(cx, caller, {kind + "-recover", request.log, outcome.warning}));
  co_return Recovered{outcome};
}

rt::Task<Result<Reply>> Inspector::answer(rt::Cx& cx, const module::Caller& caller, const Assess& request) {
  if (request.node) ASPEN_CO_CHECK(caller.ticket.require(crypto::Permission::admin, {}));
  ASPEN_CO_CHECK(co_await current_members(cx));
  ASPEN_CO_TRY(const Survey survey, co_await take_settled_survey(cx, request.patience));
  if (!survey.census->outdated.empty())
    co_return fail(Code::UNSUPPORTED, "member {} runs an older release",
                   survey.census->outdated.begin()->short_string());
  if (request.node) co_return assess_member(survey, *request.node, request.empty);
  co_return co_await assess_domains(cx, hosting_, survey, cx.after(request.patience / 2),
                                    caller.ticket.allows(crypto::Permission::admin, {}));
}

rt::Task<Result<Reply>> Inspector::answer(rt::Cx& cx, const module::Caller& caller, const Forget& request) {
  ASPEN_CO_CHECK(caller.ticket.require(crypto::Permission::admin, {}));
  ASPEN_CO_TRY(const Survey survey, co_await take_whole_survey(cx));
  ASPEN_CO_CHECK(co_await hosting_.modules.get<ProgramGroups>().forget(cx, *survey.census, request.group));
  ASPEN_CO_CHECK(co_await hosting_.audit(cx, caller, {"group-forget", std::to_string(request.group), ""}));
  co_return Done{};
}

}  // namespace aspen::copies
