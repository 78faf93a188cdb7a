// The client of bench/idle_logs: appends one record to each of many logs, which creates those that are
// missing.
//
//   many_logs append --target TICKET --logs N --clients C
//
// It prints the longest wait.
#include <atomic>
#include <future>
#include <vector>

#include "bench/cpp/operations.h"

namespace aspen::bench::ours {
namespace {

void append_to_all(const LoadOptions& options) {
  aspen_node_t* node = open_node(options);
  const std::string record(256, 'x');
  const aspen_bytes_t records{record.data(), record.size()};
  aspen_event_log_append_options_t patient;
  aspen_event_log_append_options_init(&patient, sizeof patient);
  patient.timeout_ns = 120'000'000'000;
  std::atomic<size_t> next = 0;
  const auto client = [&] {
    std::chrono::duration<double> longest{};
    for (size_t log = next++; log < options.count("--logs"); log = next++) {
      const std::string name = "idle-" + std::to_string(log);
      const auto began = Meter::Clock::now();
      aspen_op_free(await(aspen_event_log_append, node, name.c_str(), &records, size_t{1}, &patient));
      longest = std::max<decltype(longest)>(longest, Meter::Clock::now() - began);
    }
    return longest.count();
  };
  std::vector<std::future<double>> clients(options.count("--clients"));
  for (std::future<double>& one : clients) one = std::async(std::launch::async, client);
  double longest = 0;
  for (std::future<double>& one : clients) longest = std::max(longest, one.get());
  std::printf("{\"longest_s\": %f}\n", longest);
  std::fflush(stdout);
}

}  // namespace
}  // namespace aspen::bench::ours

int main(int argc, char** argv) try {
  aspen::bench::ours::append_to_all(aspen::bench::LoadOptions(argc, argv));
  std::_Exit(0);
} catch (const std::exception& error) {
  aspen::bench::require(false, error.what());
}
