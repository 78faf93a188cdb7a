#include "layers/ci/sandbox.hpp"

#include <fcntl.h>
#include <linux/nsfs.h>
#include <poll.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstring>
#include <future>

#include "layers/ci/system_view.hpp"

namespace ci {
namespace {

// bubblewrap ties the sandbox to its parent only at the end of its setup. So the command waits for an answer
// on descriptor 3, which proves that the runner was still there.
constexpr const char* kHandshake =
    R"(echo >&3 && read -r CI_LINK <&3 &&
{ [ -z "$CI_LINK" ] || export CI_LINK; } && exec "$@" 3>&-)";

layers::Fd memory_file(string_view content) {
  layers::Fd fd(memfd_create("sandbox", MFD_CLOEXEC));
  if (!fd || !layers::write_all(fd.get(), content) || lseek(fd.get(), 0, SEEK_SET) != 0)
    fail_with_errno("cannot prepare the sandbox");
  return fd;
}

// The options travel in a file: secrets stay out of the process list, and a step's variables, such as
// LD_PRELOAD, cannot act on bubblewrap itself.
layers::Spawn spawn_of(const Sandbox& box, const Strings& system, int handshake,
                       std::vector<layers::Fd>& files) {
  Strings words{"--unshare-all",
                "--die-with-parent",
                "--new-session",
                "--cap-drop",
                "ALL",
                "--hostname",
                "ci",
                "--proc",
                "/proc",
                "--dev",
                "/dev"};
  // Its files take memory that belongs to no process.
  if (box.memory_bytes != 0)
    words.insert(words.end(), {"--size", std::to_string(box.memory_bytes), "--tmpfs", "/dev/shm"});
  words.insert(words.end(), system.begin(), system.end());
  words.insert(words.end(), box.options.begin(), box.options.end());
  Headers contents = box.files;
  const string id =
      box.as_nobody ? "65534:65534" : std::to_string(geteuid()) + ":" + std::to_string(getegid());
  contents["/etc/passwd"] = "ci:x:" + id + "::/tmp:/bin/sh\n";
  contents["/etc/group"] = "ci:x:" + id.substr(id.find(':') + 1) + ":\n";
  contents["/etc/hosts"] = "127.0.0.1 localhost ci\n::1 localhost\n";
  if (box.network)
    words.insert(words.end(), {"--share-net", "--ro-bind-try", "/etc/resolv.conf", "/etc/resolv.conf"});
  for (const auto& [path, content] : contents) {
    words.insert(words.end(), {"--perms", "0644", "--file", std::to_string(4 + files.size()), path});
    files.push_back(memory_file(content));
  }
  for (const auto& [name, value] : box.env) words.insert(words.end(), {"--setenv", name, value});
  words.insert(words.end(), {"--remount-ro", "/", "--chdir", "/work"});
  string joined;
  for (const string& word : words) {
    if (word.find('\0') != word.npos)
      throw Error(Code::kInvalidArgument, "a variable contains a NUL character");
    joined += word + '\0';
  }
  const string program = layers::find_program("bwrap");
  layers::Spawn spawn{.arguments = {program.empty() ? "bwrap" : program, "--args",
                                    std::to_string(4 + files.size()), "/bin/sh", "-c", kHandshake, "sandbox"},
                      .clear_environment = true,
                      .input = layers::kNull,
                      .errors = layers::kSameAsOutput,
                      .extra = {handshake},
                      .own_group = true,
                      .package = "bubblewrap"};
  files.push_back(memory_file(joined));
  for (const layers::Fd& file : files) spawn.extra.push_back(file.get());
  Strings& all = spawn.arguments;
  if (box.as_nobody) all.insert(all.begin(), {"setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"});
  all.insert(all.end(), box.command.begin(), box.command.end());
  return spawn;
}

// The process that wrote to the socket; 0 if it was closed instead.
pid_t sender_on(int socket) {
  char byte = 0;
  iovec part{&byte, 1};
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(ucred))> control{};
  msghdr message{nullptr, 0, &part, 1, control.data(), control.size(), 0};
  ucred sender{};
  if (recvmsg(socket, &message, 0) == 1 && CMSG_FIRSTHDR(&message) != nullptr)
    std::memcpy(&sender, CMSG_DATA(CMSG_FIRSTHDR(&message)), sizeof sender);
  return sender.pid;
}

}  // namespace

Sandbox::Sandbox(const Folder& folder)
    : env{{"PATH", kSandboxPath}, {"HOME", "/tmp"}, {"USER", "ci"}, {"LANG", "C.UTF-8"}},
      mounts_place_(folder.path() + "/system") {
  // As root, tar would try to restore owners, and the sandbox has only one user.
  env["TAR_OPTIONS"] = "--no-same-owner";
  mount_view(folder, "");
  options.insert(options.end(), {"--ro-bind-try", "/sys/devices/system/cpu", "/sys/devices/system/cpu"});
}

