// The options and the output of a load program of bench/measuring/harness.py.
//
// Thread safety: none.
#pragma once

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <string>
#include <string_view>
#include <thread>

#include "tools/support/histogram.h"

namespace aspen::bench {

inline void require(bool holds, std::string_view message) {
  if (holds) return;
  std::fprintf(stderr, "%.*s\n", static_cast<int>(message.size()), message.data());
  std::_Exit(1);
}

// A command followed by `--name value` pairs.
class LoadOptions {
 public:
  LoadOptions(int argc, char** argv) {
    require(argc % 2 == 0, "usage: COMMAND [--NAME VALUE]...; the scripts in bench/ run this program");
    command = argv[1];
    for (int i = 2; i < argc; i += 2) values_[argv[i]] = argv[i + 1];
  }
  bool has(const std::string& name) const { return values_.contains(name); }
  const std::string& text(const std::string& name) const {
    require(has(name), name + " is missing");
    return values_.at(name);
  }
  size_t count(const std::string& name) const { return std::stoul(text(name)); }
  double number(const std::string& name) const { return std::stod(text(name)); }

  std::string command;

 private:
  std::map<std::string, std::string> values_;
};

// Counts operations after a warm-up. When the time is over it prints the result and ends the process.
// With --endless the operations go on, and with --rate they start at even intervals.
class Meter {
 public:
  using Clock = std::chrono::steady_clock;

  explicit Meter(const LoadOptions& options)
      : seconds_(options.number("--seconds")),
        endless_(options.has("--endless")),
        interval_(options.has("--rate") ? std::nano::den / options.count("--rate") : 0) {}

  // Records an operation, and returns when the next one may start.
  Clock::time_point completed(Clock::time_point started) {
    const Clock::time_point now = Clock::now();
    if (since_ == Clock::time_point()) since_ = now;
    const double elapsed = std::chrono::duration<double>(now - since_).count();
    if (measuring_) {
      latency_.add(std::chrono::nanoseconds(now - started).count());
      if (elapsed >= seconds_) finish(elapsed);
    } else if (elapsed >= kWarmUpShare * seconds_) {
      std::puts(R"({"measuring": true})");
      std::fflush(stdout);
      measuring_ = true;
      since_ = now;
    }
    if (interval_.count() == 0) return now;
    due_ = std::max(due_ + interval_, now - std::chrono::milliseconds(10));
    std::this_thread::sleep_until(due_);
    return Clock::now();
  }

 private:
  static constexpr double kWarmUpShare = 0.2;

  void finish(double elapsed) {
    const auto us = [this](double share) { return static_cast<double>(latency_.percentile_ns(share)) / 1e3; };
    std::printf("{\"operations\": %zu, \"seconds\": %f, \"p50_us\": %f, \"p99_us\": %f}\n",
                static_cast<size_t>(latency_.count()), elapsed, us(0.5), us(0.99));
    std::fflush(stdout);
    seconds_ = INFINITY;
    if (endless_) return;
    while (std::getchar() != EOF) continue;
    std::_Exit(0);
  }

  double seconds_;
  const bool endless_;
  const std::chrono::nanoseconds interval_;
  Clock::time_point due_;
  Clock::time_point since_;
  bool measuring_ = false;
  tools::Histogram latency_;
};

// The reply of the methods `count` and `upload`: how many bytes arrived. `echo` replies with its request.
inline std::string receipt(size_t bytes) {
  return std::to_string(bytes);
}

}  // namespace aspen::bench
