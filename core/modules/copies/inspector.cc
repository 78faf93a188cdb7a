#include "core/modules/copies/inspector.h"

#include <fmt/ranges.h>

#include "core/base/mutant.h"
#include "core/crypto/store_name.h"
#include "core/module/peer_table.h"
#include "core/modules/copies/program_groups.h"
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

}  // namespace

std::vector<Part> own_parts(node::Groups& groups) {
  std::vector<Part> parts;
  for (const auto& [id, end] : groups.log_ends()) {
    const node::Group* open = groups.find(id);
    const bool running = open != nullptr && !open->driver().failure();
    parts.push_back({id, end.peer, end.term, end.last_index, end.last_term,
                     end.config.members.empty() ? Bytes() : raft::encode(end.config), running,
                     running && open->leads()});
  }
  return parts;
}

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
    holdings.received_bytes += custodian->received_bytes();
  }
  holdings.parts = own_parts(hosting_.groups());
  co_return holdings;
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
  const Result<> current =
      co_await rt::timeout(cx, kConfirmTime, [this](rt::Cx& task) { return hosting_.confirm_members(task); });
  if (current) co_return hosting_.members();
  co_return fail(Code::UNAVAILABLE, "member {} cannot confirm the quorum: {}",
                 context_.identity.id().short_string(), current.error().message);
}

rt::Task<Result<Census>> Inspector::take_census(rt::Cx& cx, raft::Config members, std::set<NodeId> nodes,
                                                Inspect request) {
  Census census{std::move(members)};
  ASPEN_CO_TRY(auto replies, co_await asker_.ask_all(cx, std::move(nodes), request, request.patience));
  for (auto& [node, reply] : replies) {
    Result<Holdings> holdings = expect<Holdings>(std::move(reply));
    if (!holdings && holdings.error().code == Code::UNSUPPORTED) census.outdated.insert(node);
    if (!holdings) continue;
    std::ranges::sort(holdings->parts, {}, &Part::group);
    census.answers.emplace(node, *std::move(holdings));
  }
  if (request.leaving) census.departure = {*request.leaving, request.moves};
  co_return census;
}

rt::Task<Result<Census>> Inspector::take_whole_census(rt::Cx& cx) {
  ASPEN_CO_TRY(const raft::Config members, co_await current_members(cx));
  ASPEN_CO_TRY(Census census, co_await take_census(cx, members, nodes_of(members), {kCensusPatience}));
  for (const raft::Member& member : census.members.members) {
    if (census.answers.contains(member.node)) continue;
    co_return fail(Code::UNAVAILABLE, "member {} may have a copy, and {}", member.node.short_string(),
                   census.outdated.contains(member.node)
                       ? "runs an older release; upgrade it"
                       : "does not answer; start it, or remove it with `aspen member remove --force`");
  }
  co_return census;
}

rt::Task<Result<module::Shortfalls>> Inspector::judge(rt::Cx& cx, const Census& census) {
  module::Shortfalls all = merge_inspections(census);
  // Older members hide their parts, and report on their logs themselves.
  if (!census.departure && !census.outdated.empty()) co_return all;
  for (module::Custodian* custodian : custodians(hosting_)) {
    ASPEN_CO_TRY(module::Shortfalls found, co_await custodian->judge(cx, census));
    std::ranges::move(found, std::back_inserter(all));
  }
  co_return all;
}

// The members answer at different moments, and a new group takes one to form. So a finding is looked at
// again.
rt::Task<Result<module::Shortfalls>> Inspector::check(rt::Cx& cx, DurationNs patience) {
  const TimeNs until = cx.after(patience / 2);
  for (int look = 1;; ++look) {
    // With an old roster, the copies on a new member would count as lost.
    if (context_.peers.is_data_member(context_.identity.id())) ASPEN_CO_CHECK(co_await current_members(cx));
    const raft::Config members = hosting_.members();
    ASPEN_CO_TRY(const Census census, co_await take_census(cx, members, nodes_of(members), {patience}));
    ASPEN_CO_TRY(module::Shortfalls found, co_await judge(cx, census));
    const bool lost = std::ranges::any_of(found, [](const auto& one) { return one.lost.count > 0; });
    const bool doubtful = (lost && look == 1) || (census.complete() && look < kLooksMax && cx.now() < until);
    if (doubtful && !std::ranges::all_of(found, is_clean)) {
      ASPEN_CO_CHECK(co_await cx.sleep(kSettlePause));
      continue;
    }
    // What a silent member knows is missing from the findings.
    if (census.answers.size() + census.outdated.size() < members.members.size() &&
        std::ranges::all_of(found, is_clean)) {
      found.push_back({.kind = "member", .unchecked = true});
    }
    checked_at_ = cx.now();
    co_return last_ = std::move(found);
  }
}

