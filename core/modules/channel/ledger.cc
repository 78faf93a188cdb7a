#include "core/modules/channel/ledger.h"

#include "core/base/mutant.h"
#include "core/modules/channel/router.h"

namespace aspen::channel {
namespace {

// Collects debts within their limits.
class DebtList {
 public:
  Debt& of(const Receiver& to, const std::string& group) { return entry(to, group).debt; }

  // Requires: each receiver's sequences rise.
  void add(const Receiver& to, const std::string& group, uint64_t first, uint64_t last, bool may_repeat) {
    auto& [debt, end] = entry(to, group);
    if (debt.runs.empty() || (first > end && runs_ < kOwedRunsMax)) {
      debt.runs.push_back({first - end, 0});
      end = first;
      ++runs_;
    }
    // At the limit, the last run grows over outputs that are not owed.
    debt.may_repeat |= may_repeat || first > end;
    debt.runs.back().length += last + 1 - std::exchange(end, last + 1);
  }

  void move_to(Debts& all) {
    if (entries_.size() > kDebtsMax) all.published = 0;  // so everybody gets the outputs again
    for (auto& [key, one] : entries_) {
      if (all.owed.size() < kDebtsMax) all.owed.push_back(std::move(one.debt));
    }
  }

 private:
  struct Entry {
    Debt debt;
    uint64_t end = 0;
  };
  // A backlog asks for the same one again and again.
  Entry& entry(const Receiver& to, const std::string& group) {
    if (last_ == nullptr || last_->debt.to != to || last_->debt.group != group)
      last_ = &entries_.try_emplace({to, group}, Debt{to, group}).first->second;
    return *last_;
  }

