#include "tools/support/sandbox.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstring>
#include <deque>

#include "tools/support/job_options.h"
#include "tools/support/process_tree.h"
#include "tools/support/sandbox_system.h"
#include "tools/support/spawn.h"

namespace aspen::tools {
namespace {

constexpr int kHandshakeFd = 3;
constexpr int kSandboxFds =
    kHandshakeFd + 1 + kSystemFileCount;  // with the system files; open paths and secrets follow
constexpr size_t kErrorLineBytesMax = 1024;

// bubblewrap ties the sandbox to its parent only at the end of its setup. So the command waits for an answer
// from this process, which proves that it was still there.
constexpr const char* kPrelude = R"(echo >&3 && read -r _ <&3 && exec "$@" 3>&-)";
// Joins the cgroups before bubblewrap starts, so that they are the root of the sandbox's namespace. $0 is
// this process's PATH, because the environment is the job's.
constexpr const char* kJoinCgroups =
    R"sh(while [ "$1" != bwrap ]; do echo $$ >"$1/cgroup.procs" || exit; shift; done; shift
exec "$(PATH=$0; command -v bwrap || echo bwrap)" "$@")sh";

std::vector<std::string> sandbox_words(const SandboxPermissions& permissions, const SandboxCommand& command,
                                       const CgroupParents& groups) {
  const std::string memory = std::to_string(permissions.limits.memory_bytes);
  std::vector<std::string> words;
  const auto add = [&words](std::initializer_list<std::string> more) { words.insert(words.end(), more); };
  const char* search_path = std::getenv("PATH");
  if (!groups.empty())
    add({"/bin/sh", "-c", kJoinCgroups, search_path != nullptr ? search_path : "/usr/bin"});
  for (const CgroupParent& group : groups) add({group.path});
  add({"bwrap", "--unshare-all", "--die-with-parent", "--new-session", "--cap-drop", "ALL"});
  if (permissions.network) add({"--share-net"});
  for (int fd = kHandshakeFd; const SystemFile& file : system_files())
    add({"--perms", "0644", "--file", std::to_string(++fd), file.path});
  for (const std::string& path : system_paths(permissions.network)) add({"--ro-bind-try", path, path});
  add({"--dir", "/run"});
  // Java, Node and Go size their heaps and thread pools by these.
  for (const CgroupParent& group : groups) {
    const char* controller = group.memory ? "/memory" : group.cpu ? "/cpu" : "/pids";
    add({"--ro-bind", group.path, fmt::format("/sys/fs/cgroup{}", group.unified ? "" : controller)});
  }
  add({"--proc", "/proc", "--dev", "/dev", "--size", memory, "--tmpfs", "/tmp", "--symlink", "/tmp",
       "/var/tmp"});
  add({"--size", memory, "--tmpfs", "/dev/shm"});
  // A path comes before those inside it, which it would hide. Of two equal ones, the writable one counts.
  std::map<std::string, std::pair<const char*, std::string>> granted;
  for (const std::string& path : permissions.readable) granted[path] = {"--ro-bind", path};
  for (const std::string& path : permissions.writable) granted[path] = {"--bind", path};
  int next_fd = kSandboxFds;
  for (const OpenPath& path : permissions.opened)
    granted[path.inside] = {path.writable ? "--bind-fd" : "--ro-bind-fd", std::to_string(next_fd++)};
  for (const auto& [path, how] : granted) add({how.first, how.second, path});
  if (!command.secrets.empty()) add({"--args", std::to_string(next_fd)});
  if (command.words.empty()) add({"--ro-bind-data", "0", "/job.sh"});
  add({"--remount-ro", "/dev", "--remount-ro", "/", "--chdir", "/tmp", "--", "/bin/sh", "-c", kPrelude,
       "sandbox"});
  if (command.words.empty()) add({"/bin/sh", "-c", "exec /bin/sh /job.sh </dev/null"});
  words.insert(words.end(), command.words.begin(), command.words.end());
  return words;
}

// The command's standard input, output and error, the handshake, and the system files.
struct SandboxStreams {
  Descriptor theirs[kSandboxFds];
  Descriptor ours[4];
  std::deque<Descriptor> further;  // theirs too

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
    for (int fd = kHandshakeFd; const SystemFile& file : system_files()) {
      const Descriptor memory(memfd_create("system", MFD_CLOEXEC));
      // Above the numbers that the child's descriptors get, or one of those could replace it first.
      theirs[++fd].reset(fcntl(memory.get(), F_DUPFD_CLOEXEC, kSandboxFds));
      made = made && pwrite(theirs[fd].get(), file.content.data(), file.content.size(), 0) > 0;
    }
    if (!made) return fail(ASPEN_IO, "cannot prepare the sandbox: {}", std::strerror(errno));
    return {};
  }

  Result<> open_further(const std::vector<OpenPath>& paths, const std::vector<std::string>& secrets) {
    const int above = kSandboxFds + static_cast<int>(paths.size()) + 1;
    const auto pass = [&](const Descriptor& one) {
      return further.emplace_back(fcntl(one.get(), F_DUPFD_CLOEXEC, above)).get() >= 0;
    };
    bool made = std::ranges::all_of(paths, [&pass](const OpenPath& path) { return pass(*path.opened); });
    if (made && !secrets.empty()) {
      std::string words;
      for (std::string secret : secrets) {
        secret[secret.find('=')] = '\0';
        words.append("--setenv").append(1, '\0').append(secret).append(1, '\0');
      }
      const Descriptor memory(memfd_create("secrets", MFD_CLOEXEC));
      made = pwrite(memory.get(), words.data(), words.size(), 0) == std::ssize(words) && pass(memory);
    }
    if (!made) return fail(ASPEN_IO, "cannot prepare the sandbox: {}", std::strerror(errno));
    return {};
  }
};