rt::Task<Result<Reply>> Inspector::answer(rt::Cx& cx, const module::Caller& caller, const Check& request) {
  if (const std::optional<Error> stopped = hosting_.failure())
    co_return fail(Code::UNAVAILABLE, "this member has stopped: {}", stopped->message);
  Report report;
  ASPEN_CO_TRY(report.shortfalls, co_await check(cx, request.patience));
  for (module::Shortfall& one : report.shortfalls) {
    if (one.kind == kUnavailableStore) {
      std::erase_if(one.lacking.named,
                    [&](const auto& store) { return !crypto::may_use_store(caller.ticket, store.name); });
    } else if (!caller.ticket.allows(crypto::Permission::admin, {})) {
      one.lacking.named = one.lost.named = {};
    }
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
  ASPEN_CO_TRY(Census census, co_await take_census(cx, members, alive, inspect));
  if (census.answers.size() + census.outdated.size() < alive.size())
    co_return fail(Code::UNAVAILABLE, "a member has stopped answering");
  if (!census.outdated.empty()) {
    report.immovable =
        fmt::format("member {} runs an older release", census.outdated.begin()->short_string());
  } else if (!inspect.moves) {
    report.immovable = "the member does not answer";
  }
  census.departure->moves = report.immovable.empty();
  for (const raft::Member& one : members.members) {
    if (one.node == request.node ||
        (hosting_.groups().is_leaving(one.node) && !census.answers.contains(one.node)))
      census.going.insert(one.node);
  }
  ASPEN_CO_TRY(report.shortfalls, co_await judge(cx, census));
  for (const auto& [node, holdings] : census.answers) report.received_bytes += holdings.received_bytes;
  co_return report;
}

rt::Task<Result<Reply>> Inspector::answer(rt::Cx& cx, const module::Caller& caller, const Accept& request) {
  ASPEN_CO_CHECK(check_change(caller));
  const std::string detail =
      request.losses.empty() ? "nothing was at risk" : fmt::to_string(fmt::join(request.losses, "; "));
  ASPEN_CO_CHECK(
      co_await hosting_.audit(cx, caller, "member-remove-force", request.node.to_string(), detail));
  co_return Done{};
}

rt::Task<Result<Reply>> Inspector::answer(rt::Cx& cx, const module::Caller& caller, const Recover& request) {
  ASPEN_CO_CHECK(caller.ticket.require(crypto::Permission::admin, {}));
  ASPEN_CO_CHECK(module::check_name("log name", request.log));
  ASPEN_CO_TRY(const Census census, co_await take_whole_census(cx));
  for (module::Custodian* custodian : custodians(hosting_)) {
    Recovered outcome;
    ASPEN_CO_TRY(const bool done, co_await custodian->recover(cx, census, request.log, outcome));
    if (!done) continue;
    ASPEN_CO_CHECK(co_await hosting_.audit(cx, caller, "log-recover", request.log, outcome.warning));
    co_return outcome;
  }
  co_return fail(Code::NOT_FOUND, "this member keeps no logs");
}

rt::Task<Result<Reply>> Inspector::answer(rt::Cx& cx, const module::Caller& caller, const Forget& request) {
  ASPEN_CO_CHECK(caller.ticket.require(crypto::Permission::admin, {}));
  ASPEN_CO_TRY(const Census census, co_await take_whole_census(cx));
  ASPEN_CO_CHECK(co_await hosting_.modules.get<ProgramGroups>().forget(cx, census, request.group));
  ASPEN_CO_CHECK(co_await hosting_.audit(cx, caller, "group-forget", std::to_string(request.group), ""));
  co_return Done{};
}

}  // namespace aspen::copies
