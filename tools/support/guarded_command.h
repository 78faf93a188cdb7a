// Runs a command that must not outlive this process, with everything that it starts.
//
// The command has a process group of its own, which gets the terminal. The group's leader is a watchdog that
// kills the group when its pipe to this process closes, so SIGKILL of this process is covered too.
//
// Thread safety: none.
#pragma once

#include <sys/types.h>

#include <map>
#include <vector>

#include "tools/support/failure.h"

namespace aspen::tools {

class GuardedCommand {
 public:
  GuardedCommand() = default;
  // Leaves running what the command put in the background.
  ~GuardedCommand();
  GuardedCommand(const GuardedCommand&) = delete;
  GuardedCommand& operator=(const GuardedCommand&) = delete;

  // Searches PATH and uses no shell. `variables` are added to the environment.
  Result<> start(std::vector<std::string> words, const std::map<std::string, std::string>& variables);
  // Once it has ended: its exit code, or 128 plus the signal.
  std::optional<int> poll();
  // To the whole group. Requires: started.
  void send(int signal) const;

 private:
  Result<> start_watchdog();

  pid_t watchdog_ = -1;
  pid_t command_ = -1;
  int lifeline_ = -1;
  bool has_terminal_ = false;
};

}  // namespace aspen::tools
