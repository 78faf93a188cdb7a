#include "core/node/container.h"

#include <algorithm>
#include <fstream>

namespace aspen::node {
namespace {

// 0 if the file is missing or says "max".
double number_in(const std::string& file, int place = 1) {
  std::ifstream in(file);
  double number = 0;
  while (place-- > 0) in >> number;
  return in ? number : 0;
}

void lower(double& limit, double amount, double unit = 1) {
  if (amount > 0 && unit > 0) limit = std::min(limit, amount / unit);
}

void read_group(const std::string& group, ContainerLimits& limits) {
  lower(limits.memory_bytes, number_in(group + "/memory.max"));
  lower(limits.memory_bytes, number_in(group + "/memory.limit_in_bytes"));
  lower(limits.cpus, number_in(group + "/cpu.max"), number_in(group + "/cpu.max", 2));
  lower(limits.cpus, number_in(group + "/cpu.cfs_quota_us"), number_in(group + "/cpu.cfs_period_us"));
}

}  // namespace

// A line is NUMBER:CONTROLLERS:PATH. A container often has its own group mounted as the root.
ContainerLimits read_container_limits(const std::string& listing, const std::string& mount) {
  ContainerLimits limits;
  std::ifstream in(listing);
  std::string number, controllers, path;
  while (std::getline(in, number, ':') && std::getline(in, controllers, ':') && std::getline(in, path)) {
    if (!controllers.empty() && !controllers.contains("cpu") && !controllers.contains("memory")) continue;
    const std::string root = mount + ('/' + controllers);
    for (; path.starts_with('/'); path.resize(path.rfind('/'))) read_group(root + path, limits);
    read_group(root, limits);
  }
  return limits;
}

}  // namespace aspen::node
