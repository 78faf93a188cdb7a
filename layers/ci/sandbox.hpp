// Runs a command under bubblewrap. Every executor and Nickel go through here, so the kernel ends all their
// processes and mounts when the runner dies.
#pragma once

#include "layers/ci/folder.hpp"
#include "layers/ci/public_mounts.hpp"

namespace ci {

inline constexpr const char* kSandboxPath =
    "/usr/local/bin:/usr/bin:/bin:/usr/local/sbin:/usr/sbin:/sbin:/usr/local/go/bin";

struct Sandbox {
  // It sees the system's programs, and the folder's `work` and `tmp` as /work and /tmp.
  explicit Sandbox(const Folder& folder);

  // Shows the same once more, below `root`.
  void mount_view(const Folder& folder, const string& root);
  void mount_readable(const Headers& paths, const string& root = {});

  // The command's exit status, or nothing if `stop` ended it, with a grace period, or `keep_going`, without.
  // Throws kUnsupported if the sandbox does not start, and kLimitExceeded above `memory_bytes`.
  std::optional<int> run(const std::stop_token& stop) const;

  Strings command;
  Strings options;  // of bubblewrap
  Headers env;
  Headers files;  // read-only, by path
  bool network = false;
  bool as_nobody = false;
  uint64_t memory_bytes = 0;
  std::function<void(string_view)> output;  // standard output and error
  // Called with a process of the sandbox before the command starts. Its result is the command's $CI_LINK.
  std::function<string(pid_t)> on_start;
  std::function<bool()> keep_going;  // asked 20 times a second

 private:
  std::optional<int> run_with(PublicMounts* mounts, const std::stop_token& stop) const;

  string mounts_place_;
  Strings view_roots_;
};

// The path of a program that the sandbox can see, or an empty text.
string sandbox_program(const string& name);
// A TCP socket in the network namespace of a sandbox's process.
layers::Fd socket_inside(pid_t process);

}  // namespace ci
