// A child process, for layers that drive other programs. No shell is involved.
//
//   const layers::Finished done = layers::run({.arguments = {"git", "rev-parse", "HEAD"}, .directory =
//   clone});
//
// The child starts with default signal dispositions, no blocked signals and no inherited descriptors.
// Thread safety: a Process belongs to one thread at a time, except that signal() may be called from any.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <map>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "tools/support/process_tree.h"

namespace layers {

using aspen::tools::ProcessTree;

// Owns a file descriptor.
class Fd {
 public:
  explicit Fd(int fd = -1) : fd_(fd) {}
  Fd(Fd&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Fd& operator=(Fd other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~Fd();

  int get() const { return fd_; }
  explicit operator bool() const { return fd_ >= 0; }
  void close() { *this = Fd(); }

 private:
  int fd_;
};

// False on an error, with errno set. A closed pipe or socket raises no SIGPIPE.
bool write_all(int fd, std::string_view bytes);

// For a standard stream, instead of a descriptor.
inline constexpr int kPipe = -1;
inline constexpr int kNull = -2;
inline constexpr int kSameAsOutput = -3;

struct Spawn {
  std::vector<std::string> arguments;  // the first is looked up in this process's PATH
  std::string directory{};
  std::map<std::string, std::optional<std::string>> environment{};  // changes; nullopt removes a variable
  bool clear_environment = false;
  int input = kPipe;
  int output = kPipe;
  int errors = kPipe;
  std::vector<int> extra{};  // become descriptors 3, 4, ...
  bool own_group = false;    // signals then reach its whole process group
  std::string package{};     // named in the error if the program is missing
};

class Process {
 public:
  // Throws aspen::Error: kUnsupported if the program is missing, else kUnavailable.
  explicit Process(const Spawn& spawn);
  Process(const Process&) = delete;
  // Kills the child if it still runs.
  ~Process();

  pid_t pid() const { return pid_; }
  void signal(int number);
  // The exit status, or 128 plus the signal; nothing if it still runs after `patience`.
  std::optional<int> wait_for(std::chrono::nanoseconds patience);
  int wait();
  // The signal that has ended it, or 0.
  int fatal_signal() const { return fatal_signal_; }

  Fd input, output, errors;  // this process's ends of the pipes

 private:
  std::mutex reaping_;
  pid_t pid_ = 0;
  bool own_group_;
  std::optional<int> status_;
  int fatal_signal_ = 0;
};

struct Finished {
  int status = 0;
  std::string output;
  std::string errors;  // the last 64 KiB
};

struct RunOptions {
  std::string_view input{};
  std::chrono::nanoseconds timeout{};  // 0: none
  std::stop_token stop{};
  size_t output_bytes_max = size_t{256} << 20U;
};

// Runs a program to its end. Kills it and throws aspen::Error on kDeadlineExceeded, kCancelled and
// kLimitExceeded.
Finished run(const Spawn& spawn, const RunOptions& options = {});

// The path of a program in PATH, or an empty text.
std::string find_program(const std::string& name);

}  // namespace layers