void Sandbox::mount_view(const Folder& folder, const string& root) {
  view_roots_.push_back(root);
  options.insert(options.end(),
                 {"--bind", folder.path() + "/work", root + "/work", "--bind", folder.path() + "/tmp",
                  root + "/tmp", "--bind", folder.path() + "/tmp", root + "/var/tmp"});
}

void Sandbox::mount_readable(const Headers& paths, const string& root) {
  for (const auto& [inside, outside] : paths)
    options.insert(options.end(), {"--ro-bind", outside, root + inside});
}

std::optional<int> Sandbox::run(const std::stop_token& stop) const {
  if (geteuid() != 0 || as_nobody) return run_with(nullptr, stop);
  const auto run_as_root = [&] {
    PublicMounts mounts(mounts_place_);
    return run_with(&mounts, stop);
  };
  return std::async(std::launch::async, run_as_root).get();
}

std::optional<int> Sandbox::run_with(PublicMounts* mounts, const std::stop_token& stop) const {
  Strings system;
  for (const string& root : view_roots_)
    std::ranges::move(system_view(root, mounts), std::back_inserter(system));
  std::array<int, 2> ends{};
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0)
    fail_with_errno("cannot make a socket");
  layers::Fd ours(ends[0]), theirs(ends[1]);
  const int on = 1;
  setsockopt(ours.get(), SOL_SOCKET, SO_PASSCRED, &on, sizeof on);
  std::vector<layers::Fd> opened;
  layers::Process child(spawn_of(*this, system, theirs.get(), opened));
  theirs.close();

  layers::ProcessTree tree(child.pid(), {.memory_bytes = memory_bytes, .sandbox = true});
  bool started = false;
  string early;  // what bubblewrap itself says
  std::vector<char> buffer(64 << 10);
  while (child.output) {
    if (!tree.stopping() && (stop.stop_requested() || (keep_going && !keep_going()))) {
      tree.stop(started && stop.stop_requested() ? layers::ProcessTree::kSandboxGrace : 0s);
      ours.close();
    }
    tree.poll();
    std::array<pollfd, 2> ready{{{ours.get(), POLLIN, 0}, {child.output.get(), POLLIN, 0}}};
    if (poll(ready.data(), ready.size(), layers::ProcessTree::kPollMs) <= 0) continue;
    if (ready[0].revents != 0) {
      const pid_t inside = sender_on(ours.get());
      started = inside != 0 && layers::write_all(ours.get(), (on_start ? on_start(inside) : "") + "\n");
      ours.close();
    }
    if (ready[1].revents == 0) continue;
    const ssize_t count = ::read(child.output.get(), buffer.data(), buffer.size());
    if (count == 0 || (count < 0 && errno != EINTR)) child.output.close();
    const string_view bytes(buffer.data(), static_cast<size_t>(std::max<ssize_t>(count, 0)));
    started ? output(bytes) : void(early += bytes);
  }
  const int status = child.wait();
  if (tree.out_of_memory()) {
    throw Error(Code::kLimitExceeded, "it ran out of its " + std::to_string(memory_bytes >> 20U) +
                                          " MiB of memory; raise the runner's --memory");
  }
  if (tree.stopping()) return std::nullopt;
  if (started) return status;
  throw Error(Code::kUnsupported,
              "cannot start the sandbox: " + early.substr(0, early.find('\n')) +
                  "; check the runner's paths, and that its user may create user namespaces");
}

string sandbox_program(const string& name) {
  for (const char* folder : {"/usr/local/bin/", "/usr/bin/", "/bin/", "/usr/libexec/", "/usr/lib/qemu/"}) {
    if (access((folder + name).c_str(), X_OK) == 0) return folder + name;
  }
  return "";
}

// A process with threads cannot enter a user namespace. So a child does, which shares the descriptor table.
layers::Fd socket_inside(pid_t process) {
  const layers::Fd network(
      ::open(("/proc/" + std::to_string(process) + "/ns/net").c_str(), O_RDONLY | O_CLOEXEC));
  const layers::Fd owner(network ? ioctl(network.get(), NS_GET_USERNS) : -1);
  layers::Fd result(owner ? fcntl(owner.get(), F_DUPFD_CLOEXEC, 0) : -1);
  const auto child = static_cast<pid_t>(result ? syscall(SYS_clone, CLONE_FILES | SIGCHLD, 0, 0, 0, 0) : -1);
  if (child < 0) fail_with_errno("cannot reach the sandbox's network");
  if (child == 0) {
    const bool entered = setns(owner.get(), CLONE_NEWUSER) == 0 && setns(network.get(), CLONE_NEWNET) == 0;
    const int made = entered ? socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0) : -1;
    _exit(made >= 0 && dup3(made, result.get(), O_CLOEXEC) >= 0 && close(made) == 0 ? 0 : errno);
  }
  int status = 0;
  while (waitpid(child, &status, 0) < 0 && errno == EINTR) continue;
  errno = WEXITSTATUS(status);
  if (status != 0) fail_with_errno("cannot reach the sandbox's network");
  return result;
}

}  // namespace ci
