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

Feed* Router::successor(const std::string& group, const Payload& payload, TimeNs now) const {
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
void Router::move_untold(TimeNs now) {
  for (auto& [node, outbox] : outboxes_) {
    if (outbox.liveness() != net::Liveness::unreachable || outbox.bytes() == 0) continue;
    for (const auto& [subscription, feed] : outbox.feeds()) {
      if (feed.terms.group.empty() || !feed.has_rivals || (feeds_.skips_silent && !feed.reliable)) continue;
      const auto has_taker = [&](const Payload& payload) {
        const Feed* member = successor(feed.terms.group, payload, now);
        return member != nullptr && member->outbox.liveness() == net::Liveness::answering;
      };
      for (const SharedPayload& payload : outbox.take_untold(subscription, has_taker)) {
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
  if (std::exchange(has_recalled_, false)) {
    std::erase_if(feeds_.orphans, [](const Orphan& one) { return is_recalled(*one.payload); });
    feeds_.vacancies.drop_recalled();
  }
  for (auto& [node, outbox] : outboxes_) {
    if (outbox.live()) continue;
    for (const auto& [subscription, feed] : outbox.feeds()) {
      if (!feed.terms.redelivers() || (feed.unhandled.empty() && feed.queue.empty())) continue;
      const Feed::Entry& oldest = feed.unhandled.empty() ? feed.queue.front() : feed.unhandled.front();
      if (successor(feed.terms.group, *oldest.payload, now) != nullptr) outbox.release(subscription);
    }
  }
  const auto pass_on = [&](const std::string& group, const SharedPayload& payload) {
    Feed* member = successor(group, *payload, now);
    if (member == nullptr) return false;
    member->turn = ++last_turn_;
    replay(*member, payload, MessageKind::redelivered, now);
    ++redelivered_;
    return true;
  };
  const Orphan* stuck = nullptr;  // saves the search for a run of equal ones
  auto route = [](const Orphan& one) {
    return std::tie(one.group, one.payload->channel, one.payload->producer);
  };
  for (auto it = feeds_.orphans.begin(); it != feeds_.orphans.end();) {
    const bool hopeless = stuck != nullptr && route(*stuck) == route(*it);
    if (!hopeless && pass_on(it->group, it->payload)) {
      it = feeds_.orphans.erase(it);
    } else {
      it->since = std::min(it->since, now);
      stuck = &*it++;
    }
  }
  feeds_.vacancies.hand_out([&](const std::string& group, const SharedPayload& payload) {
    warn_of_conflict(feeds_.release, defaults::kVacantGroups,
                     "a queue group gets messages from when it had no subscriber");
    return pass_on(group, payload);
  });
  expire_orphans(now);
}

void Router::expire_orphans(TimeNs now) {
  feeds_.dropped += feeds_.vacancies.expire(now);
  size_t bytes = 0;
  for (const Orphan& orphan : feeds_.orphans) bytes += orphan_cost(*orphan.payload);
  for (; !feeds_.orphans.empty(); feeds_.orphans.pop_front()) {
    const Orphan& oldest = feeds_.orphans.front();
    if (bytes <= kOrphanBytesMax && now - oldest.since < kFailedWindowTime) break;
    bytes -= orphan_cost(*oldest.payload);
    ++feeds_.dropped;
    const std::string what = fmt::format("queue group {} lost messages while it had no member",
                                         quoted(oldest.group, module::kNameBytesMax));
    Feeds::lose(feeds_.unhandled_loss, what);
    if (!oldest.flushed && !feeds_.loss) feeds_.loss = Error(Code::UNAVAILABLE, Applied::MAYBE, what);
  }
}

Result<bool> Router::orphans_flushed(uint64_t sequence, bool handled) {
  if (handled) {
    if (auto loss = std::exchange(feeds_.unhandled_loss, {})) return std::unexpected(*std::move(loss));
  }
  const Orphan* unreported = nullptr;
  for (Orphan& orphan : feeds_.orphans) {
    if (orphan.payload->sequence > sequence) continue;
    if (handled) return false;
    if (!std::exchange(orphan.flushed, true)) unreported = &orphan;
  }
  if (unreported == nullptr) return true;
  return fail(Code::UNAVAILABLE, "queue group {} has no member; its messages wait one minute for a new one",
              quoted(unreported->group, module::kNameBytesMax));
}

}  // namespace aspen::channel
