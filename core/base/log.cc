#include "core/base/log.h"

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <climits>
#include <map>
#include <memory>
#include <mutex>
#include <optional>

#include "core/base/loss.h"
#include "core/base/loss_output.h"
#include "core/base/printable.h"

extern "C" [[gnu::weak, gnu::visibility("default")]] void napi_get_version();

namespace aspen {
namespace {

using LossClock = std::chrono::steady_clock;

struct LossTopic {
  LossClock::time_point period_ends;
  int written = 0;
  uint64_t left_out = 0;
};

struct Sink {
  std::mutex mutex;
  LogSink function = nullptr;
  void* context = nullptr;
  bool chosen = false;
  std::optional<bool> silent;  // until it is chosen; empty before the first node
  std::map<std::string_view, LossTopic> losses;
};

// Never destroyed: threads of a host runtime may log while the process exits.
Sink& sink() {
  static Sink& instance = *new Sink;
  return instance;
}

// The thread that held the mutex does not exist in a forked child.
[[maybe_unused]] const int kSinkUnlockedInChild = [] {
  sink();
  return pthread_atfork(nullptr, nullptr, [] { std::construct_at(&sink().mutex); });
}();

std::atomic<LogLevel> threshold{LogLevel::off};

// A pipe that polls as writable takes PIPE_BUF bytes at once, and has a reader.
bool write_to_stderr(std::string_view line) {
  pollfd target{.fd = STDERR_FILENO, .events = POLLOUT};
  if (::poll(&target, 1, 0) != 1 || target.revents != POLLOUT) return false;
  const std::string text = fmt::format("aspen: {}\n", line.substr(0, PIPE_BUF - 8));
  return ::write(STDERR_FILENO, text.data(), text.size()) > 0;
}

// A host that has closed it may have opened a file under its number, which is then close-on-exec. Node.js
// marks the real one so, but never starts without it.
const bool kHasStderr = ::fcntl(STDERR_FILENO, F_GETFD) == 0 || &napi_get_version != nullptr;

}  // namespace

void set_log_sink(LogSink function, void* context, LogLevel level) {
  std::lock_guard lock(sink().mutex);
  sink().function = function;
  sink().context = context;
  sink().chosen = true;
  sink().losses.clear();
  threshold.store(function != nullptr ? level : LogLevel::off, std::memory_order_relaxed);
}

bool log_enabled(LogLevel level) {
  return level < LogLevel::off && level >= threshold.load(std::memory_order_relaxed);
}

void log_line(LogLevel level, std::string_view line) {
  std::lock_guard lock(sink().mutex);
  if (sink().function != nullptr) sink().function(level, printable_message(line), sink().context);
}

void choose_loss_output(bool silent) {
  const std::lock_guard lock(sink().mutex);
  sink().silent = silent && sink().silent.value_or(true);
}

void report_loss_line(std::string_view topic, std::string_view line) {
  const std::lock_guard lock(sink().mutex);
  if (sink().chosen ? !log_enabled(LogLevel::error) : !kHasStderr || sink().silent.value_or(false)) return;
  LossTopic& state = sink().losses[topic];
  if (const auto now = LossClock::now(); now >= state.period_ends) {
    state.period_ends = now + std::chrono::seconds(kLossPeriodSeconds);
    state.written = 0;
  }
  const uint64_t left_out = state.left_out++;
  if (state.written == kLossLinesMax) return;
  std::string text = printable_message(line);
  if (left_out != 0) text += fmt::format(" ({} such lines were left out)", left_out);
  if (++state.written == kLossLinesMax)
    text += fmt::format(" (no more such lines for {} s)", kLossPeriodSeconds);
  if (sink().chosen)
    sink().function(log_enabled(LogLevel::warn) ? LogLevel::warn : LogLevel::error, text, sink().context);
  if (sink().chosen || write_to_stderr(text)) state.left_out = 0;
}

}  // namespace aspen
