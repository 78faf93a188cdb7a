// The part of Router that serves the outputs of daemons; see ledger.h.
#include "core/base/mutant.h"
#include "core/modules/channel/router.h"

namespace aspen::channel {

const Feed* Router::find(const Receiver& receiver) {
  const Outbox* outbox = find(receiver.node);
  if (outbox == nullptr || outbox->session() != receiver.session) return nullptr;
  const auto found = outbox->feeds().find(receiver.subscription);
  return found == outbox->feeds().end() ? nullptr : &found->second;
}

bool Router::knows(const Creditor& creditor, bool counts_failed) {
  if (creditor.group.empty()) return find(creditor.single) != nullptr || unknown_.contains(creditor.single);
  std::vector<Feed*> matching;
  feeds_.routes.match(creditor.pattern, matching);
  return feeds_.vacant_groups.match(creditor.pattern).contains(creditor.group) ||
         std::ranges::any_of(matching, [&](const Feed* feed) {
           return feed->terms.group == creditor.group &&
                  (counts_failed ? feed->outbox.presence() != Presence::expired : feed->outbox.live());
         });
}

// A group's last member may have closed after the failed ones failed.
void Router::expect(const Creditor& creditor) {
  if (knows(creditor, false) || ASPEN_MUTANT("output-group-is-forgotten")) return;
  if (creditor.group.empty()) {
    unknown_.try_emplace(creditor.single, creditor.pattern);
  } else if (feeds_.keeps_vacant_groups) {
    feeds_.vacant_groups.on_left(creditor.group, creditor.pattern);
  }
  feeds_.changed = true;
}

void Router::note_creditors(Ledger& ledger, const Audience& all) const {
  for (const Feed* feed : all.singles) {
    if (!feed->terms.keeper)
      ledger.note_creditor({"", feed->pattern, feed->outbox.receiver(*feed), feed->reliable});
  }
  for (const auto& [group, members] : all.groups) {
    for (const Feed* member : members) {
      if (member->terms.redelivers() && member->outbox.presence() != Presence::expired)
        ledger.note_creditor({member->terms.group, member->pattern});
    }
  }
  for (const auto& [name, until] : all.vacant) {
    const std::string group(name);
    for (std::string& pattern : feeds_.vacant_groups.patterns(group))
      ledger.note_creditor({group, std::move(pattern)});
  }
}

void Router::keep_for_unknown(const Receiver& receiver, SharedPayload output) {
  Unknown& kept = unknown_.at(receiver);
  output->claim->awaited = receiver;
  kept.bytes += output->cost();
  kept.outputs.push_back(std::move(output));
  feeds_.changed |= kept.bytes > kUnknownBytesMax;
}

// It has usually ended, so it must not fill a daemon's outbox.
void Router::settle_unknown(TimeNs now) {
  for (auto it = unknown_.begin(); it != unknown_.end();) {
    auto& [receiver, kept] = *it;
    kept.since = std::min(kept.since, now);
    const Feed* returned = find(receiver);
    for (size_t i = 0; returned != nullptr && i < kept.outputs.size(); ++i) {
      const Audience all = audience(std::string(kept.outputs[i]->channel), nullptr);
      const auto feed = std::ranges::find(all.singles, returned);
      if (feed != all.singles.end()) replay(**feed, kept.outputs[i], MessageKind::live, now);
    }
    const bool waits = find(receiver.node) == nullptr && now - kept.since < kFailedWindowTime &&
                       kept.bytes <= kUnknownBytesMax;
    it = waits ? std::next(it) : unknown_.erase(it);
  }
}

Result<bool> Router::try_output(Publication& publication, const Policy& policy, TimeNs now) {
  Ledger& ledger = *publication.ledger;
  if (ledger.paused) return fail(Code::UNAVAILABLE, "the daemon is moving");
  if (ledger.is_current && !ledger.is_current() && !ASPEN_MUTANT("output-of-replaced-host"))
    return fail(Code::UNAVAILABLE, "the daemon may have another host");
  const uint64_t sequence = publication.extras->stamp->sequence;
  if (ledger.was_published(sequence)) {
    pay_debts(ledger, number(publication, nullptr).front(), now);
    ledger.note_published(sequence);
    return true;
  }
  rebalance(now);
  const Audience all = audience(publication.channel, nullptr);
  note_creditors(ledger, all);
  if (ledger.has_new_creditor) return fail(Code::UNAVAILABLE, "the daemon has yet to store a subscriber");
  if (must_wait(all, policy, false, now)) return false;
  const SharedPayload output = number(publication, nullptr).front();
  const MessageKind kind = publication.may_repeat ? MessageKind::repeated : MessageKind::live;
  const auto push = [&](Feed& feed) {
    const SharedPayload own = ledger.claim(output, feed.terms.redelivers() ? feed.terms.group : "", kind);
    feed.outbox.push(feed, {&own, 1}, effective_overflow(policy, feed.terms, false), now);
    changed_.insert(feed.outbox.node());
  };
  for (Feed* feed : all.singles) push(*feed);
  for (const auto& [group, members] : all.groups) push(take_turn(members, now));
  for (const auto& [receiver, kept] : unknown_) {
    if (!matches(kept.pattern, publication.channel)) continue;
    if (ledger.has_creditor({"", kept.pattern, receiver, true})) {
      keep_for_unknown(receiver, ledger.claim(output, "", kind));
    } else if (ledger.has_creditor({"", kept.pattern, receiver, false})) {
      ledger.note_missed(receiver, sequence);
    }
  }
  for (const auto& vacant : all.vacant) {
    const SharedPayload own = ledger.claim(output, vacant.first, kind);
    feeds_.backlog.add_for_vacant({vacant}, {&own, 1});
  }
  ledger.note_published(sequence);
  return true;
}

// They need no credit, because the earlier host had it. A member of a queue group may have the original, so
// the copy goes to that member, which recognizes it.
void Router::pay_debts(Ledger& ledger, const SharedPayload& output, TimeNs now) {
  Audience all = audience(std::string(output->channel), nullptr);
  for (const auto& [group, members] : all.groups) std::ranges::copy(members, std::back_inserter(all.singles));
  for (const Debt* debt : ledger.debts_of(output->extras->stamp->sequence)) {
    if (unknown_.contains(debt->to)) {
      keep_for_unknown(
          debt->to,
          ledger.claim(output, "", debt->may_repeat ? MessageKind::repeated : MessageKind::resumed));
      continue;
    }
    const auto feed = std::ranges::find(all.singles, find(debt->to));
    if (feed == all.singles.end() && debt->group.empty()) continue;
    const SharedPayload own =
        ledger.claim(output, debt->group, debt->may_repeat ? MessageKind::repeated : MessageKind::resumed);
    if (feed == all.singles.end()) {
      feeds_.backlog.add_orphan(debt->group, own, true);
    } else {
      replay(**feed, own, MessageKind::live, now);
    }
    feeds_.changed |= !debt->group.empty();
  }
}

}  // namespace aspen::channel
