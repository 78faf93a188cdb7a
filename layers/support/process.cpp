#include "layers/support/process.hpp"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <aspen/error.hpp>
#include <system_error>

#include "tools/support/spawn.h"

namespace layers {
namespace {

using Clock = std::chrono::steady_clock;
using namespace std::chrono_literals;

constexpr size_t kErrorBytesMax = 64 << 10;

[[noreturn]] void cannot_start(const std::string& program, int number) {
  throw aspen::Error(aspen::Code::kUnavailable,
                     "cannot start " + program + ": " + std::generic_category().message(number));
}

std::vector<std::string> environment_of(const Spawn& spawn) {
  std::vector<std::string> all;
  for (char** entry = environ; !spawn.clear_environment && *entry != nullptr; ++entry) {
    const std::string_view text = *entry;
    if (!spawn.environment.contains(std::string(text.substr(0, text.find('='))))) all.emplace_back(text);
  }
  for (const auto& [name, value] : spawn.environment) {
    if (value) all.push_back(name + "=" + *value);
  }
  return all;
}

std::vector<char*> pointers_to(const std::vector<std::string>& texts) {
  std::vector<char*> pointers;
  for (const std::string& text : texts) pointers.push_back(const_cast<char*>(text.c_str()));
  pointers.push_back(nullptr);
  return pointers;
}

// The child's end of a standard stream. For a pipe, `ours` gets the other end.
Fd child_end(int wanted, bool child_reads, Fd& ours) {
  if (wanted == kNull) return Fd(open("/dev/null", O_RDWR | O_CLOEXEC));
  if (wanted != kPipe) return Fd(fcntl(wanted, F_DUPFD_CLOEXEC, 0));
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) return Fd();
  ours = Fd(ends[child_reads ? 1 : 0]);
  return Fd(ends[child_reads ? 0 : 1]);
}

ssize_t write_without_sigpipe(int fd, std::string_view bytes) {
  sigset_t only, before;
  sigemptyset(&only);
  sigaddset(&only, SIGPIPE);
  pthread_sigmask(SIG_BLOCK, &only, &before);
  const ssize_t written = write(fd, bytes.data(), bytes.size());
  const int error = errno;
  const timespec now{};
  if (written < static_cast<ssize_t>(bytes.size())) sigtimedwait(&only, nullptr, &now);
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  errno = error;
  return written;
}

void read_some(Fd& from, std::string& into) {
  std::array<char, 65536> buffer;
  const ssize_t count = read(from.get(), buffer.data(), buffer.size());
  if (count > 0) into.append(buffer.data(), static_cast<size_t>(count));
  if (count == 0 || (count < 0 && errno != EINTR)) from.close();
}

}  // namespace

Fd::~Fd() {
  if (fd_ >= 0) ::close(fd_);
}

bool write_all(int fd, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = write_without_sigpipe(fd, bytes);
    if (written < 0 && errno != EINTR) return false;
    if (written > 0) bytes.remove_prefix(static_cast<size_t>(written));
  }
  return true;
}

std::string find_program(const std::string& name) {
  const auto is_program = [](const std::string& path) {
    struct stat file = {};
    return stat(path.c_str(), &file) == 0 && S_ISREG(file.st_mode) && access(path.c_str(), X_OK) == 0;
  };
  if (name.find('/') != std::string::npos) return is_program(name) ? name : "";
  const char* variable = std::getenv("PATH");
  for (std::string_view rest = variable != nullptr ? variable : "/usr/bin:/bin"; !rest.empty();) {
    const std::string_view folder = rest.substr(0, rest.find(':'));
    rest.remove_prefix(std::min(rest.size(), folder.size() + 1));
    std::string path = std::string(folder) + "/" + name;
    if (folder.starts_with('/') && is_program(path)) return path;
  }
  return "";
}

