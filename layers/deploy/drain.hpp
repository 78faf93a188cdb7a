// Asks a program's processes to end, from the top down. SIGTERM to all at once would kill the children that a
// server needs for its last requests. SIGTERM to the first process alone would miss a server behind a script.
//
// The processes without a parent in the program get SIGTERM. Once those have ended, the processes that they
// have left behind get it. A shell cannot act on a signal while it waits for a command, so that command gets
// SIGTERM together with the shell.
//
// Thread safety: none.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace deploy {

// Nothing if the process has ended. Process ids are reused, but not with the same start time.
struct ProcessStat {
  static std::optional<ProcessStat> parse(const std::string& stat);
  static std::optional<ProcessStat> of(pid_t id);

  pid_t parent = 0, group = 0;
  uint64_t started = 0;
  bool ignores_keyboard = false;  // SIGINT and SIGQUIT, as a shell arranges for a command with `&`
};

class Drain {
 public:
  using Clock = std::chrono::steady_clock;

  // `root` leads the program's process group, or is 0 if it has ended. `mark` is that of tag_process().
  Drain(pid_t root, std::string mark, std::chrono::nanoseconds grace);

  // Call it repeatedly. False once all processes have ended, or the grace period has. In the second case it
  // kills those that have had SIGTERM.
  bool poll();
  // How long the processes that poll() has left may take after their own SIGTERM.
  std::chrono::nanoseconds time_left() const;

 private:
  using Processes = std::map<pid_t, ProcessStat>;

  Processes find_processes() const;
  static std::vector<pid_t> without_loggers(std::vector<pid_t> ids, const Processes& all);
  static std::vector<pid_t> foreground_of(pid_t shell, const Processes& all);
  void terminate(pid_t id, const Processes& all);
  void warn_of_unsignalled() const;

  const pid_t root_;
  const std::string mark_;
  const bool is_top_down_;  // otherwise poll() leaves all processes to the caller
  const Clock::time_point kill_at_, kill_rest_at_;
  Processes signalled_;
  bool began_ = false;
};

}  // namespace deploy
