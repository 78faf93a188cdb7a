// The process that a launcher runs, with all that it starts. Its output is passed on.
//
// Thread safety: one owner; a thread of its own reads the output and restarts the process.
#pragma once

#include <condition_variable>
#include <thread>

#include "layers/deploy/files.hpp"

namespace deploy {

using Clock = std::chrono::steady_clock;
using Milliseconds = std::chrono::milliseconds;

void log_line(const std::string& text);
// The end of a program's output, as a part of one line: empty, or ": TEXT".
std::string last_words(std::string_view output);

class Program {
 public:
  struct Status {
    pid_t pid = 0;           // 0: it is not running
    int64_t started_ms = 0;  // of this process, in Unix time
    std::string first_line;  // that this process has printed
    uint64_t exits = 0;
    std::string last_exit;  // the status, and its last words
  };

  // The process records itself in `record` before it runs the program, for end_orphan().
  Program(layers::Spawn spawn, const fs::path& record, layers::ProcessTree::Options tree);
  Program(const Program&) = delete;
  ~Program() { stop(Milliseconds(0)); }

  Status status() const;
  // From now on it is started again whenever it exits, after 1 to 30 s.
  void keep_running();
  // Ends its processes as drain.hpp describes. Returns when they have ended.
  void stop(Milliseconds grace);

  // Stops the processes that a killed launcher left behind.
  static void end_orphan(const fs::path& record, const layers::ProcessTree::Options& options,
                         Milliseconds grace);

 private:
  void supervise();
  std::string run_once();
  // Passes on what is there, after waiting for up to `patience`. False if there was nothing.
  bool relay(layers::Process& process, Milliseconds patience);

  layers::Spawn spawn_;
  layers::ProcessTree::Options tree_;
  std::string output_, errors_;  // the start of the one and the end of the other
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  Status status_;
  bool restarts_ = false;
  std::optional<Clock::time_point> kill_at_;
  std::thread thread_;
};

}  // namespace deploy
