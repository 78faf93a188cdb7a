#include "core/modules/daemon/feed.h"

#include "core/base/mutant.h"

namespace aspen::daemon {

size_t Feed::allowance(size_t earned) const {
  if (!restart_epoch_) return held_bytes_ < kFeedBufferBytesMax ? kFeedBacklogEvents : 0;
  const size_t share = std::min(kFeedBacklogEvents, inbox_.capacity());
  if (inbox_.backlog() < share && inbox_.backlog_bytes() < kBacklogBytesMax / 2) {
    return share - inbox_.backlog();
  }
  const bool has_space = inbox_.backlog_bytes() < kBacklogBytesMax + kFeedBufferBytesMax;
  return has_space ? std::min(earned / 2, kFeedBacklogEvents) : 0;
}

bool Feed::logged(const Input& message) const {
  const auto found = replayed_.find(message.origin);
  return found != replayed_.end() && message.sequence <= found->second;
}

void Feed::receive(Input message) {
  if (logged(message)) return;
  if (restart_epoch_) {
    const uint64_t gap_epoch = gaps_.erase(message.origin) > 0 ? UINT64_MAX : *restart_epoch_;
    return inbox_.offer_message(std::move(message), gap_epoch);
  }
  held_bytes_ += held_.emplace_back(std::move(message)).cost();
}

void Feed::replayed(const Batch& batch) {
  for (const Input& input : batch.inputs) {
    if (input.origin.subscription != 0) replayed_[input.origin] = input.sequence;
  }
  for (; !held_.empty() && logged(held_.front()); held_.pop_front()) held_bytes_ -= held_.front().cost();
}

void Feed::note_gap(uint64_t subscription) {
  for (const Origin& origin : inbox_.publishers()) {
    if (origin.subscription == subscription) gaps_.insert(origin);
  }
}

void Feed::open(uint64_t restart_epoch, const std::set<NodeId>& reached) {
  restart_epoch_ = restart_epoch;
  for (const Origin& origin : inbox_.publishers()) {
    if (!reached.contains(origin.node) && !ASPEN_MUTANT("daemon-move-hides-gap")) gaps_.insert(origin);
  }
  for (Input& message : std::exchange(held_, {})) receive(std::move(message));
}

}  // namespace aspen::daemon