  std::map<std::pair<Receiver, std::string>, Entry> entries_;
  Entry* last_ = nullptr;
  size_t runs_ = 0;
};

}  // namespace

size_t orphan_cost(const Payload& payload) {
  return payload.claim != nullptr && payload.claim->ledger->is_stored() ? 0 : payload.cost();
}

Claim::~Claim() {
  if (!linked()) return;
  if (feed == nullptr && !group.empty()) ++ledger->dropped_;
  ledger->release(*this);
}

void Claim::on_queued(const Feed& into, MessageKind as, TimeNs now) {
  feed = &into;
  position = into.position;
  received = false;
  if (as != MessageKind::live) kind = MessageKind::repeated;
  const auto lost = ledger->written_off_.find(into.outbox.receiver(into));
  const bool tells = lost != ledger->written_off_.end() && lost->second.earlier.through < sequence();
  missed = tells && as == MessageKind::live ? lost->second.earlier : Missed();
  if (missed.count > 0 && kind == MessageKind::live) kind = MessageKind::resumed;
  if (!into.outbox.is_awaited(into, now)) write_off();
}

void Claim::on_received() {
  received = true;
  if (missed.count > 0) ledger->written_off_[feed->outbox.receiver(*feed)].earlier = {};
  if (ledger->on_change) ledger->on_change();
}

void Claim::write_off() {
  if (!linked()) return;
  // Members mend their retained messages among themselves.
  if (!feed->terms.keeper && !ASPEN_MUTANT("output-write-off-not-counted")) {
    Ledger::WrittenOff& lost = ledger->written_off_[feed->outbox.receiver(*feed)];
    if (feed->acknowledged >= lost.position) lost.here = {};
    lost.here.add({1, sequence()});
    lost.position = std::max(lost.position, position);
  }
  if (!group.empty()) ++ledger->dropped_;
  ledger->release(*this);
}

Ledger::Ledger(Router& router, std::optional<Debts> inherited)
    : router_(router), is_stored_(inherited.has_value()) {
  if (!inherited) return;
  inherited_through_ = inherited->published;
  for (Debt& debt : inherited->owed) {
    if (debt.missed.count > 0) written_off_[debt.to].earlier = debt.missed;
    if (debt.runs.empty() || inherited_through_ == 0) continue;
    Inherited& one = inherited_.emplace_back();
    for (uint64_t end = 0; const OwedRun& run : std::exchange(debt.runs, {})) {
      end += run.gap + run.length;
      one.ranges.emplace_back(end - run.length, end - 1);
    }
    one.debt = std::move(debt);
  }
  for (Creditor& creditor : inherited->creditors) {
    router_.expect(creditor);
    creditors_.insert(std::move(creditor));
  }
}

std::vector<const Debt*> Ledger::debts_of(uint64_t sequence) {
  std::vector<const Debt*> found;
  for (auto& [debt, ranges] : inherited_) {
    while (!ranges.empty() && ranges.front().second < sequence) ranges.pop_front();
    if (!ranges.empty() && ranges.front().first <= sequence) found.push_back(&debt);
  }
  return found;
}

SharedPayload Ledger::claim(const SharedPayload& output, std::string_view group, MessageKind kind) {
  const auto made = std::make_shared<Claim>();
  made->ledger = shared_from_this();
  made->original = output;
  made->payload = *output;
  made->payload.claim = made.get();
  made->group = group;
  made->kind = kind;
  claims_.push_back(*made);
  ++counts_.try_emplace(counts_.end(), made->sequence())->second;
  return {made, &made->payload};
}

void Ledger::note_creditor(Creditor creditor) {
  const bool reliable = creditor.reliable;
  if (is_stored_ && creditors_.size() < kCreditorsMax / (reliable ? 1 : 2))
    has_new_creditor |= creditors_.insert(std::move(creditor)).second && reliable;
}

void Ledger::note_published(uint64_t sequence) {
  last_ = sequence;
  if (last_ >= inherited_through_) inherited_.clear();
  if (!counts_.contains(sequence) || ASPEN_MUTANT("output-settles-when-queued")) settled_.push_back(sequence);
}

void Ledger::release(Claim& claim) {
  claim.unlink();
  const auto count = counts_.find(claim.sequence());
  if (--count->second > 0) return;
  counts_.erase(count);
  if (claim.sequence() <= last_) settled_.push_back(claim.sequence());
  if (on_change) on_change();
}

bool Ledger::in_transit(TimeNs now) {
  for (Claim* one = claims_.front(); one != nullptr; one = claims_.next(*one)) {
    if (one->feed == nullptr || one->received) continue;
    const Outbox& node = one->feed->outbox;
    if (node.live() && (one->feed->reliable || !node.unresponsive(now))) return true;
  }
  return false;
}

void Ledger::write_off_silent(TimeNs now) {
  const Feed* awaited = nullptr;
  for (Claim* next = claims_.front(); next != nullptr;) {
    Claim& one = *std::exchange(next, claims_.next(*next));
    if (one.feed == nullptr || one.feed == awaited) continue;
    if (one.feed->outbox.is_awaited(*one.feed, now)) {
      awaited = one.feed;
    } else {
      one.write_off();
    }
  }
}

Debts Ledger::debts() {
  DebtList list;
  for (auto it = written_off_.begin(); it != written_off_.end();) {
    const Feed* feed = router_.find(it->first);
    Missed missed = router_.knows({"", "", it->first}) ? it->second.earlier : Missed();
    if (feed != nullptr && feed->acknowledged < it->second.position) missed.add(it->second.here);
    if (missed.count > 0) list.of(it->first, "").missed = missed;
    it = missed.count > 0 ? std::next(it) : written_off_.erase(it);
  }
  for (Claim* one = claims_.front(); one != nullptr; one = claims_.next(*one)) {
    const Receiver to = one->feed != nullptr ? one->feed->outbox.receiver(*one->feed) : one->awaited;
    // A subscriber takes the outputs before its latest one for counted.
    if (Missed& missed = list.of(to, one->group).missed; one->sequence() < missed.through) {
      ++missed.count;
    } else {
      list.add(to, one->group, one->sequence(), one->sequence(), one->kind == MessageKind::repeated);
    }
  }
  for (const auto& [debt, ranges] : inherited_) {
    for (const auto& [first, end] : ranges) {
      if (end > last_) list.add(debt.to, debt.group, std::max(first, last_ + 1), end, debt.may_repeat);
    }
  }
  std::erase_if(creditors_, [this](const Creditor& one) { return !router_.knows(one); });
  Debts all{.published = std::max(last_, inherited_through_),
            .creditors = {creditors_.begin(), creditors_.end()}};
  list.move_to(all);
  return all;
}

void Ledger::recall() {
  while (Claim* one = claims_.pop_front()) {
    one->recalled = !ASPEN_MUTANT("output-stays-with-old-host");
    if (one->feed == nullptr) router_.note_recall();
  }
  counts_.clear();
}

}  // namespace aspen::channel
