#include "tools/support/cgroup.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <charconv>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <thread>

#include "tools/support/bytes_text.h"

namespace aspen::tools {
namespace {

constexpr std::string_view kCgroupPrefix = "aspen-job-";  // then the worker's process id and a number
constexpr uint64_t kCpuPeriodUs = 100'000;
constexpr int kCgroupRemovalAttempts = 1000;
constexpr std::chrono::milliseconds kCgroupRemovalPause{10};

std::vector<std::string> cgroup_words(const std::string& file) {
  std::ifstream in(file);
  return {std::istream_iterator<std::string>(in), {}};
}

// Whether a file of names and counts has counted `event`.
bool cgroup_counted(const std::string& file, std::string_view event) {
  const std::vector<std::string> words = cgroup_words(file);
  const auto found = std::ranges::find(words, event);
  return words.end() - found > 1 && found[1] != "0";
}

Result<> write_cgroup(const std::string& group, const char* name, const auto& value) {
  const std::string file = fmt::format("{}/{}", group, name), text = fmt::format("{}", value);
  const int fd = ::open(file.c_str(), O_WRONLY | O_CLOEXEC);
  const int error = fd >= 0 && ::write(fd, text.data(), text.size()) >= 0 ? 0 : errno;
  if (fd >= 0) ::close(fd);
  if (error == 0) return {};
  return fail(ASPEN_IO, "cannot write {} to {}: {}", text, display(file, 0), std::strerror(error));
}

// Empty unless this process is alone in a group of version 2.
std::string own_cgroup() {
  std::ifstream in("/proc/self/cgroup");
  for (std::string line; std::getline(in, line);) {
    if (!line.starts_with("0::")) continue;
    std::string path = "/sys/fs/cgroup" + line.substr(3);
    if (cgroup_words(path + "/cgroup.procs") == std::vector{std::to_string(getpid())}) return path;
  }
  return {};
}

// Version 2 gives controllers only to the children of a group without processes.
Result<> enable_controllers(CgroupParent& parent) {
  if (cgroup_words(parent.path + "/cgroup.procs") == std::vector{std::to_string(getpid())}) {
    const std::string leaf = parent.path + "/aspen-worker";
    ::mkdir(leaf.c_str(), 0755);
    TOOLS_CHECK(write_cgroup(leaf, "cgroup.procs", 0));
  }
  const std::vector<std::string> offered = cgroup_words(parent.path + "/cgroup.controllers");
  for (const auto& [name, has] :
       {std::pair("memory", &parent.memory), {"pids", &parent.pids}, {"cpu", &parent.cpu}}) {
    *has = std::ranges::count(offered, name) > 0;
    if (!*has) continue;
    TOOLS_CHECK(write_cgroup(parent.path, "cgroup.subtree_control", fmt::format("+{}", name)));
  }
  return {};
}

void remove_abandoned_cgroups(const std::string& parent) {
  std::error_code error;
  for (std::filesystem::directory_iterator at(parent, error); !error && at != end(at); at.increment(error)) {
    const std::string name = at->path().filename();
    pid_t worker = 0;
    if (name.starts_with(kCgroupPrefix))
      std::from_chars(name.data() + kCgroupPrefix.size(), name.data() + name.size(), worker);
    if (worker > 0 && kill(worker, 0) != 0 && errno == ESRCH) ::rmdir(at->path().c_str());
  }
}

Result<CgroupParent> open_cgroup(const std::string& path) {
  std::error_code error;
  CgroupParent parent{std::filesystem::absolute(path, error)};
  const auto has = [&](const char* file) { return ::access((parent.path + file).c_str(), F_OK) == 0; };
  parent.unified = has("/cgroup.controllers");
  if (parent.unified) {
    TOOLS_CHECK(enable_controllers(parent));
  } else {
    parent.memory = has("/memory.limit_in_bytes");
    parent.pids = has("/pids.max");
    parent.cpu = has("/cpu.cfs_quota_us");
  }
  if (!parent.memory && !parent.pids && !parent.cpu)
    return fail(ASPEN_IO, "{} is not a cgroup with the controller memory, pids or cpu", display(path, 0));
  remove_abandoned_cgroups(parent.path);
  return parent;
}

Result<> limit_cgroup(const CgroupParent& group, const JobLimits& limits) {
  if (group.memory) {
    TOOLS_CHECK(write_cgroup(group.path, group.unified ? "memory.max" : "memory.limit_in_bytes",
                             limits.memory_bytes));
    // A kernel that does not count swap lacks these.
    std::ignore = group.unified
                      ? write_cgroup(group.path, "memory.swap.max", 0)
                      : write_cgroup(group.path, "memory.memsw.limit_in_bytes", limits.memory_bytes);
  }
  // bubblewrap has two processes of its own.
  if (group.pids && limits.processes > 0) {
    TOOLS_CHECK(write_cgroup(group.path, "pids.max", limits.processes + 2));
  }
  if (!group.cpu || limits.cpus == 0) return {};
  // Both versions have this period by default.
  const auto quota_us = static_cast<uint64_t>(limits.cpus * kCpuPeriodUs);
  return write_cgroup(group.path, group.unified ? "cpu.max" : "cpu.cfs_quota_us", quota_us);
}

}  // namespace

std::string out_of_memory_text(const JobLimits& limits) {
  return fmt::format("the job ran out of its {} MiB of memory (see --memory)", limits.memory_bytes >> 20U);
}

Result<CgroupParents> open_cgroups(const std::vector<std::string>& paths) {
  CgroupParents parents;
  for (const std::string& path : paths) {
    Result<CgroupParent> parent = open_cgroup(path);
    if (!parent) {
      return fail_hint(ASPEN_INVALID_ARGUMENT, parent.error().message,
                       "give --cgroup a cgroup that this user may manage and that has no other processes");
    }
    parents.push_back(*std::move(parent));
  }
  if (const std::string own = paths.empty() ? own_cgroup() : ""; !own.empty()) {
    if (Result<CgroupParent> parent = open_cgroup(own)) parents.push_back(*std::move(parent));
  }
  return parents;
}

bool has_controller(const CgroupParents& parents, bool CgroupParent::* controller) {
  return std::ranges::any_of(parents, controller);
}

Result<> JobCgroups::create(const CgroupParents& parents, const JobLimits& limits) {
  static std::atomic<uint64_t> last = 0;
  for (const CgroupParent& parent : parents) {
    CgroupParent group = parent;
    for (;;) {
      group.path = fmt::format("{}/{}{}-{}", parent.path, kCgroupPrefix, getpid(), ++last);
      if (::mkdir(group.path.c_str(), 0755) == 0) break;
      if (errno != EEXIST)
        return fail(ASPEN_IO, "cannot create the cgroup {}: {}", display(group.path, 0),
                    std::strerror(errno));
    }
    groups_.push_back(group);
    TOOLS_CHECK(limit_cgroup(group, limits));
  }
  return {};
}

JobCgroups::~JobCgroups() {
  for (const CgroupParent& group : groups_) {
    for (int left = kCgroupRemovalAttempts; ::rmdir(group.path.c_str()) != 0 && errno == EBUSY && left > 0;
         --left)
      std::this_thread::sleep_for(kCgroupRemovalPause);
  }
}

std::string JobCgroups::exceeded(const JobLimits& limits) const {
  for (const CgroupParent& group : groups_) {
    if (cgroup_counted(group.path + (group.unified ? "/memory.events" : "/memory.oom_control"), "oom_kill"))
      return out_of_memory_text(limits);
    if (cgroup_counted(group.path + "/pids.events", "max"))
      return fmt::format("the job reached its limit of {} processes and threads", limits.processes);
  }
  return {};
}

}  // namespace aspen::tools