Process::Process(const Spawn& spawn) : own_group_(spawn.own_group) {
  const std::string& name = spawn.arguments.at(0);
  const std::string path = name.find('/') != std::string::npos ? name : find_program(name);
  if (path.empty()) {
    throw aspen::Error(
        aspen::Code::kUnsupported,
        name + " is not in PATH; install " + (spawn.package.empty() ? "it" : "the package " + spawn.package));
  }
  for (const std::string& argument : spawn.arguments) {
    if (argument.find('\0') != std::string::npos)
      throw aspen::Error(aspen::Code::kInvalidArgument,
                         "an argument of " + name + " contains a NUL character");
  }
  std::vector<Fd> ends;
  ends.push_back(child_end(spawn.input, true, input));
  ends.push_back(child_end(spawn.output, false, output));
  ends.push_back(child_end(spawn.errors == kSameAsOutput ? ends[1].get() : spawn.errors, false, errors));
  for (const int fd : spawn.extra) ends.emplace_back(fcntl(fd, F_DUPFD_CLOEXEC, 0));
  // Above the targets, so that one dup2 cannot overwrite the source of another.
  const int count = static_cast<int>(ends.size());
  for (Fd& end : ends) {
    if (end && end.get() < count) end = Fd(fcntl(end.get(), F_DUPFD_CLOEXEC, count));
    if (!end) cannot_start(name, errno);
  }

  const std::vector<std::string> environment = environment_of(spawn);
  const std::vector<char*> argv = pointers_to(spawn.arguments), envp = pointers_to(environment);
  aspen::tools::ChildProgram program{
      .path = path.c_str(), .arguments = argv.data(), .environment = envp.data(), .own_group = own_group_};
  for (const Fd& end : ends) program.descriptors.push_back(end.get());
  if (!spawn.directory.empty()) program.directory = spawn.directory.c_str();
  const int error = aspen::tools::spawn_child(program, pid_);
  if (error != 0) cannot_start(name, error);
}

Process::~Process() {
  signal(SIGKILL);
  wait();
}

void Process::signal(int number) {
  const std::lock_guard lock(reaping_);  // the id may be reused once the child is reaped
  if (!status_) kill(own_group_ ? -pid_ : pid_, number);
}

std::optional<int> Process::wait_for(std::chrono::nanoseconds patience) {
  const Clock::time_point began = Clock::now();
  const Fd handle(status_ ? -1 : static_cast<int>(syscall(SYS_pidfd_open, pid_, 0)));
  for (;;) {
    {
      const std::lock_guard lock(reaping_);
      int status = 0;
      const pid_t found = status_ ? 0 : waitpid(pid_, &status, WNOHANG);
      if (found == pid_) status_ = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
      if (found == pid_ && WIFSIGNALED(status)) fatal_signal_ = WTERMSIG(status);
      if (found < 0 && errno == ECHILD) status_ = 255;  // the program ignores SIGCHLD, so the status is lost
    }
    const std::chrono::nanoseconds left = patience - (Clock::now() - began);
    if (status_ || left <= 0ns) return status_;
    pollfd entry{handle.get(), POLLIN, 0};
    const auto pause = std::chrono::ceil<std::chrono::milliseconds>(
        std::min<std::chrono::nanoseconds>(left, handle ? 1s : 2ms));
    poll(&entry, 1, static_cast<int>(pause.count()));
  }
}

int Process::wait() {
  return *wait_for(std::chrono::nanoseconds::max());
}

Finished run(const Spawn& spawn, const RunOptions& options) {
  Process child(spawn);
  const std::string& name = spawn.arguments[0];
  const Clock::time_point began = Clock::now();
  std::string_view unsent = options.input;
  if (child.input) fcntl(child.input.get(), F_SETFL, O_NONBLOCK);
  for (Finished done;;) {
    if (options.stop.stop_requested()) throw aspen::Error(aspen::Code::kCancelled, name + " was cancelled");
    if (options.timeout != 0ns && Clock::now() - began > options.timeout)
      throw aspen::Error(aspen::Code::kDeadlineExceeded, name + " did not end in time");
    if (done.output.size() > options.output_bytes_max) {
      throw aspen::Error(aspen::Code::kLimitExceeded,
                         name + " printed more than " + std::to_string(options.output_bytes_max) + " bytes");
    }
    if (unsent.empty()) child.input.close();
    if (!child.input && !child.output && !child.errors) {
      const std::optional<int> status = child.wait_for(50ms);
      if (!status) continue;
      done.status = *status;
      return done;
    }
    std::array<pollfd, 3> entries{
        {{child.input.get(), POLLOUT, 0}, {child.output.get(), POLLIN, 0}, {child.errors.get(), POLLIN, 0}}};
    if (poll(entries.data(), entries.size(), 50) <= 0) continue;
    if (entries[0].revents != 0) {
      const ssize_t written = write_without_sigpipe(child.input.get(), unsent);
      if (written > 0) unsent.remove_prefix(static_cast<size_t>(written));
      if (written < 0 && errno != EINTR && errno != EAGAIN) unsent = {};
    }
    if (entries[1].revents != 0) read_some(child.output, done.output);
    if (entries[2].revents != 0) read_some(child.errors, done.errors);
    if (done.errors.size() > kErrorBytesMax) done.errors.erase(0, done.errors.size() - kErrorBytesMax);
  }
}

}  // namespace layers
