// The client of bench/frozen: appends to a log and puts blobs, one of each at a time, and reports the longest
// waits.
//
//   frozen_load write --target TICKET --seconds S
//
// It prints the log's leader, and begins after a line on stdin.
#include <future>
#include <thread>

#include "bench/cpp/operations.h"

namespace aspen::bench::ours {
namespace {

using Clock = Meter::Clock;

constexpr size_t kRecordBytes = 256;
constexpr Body kBlob{1u << 20, 1};
constexpr std::chrono::milliseconds kPause(10);  // so that the cores and the disk add no wait of their own
constexpr double kWarmUpSeconds = 0.3;

// In seconds. Also waits for the operation that is under way when the time is over.
double longest_wait(double seconds, auto operation) {
  double longest = 0;
  for (const auto end = Clock::now() + std::chrono::duration<double>(seconds); Clock::now() < end;) {
    const Clock::time_point began = Clock::now();
    operation();
    longest = std::max(longest, std::chrono::duration<double>(Clock::now() - began).count());
    std::this_thread::sleep_for(kPause);
  }
  return longest;
}

void write_meanwhile(const LoadOptions& options) {
  aspen_node_t* node = open_node(options);
  const std::string record(kRecordBytes, 'x');
  const aspen_bytes_t records{record.data(), record.size()};
  const auto append = [&] {
    aspen_op_free(await(aspen_event_log_append, node, "bench", &records, size_t{1}, nullptr));
  };
  size_t blobs = 0;
  const auto put = [&] { put_blob(node, kBlob, ++blobs); };
  const auto both = [&](double seconds) {
    std::future<double> puts = std::async(std::launch::async, [&] { return longest_wait(seconds, put); });
    const double appends = longest_wait(seconds, append);
    return std::pair(appends, puts.get());
  };

  append();
  const aspen_log_info_t* log = aspen_op_log_info(await(aspen_event_log_get, node, "bench", nullptr));
  require(log->nodes_count == 3, "the log does not have three replicas");
  std::printf("{\"leader\": \"%s\"}\n", log->leader);
  std::fflush(stdout);
  std::getchar();
  both(kWarmUpSeconds);
  std::puts(R"({"measuring": true})");
  std::fflush(stdout);
  const auto [appends, puts] = both(options.number("--seconds"));
  std::printf(R"({"longest append, s": %f, "longest blob put, s": %f})"
              "\n",
              appends, puts);
  std::fflush(stdout);
}

}  // namespace
}  // namespace aspen::bench::ours

int main(int argc, char** argv) try {
  aspen::bench::ours::write_meanwhile(aspen::bench::LoadOptions(argc, argv));
  std::_Exit(0);
} catch (const std::exception& error) {
  aspen::bench::require(false, error.what());
}
