// Starts a child that inherits only chosen descriptors, and neither blocked nor ignored signals.
#pragma once

#include <sys/types.h>

#include <vector>

namespace aspen::tools {

struct ChildProgram {
  const char* path = nullptr;  // without a slash, it is looked up in PATH
  char* const* arguments = nullptr;
  char* const* environment = nullptr;
  std::vector<int> descriptors;  // become 0, 1, 2 and so on, in this order
  const char* directory = nullptr;
  bool own_group = false;
};

// Returns 0, or an error number as posix_spawn does.
int spawn_child(const ChildProgram& program, pid_t& child);

}  // namespace aspen::tools
