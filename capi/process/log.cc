// Where the engine's log goes: to a callback, or to a pipe for runtimes that engine threads must not enter.
#include "core/base/log.h"

#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

#include <chrono>
#include <climits>
#include <mutex>

#include "capi/include/aspen.h"

namespace {

constexpr int kLogPipeBytes = 1 << 20;

struct LogTarget {
  aspen_log_fn function = nullptr;
  void* context = nullptr;
  int ends[2] = {-1, -1};  // the read end stays open here too, so that a write never raises SIGPIPE
  uint64_t dropped = 0;

  void close() {
    for (int& end : ends) {
      if (end >= 0) ::close(std::exchange(end, -1));
    }
  }
};

// Replaced only under the mutex, while the sink is off.
LogTarget log_target;
std::mutex log_target_mutex;

// A child that kept the pipe would log into its parent, and keep the reader from seeing the end.
[[maybe_unused]] const int kLogPipeClosedInChild = pthread_atfork(nullptr, nullptr, [] {
  std::construct_at(&log_target_mutex);
  log_target.close();
});

// A write of up to PIPE_BUF bytes is all or nothing.
bool pipe_log_line(aspen::LogLevel level, std::string_view message) {
  const std::chrono::nanoseconds now = std::chrono::system_clock::now().time_since_epoch();
  const std::string line =
      fmt::format("{} {} {}\n", static_cast<int>(level), now.count(), message.substr(0, PIPE_BUF - 32));
  return ::write(log_target.ends[1], line.data(), line.size()) > 0;
}

void write_log(aspen::LogLevel level, std::string_view line, void*) {
  if (log_target.function != nullptr) {
    return log_target.function(static_cast<int32_t>(level), line.data(), line.size(), log_target.context);
  }
  uint64_t& dropped = log_target.dropped;
  if (dropped > 0 && pipe_log_line(aspen::LogLevel::warn, fmt::format("{} log lines were dropped", dropped)))
    dropped = 0;
  if (dropped > 0 || !pipe_log_line(level, line)) ++dropped;
}

void set_log_target(LogTarget target, int32_t level) {
  const std::lock_guard lock(log_target_mutex);
  // Turning the sink off waits for a line that is being written.
  aspen::set_log_sink(nullptr, nullptr, aspen::LogLevel::off);
  log_target.close();
  log_target = target;
  if (level < ASPEN_LOG_DEBUG || level >= ASPEN_LOG_OFF) return log_target.close();
  aspen::set_log_sink(write_log, nullptr, static_cast<aspen::LogLevel>(level));
}

}  // namespace

void aspen_log_set(aspen_log_fn function, void* context, int32_t level) {
  set_log_target({function, context}, function != nullptr ? level : ASPEN_LOG_OFF);
}

int32_t aspen_log_pipe(int32_t level) {
  LogTarget target;
  if (::pipe2(target.ends, O_CLOEXEC) != 0) return -1;
  const int reader = ::fcntl(target.ends[0], F_DUPFD_CLOEXEC, 0);
  if (reader < 0 || ::fcntl(target.ends[1], F_SETFL, O_NONBLOCK) != 0) {
    if (reader >= 0) ::close(reader);
    target.close();
    return -1;
  }
  (void)::fcntl(reader, F_SETPIPE_SZ, kLogPipeBytes);  // the default size works too
  set_log_target(target, level);
  return reader;
}
