// Limits a job's memory, processes and processor time with control groups, of version 2 or 1.
//
// A control group has one manager. So groups are made only under those that the user names, or under this
// process's own if it is alone there, as in a systemd unit with Delegate=yes.
//
// Thread safety: any thread.
#pragma once

#include <vector>

#include "tools/support/failure.h"

namespace aspen::tools {

// 0 is no limit.
struct JobLimits {
  uint64_t memory_bytes = uint64_t{2} << 30;
  uint64_t processes = 0;  // with threads
  double cpus = 0;
};
std::string out_of_memory_text(const JobLimits& limits);

// A group under which each job gets one of its own.
struct CgroupParent {
  std::string path;
  bool unified = false;                            // version 2
  bool memory = false, pids = false, cpu = false;  // the controllers that it has
};
using CgroupParents = std::vector<CgroupParent>;

// Without `paths` it tries this process's own group, and may return none. It removes the groups that killed
// workers have left. Errors: INVALID_ARGUMENT.
Result<CgroupParents> open_cgroups(const std::vector<std::string>& paths);
bool has_controller(const CgroupParents& parents, bool CgroupParent::* controller);

// One job's groups. Destroying it waits for their killed processes, and removes them.
class JobCgroups {
 public:
  JobCgroups() = default;
  ~JobCgroups();
  JobCgroups(const JobCgroups&) = delete;
  JobCgroups& operator=(const JobCgroups&) = delete;

  // Errors: IO.
  Result<> create(const CgroupParents& parents, const JobLimits& limits);
  const CgroupParents& groups() const { return groups_; }
  // The limit that the job has met, for its error; empty if none.
  std::string exceeded(const JobLimits& limits) const;

 private:
  CgroupParents groups_;
};

}  // namespace aspen::tools
