// The default back end: events stay in the node's memory until retention removes them or the node closes.
#include <deque>

#include "core/modules/bus/backend.h"
#include "core/modules/bus/limits.h"

namespace aspen::bus {

struct MemoryBus {
  struct Shard {
    std::deque<Stored> events;
    uint64_t end = 0;
    uint64_t bytes = 0;
    std::map<std::string, std::pair<uint64_t, uint64_t>> producers;  // highest sequence, `end` at last use
  };
  uint64_t id = 0;
  uint64_t events_max = UINT64_MAX;
  std::vector<Shard> shards;
};

namespace {

class MemoryBackend final : public Backend {
 public:
  explicit MemoryBackend(MemoryBuses& buses) : buses_(buses) {}

  rt::Task<Result<Layout>> open(rt::Cx& cx, Settings settings) override {
    if (!buses_.contains(settings.name)) {
      if (buses_.size() >= kBusesMax)
        co_return fail(Code::LIMIT_EXCEEDED, "this node has {} memory buses; reuse a name", kBusesMax);
      auto& made = buses_[settings.name] = std::make_shared<MemoryBus>();
      made->id = cx.env().random_u64() >> 29 | 1;
      made->shards.resize(settings.shards);
    }
    bus_ = buses_[settings.name];
    if (settings.events_max != 0) bus_->events_max = settings.events_max;
    nonce_ = std::move(settings.nonce);
    co_return Layout{.shards = static_cast<uint32_t>(bus_->shards.size())};
  }

  rt::Task<Result<uint64_t>> append(rt::Cx& cx, uint32_t index, Batch batch) override {
    MemoryBus::Shard& shard = bus_->shards[index];
    const uint64_t start = shard.end;
    const auto now_ms = static_cast<uint64_t>(cx.env().wall_now() / kMillisecond);
    auto& [highest, used] = shard.producers[nonce_];
    for (const Outgoing& event : *batch) {
      if (event.sequence <= highest) continue;
      highest = event.sequence;
      shard.events.push_back({shard.end++, now_ms, event.data});
      shard.bytes += event.data.size() + kEventOverheadBytes;
    }
    used = shard.end;
    if (shard.producers.size() > kProducersMax)
      shard.producers.erase(
          std::ranges::min_element(shard.producers, {}, [](auto& p) { return p.second.second; }));
    while (shard.events.size() > bus_->events_max || shard.bytes > kMemoryBytesMax / bus_->shards.size()) {
      shard.bytes -= shard.events.front().data.size() + kEventOverheadBytes;
      shard.events.pop_front();
    }
    co_return shard.end - start;
  }

  rt::Task<Result<Page>> read(rt::Cx& /*cx*/, uint32_t index, uint64_t offset, size_t count) override {
    const MemoryBus::Shard& shard = bus_->shards[index];
    const uint64_t first = shard.end - shard.events.size();
    Page page{bus_->id, std::max(offset, first), shard.end};
    size_t bytes = 0;
    for (uint64_t at = page.start; at < shard.end && page.events.size() < count && bytes < kPageBytes; ++at)
      bytes += page.events.emplace_back(shard.events[at - first]).data.size();
    co_return page;
  }

 private:
  MemoryBuses& buses_;
  std::shared_ptr<MemoryBus> bus_;
  std::string nonce_;
};

}  // namespace

std::unique_ptr<Backend> make_memory_backend(MemoryBuses& buses) {
  return std::make_unique<MemoryBackend>(buses);
}

}  // namespace aspen::bus
