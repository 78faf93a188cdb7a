// Limits and stops a command with everything that it has started. Shell jobs, CI steps and deployed programs
// all use it, so it needs only C++20, /proc and no privileges.
//
// The tree is the root's process group, the processes that have the mark, and all their descendants. Memory
// is measured, because a limit on address space breaks programs that reserve much more than they use.
//
// Thread safety: none.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace aspen::tools {

class ProcessTree {
 public:
  static constexpr int kPollMs = 50;
  static constexpr std::chrono::seconds kSandboxGrace{10};

  struct Options {
    uint64_t memory_bytes = 0;  // of all its processes, without mapped files; 0: no limit
    bool sandbox = false;       // the root is bubblewrap, and has started its command
    std::string mark;           // NAME=VALUE in the root's environment; it finds daemons that have detached
  };

  // `root` leads a process group, or is 0 if only the mark is known. The caller reaps it.
  ProcessTree(pid_t root, Options options);

  // Sends SIGTERM to all, once. poll() kills what is left after `grace`. A later call can shorten that.
  void stop(std::chrono::nanoseconds grace);
  // Call it every kPollMs. It kills a tree that is above its limit. False once a stopped tree has ended.
  bool poll();
  bool stopping() const { return kill_at_.has_value(); }
  bool out_of_memory() const { return out_of_memory_; }

 private:
  using Clock = std::chrono::steady_clock;
  struct Process {
    pid_t parent = 0, group = 0;
    uint64_t started = 0;  // ids are reused, but not with the same start time
    std::string folder;    // in /proc, of a thread that runs
  };

  static std::optional<Process> read_process(pid_t id);
  void find_processes();
  void signal_groups(int number) const;
  uint64_t memory_bytes(bool exact) const;
  void check_memory();

  pid_t root_;
  Options options_;
  std::map<pid_t, Process> processes_;
  Clock::time_point measure_at_;
  std::optional<Clock::time_point> kill_at_;
  bool out_of_memory_ = false;
};

}  // namespace aspen::tools
