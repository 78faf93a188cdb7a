#include "tools/support/spawn.h"

#include <dirent.h>
#include <fcntl.h>
#include <spawn.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>

namespace aspen::tools {

#if __GLIBC_PREREQ(2, 34)

int spawn_child(const ChildProgram& program, pid_t& child) {
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  int target = 0;
  for (const int fd : program.descriptors) posix_spawn_file_actions_adddup2(&actions, fd, target++);
  posix_spawn_file_actions_addclosefrom_np(&actions, target);
  if (program.directory != nullptr) posix_spawn_file_actions_addchdir_np(&actions, program.directory);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  sigset_t signals;
  sigemptyset(&signals);
  posix_spawnattr_setsigmask(&attributes, &signals);
  sigfillset(&signals);
  posix_spawnattr_setsigdefault(&attributes, &signals);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF |
                                            (program.own_group ? POSIX_SPAWN_SETPGROUP : 0));
  const int error =
      posix_spawnp(&child, program.path, &actions, &attributes, program.arguments, program.environment);
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&actions);
  return error;
}

#else  // posix_spawn cannot close a range of descriptors. The prebuilt packages use this branch.

namespace {

bool close_descriptors_from(int first) {
  if (syscall(__NR_close_range, first, ~0U, 0) == 0) return true;
  close(first);  // so that one is free
  const int listing = ::open("/proc/self/fd", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (listing < 0) return false;
  alignas(dirent64) char entries[4096];
  ssize_t size = 0;
  while ((size = getdents64(listing, entries, sizeof entries)) > 0) {
    for (ssize_t at = 0; at < size;) {
      const auto* entry = reinterpret_cast<const dirent64*>(entries + at);
      if (const int fd = atoi(entry->d_name); fd >= first && fd != listing) close(fd);
      at += entry->d_reclen;
    }
  }
  return size == 0;
}

// Runs in the parent's memory, so it must not allocate. It returns only if it fails.
[[gnu::noinline]] void become_program(const ChildProgram& program) {
  for (int number = 1; number < NSIG; ++number) std::signal(number, SIG_DFL);
  if (program.own_group && setpgid(0, 0) != 0) return;
  int target = 0;
  for (const int fd : program.descriptors) {
    if (dup2(fd, target) < 0 || fcntl(target++, F_SETFD, 0) != 0) return;
  }
  if (!close_descriptors_from(target)) return;
  if (program.directory != nullptr && chdir(program.directory) != 0) return;
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, nullptr);
  // execvpe would pass a file of an unknown format to the shell.
  (std::strchr(program.path, '/') != nullptr ? execve : execvpe)(program.path, program.arguments,
                                                                 program.environment);
}

}  // namespace

int spawn_child(const ChildProgram& program, pid_t& child) {
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);  // no handler may run in the child
  volatile int error = 0;
  const pid_t started = vfork();
  if (started == 0) {
    become_program(program);
    error = errno;
    _exit(127);
  }
  if (started < 0) error = errno;
  if (started > 0 && error != 0) waitpid(started, nullptr, 0);
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (error == 0) child = started;
  return error;
}

#endif

}  // namespace aspen::tools