Result<pid_t> spawn_sandbox(const std::vector<std::string>& words,
                            const std::vector<std::string>& environment, SandboxStreams& streams) {
  std::vector<const char*> arguments = c_strings(words), variables = c_strings(environment);
  arguments.push_back(nullptr);
  variables.push_back(nullptr);
  // Its own group keeps a terminal's Ctrl-C from it, so the worker can let it finish.
  ChildProgram program{.path = arguments[0],
                       .arguments = const_cast<char**>(arguments.data()),
                       .environment = const_cast<char**>(variables.data()),
                       .own_group = true};
  for (const Descriptor& end : streams.theirs) program.descriptors.push_back(end.get());
  for (const Descriptor& end : streams.further) program.descriptors.push_back(end.get());
  pid_t child = -1;
  const int error = spawn_child(program, child);
  for (Descriptor& end : streams.theirs) end.reset();
  if (error == 0) return child;
  return fail_hint(error == ENOENT ? ASPEN_UNSUPPORTED : ASPEN_IO,
                   fmt::format("cannot run bwrap: {}", std::strerror(error)),
                   "install the package bubblewrap");
}

// Follows a sandbox until no process has its output open, which bubblewrap itself has until the end.
class SandboxWatch {
 public:
  SandboxWatch(pid_t child, ProcessTree& tree, const SandboxCommand& command, SandboxStreams& streams)
      : child_(child), tree_(tree), command_(command), streams_(streams) {}

  Result<std::string> run() {
    Descriptor(&ours)[4] = streams_.ours;
    while (ours[1].get() >= 0 || ours[2].get() >= 0) {
      // Killing bubblewrap during its setup could leave the sandbox behind.
      pollfd ready[] = {{started_ && !tree_.stopping() ? command_.stop_fd : -1, POLLIN, 0},
                        {ours[1].get(), POLLIN, 0},
                        {ours[2].get(), POLLIN, 0},
                        {ours[3].get(), POLLIN, 0}};
      if (poll(ready, std::size(ready), ProcessTree::kPollMs) < 0) continue;
      if (ready[0].revents != 0) tree_.stop(ProcessTree::kSandboxGrace);
      if (started_) tree_.poll();
      for (int fd = 1; fd <= kHandshakeFd; ++fd) {
        if (ready[fd].revents != 0) read_from(fd);
      }
    }
    end_line();
    int status = 0;
    while (waitpid(child_, &status, 0) < 0 && errno == EINTR) continue;
    if (!started_) {
      return fail_hint(
          ASPEN_UNSUPPORTED, "cannot start the sandbox: " + last_line_,
          "check --memory, --cgroup and the paths, and that this user may create user namespaces");
    }
    if (output_.size() > kSandboxOutputBytesMax)
      return fail(ASPEN_LIMIT_EXCEEDED, "the command wrote more than {} MiB", kSandboxOutputBytesMax >> 20U);
    if (status == 0) return std::move(output_);
    const int exit_code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
    auto failed =
        fail(ASPEN_REMOTE_ERROR, "exit code {}{}{}", exit_code, last_line_.empty() ? "" : ": ", last_line_);
    failed.error().command_exit = exit_code;
    return failed;
  }

 private:
  void read_from(int fd) {
    char buffer[64U << 10];
    const ssize_t size = read(streams_.ours[fd].get(), buffer, sizeof buffer);
    if (size < 0 && errno == EINTR) return;
    if (size > 0 && fd == kHandshakeFd) started_ = send(streams_.ours[fd].get(), "\n", 1, MSG_NOSIGNAL) == 1;
    if (size <= 0 || fd == kHandshakeFd) return streams_.ours[fd].reset();
    const std::string_view bytes(buffer, static_cast<size_t>(size));
    if (fd == STDOUT_FILENO)
      return output_.size() > kSandboxOutputBytesMax ? tree_.stop({}) : void(output_ += bytes);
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
  ProcessTree& tree_;
  const SandboxCommand& command_;
  SandboxStreams& streams_;
  std::string output_;
  std::string line_;
  std::string last_line_;
  bool started_ = false;
};

}  // namespace

void Descriptor::reset(int fd) {
  if (const int old = std::exchange(fd_, fd); old >= 0) ::close(old);
}

Result<std::string> run_sandboxed(const SandboxPermissions& permissions, const SandboxCommand& command) {
  JobCgroups cgroups;
  TOOLS_CHECK(cgroups.create(permissions.cgroups, permissions.limits));
  SandboxStreams streams;
  TOOLS_CHECK(streams.open(command.input));
  TOOLS_CHECK(streams.open_further(permissions.opened, command.secrets));
  TOOLS_TRY(const pid_t child, spawn_sandbox(sandbox_words(permissions, command, cgroups.groups()),
                                             command.environment, streams));
  const JobLimits& limits = permissions.limits;
  const bool kernel_limits = has_controller(permissions.cgroups, &CgroupParent::memory);
  ProcessTree tree(child,
                   {.memory_bytes = kernel_limits ? 0 : limits.memory_bytes, .sandbox = true, .mark = ""});
  Result<std::string> output = SandboxWatch(child, tree, command, streams).run();
  if (output) return output;
  if (const std::string limit = tree.out_of_memory() ? out_of_memory_text(limits) : cgroups.exceeded(limits);
      !limit.empty())
    output.error().message = fmt::format("{}; {}", limit, output.error().message);
  return output;
}

}  // namespace aspen::tools
