#include "tools/support/sandbox.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstring>

#include "tools/support/job_options.h"

namespace aspen::tools {
namespace {

constexpr int kHandshakeFd = 3;
constexpr size_t kErrorLineBytesMax = 1024;

// bubblewrap ties the sandbox to its parent only at the end of its setup. So the command waits for an answer
// from this process, which proves that it was still there.
constexpr const char* kPrelude = R"(ulimit -v "$1" && echo >&3 && read -r _ <&3 && shift && exec "$@" 3>&-)";

std::vector<std::string> sandbox_words(const SandboxPermissions& permissions, const SandboxCommand& command) {
  const std::string memory = std::to_string(permissions.memory_bytes);
  std::vector<std::string> words{"bwrap",         "--unshare-all", "--die-with-parent",
                                 "--new-session", "--cap-drop",    "ALL"};
  const auto add = [&words](std::initializer_list<std::string> more) { words.insert(words.end(), more); };
  for (const char* path :
       {"/usr", "/bin", "/sbin", "/lib", "/lib64", "/etc/alternatives", "/etc/ld.so.cache"})
    add({"--ro-bind-try", path, path});
  if (permissions.network) {
    add({"--share-net"});
    for (const char* path : {"/etc/resolv.conf", "/etc/hosts", "/etc/nsswitch.conf", "/etc/ssl/certs"})
      add({"--ro-bind-try", path, path});
  }
  add({"--proc", "/proc", "--dev", "/dev", "--size", memory, "--tmpfs", "/tmp", "--symlink", "/tmp",
       "/var/tmp"});
  add({"--size", memory, "--tmpfs", "/dev/shm"});
  // A path comes before those inside it, which it would hide. Of two equal ones, the writable one counts.
  std::map<std::string, const char*> granted;
  for (const std::string& path : permissions.readable) granted[path] = "--ro-bind";
  for (const std::string& path : permissions.writable) granted[path] = "--bind";
  for (const auto& [path, how] : granted) add({how, path, path});
  if (command.words.empty()) add({"--ro-bind-data", "0", "/job.sh"});
  add({"--remount-ro", "/dev", "--remount-ro", "/", "--chdir", "/tmp", "--", "/bin/sh", "-c", kPrelude,
       "sandbox", std::to_string(permissions.memory_bytes >> 10U)});
  if (command.words.empty()) add({"/bin/sh", "-c", "exec /bin/sh /job.sh </dev/null"});
  words.insert(words.end(), command.words.begin(), command.words.end());
  return words;
}

// The command's standard input, output and error, and the handshake.
struct SandboxStreams {
  Descriptor theirs[4];
  Descriptor ours[4];

  Result<> open(const std::string& input) {
    theirs[0].reset(memfd_create("job", MFD_CLOEXEC));
    bool made = pwrite(theirs[0].get(), input.data(), input.size(), 0) == static_cast<ssize_t>(input.size());
    for (int fd = 1; made && fd <= kHandshakeFd; ++fd) {
      int ends[2] = {-1, -1};
      made = (fd == kHandshakeFd ? socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends)
                                 : pipe2(ends, O_CLOEXEC)) == 0;
      ours[fd].reset(ends[0]);
      theirs[fd].reset(ends[1]);
    }
    if (!made) return fail(ASPEN_IO, "cannot prepare the sandbox: {}", std::strerror(errno));
    return {};
  }
};

Result<pid_t> spawn_sandbox(const std::vector<std::string>& words,
                            const std::vector<std::string>& environment, SandboxStreams& streams) {
  posix_spawn_file_actions_t files;
  posix_spawn_file_actions_init(&files);
  for (int fd = 0; fd <= kHandshakeFd; ++fd)
    posix_spawn_file_actions_adddup2(&files, streams.theirs[fd].get(), fd);
  posix_spawn_file_actions_addclosefrom_np(&files, kHandshakeFd + 1);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  // Its own group keeps a terminal's Ctrl-C from it, so the worker can let it finish.
  posix_spawnattr_setflags(&attributes,
                           POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
  sigset_t signals;
  sigemptyset(&signals);
  posix_spawnattr_setsigmask(&attributes, &signals);
  sigfillset(&signals);
  posix_spawnattr_setsigdefault(&attributes, &signals);
  std::vector<const char*> arguments = c_strings(words), variables = c_strings(environment);
  arguments.push_back(nullptr);
  variables.push_back(nullptr);
  pid_t child = -1;
  const int error = posix_spawnp(&child, arguments[0], &files, &attributes,
                                 const_cast<char**>(arguments.data()), const_cast<char**>(variables.data()));
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&files);
  for (Descriptor& end : streams.theirs) end.reset();
  if (error == 0) return child;
  return fail_hint(error == ENOENT ? ASPEN_UNSUPPORTED : ASPEN_IO,
                   fmt::format("cannot run bwrap: {}", std::strerror(error)),
                   "install the package bubblewrap");
}

// Follows a sandbox until no process has its output open, which bubblewrap itself has until the end.
class SandboxWatch {
 public:
  SandboxWatch(pid_t child, const SandboxCommand& command, SandboxStreams& streams)
      : child_(child), command_(command), streams_(streams) {}

