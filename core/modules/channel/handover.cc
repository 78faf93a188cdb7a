#include "core/modules/channel/handover.h"

#include <ranges>

#include "core/base/loss.h"
#include "core/base/mutant.h"
#include "core/module/peer_table.h"
#include "core/modules/channel/history_fetch.h"
#include "core/rt/timeout.h"

namespace aspen::channel {
namespace {

// How long a member that has returned may take to learn of the policies that were set meanwhile.
constexpr DurationNs kPolicyLagTime = 10 * kSecond;

// Lets other tasks run in between.
template <typename Items, typename Visit>
rt::Task<Result<>> visit_in_slices(rt::Cx& cx, Items& items, Visit visit) {
  size_t count = 0;
  for (auto& item : items) {
    visit(item);
    if (++count % kFrameItemsMax == 0) ASPEN_CO_CHECK(co_await cx.sleep(0));
  }
  co_return Result<>();
}

rt::Task<Result<>> adopt(rt::Cx& cx, Retained& retained, const PolicyTable& policies, Page copy) {
  // The other member may not know yet that a policy was removed and set again.
  const auto is_outdated = [&](std::string_view channel) {
    return copy.policies && policies.retains_only_after(channel, *copy.policies);
  };
  const auto date_kept = [&](const KeptMessage& kept) { retained.backdate(sighting_of(kept)); };
  const auto date_replaced = [&](const Sighting& seen) { retained.backdate(seen); };
  const auto take_kept = [&](KeptMessage& kept) {
    if (!is_outdated(kept.message.channel)) retained.adopt(std::move(kept));
  };
  const auto take_replaced = [&](const Sighting& seen) { retained.note_replaced(seen); };
  ASPEN_CO_CHECK(co_await visit_in_slices(cx, copy.messages, date_kept));
  ASPEN_CO_CHECK(co_await visit_in_slices(cx, copy.replaced, date_replaced));
  auto newest_first = std::views::reverse(copy.messages);
  ASPEN_CO_CHECK(co_await visit_in_slices(cx, newest_first, take_kept));
  ASPEN_CO_CHECK(co_await visit_in_slices(cx, copy.replaced, take_replaced));
  for (const Cut& cut : copy.cuts) {
    if (!is_outdated(cut.pattern)) retained.adopt_cut(cut);
  }
  co_return Result<>();
}

}  // namespace

rt::Task<Result<>> Handover::start(rt::Cx& cx) {
  if (ASPEN_MUTANT("channel-retained-not-copied")) co_return Result<>();
  keeper_.copying = true;
  context_.background.spawn("copy retained messages", [this](rt::Cx& task) { return run(task); });
  keeper_.is_behind = [this] { return is_behind(); };
  context_.background.spawn("watch other keepers", [this](rt::Cx& task) { return watch(task); });
  const auto read = [this](rt::Cx& task) { return policies_.retaining_patterns(task, /*local=*/true); };
  const auto known = co_await rt::timeout(cx, kPolicyQuorumTime, read);
  if (!known || known->empty()) co_return Result<>();
  for (const TimeNs until = cx.after(kCopyWaitTime); keeper_.copying && cx.now() < until;)
    ASPEN_CO_CHECK(co_await cx.sleep(kMillisecond));
  co_return Result<>();
}

// Late joiners wait only for the first attempt: the other members may be away for long.
rt::Task<Result<>> Handover::run(rt::Cx& cx) {
  const auto is_away = [this](const crypto::TicketPeer& member) {
    const mesh::Peer* peer = mesh_.peer(member.node);
    return peer == nullptr || !peer->live();
  };
  for (;;) {
    const Result<bool> copied = co_await copy(cx);
    keeper_.copying = false;
    if (copied && (*copied || std::ranges::none_of(context_.peers.members(), is_away))) break;
    ASPEN_CO_CHECK(co_await cx.sleep(kRedialDelayMax));
  }
  patterns_.clear();
  co_return co_await reconcile(cx);
}

bool Handover::is_behind() {
  if (member_contacts_.look().empty() || ASPEN_MUTANT("channel-absent-keeper-stays-behind")) return false;
  returned_.notify_all();
  return true;
}

rt::Task<Result<>> Handover::watch(rt::Cx& cx) {
  for (;;) {
    is_behind();
    ASPEN_CO_CHECK(co_await cx.sleep(MemberContacts::kLookInterval));
  }
}

rt::Task<Result<>> Handover::reconcile(rt::Cx& cx) {
  for (;;) {
    ASPEN_CO_CHECK(co_await returned_.wait(cx));
    const std::map<NodeId, TimeNs> returned = member_contacts_.look();
    for (const auto& [member, apart_at] : returned) {
      const auto merge = [this, from = member](rt::Cx& task) { return merge_from(task, from); };
      const Result<bool> whole = co_await rt::timeout(cx, kHistoryTime, merge);
      if (whole && (*whole || cx.now() - apart_at >= kPolicyLagTime))
        member_contacts_.settle(member, apart_at);
    }
  }
}

rt::Task<Result<bool>> Handover::merge_from(rt::Cx& cx, NodeId member) {
  ASPEN_CO_TRY(const auto patterns, co_await policies_.retaining_patterns(cx, /*local=*/true));
  if (patterns.empty()) co_return false;
  // After these two, publishers no longer skip this member.
  ASPEN_CO_CHECK(co_await subscriber_.announce(cx));
  ASPEN_CO_CHECK(co_await keeper_.catch_up(cx));
  const PagesRequest request{{">"}, true};
  ASPEN_CO_TRY(auto fetched, co_await fetch_history(cx, context_, mesh_, request, Keepers::others, member));
  if (!fetched || fetched->capped) co_return fail(Code::UNAVAILABLE, "the member is away again");
  bool whole = fetched->all.policies.value_or(0) <= policies_.table().revision();
  const auto check = [&](const KeptMessage& kept) {
    whole &= policies_.table().find(kept.message.channel).retain > 0;
  };
  ASPEN_CO_CHECK(co_await visit_in_slices(cx, fetched->all.messages, check));
  // A cut without a channel never ends, and may count only what the other member missed.
  std::erase_if(fetched->all.cuts, [](const Cut& cut) { return !check_channel(cut.pattern); });
  ASPEN_CO_CHECK(co_await adopt(cx, keeper_.retained(), policies_.table(), std::move(fetched->all)));
  co_return whole;
}

rt::Task<Result<bool>> Handover::copy(rt::Cx& cx) {
  ASPEN_CO_TRY(patterns_, co_await policies_.retaining_patterns(cx, /*local=*/false));
  if (patterns_.empty()) co_return true;
  // Whatever is published after this arrives directly.
  ASPEN_CO_CHECK(co_await subscriber_.announce(cx));
  // One answer keeps the order across policies. If it is capped, each policy's older messages follow.
  std::vector<std::string> wanted = patterns_;
  wanted.insert(wanted.begin(), ">");
  for (const std::string& pattern : wanted) {
    const PagesRequest request{{pattern}, true};
    ASPEN_CO_TRY(auto fetched, co_await fetch_history(cx, context_, mesh_, request, Keepers::others));
    if (!fetched) co_return false;
    ASPEN_CO_CHECK(co_await keeper_.catch_up(cx));
    ASPEN_CO_CHECK(co_await adopt(cx, keeper_.retained(), policies_.table(), std::move(fetched->all)));
    member_contacts_.add_all_except(fetched->keeper);  // which may be behind itself
    if (!fetched->capped && pattern == ">") break;
  }
  co_return true;
}

// A keeper answers a late joiner only after its own copy, so any channel will do.
rt::Task<Result<bool>> Handover::await_successor(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await mesh_.sync(cx));
  const PagesRequest request{{"-"}};
  ASPEN_CO_TRY(const auto answer, co_await fetch_history(cx, context_, mesh_, request, Keepers::others));
  co_return answer.has_value();
}

