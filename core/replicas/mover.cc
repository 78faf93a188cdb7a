#include "core/replicas/mover.h"

#include "core/module/peer_table.h"

namespace aspen::replicas {
namespace {

constexpr DurationNs kCatchUpTime = 2 * kSecond;  // a replica that is further behind has not caught up
constexpr DurationNs kVerifyTime = 2 * kSecond;
constexpr DurationNs kVerdictTime = 5 * kSecond;

// A listed replica stays. A voter goes only if the leader stays, because the verified copy is the leader's.
bool keeps_needed_replicas(const Leadership& group, const Step& step) {
  const auto stays = [&](raft::PeerId peer) {
    return std::ranges::count(step.members, peer, &raft::Member::peer) > 0;
  };
  return std::ranges::all_of(group.status.config.members, [&](const raft::Member& one) {
    if (stays(one.peer)) return true;
    return !group.entry.places_on(one.node) &&
           (one.role != raft::MemberRole::voter || stays(group.status.self));
  });
}

}  // namespace

bool Mover::reigns() const {
  const node::Group* group = open_group();
  return group != nullptr && group->driver().core().reigns() && !group->driver().failure();
}

Leadership Mover::leadership() const {
  Leadership view{.entry = entry_,
                  .status = open_group()->driver().status(),
                  .target = target_,
                  .verified = !damage_ && context_.executor.now() < verdict_until_};
  std::vector<NodeId> nodes = entry_.nodes;
  for (const raft::Member& member : view.status.config.members) nodes.push_back(member.node);
  for (const NodeId& one : nodes) {
    if (node_.groups()->is_leaving(one) || node_.roster().find(one) == nullptr) view.leaving.insert(one);
    if (context_.peers.find(one) == nullptr) view.unreachable.insert(one);
  }
  return view;
}

rt::Task<Result<>> Mover::verify_some(rt::Cx& cx) {
  for (const TimeNs until = cx.after(kVerifyTime);
       cx.now() < until && cx.now() >= verdict_until_ && is_moving();) {
    const Result<uint64_t> next = co_await verify(cx, verified_to_);
    if (!next && next.error().code != Code::CORRUPT) co_return std::unexpected(next.error());
    verified_to_ = next.value_or(0);
    if (verified_to_ != 0) {
      ++progress_;
      continue;
    }
    damage_ = next ? std::nullopt : std::optional(next.error());
    verdict_until_ = cx.after(kVerdictTime);
  }
  co_return Result<>();
}

rt::Task<Result<>> Mover::move(rt::Cx& cx) {
  // Each move verifies from the start.
  if (!is_moving() || std::exchange(moving_to_, entry_.nodes) != entry_.nodes) {
    verified_to_ = 0;
    target_until_ = verdict_until_ = 0;
  }
  if (!is_moving()) co_return Result<>();
  const bool has_waited = target_until_ != 0 && cx.now() >= target_until_;
  if (cx.now() >= target_until_) {
    target_ = open_group()->driver().core().commit();
    target_until_ = cx.after(kCatchUpTime);
  }
  if (plan().action == Step::Action::verify) ASPEN_CO_CHECK(co_await verify_some(cx));
  if (plan().action == Step::Action::wait) co_return Result<>();
  ASPEN_CO_CHECK(co_await confirm_entry(cx));
  const Step step = plan();
  ASPEN_TEST_ASSERT(step.action != Step::Action::change || keeps_needed_replicas(leadership(), step));
  if (step.action == Step::Action::change) open_group()->change_to(step.members);
  // The next leader verifies its own copy.
  const bool yields =
      step.action == Step::Action::hand_over || (step.action == Step::Action::verify && damage_);
  if (!yields || step.heir == raft::kNobody) co_return Result<>();
  // A damaged heir hands back at once. It needs a leader that stays, so that it can resign.
  raft::Driver& driver = open_group()->driver();
  if (driver.status().progress.at(step.heir).reluctant && !has_waited) co_return Result<>();
  co_return driver.transfer_leadership(step.heir);
}

}  // namespace aspen::replicas
