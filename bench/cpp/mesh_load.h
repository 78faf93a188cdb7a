// What the programs of bench/vs_nats and bench/messaging/scale.py share. They print the lines of
// bench/measuring/harness.py, and run until they are killed or an operation fails.
#pragma once

#include <aspen.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <nlohmann/json.hpp>
#include <span>

#include "tools/support/histogram.h"

namespace aspen::bench {

inline constexpr int64_t kSecondNs = 1'000'000'000;

// Wall time, which the programs of every language can compare.
inline int64_t now_ns() {
  return std::chrono::nanoseconds(std::chrono::system_clock::now().time_since_epoch()).count();
}

[[noreturn]] inline void die(const char* why) {
  std::fprintf(stderr, "%s\n", why);
  std::_Exit(1);
}

inline void print_line(const nlohmann::json& line) {
  std::puts(line.dump().c_str());
  std::fflush(stdout);
}

// Waits for `op`, and exits if it failed.
inline aspen_op_t* succeeded(aspen_op_t* op) {
  aspen_op_wait(op, -1);
  if (aspen_op_status(op) != ASPEN_OK) die(aspen_op_message(op));
  return op;
}

inline aspen_node_t* connect_node() {
  aspen_node_options_t options;
  aspen_node_options_init(&options, sizeof options);
  options.mode = ASPEN_MODE_CLIENT;
  options.listen = "127.0.0.1:0";
  options.ticket = std::getenv("ASPEN_TICKET");
  aspen_op_t* op = nullptr;
  aspen_node_open(&options, nullptr, 0, &op);
  aspen_node_t* node = aspen_op_take_node(succeeded(op));
  aspen_op_free(op);
  return node;
}

// Measures for `seconds`, after a warm-up of a fifth as long that begins with the first timed operation.
class ArrivalMeter {
 public:
  explicit ArrivalMeter(double seconds) : length_ns_(static_cast<int64_t>(seconds * kSecondNs)) {}

  // One operation has arrived. `began_ns` is 0 if it is not timed.
  void count(int64_t began_ns) {
    ++operations_;
    if (began_ns == 0 || phase_ == Phase::done) return;
    const int64_t now = now_ns();
    if (since_ns_ == 0) since_ns_ = now;
    if (phase_ == Phase::warming) {
      if (now - since_ns_ < length_ns_ / 5) return;
      print_line({{"measuring", true}});
      phase_ = Phase::measuring;
      since_ns_ = now;
      operations_ = 0;
      return;
    }
    latencies_.add(now - began_ns);
    if (now - since_ns_ < length_ns_) return;
    print_line({{"operations", operations_},
                {"seconds", static_cast<double>(now - since_ns_) / kSecondNs},
                {"p50_us", static_cast<double>(latencies_.percentile_ns(0.5)) / 1e3},
                {"p99_us", static_cast<double>(latencies_.percentile_ns(0.99)) / 1e3}});
    phase_ = Phase::done;
  }

 private:
  enum class Phase : uint8_t { warming, measuring, done };

  int64_t length_ns_;
  Phase phase_ = Phase::warming;
  int64_t since_ns_ = 0;
  uint64_t operations_ = 0;
  tools::Histogram latencies_;
};

}  // namespace aspen::bench
