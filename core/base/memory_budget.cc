#include "core/base/memory_budget.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "core/base/limit_settings.h"

namespace aspen {
namespace {

constexpr uint64_t kBudgetMibMin = 128;  // the largest command has to fit its queue

std::atomic<uint64_t> container_budget_mib = 0;

}  // namespace

size_t fit_memory(MemoryPart part, size_t usual) {
  const uint64_t mib =
      limit_setting(LimitSetting::memory_mib, container_budget_mib.load(std::memory_order_relaxed));
  return mib == 0 ? usual : std::min<uint64_t>(usual, (mib << 20U) / std::to_underlying(part));
}

void set_container_memory(uint64_t bytes) {
  container_budget_mib = bytes == 0 ? 0 : std::max(kBudgetMibMin, (bytes >> 20U) / 4 * 3);
}

}  // namespace aspen
