// The CPU and memory limits of the process's control groups, of version 1 or 2.
#pragma once

#include <limits>
#include <string>

namespace aspen::node {

struct ContainerLimits {
  double cpus = std::numeric_limits<double>::infinity();
  double memory_bytes = std::numeric_limits<double>::infinity();
};

// The lowest limits of the groups that `listing` names and of those above them. Blocks.
ContainerLimits read_container_limits(const std::string& listing = "/proc/self/cgroup",
                                      const std::string& mount = "/sys/fs/cgroup");

}  // namespace aspen::node
