#include "core/modules/channel/inbox.h"

#include "core/base/assert.h"
#include "core/base/loss.h"
#include "core/base/mutant.h"
#include "core/rt/backoff.h"

namespace aspen::channel {

Outcome Inbox::receive(const Origin& origin, const Target& target, SharedPayload payload, TimeNs now,
                       Overflow overflow) {
  // Most subscriptions have one publisher, and a test for equality is cheaper than a search.
  const bool first = !sources_.empty() && sources_.begin()->first == origin;
  Source& source =
      (first ? sources_.begin() : sources_.try_emplace(origin, origin, target.base).first)->second;
  source.forgotten = false;
  // What the publisher has given to another member is not missed.
  if (terms_.redelivers()) source.position = std::max(source.position, target.base);
  if (target.position <= source.position && !ASPEN_MUTANT("channel-delivers-resent"))
    return Outcome::delivered;
  const uint64_t gap = target.position - source.position - 1;
  const bool full = payload && count_ > 0 && exceeds(count_ + 1, bytes_ + payload->cost());
  if (payload && overflow == Overflow::disconnect &&
      (full || (gap > 0 && terms_.delivery != DeliveryClass::lossy)))
    state_ = ReaderState::disconnected;
  if (disconnected()) {
    ++totals_.missed;
    return Outcome::queue_full;
  }
  source.position = target.position;
  source.missed += gap;
  totals_.missed += gap;
  if (!payload) return Outcome::denied;
  if (was_retained(origin, *payload)) return Outcome::delivered;
  const bool is_output = payload->extras != nullptr && payload->extras->stamp;
  std::optional<MessageKind> kind = target.kind < MessageKind::resumed ? target.kind : MessageKind::live;
  if (is_output) kind = judge_output(source, target, *payload);
  if (!kind) return Outcome::delivered;
  if (full && overflow == Overflow::drop_newest) {
    ++(is_output ? missed_outputs_ : source.missed);
    ++totals_.missed;
    return Outcome::queue_full;
  }

  source.missed += std::exchange(missed_outputs_, 0);
  if (heads_.empty()) unread_since_ = now;
  if (payload.use_count() == 0)
    payload = source.arena.copy(payload->channel, payload->data, payload->sequence);
  source.bytes += payload->cost();
  bytes_ += payload->cost();
  ++count_;
  source.items.push_back(
      {std::move(payload), ++arrivals_, std::exchange(source.missed, 0), target.position, *kind});
  if (source.items.size() == 1) heads_.emplace(arrivals_, &source);
  if (overflow == Overflow::automatic && target.overrun && frozen(now)) trim(source);
  bound(overflow, now);
  return Outcome::delivered;
}

bool Inbox::exceeds(size_t count, size_t bytes) const {
  return bytes > terms_.window || (terms_.messages_max > 0 && count > terms_.messages_max);
}

void Inbox::bound(Overflow overflow, TimeNs now) {
  const bool abandoned = overflow == Overflow::automatic && frozen(now);
  const size_t bytes_max = abandoned ? terms_.window * kFrozenWindowsMax : kWindowBytes * kInboxWindowsMax;
  while (count_ > 1 && (bytes_ > bytes_max || (overflow == Overflow::drop_oldest && exceeds(count_, bytes_))))
    drop_oldest(choose_victim());
}

std::optional<MessageKind> Inbox::judge_output(Source& source, const Target& target, const Payload& output) {
  stamps_.trim(first_open_arrival());
  const Stamps::Verdict verdict = stamps_.judge(output, source.origin.session, target, arrivals_ + 1);
  totals_.missed += verdict.missed;
  missed_outputs_ += verdict.missed + std::exchange(source.missed, 0);
  if (!verdict.dropped) return verdict.kind;
  if (terms_.redelivers() && verdict.original >= first_open_arrival() &&
      source.copies.size() < kUnhandledBytesMax / kMessageOverheadBytes &&
      !ASPEN_MUTANT("output-copy-counts-as-handled")) {
    source.copies.emplace_back(target.position, verdict.original);
    with_copies_.insert(source.origin);
  }
  return {};
}

uint64_t Inbox::first_open_arrival() const {
  return std::min(held_arrival_, heads_.empty() ? UINT64_MAX : heads_.begin()->first);
}

bool Inbox::was_retained(const Origin& origin, const Payload& payload) const {
  if (retained_through_.empty() || ASPEN_MUTANT("channel-retained-repeats")) return false;
  // The next host of a daemon may publish an output again.
  if (payload.extras != nullptr && payload.extras->stamp &&
      !ASPEN_MUTANT("output-follows-its-retained-copy")) {
    const Stamp& stamp = *payload.extras->stamp;
    const auto last = retained_outputs_.find({stamp.daemon, stamp.life, std::string(payload.channel)});
    if (last != retained_outputs_.end() && stamp.sequence <= last->second) return true;
  }
  const auto through = retained_through_.find({origin, std::string(payload.channel)});
  return through != retained_through_.end() && payload.sequence <= through->second;
}

void Inbox::prepend(std::vector<Message> retained, uint64_t cut) {
  cut_ = cut;
  totals_.missed += cut;
  for (Message& message : retained) {
    retained_through_[{{message.publisher, message.session}, message.channel}] = message.sequence;
    if (const std::optional<Stamp>& stamp = message.stamp)
      retained_outputs_[{stamp->daemon, stamp->life, message.channel}] = stamp->sequence;
    message.kind = MessageKind::retained;
    retained_.push_back(std::move(message));
  }
  heads_.clear();
  for (auto& [origin, source] : sources_) {
    uint64_t missed = 0;
    for (auto item = source.items.begin(); item != source.items.end();) {
      if (!was_retained(origin, *item->payload)) {
        (item++)->missed += std::exchange(missed, 0);
        continue;
      }
      missed += item->missed;
      source.bytes -= item->payload->cost();
      bytes_ -= item->payload->cost();
      --count_;
      short_of_credit_.insert(origin);
      item = source.items.erase(item);
    }
    source.missed += missed;
    if (!source.items.empty()) heads_.emplace(source.items.front().arrival, &source);
  }
}

void Inbox::trim(Source& source) {
  while (source.items.size() > 1) {
    const size_t cost = source.items.front().payload->cost();
    if (source.bytes - cost < terms_.window && bytes_ - cost < terms_.window * kCreditWindows &&
        !exceeds(source.items.size(), 0))
      break;
    drop_oldest(source);
  }
}

// Prefers a publisher with a later message, which can report the loss.
Inbox::Source& Inbox::choose_victim() {
  constexpr size_t kCandidatesMax = 256;
  auto head = heads_.begin();
  for (size_t i = 0; i < kCandidatesMax && head != heads_.end(); ++i, ++head) {
    if (head->second->items.size() > 1) return *head->second;
  }
  return *heads_.begin()->second;
}

void Inbox::drop_oldest(Source& source) {
  ASPEN_ASSERT(count_ > 1);  // a later message reports the loss
  ++totals_.missed;
  const bool has_more = source.items.size() > 1;
  const uint64_t lost = pop(source).missed + (ASPEN_MUTANT("channel-drop-not-counted") ? 0 : 1);
  (has_more ? source : *heads_.begin()->second).items.front().missed += lost;
}

Inbox::Item Inbox::pop(Source& source) {
  Item item = take_front(source);
  mend_head(source, item.arrival);
  return item;
}

Inbox::Item Inbox::take_front(Source& source) {
  Item item = std::move(source.items.front());
  source.items.pop_front();
  --count_;
  source.bytes -= item.payload->cost();
  bytes_ -= item.payload->cost();
  return item;
}

void Inbox::mend_head(Source& source, uint64_t arrival) {
  auto head = heads_.extract(arrival);
  if (!source.items.empty()) {
    head.key() = source.items.front().arrival;
    heads_.insert(std::move(head));
  } else if (source.forgotten) {
    sources_.erase(sources_.find(source.origin));
  } else {
    source.arena = {};
  }
}

void Inbox::note_progress(TimeNs now) {
  thawed_ |= frozen(now);
  unread_since_ = now;
}

void Inbox::begin_read(TimeNs now) {
  // The next read acknowledges a whole batch, so a reliable group's stays at one message.
  if (read_count_ == 0 || terms_.redelivers()) return;
  const auto elapsed = static_cast<size_t>(std::max<DurationNs>(now - read_at_, 1));
  const size_t fitting = read_count_ * static_cast<size_t>(kReadTime) / elapsed;
  default_count_ = std::clamp<size_t>(fitting, 1, std::min(2 * read_count_, kReadCountDefaultMax));
  read_count_ = 0;
}

std::vector<MessageView> Inbox::read(size_t count_max, TimeNs now) {
  if (std::exchange(retry_at_, std::nullopt)) {
    ++attempts_;
    return held_;
  }
  thawed_ |= frozen(now);
  const size_t count = count_max == 0 ? default_count_ : std::min(count_max, kReadCountMax);
  const size_t bytes_before = bytes_;
  std::vector<MessageView> batch;
  batch.reserve(std::min(count, retained_.size() + count_));
  for (; !retained_.empty() && batch.size() < count; retained_.pop_front())
    batch.push_back(MessageView::of(std::move(retained_.front())));
  const auto wants_more = [&] { return batch.size() < count && bytes_before - bytes_ < kReadBytes; };
  while (!empty() && wants_more()) {
    const auto [arrival, source] = *heads_.begin();
    const Origin& origin = source->origin;
    if (terms_.redelivers()) {
      unhandled_.try_emplace(origin, source->items.front().position);
      held_arrival_ = std::min(held_arrival_, arrival);
    }
    // The source goes on until another one has an older message.
    const uint64_t others = heads_.size() > 1 ? std::next(heads_.begin())->first : UINT64_MAX;
    while (!source->items.empty() && source->items.front().arrival < others && wants_more()) {
      Item item = take_front(*source);
      const Payload& payload = *item.payload;
      MessageView& message =
          batch.emplace_back(std::move(item.payload), payload.channel, payload.data, origin.node,
                             origin.session, payload.sequence, item.missed, item.kind);
      if (payload.extras == nullptr) continue;
      message.headers = payload.extras->headers;
      if (!payload.extras->stamp) continue;
      message.stamp = &*payload.extras->stamp;
      message.cause = message.stamp->cause;
    }
    mend_head(*source, arrival);
  }
  if (!batch.empty()) batch.front().missed += std::exchange(cut_, 0);
  if (terms_.redelivers()) {
    held_ = batch;
    attempts_ = 1;
  }
  totals_.delivered += batch.size();
  for (const MessageView& message : batch) totals_.delivered_bytes += message.data.size();
  unreported_count_ += batch.size();
  unreported_bytes_ += bytes_before - bytes_;
  if (!ASPEN_MUTANT("channel-slow-is-frozen")) unread_since_ = now;
  read_at_ = now;
  read_count_ = batch.size();
  return batch;
}

Receipt Inbox::receipt(const Origin& origin, TimeNs now) {
  const Source& source = sources_.at(origin);
  ASPEN_TEST_ASSERT(source.items.empty() == (source.bytes == 0) && heads_.empty() == (count_ == 0));
  auto free_space = [](uint64_t limit, uint64_t used) { return limit - std::min(limit, used); };
  const uint64_t credit =
      std::min(free_space(terms_.window, source.bytes), free_space(terms_.window * kCreditWindows, bytes_));
  if (credit < terms_.window || frozen(now)) short_of_credit_.insert(origin);
  const ReaderState state = state_ == ReaderState::reading && frozen(now) ? ReaderState::frozen : state_;
  Receipt made{terms_.subscription, source.position, credit, state,
               free_space(terms_.messages_max, source.items.size())};
  if (const auto first = unhandled_.find(origin); first != unhandled_.end()) {
    made.handled = first->second - 1;
  } else if (terms_.redelivers()) {
    made.handled = source.items.empty() ? source.position : source.items.front().position - 1;
  }
  if (const auto aside = postponed_positions_.find(origin); aside != postponed_positions_.end())
    made.handled = std::min(made.handled, *aside->second.begin() - 1);
  if (!source.copies.empty()) made.handled = std::min(made.handled, source.copies.front().first - 1);
  return made;
}

void Inbox::retry(TimeNs now) {
  retry_at_ = now + rt::Backoff(kRetryDelayMin, kRetryDelayMax).peek(attempts_ - 1);
  for (MessageView& message : held_) {
    message.kind = MessageKind::redelivered;
    message.missed = 0;
  }
}

void Inbox::postpone() {
  if (!retry_at_) return;
  for (const MessageView& message : held_) {
    const Origin origin{message.publisher, message.session};
    postponed_positions_[origin].insert(unhandled_.at(origin));
  }
  postponed_.emplace(*retry_at_,
                     Postponed{std::exchange(held_, {}), std::exchange(unhandled_, {}), attempts_});
  retry_at_.reset();
}

void Inbox::resume() {
  if (postponed_.empty() || !held_.empty()) return;
  auto first = postponed_.extract(postponed_.begin());
  retry_at_ = first.key();
  held_ = std::move(first.mapped().batch);
  unhandled_ = std::move(first.mapped().unhandled);
  attempts_ = first.mapped().attempts;
  for (const auto& [origin, position] : unhandled_) {
    std::multiset<uint64_t>& positions = postponed_positions_[origin];
    positions.erase(position);
    if (positions.empty()) postponed_positions_.erase(origin);
  }
}

void Inbox::give_up() {
  retry_at_.reset();
  for (const auto& [origin, position] : unhandled_) {
    if (knows(origin)) sources_.at(origin).given_up = position;
  }
}

std::vector<Origin> Inbox::acknowledge() {
  if (retry_at_) return {};
  held_.clear();
  std::vector<Origin> origins;
  for (const auto& [origin, position] : std::exchange(unhandled_, {})) origins.push_back(origin);
  if (postponed_.empty()) held_arrival_ = UINT64_MAX;
  std::erase_if(with_copies_, [&](const Origin& origin) {
    if (!knows(origin)) return true;
    auto& copies = sources_.at(origin).copies;
    while (!copies.empty() && copies.front().second < first_open_arrival()) copies.pop_front();
    origins.push_back(origin);
    return copies.empty();
  });
  return origins;
}

std::vector<Origin> Inbox::close() {
  if (!disconnected()) state_ = ReaderState::closed;
  std::vector<Origin> origins;
  origins.reserve(sources_.size());
  for (const auto& [origin, source] : sources_) origins.push_back(origin);
  return origins;
}

size_t Inbox::unread(const std::function<bool(const Origin&)>& counts) const {
  size_t total = 0;
  for (const auto& [arrival, source] : heads_) total += counts(source->origin) ? source->items.size() : 0;
  return total;
}

size_t Inbox::unacknowledged(const std::function<bool(const Origin&)>& counts) const {
  size_t total = unread(counts);
  for (const MessageView& message : held_) total += counts({message.publisher, message.session}) ? 1 : 0;
  for (const auto& [origin, positions] : postponed_positions_) total += counts(origin) ? positions.size() : 0;
  return total;
}

size_t Inbox::copies() const {
  size_t total = 0;
  for (const auto& [origin, source] : sources_) total += source.copies.size();
  return total;
}

bool Inbox::report_is_urgent() const {
  return thawed_ || unreported_bytes_ >= terms_.window / 8 ||
         (terms_.messages_max > 0 && unreported_count_ >= terms_.messages_max / 8);
}

Statistics Inbox::statistics() const {
  Statistics now = totals_;
  now.queued = count_ + retained_.size();
  now.queued_bytes = bytes_;
  now.publishers = sources_.size();
  return now;
}

std::set<Origin> Inbox::take_short_of_credit() {
  thawed_ = false;
  unreported_bytes_ = 0;
  unreported_count_ = 0;
  return std::exchange(short_of_credit_, {});
}

void Inbox::forget(const Origin& origin) {
  const auto found = sources_.find(origin);
  if (found == sources_.end()) return;
  short_of_credit_.erase(origin);
  found->second.forgotten = true;
  if (found->second.items.empty()) sources_.erase(found);
}

}  // namespace aspen::channel
