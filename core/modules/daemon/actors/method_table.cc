#include "core/modules/daemon/actors/method_table.h"

#include <fmt/ranges.h>

#include <charconv>
#include <ranges>

#include "core/modules/daemon/actors/actor_row.h"

namespace aspen::daemon {
namespace {

constexpr size_t kMethodsShownMax = 12;

}  // namespace

Result<MethodTable> MethodTable::make(const ActorKindOptions& options) {
  MethodTable table;
  table.names_.insert(options.methods.begin(), options.methods.end());
  for (const std::string& name : table.names_) table.by_folded_.emplace(fold_name(name), name);
  table.timeout_ = std::min(options.method_timeout, kTimerDelayMax);
  for (const std::string& entry : options.method_timeouts) {
    const size_t mark = entry.rfind('=');
    const char* end = entry.data() + entry.size();
    DurationNs timeout = -1;
    if (mark == std::string::npos || std::from_chars(entry.data() + mark + 1, end, timeout).ptr != end ||
        timeout < 0)
      return fail(Code::INVALID_ARGUMENT, "a method's timeout is {:?}; write METHOD=NANOSECONDS", entry);
    const std::string name = entry.substr(0, mark);
    const std::string* method = table.find(name);
    if (method == nullptr)
      return fail(Code::INVALID_ARGUMENT, "a timeout is given, but the kind {}", table.explain(name));
    table.timeouts_[*method] = std::min(timeout, kTimerDelayMax);
  }
  return table;
}

const std::string* MethodTable::find(const std::string& name) const {
  if (names_.empty() || names_.contains(name)) return &name;
  const std::string folded = fold_name(name);
  if (name.starts_with('_') || by_folded_.count(folded) != 1) return nullptr;
  return &by_folded_.find(folded)->second;
}

DurationNs MethodTable::timeout(const std::string& method) const {
  const auto found = timeouts_.find(method);
  return found != timeouts_.end() ? found->second : timeout_;
}

std::string MethodTable::explain(const std::string& name) const {
  return fmt::format("has no method {:?}; it has {}{}", name,
                     fmt::join(names_ | std::views::take(kMethodsShownMax), ", "),
                     names_.size() > kMethodsShownMax ? " and more" : "");
}

}  // namespace aspen::daemon
