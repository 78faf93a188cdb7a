// Finds the daemons that a ProcessTree misses: they have left their parent and their session, and have
// overwritten their environment, as setting a process title does.
//
// The program gets a number as its soft RLIMIT_LOCKS. Linux does not enforce that limit, every descendant
// inherits it, and it can still be read after the launcher was killed.
#pragma once

#include <sys/resource.h>
#include <sys/types.h>

#include <chrono>
#include <string>
#include <vector>

namespace deploy {

std::vector<pid_t> process_ids();
rlim_t tag_of(const std::string& mark);
bool has_tag(pid_t process, rlim_t tag);
// Requires: the process has not started the program yet.
void tag_process(pid_t process, const std::string& mark);
// Sends SIGTERM to the processes with that tag, and SIGKILL after `grace`. Returns when they have ended.
void end_strays(const std::string& mark, std::chrono::nanoseconds grace);

}  // namespace deploy
