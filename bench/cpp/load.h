// The options and the output of a load program of bench/measuring/harness.py.
//
// Thread safety: none.
#pragma once

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <string>
#include <string_view>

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
class Meter {
 public:
  using Clock = std::chrono::steady_clock;

  explicit Meter(const LoadOptions& options) : seconds_(options.number("--seconds")) {}

  // Records an operation, and returns the current time.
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
    return now;
  }

 private:
  static constexpr double kWarmUpShare = 0.2;

  [[noreturn]] void finish(double elapsed) const {
    const auto us = [this](double share) { return static_cast<double>(latency_.percentile_ns(share)) / 1e3; };
    std::printf("{\"operations\": %zu, \"seconds\": %f, \"p50_us\": %f, \"p99_us\": %f}\n",
                static_cast<size_t>(latency_.count()), elapsed, us(0.5), us(0.99));
    std::fflush(stdout);
    while (std::getchar() != EOF) continue;
    std::_Exit(0);
  }

  const double seconds_;
  Clock::time_point since_;
  bool measuring_ = false;
  tools::Histogram latency_;
};

// The reply of the methods `count` and `upload`: how many bytes arrived. `echo` replies with its request.
inline std::string receipt(size_t bytes) {
  return std::to_string(bytes);
}

}  // namespace aspen::bench
