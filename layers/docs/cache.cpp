#include "layers/docs/cache.hpp"

namespace layers::docs {
namespace {

constexpr size_t kCachedDocumentsMax = 1024;
constexpr uint64_t kCachedWeightMax = 4'000'000;

}  // namespace

std::shared_ptr<Cache::Slot> Cache::find(const std::string& name) {
  const std::scoped_lock lock(mutex_);
  const auto found = std::ranges::find(slots_, name, &Slot::name);
  if (found == slots_.end()) return slots_.emplace_front(std::make_shared<Slot>(prefix_, name));
  slots_.splice(slots_.begin(), slots_, found);
  return slots_.front();
}

// A slot that is in use lives until its call ends. A second replica of its document is just another writer.
void Cache::trim() {
  std::list<std::shared_ptr<Slot>> evicted;
  const std::scoped_lock lock(mutex_);
  uint64_t weight = 0;
  auto slot = slots_.begin();
  for (size_t kept = 0; slot != slots_.end() && kept < kCachedDocumentsMax && weight <= kCachedWeightMax;
       ++kept)
    weight += (*slot++)->weight;
  evicted.splice(evicted.end(), slots_, slot, slots_.end());
}

void Cache::drop(const std::string& name) {
  const std::scoped_lock lock(mutex_);
  slots_.remove_if([&](const std::shared_ptr<Slot>& slot) { return slot->name == name; });
}

void Cache::with(const aspen::PluginCall& call, const std::string& name,
                 const std::function<void(Replica&)>& use) {
  const std::shared_ptr<Slot> slot = find(name);
  trim();
  std::unique_lock turn(slot->turn, std::defer_lock);
  while (!turn.try_lock_for(std::chrono::milliseconds(100))) {
    if (call.cancelled()) throw aspen::Error(aspen::Code::kCancelled, "the document `" + name + "` is busy");
  }
  try {
    use(slot->replica);
    slot->weight = slot->replica.weight();
  } catch (const Refusal& refusal) {
    slot->weight = slot->replica.weight();
    ++call.metric("refusals_total");
    const std::string message =
        "refused for the document `" + name + "`, which is unchanged: " + refusal.what();
    if (refusal.limit) throw aspen::Error(aspen::Code::kLimitExceeded, message);
    throw aspen::BadRequest(message, aspen::Applied::kNo);
  }
}

}  // namespace layers::docs
