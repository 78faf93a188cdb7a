// The part of Router that serves queue groups.
#include "core/base/conflict.h"
#include "core/base/defaults_gen.h"
#include "core/base/mutant.h"
#include "core/base/utf8.h"
#include "core/modules/channel/router.h"

namespace aspen::channel {

// Members with free space take turns. The first round starts at a random one, or else publishers that send a
// single message would all choose the same. Of failed members, the one that failed last keeps it longest.
Feed& Router::choose(const std::vector<Feed*>& members, TimeNs now) const {
  auto rank = [now](const Feed* feed) {
    const auto liveness =
        ASPEN_MUTANT("channel-group-feeds-silent") ? net::Liveness::answering : feed->outbox.liveness();
    return std::tuple(-feed->outbox.failed_at(), feed->frozen || feed->outbox.unresponsive(now), liveness,
                      feed->full(), feed->turn);
  };
  Feed* best = members[self_.record.session % members.size()];
  for (Feed* member : members) {
    if (rank(member) < rank(best)) best = member;
  }
  return *best;
}

Feed& Router::take_turn(const std::vector<Feed*>& members, TimeNs now) {
  Feed& member = choose(members, now);
  member.turn = ++last_turn_;
  member.has_rivals = members.size() > 1 && member.outbox.live();
  return member;
}

Feed* Router::successor(std::string_view group, const Payload& payload, TimeNs now) const {
  // A closed producer keeps its conditions, but has no consumer limit: it admits nobody any more.
  ProducerOptions conditions = payload.producer ? *payload.producer : ProducerOptions();
  conditions.consumers_max = 0;
  const Producer closed{std::string(payload.channel),
                        std::make_shared<ProducerOptions>(std::move(conditions))};
  const Producer* source = payload.producer ? &closed : nullptr;
  for (const auto& [id, open] : producers_) {
    if (open.options.get() == payload.producer) source = &open;
  }
  const Audience all = audience(closed.channel, source);
  const auto members = all.groups.find(group);
  if (members == all.groups.end()) return nullptr;
  Feed& member = choose(members->second, now);
  return member.outbox.live() ? &member : nullptr;
}

// They arrive behind later messages, so this waits until the member is unreachable.
void Router::move_unsent(TimeNs now) {
  for (auto& [node, outbox] : outboxes_) {
    if (outbox.liveness() != net::Liveness::unreachable || outbox.bytes() == 0) continue;
    for (const auto& [subscription, feed] : outbox.feeds()) {
      if (feed.terms.group.empty() || !feed.has_rivals || (feeds_.skips_silent && !feed.reliable)) continue;
      const auto has_taker = [&](const Payload& payload) {
        const Feed* member = successor(feed.terms.group, payload, now);
        return member != nullptr && member->outbox.liveness() == net::Liveness::answering;
      };
      for (const SharedPayload& payload : outbox.take_unsent(subscription, has_taker)) {
        Feed& member = *successor(feed.terms.group, *payload, now);
        member.turn = ++last_turn_;
        member.has_rivals = true;
        if (payload->tally && payload->tally->erase({node, subscription}) > 0)
          (*payload->tally)[{member.outbox.node(), member.terms.subscription}] = Outcome::pending;
        replay(member, payload, MessageKind::redelivered, now);
        ++redelivered_;
      }
    }
  }
}

// A failed member keeps its messages while there is no other, so that it gets no duplicates if it returns.
void Router::redeliver(TimeNs now) {
  if (std::exchange(has_recalled_, false)) feeds_.backlog.drop_recalled();
  for (auto& [node, outbox] : outboxes_) {
    if (outbox.live()) continue;
    for (const auto& [subscription, feed] : outbox.feeds()) {
      if (!feed.terms.redelivers() || (feed.unhandled.empty() && feed.queue.empty())) continue;
      const Feed::Entry& oldest = feed.unhandled.empty() ? feed.queue.front() : feed.unhandled.front();
      if (successor(feed.terms.group, *oldest.payload, now) != nullptr) outbox.release(subscription);
    }
  }
  feeds_.backlog.hand_out(now, [&](const GroupBacklog::Message& message) {
    if (!message.is_orphan) {
      warn_of_conflict(feeds_.release, defaults::kVacantGroups,
                       "a queue group gets messages from when it had no subscriber");
    }
    Feed* member = successor(message.group, *message.payload, now);
    if (member == nullptr) return false;
    member->turn = ++last_turn_;
    replay(*member, message.payload, MessageKind::redelivered, now);
    ++redelivered_;
    return true;
  });
  expire_backlog(now);
}

void Router::expire_backlog(TimeNs now) {
  feeds_.vacant_groups.expire(now);
  feeds_.dropped += feeds_.backlog.expire(now, [this](const GroupBacklog::Message& orphan) {
    const std::string what = fmt::format("queue group {} lost messages while it had no member",
                                         quoted(orphan.group, module::kNameBytesMax));
    Feeds::lose(feeds_.unhandled_loss, what);
    if (!orphan.flushed && !feeds_.loss) feeds_.loss = Error(Code::UNAVAILABLE, Applied::MAYBE, what);
  });
}

}  // namespace aspen::channel