  Result<std::string> run() {
    Descriptor(&ours)[4] = streams_.ours;
    while (ours[1].get() >= 0 || ours[2].get() >= 0) {
      // Killing bubblewrap during its setup could leave the sandbox behind.
      pollfd ready[] = {{started_ && !killed_ ? command_.stop_fd : -1, POLLIN, 0},
                        {ours[1].get(), POLLIN, 0},
                        {ours[2].get(), POLLIN, 0},
                        {ours[3].get(), POLLIN, 0}};
      if (poll(ready, std::size(ready), -1) < 0) continue;
      if (ready[0].revents != 0) stop();
      for (int fd = 1; fd <= kHandshakeFd; ++fd) {
        if (ready[fd].revents != 0) read_from(fd);
      }
    }
    end_line();
    int status = 0;
    while (waitpid(child_, &status, 0) < 0 && errno == EINTR) continue;
    if (!started_) {
      return fail_hint(ASPEN_UNSUPPORTED, "cannot start the sandbox: " + last_line_,
                       "check --memory and the paths, and that this user may create user namespaces");
    }
    if (output_.size() > kSandboxOutputBytesMax)
      return fail(ASPEN_LIMIT_EXCEEDED, "the command wrote more than {} MiB", kSandboxOutputBytesMax >> 20U);
    if (status == 0) return std::move(output_);
    return fail(ASPEN_REMOTE_ERROR, "exit code {}{}{}",
                WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status),
                last_line_.empty() ? "" : ": ", last_line_);
  }

 private:
  void stop() {
    if (!std::exchange(killed_, true)) kill(child_, SIGKILL);
  }

  void read_from(int fd) {
    char buffer[64U << 10];
    const ssize_t size = read(streams_.ours[fd].get(), buffer, sizeof buffer);
    if (size < 0 && errno == EINTR) return;
    if (size > 0 && fd == kHandshakeFd) started_ = send(streams_.ours[fd].get(), "\n", 1, MSG_NOSIGNAL) == 1;
    if (size <= 0 || fd == kHandshakeFd) return streams_.ours[fd].reset();
    const std::string_view bytes(buffer, static_cast<size_t>(size));
    if (fd == STDOUT_FILENO) return output_.size() > kSandboxOutputBytesMax ? stop() : void(output_ += bytes);
    for (const char byte : bytes) {
      const bool begins_character = (static_cast<uint8_t>(byte) & 0xc0U) != 0x80;
      if (byte == '\n' || line_.size() + (begins_character ? 4 : 1) > kErrorLineBytesMax) end_line();
      if (byte != '\n') line_ += byte == '\0' ? ' ' : byte;
    }
  }

  void end_line() {
    if (line_.empty()) return;
    last_line_ = std::exchange(line_, {});
    if (command_.on_error_line) command_.on_error_line(last_line_);
  }

  const pid_t child_;
  const SandboxCommand& command_;
  SandboxStreams& streams_;
  std::string output_;
  std::string line_;
  std::string last_line_;
  bool started_ = false;
  bool killed_ = false;
};

}  // namespace

void Descriptor::reset(int fd) {
  if (const int old = std::exchange(fd_, fd); old >= 0) ::close(old);
}

Result<std::string> run_sandboxed(const SandboxPermissions& permissions, const SandboxCommand& command) {
  SandboxStreams streams;
  TOOLS_CHECK(streams.open(command.input));
  TOOLS_TRY(const pid_t child,
            spawn_sandbox(sandbox_words(permissions, command), command.environment, streams));
  return SandboxWatch(child, command, streams).run();
}

}  // namespace aspen::tools
