// Runs one command under bubblewrap.
//
// The command has its own namespaces, no capabilities, none of this process's environment, and of the file
// system only the system's programs, a private /tmp and the paths that were granted. All its processes are in
// one PID namespace, which the kernel empties when the command ends, is stopped, or this process dies.
//
// Thread safety: any thread, which must live until the call returns.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "tools/support/cgroup.h"

namespace aspen::tools {

inline constexpr size_t kSandboxOutputBytesMax = 64U << 20;

// Closes its descriptor.
class Descriptor {
 public:
  explicit Descriptor(int fd = -1) : fd_(fd) {}
  ~Descriptor() { reset(); }
  Descriptor(const Descriptor&) = delete;
  Descriptor& operator=(const Descriptor&) = delete;
  int get() const { return fd_; }
  void reset(int fd = -1);

 private:
  int fd_;
};

// A file or directory that is open already, so that no rename or symbolic link can put another in its place.
struct OpenPath {
  std::shared_ptr<Descriptor> opened;
  std::string inside;
  bool writable = false;
};

struct SandboxPermissions {
  JobLimits limits;  // the memory is also the size of /tmp
  CgroupParents cgroups;
  std::vector<std::string> readable;  // absolute paths
  std::vector<std::string> writable;
  bool network = false;
  std::vector<OpenPath> opened = {};  // each at another place; needs a bubblewrap with --bind-fd
};

struct SandboxCommand {
  std::vector<std::string> words;        // empty: `input` is a shell script
  std::vector<std::string> environment;  // NAME=VALUE
  std::string input;
  int stop_fd = -1;  // the command is stopped when it becomes readable
  std::function<void(const std::string&)> on_error_line;
  std::vector<std::string> secrets = {};  // NAME=VALUE, which no program outside the sandbox starts with
};

// Returns the command's standard output. Errors: REMOTE_ERROR with the exit code and the last line of
// standard error; LIMIT_EXCEEDED for too much output; UNSUPPORTED if there is no sandbox; IO.
Result<std::string> run_sandboxed(const SandboxPermissions& permissions, const SandboxCommand& command);

}  // namespace aspen::tools
