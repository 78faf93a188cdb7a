#include "core/node/replacement.h"

#include <nlohmann/json.hpp>

#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/kv_service/router.h"
#include "core/module/roles.h"
#include "core/module/tasks.h"

namespace aspen::node::replacement {
namespace {

constexpr DurationNs kAskTime = 2 * kSecond;
constexpr DurationNs kPause = 100 * kMillisecond;
// For the leader to miss a member that has died, and for one that has moved to say so.
constexpr DurationNs kSettleTime = 3 * kSecond;
constexpr DurationNs kNoticePeriod = 10 * kSecond;

struct View {
  std::vector<Member> members;
  bool of_leader = false;
  bool voters_connected = true;
};

// The only voter that is at no listed address, if the newcomer and the other voters are at all of them.
const Member* by_elimination(const Newcomer& self, const std::vector<Member>& members) {
  const auto is_listed = [&](const NodeId& node) {
    return std::ranges::count(self.listed, node, &crypto::TicketPeer::node) > 0;
  };
  const auto is_missing = [&](const Member& one) { return one.voter && !is_listed(one.node); };
  if (!is_listed(self.node) || std::ranges::count_if(members, is_missing) != 1 ||
      std::cmp_not_equal(std::ranges::count(members, true, &Member::voter), self.listed.size()))
    return nullptr;
  return &*std::ranges::find_if(members, is_missing);
}

rt::Task<Result<>> read_view(rt::Cx& cx, Router& router, module::PeerTable& peers, View& view) {
  ASPEN_CO_TRY(const Bytes reply, co_await router.call(cx, {.kind = RequestKind::status}));
  nlohmann::json status = nlohmann::json::parse(reply, nullptr, false);
  if (!status.is_object()) co_return fail(Code::PROTOCOL, "a member's status is not JSON");
  for (nlohmann::json& one : status["members"]) {
    if (!one.is_object() || !one["node_id"].is_string() || !one["address"].is_string())
      co_return fail(Code::PROTOCOL, "a member's status is malformed");
    ASPEN_CO_TRY(const NodeId node, NodeId::parse(one["node_id"].get<std::string>()));
    const bool connected = peers.find(node) != nullptr;
    const Member& member =
        view.members.emplace_back(Member{node, one["address"].get<std::string>(), one["role"] == "voter",
                                         !connected && one["reachable"] == false});
    if (connected || !member.voter) continue;
    view.voters_connected = false;
    router.learn(node, member.address);
    (void)peers.dial(node);
  }
  view.of_leader = status["role"] == "leader";
  co_return Result<>();
}

// Without a quorum it is any voter's view, or what the router has been told.
rt::Task<View> look(rt::Cx& cx, Router& router, module::PeerTable& peers) {
  // A linearizable read makes the router find the leader.
  const Result<> led = co_await module::within(cx, kAskTime, [&](rt::Cx& task) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await router.quotas(task));
    co_return Result<>();
  });
  View view;
  (void)co_await module::within(cx, kAskTime,
                                [&](rt::Cx& task) { return read_view(task, router, peers, view); });
  view.of_leader &= led.has_value();
  if (!view.members.empty()) co_return view;
  for (const crypto::TicketPeer& voter : router.members())
    view.members.push_back({voter.node, voter.address, true, peers.find(voter.node) == nullptr});
  co_return view;
}

std::string describe(const Step& step, const View& view, const std::string& refusal) {
  const std::string id = step.member.node.to_string();
  const std::string member =
      fmt::format("member {} at {}", step.member.node.short_string(), step.member.address);
  if (!view.of_leader) {
    return fmt::format(
        "the cluster has no quorum{}; start its missing members, or restore a backup if a majority has lost "
        "its "
        "data",
        step.action == Action::remove ? ", so this node cannot replace " + member : "");
  }
  switch (step.action) {
    case Action::remove:
      if (refusal.empty()) return "this node is about to replace " + member;
      return fmt::format(
          "this node cannot replace {}: {}; bring its directory back, or run `aspen member remove {} "
          "--force`",
          member, refusal, id);
    case Action::await_address:
      return member + " still runs; give each member its own `advertise`";
    case Action::await_voter:
      return fmt::format(
          "{} does not answer, and this node may be its replacement; start it, or run `aspen member remove "
          "{}`",
          member, id);
    default:
      return "some voters are not connected yet";
  }
}

}  // namespace

Step next_step(const Newcomer& self, const std::vector<Member>& members) {
  if (std::ranges::count(members, self.node, &Member::node) > 0) return {};
  for (const Member& member : members) {
    const bool here = member.address == self.address ||
                      std::ranges::count(self.listed, crypto::TicketPeer{self.node, member.address}) > 0;
    const bool silent = member.silent || ASPEN_MUTANT("node-replaces-running-member");
    if (here) return {silent ? Action::remove : Action::await_address, member};
  }
  if (!self.voter || self.has_replaced) return {};
  if (const Member* last = by_elimination(self, members); last != nullptr && last->silent)
    return {Action::remove, *last};
  const auto silent =
      std::ranges::find_if(members, [](const Member& one) { return one.voter && one.silent; });
  if (silent == members.end() || ASPEN_MUTANT("node-joins-beside-dead-voter")) return {};
  return {Action::await_voter, *silent};
}

rt::Task<Result<>> clear_place(rt::Cx& cx, module::Host& host, module::PeerTable& peers,
                               std::function<Newcomer()> self) {
  std::optional<Step> last;
  std::string refusal, waiting = "no member has answered";
  bool has_replaced = false;
  for (TimeNs settled_at = kNever, notice_at = cx.after(kSettleTime);;) {
    const View view = co_await look(cx, host.router(), peers);
    Newcomer newcomer = self();
    newcomer.has_replaced = has_replaced;
    const Step step = next_step(newcomer, view.members);
    if (std::exchange(last, step) != step || !view.of_leader) settled_at = cx.after(kSettleTime);
    const bool settled = cx.now() >= settled_at;
    const bool certain = view.voters_connected || has_replaced || !newcomer.voter;
    if (step.action == Action::join && view.of_leader && (settled || certain)) co_return Result<>();
    if (step.action == Action::remove && settled) {
      const Result<bool> removed =
          co_await host.modules().get<module::CopyKeeper>().retire(cx, step.member.node);
      settled_at = cx.after(kSettleTime);
      has_replaced |= removed.has_value();
      if (removed) {
        log(LogLevel::warn, "this node replaces member {} at {}, which is now removed",
            step.member.node.short_string(), step.member.address);
        continue;
      }
      if (refusal.empty()) notice_at = cx.now();
      if (!cx.cancelled()) refusal = removed.error().message;
    }
    if (!cx.cancelled()) waiting = describe(step, view, refusal);
    if (const Result<> slept = co_await cx.sleep(kPause); !slept)
      co_return fail(slept.error().code, "{}, waiting to join: {}", slept.error().message, waiting);
    if (cx.now() < notice_at) continue;
    notice_at = cx.after(kNoticePeriod);
    log(LogLevel::warn, "waiting to join: {}", waiting);
  }
}

}  // namespace aspen::node::replacement
