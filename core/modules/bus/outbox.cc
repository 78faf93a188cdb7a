#include "core/modules/bus/outbox.h"

#include "core/modules/bus/limits.h"

namespace aspen::bus {

uint64_t Outbox::make_space(uint64_t bytes) {
  const uint64_t before = events_;
  const auto age = [](const Shard& shard) {
    return shard.queued.empty() ? UINT64_MAX : shard.queued[0].sequence;
  };
  while (!fits(bytes)) {
    std::deque<Outgoing>& oldest = std::ranges::min_element(shards_, {}, age)->queued;
    if (oldest.empty()) break;
    release(oldest.front());
    oldest.pop_front();
  }
  return before - events_;
}

void Outbox::push(uint32_t shard, Outgoing event) {
  // A back end takes a lower number for a duplicate.
  ASPEN_TEST_ASSERT(shards_[shard].queued.empty() || shards_[shard].queued.back().sequence < event.sequence);
  ++events_;
  bytes_ += event.data.size() + kEventOverheadBytes;
  shards_[shard].queued.push_back(std::move(event));
}

Batch Outbox::take(uint32_t shard) {
  auto& [queued, taken] = shards_[shard];
  ASPEN_ASSERT(taken == nullptr);
  if (queued.empty()) return nullptr;
  std::vector<Outgoing> events;
  for (size_t bytes = 0; !queued.empty() && events.size() < kPageEventsMax && bytes < kPageBytes;
       queued.pop_front())
    bytes += events.emplace_back(std::move(queued.front())).data.size();
  return taken = std::make_shared<const std::vector<Outgoing>>(std::move(events));
}

void Outbox::finish(uint32_t shard) {
  const Batch batch = std::move(shards_[shard].taken);
  for (const Outgoing& event : *batch) release(event);
}

uint64_t Outbox::oldest_ticket() const {
  uint64_t oldest = UINT64_MAX;
  for (const auto& [queued, taken] : shards_) {
    if (taken != nullptr) oldest = std::min(oldest, taken->front().ticket);
    if (!queued.empty()) oldest = std::min(oldest, queued.front().ticket);
  }
  return oldest;
}

void Outbox::release(const Outgoing& event) {
  ASPEN_ASSERT(events_ > 0 && bytes_ >= event.data.size() + kEventOverheadBytes);
  --events_;
  bytes_ -= event.data.size() + kEventOverheadBytes;
}

}  // namespace aspen::bus
