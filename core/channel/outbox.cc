#include "core/channel/outbox.h"

namespace aspen::channel {
namespace {

std::pair<uint64_t, uint64_t> unsent_key(const Feed& feed) {
  return {feed.queue[feed.sent].payload->sequence, feed.terms.subscription};
}

}  // namespace

void Outbox::add(const std::string& pattern, Terms terms, uint64_t sequence) {
  if (feeds_.contains(terms.subscription) || !check_pattern(pattern) || !allows(pattern)) return;
  Feed feed{.outbox = *this,
            .pattern = pattern,
            .terms = terms,
            .position = sequence,
            .acknowledged = sequence,
            .credit = terms.window};
  routes_.insert(pattern, &feeds_.emplace(terms.subscription, std::move(feed)).first->second);
}

void Outbox::remove(uint64_t subscription) {
  const auto found = feeds_.find(subscription);
  if (found == feeds_.end()) return;
  Feed& feed = found->second;
  routes_.erase(feed.pattern, &feed);
  unlist_unsent(feed);
  bytes_ -= feed.bytes;
  feeds_.erase(found);
}

void Outbox::keep_only(const std::set<uint64_t>& subscriptions) {
  for (auto it = feeds_.begin(); it != feeds_.end();) {
    const uint64_t subscription = (it++)->first;
    if (!subscriptions.contains(subscription)) remove(subscription);
  }
}

void Outbox::set_live(bool live, TimeNs now) {
  if (live == this->live()) return;
  failed_at_ = live ? kNever : now;
  if (live) note_progress(now);
}

bool Outbox::allows(std::string_view name) const {
  return module::authorize(membership_, module::Action::subscribe, name).has_value();
}

bool Outbox::blocks(Feed& feed, TimeNs now) {
  if (feed.frozen || feed.bytes < feed.credit) return false;
  feed.blocked_since = std::min(feed.blocked_since, now);
  // While messages are in transit, the delay is the network's and not the reader's.
  feed.frozen = unresponsive(now) || (feed.queue.empty() && now - feed.blocked_since >= kFreezeTime);
  return !feed.frozen;
}

void Outbox::push(Feed& feed, const Payloads& payloads, TimeNs now) {
  if (bytes_ == 0 && live()) note_progress(now);
  const bool overrun = feed.bytes >= feed.credit;
  for (const auto& payload : payloads) {
    feed.queue.push_back({payload, ++feed.position, overrun});
    feed.bytes += payload->cost();
    bytes_ += payload->cost();
  }
  list_unsent(feed);
  if (overrun) trim(feed, now);
}

void Outbox::expire(TimeNs now) {
  if (live() || now - failed_at_ < kFailedWindowTime) return;
  for (auto& [subscription, feed] : feeds_) trim(feed, now);
}

void Outbox::trim(Feed& feed, TimeNs now) {
  const size_t keep = !live() && now - failed_at_ >= kFailedWindowTime ? 0 : feed.terms.window;
  while (feed.queue.size() > 1 && feed.bytes - feed.queue.front().payload->cost() >= keep) pop(feed);
}

void Outbox::pop(Feed& feed) {
  const bool was_sent = feed.sent > 0;
  if (!was_sent) unlist_unsent(feed);
  const size_t cost = feed.queue.front().payload->cost();
  feed.bytes -= cost;
  bytes_ -= cost;
  feed.queue.pop_front();
  if (was_sent) {
    --feed.sent;
  } else {
    list_unsent(feed);
  }
}

void Outbox::list_unsent(Feed& feed) {
  if (feed.sent < feed.queue.size()) unsent_.try_emplace(unsent_key(feed), &feed);
}

void Outbox::unlist_unsent(const Feed& feed) {
  if (feed.sent < feed.queue.size()) unsent_.erase(unsent_key(feed));
}

void Outbox::attach(const crypto::Membership& membership) {
  was_attached_ = true;
  membership_ = membership;
  unsent_.clear();
  bytes_ = 0;
  for (auto& [subscription, feed] : feeds_) {
    std::erase_if(feed.queue, [this](const Feed::Entry& entry) { return !allows(entry.payload->channel); });
    feed.sent = 0;
    feed.bytes = 0;
    for (const Feed::Entry& entry : feed.queue) feed.bytes += entry.payload->cost();
    bytes_ += feed.bytes;
    list_unsent(feed);
  }
}

Bytes Outbox::take_frame() {
  Batch batch;
  size_t bytes = 0;
  for (size_t targets = 0; targets < kFrameItemsMax && has_unsent(); ++targets) {
    Feed& feed = *unsent_.begin()->second;
    const Feed::Entry& entry = feed.queue[feed.sent];
    const Payload& payload = *entry.payload;
    if (batch.messages.empty() || batch.messages.back().sequence != payload.sequence) {
      if (bytes >= kFrameBytes) break;
      bytes += payload.cost();
      batch.messages.push_back({payload.channel, payload.sequence, payload.data, {}});
    }
    batch.messages.back().targets.push_back(
        {feed.terms.subscription, entry.position, feed.acknowledged, entry.overrun});
    unsent_.erase(unsent_.begin());
    ++feed.sent;
    list_unsent(feed);
  }
  return codec::encode(batch);
}

void Outbox::acknowledge(const Ack& ack, TimeNs now) {
  note_progress(now);
  for (const Receipt& receipt : ack.receipts) {
    if (receipt.state == ReaderState::closed) remove(receipt.subscription);
    const auto found = feeds_.find(receipt.subscription);
    if (found == feeds_.end()) continue;
    Feed& feed = found->second;
    feed.acknowledged = std::clamp(receipt.position, feed.acknowledged, feed.position);
    while (!feed.queue.empty() && feed.queue.front().position <= feed.acknowledged) pop(feed);
    feed.credit = receipt.credit;
    feed.frozen = receipt.state == ReaderState::frozen;
    feed.blocked_since = kNever;
  }
}

bool Outbox::holds(uint64_t sequence) const {
  return bytes_ > 0 && std::ranges::any_of(feeds_, [sequence](const auto& one) {
           return !one.second.queue.empty() && one.second.queue.front().payload->sequence <= sequence;
         });
}

}  // namespace aspen::channel
