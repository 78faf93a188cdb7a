#include "tools/support/guarded_command.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstring>

#include "tools/support/entry.h"

namespace aspen::tools {
namespace {

std::vector<char*> null_terminated(std::vector<std::string>& texts) {
  std::vector<char*> pointers(texts.size() + 1);
  std::ranges::transform(texts, pointers.begin(), [](std::string& text) { return text.data(); });
  return pointers;
}

}  // namespace

GuardedCommand::~GuardedCommand() {
  if (has_terminal_) {
    std::signal(SIGTTOU, SIG_IGN);
    tcsetpgrp(STDIN_FILENO, getpgrp());
  }
  if (watchdog_ > 0) {
    kill(watchdog_, SIGKILL);
    waitpid(watchdog_, nullptr, 0);
  }
  if (lifeline_ >= 0) ::close(lifeline_);
}

Result<> GuardedCommand::start_watchdog() {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) return fail(ASPEN_IO, "cannot make a pipe: {}", std::strerror(errno));
  lifeline_ = ends[1];
  watchdog_ = fork();
  if (watchdog_ == 0) {
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, nullptr);
    ::close(lifeline_);
    char byte = 0;
    if (::read(ends[0], &byte, 1) == 0) kill(-getpid(), SIGKILL);
    _exit(0);
  }
  ::close(ends[0]);
  if (watchdog_ < 0 || setpgid(watchdog_, watchdog_) != 0) {
    return fail(ASPEN_IO, "cannot start a process: {}", std::strerror(errno));
  }
  return {};
}

Result<> GuardedCommand::start(std::vector<std::string> words,
                               const std::map<std::string, std::string>& variables) {
  std::signal(SIGCHLD, SIG_DFL);  // if it is ignored, the exit code is lost
  TOOLS_CHECK(start_watchdog());
  has_terminal_ = tcgetpgrp(STDIN_FILENO) == getpgrp() && tcsetpgrp(STDIN_FILENO, watchdog_) == 0;
  if (has_terminal_) std::signal(SIGTSTP, SIG_IGN);  // inherited; the shell could not resume the command

  std::vector<std::string> environment;
  for (char* const* entry = environ; *entry != nullptr; ++entry) {
    if (!variables.contains(std::string(*entry, std::strcspn(*entry, "=")))) environment.emplace_back(*entry);
  }
  for (const auto& [name, value] : variables) environment.push_back(fmt::format("{}={}", name, value));

  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setflags(&attributes,
                           POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
  posix_spawnattr_setpgroup(&attributes, watchdog_);
  sigset_t signals;
  sigemptyset(&signals);
  posix_spawnattr_setsigmask(&attributes, &signals);
  sigaddset(&signals, SIGPIPE);
  posix_spawnattr_setsigdefault(&attributes, &signals);
  const int error = posix_spawnp(&command_, words.front().c_str(), nullptr, &attributes,
                                 null_terminated(words).data(), null_terminated(environment).data());
  posix_spawnattr_destroy(&attributes);
  if (error == 0) return {};
  return fail_hint(ASPEN_IO,
                   fmt::format("cannot run `{}`: {}", display(words.front(), 80), std::strerror(error)),
                   "for shell syntax, use sh -c '...'");
}

std::optional<int> GuardedCommand::poll() {
  constexpr int kSignalled = 128;
  int status = 0;
  if (waitpid(command_, &status, WNOHANG) != command_) return std::nullopt;
  return WIFEXITED(status) ? WEXITSTATUS(status) : kSignalled + WTERMSIG(status);
}

void GuardedCommand::send(int signal) const {
  kill(-watchdog_, signal);
}

}  // namespace aspen::tools
