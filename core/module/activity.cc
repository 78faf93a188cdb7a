#include "core/module/activity.h"

#include <atomic>

namespace aspen::module {

// Multiples of the golden ratio stay as far apart as is possible.
HandlerNumbers::HandlerNumbers() {
  static std::atomic<uint64_t> made = 0;
  base_ = ++made * 0x9e3779b97f4a7c15;
}

void AbandonedHandlers::add(uint64_t request, Activity handler) {
  handler.abandoned = true;
  handler.deadline = kNever;
  if (handlers_.size() < kAbandonedHandlersMax) handlers_.emplace(request, std::move(handler));
}

void AbandonedHandlers::list(Activities& into) const {
  for (const auto& [request, handler] : handlers_) into.push_back(handler);
}

}  // namespace aspen::module