rt::Task<Result<>> Handover::leave(rt::Cx& cx) {
  if (keeper_.retained().size() == 0) co_return Result<>();
  const Result<bool> kept =
      co_await rt::timeout(cx, kHandOverTime, [this](rt::Cx& task) { return await_successor(task); });
  if (!kept.value_or(false)) {
    report_loss(
        "this member closes with {} retained messages, and no other member has confirmed a copy; publish "
        "them again",
        keeper_.retained().size());
  }
  co_return Result<>();
}

rt::Task<Result<module::Shortfalls>> Handover::inspect(rt::Cx& cx, std::optional<module::Departure> departure,
                                                       TimeNs until) {
  if (departure && (!departure->moves || departure->node == context_.identity.id()))
    co_return module::Shortfalls();
  while (keeper_.copying && cx.after(kProgressInterval) < until)
    ASPEN_CO_CHECK(co_await cx.sleep(kMillisecond));
  if (patterns_.empty()) co_return module::Shortfalls();
  module::Shortfall shortfall{"channel"};
  for (const std::string& pattern : patterns_) {
    shortfall.lacking.add(pattern, fmt::format("has retained messages that member {} is still copying",
                                               context_.identity.id().short_string()));
  }
  co_return module::Shortfalls{std::move(shortfall)};
}

}  // namespace aspen::channel
