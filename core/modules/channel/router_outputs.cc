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

bool Router::knows(const ReliableGroup& group) const {
  std::vector<Feed*> matching;
  feeds_.routes.match(group.pattern, matching);
  return feeds_.vacancies.match(group.pattern).contains(group.name) ||
         std::ranges::any_of(matching, [&](const Feed* feed) { return feed->terms.group == group.name; });
}

void Router::expect(const ReliableGroup& group) {
  if (!feeds_.keeps_vacancies || knows(group) || ASPEN_MUTANT("output-group-is-forgotten")) return;
  feeds_.vacancies.on_left(group.name, group.pattern);
  feeds_.changed = true;
}

Result<bool> Router::try_output(Publication& publication, const Policy& policy, TimeNs now) {
  Ledger& ledger = *publication.ledger;
  if (ledger.paused) return fail(Code::UNAVAILABLE, "the daemon is moving");
  const uint64_t sequence = publication.extras->stamp->sequence;
  if (ledger.was_published(sequence)) {
    pay_debts(ledger, number(publication, nullptr).front(), now);
    ledger.note_published(sequence);
    return true;
  }
  rebalance(now);
  const Audience all = audience(publication.channel, nullptr);
  for (const auto& [group, members] : all.groups) {
    for (const Feed* member : members) {
      if (member->terms.redelivers()) ledger.note_group({member->terms.group, member->pattern});
    }
  }
  for (const auto& [name, until] : all.vacant) {
    const std::string group(name);
    for (std::string& pattern : feeds_.vacancies.patterns(group))
      ledger.note_group({group, std::move(pattern)});
  }
  if (ledger.has_new_group) return fail(Code::UNAVAILABLE, "the daemon has yet to store a queue group");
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
  for (const auto& vacant : all.vacant) {
    const SharedPayload own = ledger.claim(output, vacant.first, kind);
    feeds_.vacancies.keep({vacant}, {&own, 1});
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
    const auto feed = std::ranges::find(all.singles, find(debt->to));
    if (feed == all.singles.end() && debt->group.empty()) continue;
    const SharedPayload own =
        ledger.claim(output, debt->group, debt->may_repeat ? MessageKind::repeated : MessageKind::resumed);
    if (feed == all.singles.end()) {
      feeds_.orphans.push_back({debt->group, own, true});
    } else {
      replay(**feed, own, MessageKind::live, now);
    }
    feeds_.changed |= !debt->group.empty();
  }
}

}  // namespace aspen::channel
