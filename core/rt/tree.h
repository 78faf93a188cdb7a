// A listing of an executor's regions, tasks and obligations, for people.
//
// Thread safety: none; the executor's thread.
#pragma once

#include "core/rt/region.h"

namespace aspen::rt {

class Tree {
 public:
  struct Entry {
    enum class Kind : uint8_t { region, task, obligation } kind;
    size_t parent;  // 1 + its index; 0 for a root
    std::string name;
    std::string state;
    TimeNs since = kNever;  // known of tasks
    TimeNs deadline = kNever;
  };

  // Breadth first, so that a limit cuts off leaves. Empty roots are left out.
  static std::vector<Entry> list(Executor& executor, size_t entries_max);

 private:
  static std::string state_of(const TaskBase& task);
};

}  // namespace aspen::rt
