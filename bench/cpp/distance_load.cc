// aspen's side of bench/distance: one transfer, with small calls and puts beside it on the same node.
//
//   distance_load serve --dir DIR [--blobs 1]           a member; --blobs stores the two that blob-get reads
//   distance_load upload|blob-put --target TICKET
//   distance_load blob-get --target TICKET --warm-up-blob DIGEST --blob DIGEST
//   distance_load replicate --dir DIR                   a member that puts a blob after a line on stdin
//
// All take --listen, --warm-up-mib, --mib and --round-trip-ms. An operation is one MiB.
#include <algorithm>
#include <atomic>
#include <nlohmann/json.hpp>
#include <thread>
#include <vector>

#include "bench/cpp/operations.h"

namespace aspen::bench::ours {
namespace {

using Clock = Meter::Clock;

constexpr size_t kMib = 1u << 20;
constexpr size_t kCallPartBytes = 64u << 10;
constexpr std::string_view kSmall = "0123456789abcdef0123456789abcdef";
constexpr std::chrono::milliseconds kProbePeriod(10);

void print(const nlohmann::json& line) {
  std::puts(line.dump().c_str());
  std::fflush(stdout);
}

// Starts an operation every kProbePeriod, whether or not the earlier ones have completed, so that a stall
// counts for every operation that it delays.
class Probe {
 public:
  explicit Probe(auto start) : thread_([this, start] { run(start); }) {}

  void stop() { stopping_ = true; }
  // Waits for the operations that are under way. Requires: stop().
  double p99_ms() {
    thread_.join();
    std::ranges::sort(latencies_);
    return std::chrono::duration<double, std::milli>(latencies_[latencies_.size() * 99 / 100]).count();
  }

 private:
  void run(auto start) {
    aspen_cq_t* queue = new_queue();
    std::vector<Clock::time_point> started;
    for (Clock::time_point next = Clock::now();
         started.empty() || !stopping_ || latencies_.size() < started.size();) {
      if (Clock::now() >= next) {
        next += kProbePeriod;
        if (started.empty() || !stopping_) {
          started.push_back(Clock::now());
          start(queue, started.size() - 1);
        }
      }
      aspen_cq_wait(queue, std::max<int64_t>(std::chrono::nanoseconds(next - Clock::now()).count(), 0));
      for (aspen_event_t event; aspen_cq_poll(queue, &event, 1) == 1; aspen_op_free(checked(event.op)))
        latencies_.push_back(Clock::now() - started[event.tag]);
    }
  }

  std::atomic<bool> stopping_ = false;
  std::vector<Clock::duration> latencies_;
  std::thread thread_;
};

aspen_op_t* small_put(aspen_node_t* node, aspen_cq_t* queue, uint64_t tag) {
  return begin(queue, tag, aspen_kv_put, node, "k", size_t{1}, kSmall.data(), kSmall.size(), nullptr);
}

aspen_op_t* small_call(aspen_node_t* node, aspen_cq_t* queue, uint64_t tag) {
  return begin(queue, tag, aspen_rpc_call, node, "s0.echo", kSmall.data(), kSmall.size(), ASPEN_ENCODING_RAW,
               nullptr);
}

[[noreturn]] void serve(aspen_node_t* node, const LoadOptions& options) {
  nlohmann::json ready{{"target", aspen_op_text(await(aspen_ticket_new, node, nullptr))}};
  if (options.has("--blobs")) {
    ready["warm_up_blob"] = put_blob(node, {kMib, options.count("--warm-up-mib")}, 0);
    ready["blob"] = put_blob(node, {kMib, options.count("--mib")}, 1);
  }
  const std::array methods{"echo", "upload"};
  aspen_service_t* service =
      aspen_op_take_service(await(aspen_rpc_serve, node, "s0", methods.data(), methods.size(), nullptr));
  print(ready);
  for (;;) {
    aspen_op_t* op = await(aspen_service_next, service, nullptr);
    size_t count = 0;
    const aspen_rpc_request_t* const* requests = aspen_op_rpc_request_list(op, &count);
    for (const aspen_rpc_request_t* request : std::span(requests, count)) {
      if (request->kind == ASPEN_REQUEST_KIND_CLIENT_STREAM)
        std::thread(receive_upload, service, request->call).detach();
      if (request->kind == ASPEN_REQUEST_KIND_UNARY)
        aspen_service_reply(service, request->call, request->data, request->data_size, ASPEN_ENCODING_RAW);
    }
    aspen_op_free(op);
  }
}

void transfer(aspen_node_t* node, const LoadOptions& options, bool warm_up) {
  const size_t mib = options.count(warm_up ? "--warm-up-mib" : "--mib");
  if (options.command == "upload") {
    upload(node, {kCallPartBytes, mib * kMib / kCallPartBytes});
  } else if (options.command == "blob-get") {
    get_blob(node, {kMib, mib}, options.text(warm_up ? "--warm-up-blob" : "--blob"));
  } else {
    put_blob(node, {kMib, mib}, warm_up ? 0 : 1);
  }
}

void measure(aspen_node_t* node, const LoadOptions& options) {
  const bool calls = options.command != "replicate";
  aspen_op_free(checked(small_put(node, nullptr, 0)));
  if (calls) aspen_op_free(checked(small_call(node, nullptr, 0)));
  transfer(node, options, true);
  print({{"measuring", true}});

  std::map<std::string, Probe> probes;
  probes.try_emplace("put", [node](aspen_cq_t* queue, uint64_t tag) { small_put(node, queue, tag); });
  if (calls)
    probes.try_emplace("call", [node](aspen_cq_t* queue, uint64_t tag) { small_call(node, queue, tag); });
  const Clock::time_point began = Clock::now();
  transfer(node, options, false);
  nlohmann::json result{{"operations", options.count("--mib")},
                        {"seconds", std::chrono::duration<double>(Clock::now() - began).count()},
                        {"p50_us", 0},
                        {"p99_us", 0}};
  for (auto& [name, probe] : probes) probe.stop();
  for (auto& [name, probe] : probes)
    result["figures"][name + " p99, round trips"] = probe.p99_ms() / options.number("--round-trip-ms");
  print(result);
}

}  // namespace
}  // namespace aspen::bench::ours

int main(int argc, char** argv) try {
  namespace ours = aspen::bench::ours;
  const aspen::bench::LoadOptions options(argc, argv);
  aspen_node_t* node = ours::open_node(options);
  if (options.command == "serve") ours::serve(node, options);
  if (options.command == "replicate") {
    ours::print({{"target", aspen_op_text(ours::await(aspen_ticket_new, node, nullptr))}});
    std::getchar();
  }
  ours::measure(node, options);
  while (std::getchar() != EOF) continue;
  std::_Exit(0);
} catch (const std::exception& error) {
  aspen::bench::require(false, error.what());
}
