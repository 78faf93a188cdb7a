#include "core/channel/inbox.h"

#include "core/base/mutant.h"

namespace aspen::channel {

void Inbox::receive(const Origin& origin, const Target& target, std::shared_ptr<Payload> payload,
                    TimeNs now) {
  Source& source = sources_.try_emplace(origin, origin, target.base).first->second;
  source.forgotten = false;
  if (target.position <= source.position && !ASPEN_MUTANT("channel-delivers-resent")) return;
  const uint64_t missed = target.position - std::exchange(source.position, target.position) - 1;
  if (!payload) return;

  if (empty()) unread_since_ = now;
  source.bytes += payload->cost();
  bytes_ += payload->cost();
  source.items.push_back({std::move(payload), ++arrivals_, missed});
  if (source.items.size() == 1) heads_.emplace(arrivals_, &source);

  if (target.overrun && frozen(now)) trim(source);
  const size_t bytes_max = terms_.window * (frozen(now) ? kFrozenWindowsMax : kInboxWindowsMax);
  while (bytes_ > bytes_max) {
    Source& victim = choose_victim();
    if (heads_.size() == 1 && victim.items.size() == 1) break;
    drop_oldest(victim);
  }
}

void Inbox::trim(Source& source) {
  while (source.items.size() > 1) {
    const size_t cost = source.items.front().payload->cost();
    if (source.bytes - cost < terms_.window && bytes_ - cost < terms_.window * kCreditWindows) break;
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
  const bool has_more = source.items.size() > 1;
  const uint64_t lost = pop(source).missed + (ASPEN_MUTANT("channel-drop-not-counted") ? 0 : 1);
  (has_more ? source : *heads_.begin()->second).items.front().missed += lost;
}

Inbox::Item Inbox::pop(Source& source) {
  Item item = std::move(source.items.front());
  source.items.pop_front();
  source.bytes -= item.payload->cost();
  bytes_ -= item.payload->cost();
  auto head = heads_.extract(item.arrival);
  if (!source.items.empty()) {
    head.key() = source.items.front().arrival;
    heads_.insert(std::move(head));
  } else if (source.forgotten) {
    sources_.erase(sources_.find(source.origin));
  }
  return item;
}

void Inbox::begin_read(TimeNs now) {
  if (read_count_ == 0) return;
  const auto elapsed = static_cast<size_t>(std::max<DurationNs>(now - read_at_, 1));
  const size_t fitting = read_count_ * static_cast<size_t>(kReadTime) / elapsed;
  default_count_ = std::clamp<size_t>(fitting, 1, std::min(2 * read_count_, kReadCountDefaultMax));
  read_count_ = 0;
}

std::vector<Message> Inbox::read(size_t count_max, TimeNs now) {
  thawed_ |= frozen(now);
  const size_t count = count_max == 0 ? default_count_ : std::min(count_max, kReadCountMax);
  const size_t bytes_before = bytes_;
  std::vector<Message> batch;
  while (!empty() && batch.size() < count && bytes_before - bytes_ < kReadBytes) {
    Source& source = *heads_.begin()->second;
    const Origin origin = source.origin;
    const Item item = pop(source);
    Payload own = item.payload.use_count() == 1 ? std::move(*item.payload) : *item.payload;
    batch.push_back({std::move(own.channel), std::move(own.data), origin.node, origin.session, own.sequence,
                     item.missed});
  }
  unreported_bytes_ += bytes_before - bytes_;
  if (!ASPEN_MUTANT("channel-slow-is-frozen")) unread_since_ = now;
  read_at_ = now;
  read_count_ = batch.size();
  return batch;
}

Receipt Inbox::receipt(const Origin& origin, TimeNs now) {
  const Source& source = sources_.at(origin);
  auto free_space = [](uint64_t limit, uint64_t used) { return limit - std::min(limit, used); };
  const uint64_t credit =
      std::min(free_space(terms_.window, source.bytes), free_space(terms_.window * kCreditWindows, bytes_));
  if (credit < terms_.window || frozen(now)) short_of_credit_.insert(origin);
  return {terms_.subscription, source.position, credit,
          frozen(now) ? ReaderState::frozen : ReaderState::reading};
}

std::set<Origin> Inbox::take_short_of_credit() {
  thawed_ = false;
  unreported_bytes_ = 0;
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
