#include "core/modules/wasm/entries.h"

#include <cstring>
#include <utility>

#include "core/kv/limits.h"
#include "core/modules/wasm/limits.h"

namespace aspen::wasm {
namespace {

struct EntryHead {
  uint64_t number, step;
  uint32_t key_size, value_size;
};
static_assert(sizeof(EntryHead) == 24);

}  // namespace

bool add_entry(Bytes& list, const Entry& entry) {
  const EntryHead head{entry.number, std::to_underlying(entry.step), static_cast<uint32_t>(entry.key.size()),
                       static_cast<uint32_t>(entry.value.size())};
  if (!list.empty() && list.size() + sizeof head + entry.key.size() + entry.value.size() > kDataBytesMax)
    return false;
  list.append(reinterpret_cast<const char*>(&head), sizeof head).append(entry.key).append(entry.value);
  return true;
}

Result<std::vector<Entry>> read_steps(BytesView list) {
  std::vector<Entry> steps;
  while (!list.empty()) {
    if (steps.size() == limits::kTransactionOpsMax)
      return fail(Code::LIMIT_EXCEEDED, "a transaction has at most {} steps", limits::kTransactionOpsMax);
    EntryHead head = {};
    std::memcpy(&head, list.data(), std::min(list.size(), sizeof head));
    const uint64_t size = sizeof head + uint64_t{head.key_size} + head.value_size;
    if (size > list.size() || head.step == 0 || head.step > std::to_underlying(Step::erase))
      return fail(Code::INVALID_ARGUMENT, "step {} of the transaction is cut short or unknown", steps.size());
    steps.push_back({head.number, static_cast<Step>(head.step), list.substr(sizeof head, head.key_size),
                     list.substr(sizeof head + head.key_size, head.value_size)});
    list.remove_prefix(size);
  }
  return steps;
}

}  // namespace aspen::wasm
