#include "core/rt/tree.h"

#include <cxxabi.h>

#include <cstdlib>

namespace aspen::rt {
namespace {

// "Notify::Wait", without namespaces and template arguments.
std::string class_of(const Waiter& waiter) {
  const std::unique_ptr<char, void (*)(void*)> full(
      abi::__cxa_demangle(typeid(waiter).name(), nullptr, nullptr, nullptr), std::free);
  std::string name;
  int depth = 0;
  for (const char letter : std::string_view(full ? full.get() : "")) {
    if (letter == '<') ++depth;
    if (depth == 0 && (!name.empty() || (letter >= 'A' && letter <= 'Z'))) name += letter;
    if (letter == '>') --depth;
  }
  return name;
}

// Only the kind: the text of a reason can quote users' data.
std::string cancellation_of(const CancelNode& node) {
  const CancelReason* reason = node.cancel_reason();
  return reason != nullptr ? fmt::format("; cancelled ({})", to_string(reason->kind)) : "";
}

}  // namespace

std::string Tree::state_of(const TaskBase& task) {
  std::string awaited = task.children_.empty() ? "its turn" : "its region";
  if (task.waiter_ != nullptr) awaited = class_of(*task.waiter_);
  return fmt::format("{}; {} resumes{}", awaited, task.resumes(), cancellation_of(task));
}

std::vector<Tree::Entry> Tree::list(Executor& executor, size_t entries_max) {
  std::vector<std::pair<Region*, size_t>> regions;  // with their parents
  const auto add_regions = [&](List<Region, RegionTag>& all, size_t parent) {
    for (Region* one = all.front(); one != nullptr; one = all.next(*one)) {
      if (parent != 0 || one->task_count() + one->child_count() + one->obligation_count() > 0)
        regions.emplace_back(one, parent);
    }
  };
  std::vector<Entry> entries;
  const auto fits = [&](const void* next) { return next != nullptr && entries.size() < entries_max; };
  add_regions(executor.roots, 0);
  for (size_t i = 0; i < regions.size() && entries.size() < entries_max; ++i) {
    Region& region = *regions[i].first;
    entries.push_back({Entry::Kind::region, regions[i].second, region.name(),
                       to_string(region.state()) + cancellation_of(region), kNever, region.deadline()});
    const size_t parent = entries.size();
    add_regions(region.children_, parent);
    for (Obligation* one = region.obligations_.front(); fits(one); one = region.obligations_.next(*one))
      entries.push_back({Entry::Kind::obligation, parent, one->name(), to_string(one->kind())});
    for (TaskBase* task = region.tasks_.front(); fits(task); task = region.tasks_.next(*task)) {
      entries.push_back(
          {Entry::Kind::task, parent, task->name(), state_of(*task), task->created_, task->deadline()});
      add_regions(task->children_, entries.size());
    }
  }
  return entries;
}

}  // namespace aspen::rt
