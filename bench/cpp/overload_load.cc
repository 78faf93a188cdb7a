// The client and the handlers of bench/overload, through aspen.h with one application thread.
//
//   overload_load serve --target TICKET --handler-us N --concurrency N --queue N
//   overload_load host --target TICKET --handler-us N
//   overload_load put|get|call|actor|job --target TICKET --bytes N --keys N --timeout S --warm-up S
//                 --seconds S (--in-flight N | --per-s N)
//
// --in-flight is a closed loop: each completion starts an operation. --per-s is an open loop: operations
// start on a schedule, whatever became of the earlier ones. Unlike other loads, these count failures and
// continue. An open loop prints a third line, with the time that the recovery took.
#include <algorithm>
#include <ctime>
#include <optional>
#include <random>
#include <thread>

#include "bench/cpp/mesh_load.h"
#include "bench/cpp/operations.h"

namespace aspen::bench::ours {
namespace {

constexpr const char* kWorkName = "work";  // of the service, the kind of actors and the kind of jobs
constexpr int64_t kSetUpTimeoutNs = 30 * kSecondNs;
constexpr std::chrono::milliseconds kScheduleTick(1);
constexpr size_t kStartsPerTickMax = 256;  // so that a generator that is behind still reads completions
constexpr int kProbesInARow = 10;
constexpr std::chrono::milliseconds kProbePause(10);
constexpr int64_t kNormalFactor = 3;
constexpr int64_t kNormalSlackNs = 10'000'000;
constexpr int64_t kRecoveryMaxNs = 10 * kSecondNs;

int64_t clock_ns(clockid_t clock = CLOCK_MONOTONIC) {
  timespec time{};
  clock_gettime(clock, &time);
  return time.tv_sec * kSecondNs + time.tv_nsec;
}

int64_t option_ns(const LoadOptions& options, const std::string& name) {
  return static_cast<int64_t>(options.number(name) * kSecondNs);
}

double in_seconds(int64_t ns) {
  return static_cast<double>(ns) / kSecondNs;
}

template <typename Options>
Options with_timeout(void (*init)(Options*, size_t), int64_t timeout_ns) {
  Options options;
  init(&options, sizeof options);
  options.timeout_ns = timeout_ns;
  return options;
}

// Handlers sleep, which leaves the cores to aspen. They ignore deadlines: skipping work is the engine's task.
[[noreturn]] void serve_calls(aspen_node_t* node, const LoadOptions& given) {
  const std::chrono::microseconds cost(given.count("--handler-us"));
  auto options = with_timeout(aspen_serve_options_init, kSetUpTimeoutNs);
  options.concurrency_max = static_cast<uint32_t>(given.count("--concurrency"));
  options.queue_max = static_cast<uint32_t>(given.count("--queue"));
  const char* method = "echo";
  aspen_service_t* service =
      aspen_op_take_service(await(aspen_rpc_serve, node, kWorkName, &method, size_t{1}, &options));
  print_line({{"ready", true}});
  for (size_t count = 0;;) {
    aspen_op_t* op = await(aspen_service_next, service, nullptr);
    const aspen_rpc_request_t* const* requests = aspen_op_rpc_request_list(op, &count);
    for (const aspen_rpc_request_t* request : std::span(requests, count)) {
      if (request->kind != ASPEN_REQUEST_KIND_UNARY) continue;
      std::this_thread::sleep_for(cost);
      aspen_service_reply(service, request->call, request->data, request->data_size, ASPEN_ENCODING_RAW);
    }
    aspen_op_free(op);
  }
}

// Each call changes the state.
[[noreturn]] void host_actor(aspen_node_t* node, const LoadOptions& given) {
  const std::chrono::microseconds cost(given.count("--handler-us"));
  auto options = with_timeout(aspen_actor_register_options_init, kSetUpTimeoutNs);
  options.batches = 1;
  aspen_actor_host_t* host = aspen_op_take_actor_host(await(aspen_actor_register, node, kWorkName, &options));
  print_line({{"ready", true}});
  for (size_t count = 0, calls = 0;;) {
    aspen_op_t* op = await(aspen_actor_host_next, host, nullptr);
    const aspen_actor_work_t* const* items = aspen_op_actor_work_list(op, &count);
    for (const aspen_actor_work_t* item : std::span(items, count)) {
      std::this_thread::sleep_for(cost);
      const std::string state = std::to_string(++calls);
      aspen_actor_host_answer(host, item->id, item->params, item->params_size, state.data(), state.size());
    }
    aspen_op_free(op);
  }
}

// Starts operations of one kind. The tag of each is the time of its start.
class Workload {
 public:
  Workload(aspen_node_t* node, const LoadOptions& options)
      : node_(node), kind_(options.command), keys_(options.count("--keys")) {
    value_.resize(options.count("--bytes"));
    std::ranges::generate(value_, std::minstd_rand());  // incompressible
    for (size_t key = 0; kind_ == "get" && key < keys_; ++key)
      aspen_op_free(checked(start_kind("put", nullptr, kSetUpTimeoutNs)));
    aspen_op_free(checked(start(nullptr, kSetUpTimeoutNs)));
  }

  aspen_op_t* start(aspen_cq_t* queue, int64_t timeout_ns) { return start_kind(kind_, queue, timeout_ns); }

  // Requires: `op` succeeded.
  bool is_whole(const aspen_op_t* op) const {
    size_t size = value_.size();
    if (kind_ == "call") size = aspen_op_rpc_body(op)->data_size;
    if (kind_ == "actor") aspen_op_reply(op, &size);
    if (aspen_entry_t entry; kind_ == "get")
      size = aspen_op_entry(op, 0, &entry) == ASPEN_OK ? entry.value_size : 0;
    return size == value_.size();
  }

 private:
  aspen_op_t* start_kind(std::string_view kind, aspen_cq_t* queue, int64_t timeout_ns) {
    const auto run = [&](auto function, auto init, auto... arguments) {
      const auto options = with_timeout(init, timeout_ns);
      return begin(queue, static_cast<uint64_t>(clock_ns()), function, node_, arguments..., &options);
    };
    const std::string key = std::to_string(started_++ % keys_);
    const char* data = value_.data();
    const size_t size = value_.size();
    if (kind == "put") return run(aspen_kv_put, aspen_call_options_init, key.data(), key.size(), data, size);
    if (kind == "get") return run(aspen_kv_get, aspen_call_options_init, key.data(), key.size());
    if (kind == "call")
      return run(aspen_rpc_call, aspen_rpc_call_options_init, "work.echo", data, size, ASPEN_ENCODING_RAW);
    if (kind == "actor")
      return run(aspen_actor_call, aspen_actor_call_options_init, kWorkName, key.c_str(), "echo", data, size);
    require(kind == "job", "unknown command");
    const aspen_bytes_t payload{data, size};
    return run(aspen_jobs_submit, aspen_jobs_submit_options_init, kWorkName, &payload, size_t{1}, uint8_t{0});
  }

  aspen_node_t* const node_;
  const std::string kind_;
  const size_t keys_;
  std::string value_;
  size_t started_ = 0;
};

// The operations that started, and those that ended, during one period.
struct Outcomes {
  size_t offered = 0;
  tools::Histogram useful;
  size_t refused = 0;
  size_t timed_out = 0;  // includes replies that came after their deadline
  size_t failed = 0;
  std::map<std::string, std::string> errors;  // the first message of each error
};

class LoadGenerator {
 public:
  LoadGenerator(Workload& work, const LoadOptions& options)
      : work_(work),
        timeout_ns_(option_ns(options, "--timeout")),
        per_s_(options.has("--per-s") ? options.number("--per-s") : 0),
        in_flight_max_(per_s_ > 0 ? 0 : options.count("--in-flight")) {}

  // Offers the load for a period, and returns its figures. Operations stay in flight between periods.
  nlohmann::json offer(int64_t length_ns) {
    outcomes_ = {};
    const int64_t began_ns = clock_ns();
    const int64_t cpu_before_ns = clock_ns(CLOCK_THREAD_CPUTIME_ID);
    int64_t elapsed_ns = 0;
    for (; elapsed_ns < length_ns; elapsed_ns = clock_ns() - began_ns) {
      if (per_s_ > 0) {
        const size_t due = static_cast<size_t>(per_s_ * in_seconds(elapsed_ns)) - outcomes_.offered;
        start(std::min(due, kStartsPerTickMax));
        // aspen_cq_wait polls before it sleeps, which at these rates would take a core.
        std::this_thread::sleep_for(kScheduleTick);
      } else {
        start(in_flight_max_ - in_flight_);
        aspen_cq_wait(queue_, length_ns - elapsed_ns);
      }
      collect();
    }
    return {{"seconds", in_seconds(elapsed_ns)},
            {"generator_cpu_seconds", in_seconds(clock_ns(CLOCK_THREAD_CPUTIME_ID) - cpu_before_ns)},
            {"operations", outcomes_.useful.count()},
            {"p50_us", in_seconds(outcomes_.useful.percentile_ns(0.5)) * 1e6},
            {"p99_us", in_seconds(outcomes_.useful.percentile_ns(0.99)) * 1e6},
            {"offered", outcomes_.offered},
            {"refused", outcomes_.refused},
            {"timed out", outcomes_.timed_out},
            {"failed", outcomes_.failed},
            {"errors", outcomes_.errors}};
  }

  // The highest latency that counts as normal. Requires: no load has been offered.
  int64_t normal_latency_ns() {
    tools::Histogram idle;
    for (int i = 0; i < kProbesInARow; ++i) {
      if (const std::optional<int64_t> latency_ns = probe()) idle.add(*latency_ns);
    }
    require(idle.count() > 0, "every probe failed before the load");
    return kNormalFactor * idle.percentile_ns(0.5) + kNormalSlackNs;
  }

  // From now until the start of the first of kProbesInARow normal probes; at most kRecoveryMaxNs.
  int64_t recovery_ns(int64_t normal_ns) {
    const int64_t load_ended_ns = clock_ns();
    int64_t recovered_ns = 0;
    for (int in_a_row = 0; in_a_row < kProbesInARow && recovered_ns < kRecoveryMaxNs;) {
      const std::optional<int64_t> latency_ns = probe();
      in_a_row = latency_ns && *latency_ns <= normal_ns ? in_a_row + 1 : 0;
      if (in_a_row == 0) recovered_ns = clock_ns() - load_ended_ns;
    }
    return std::min(recovered_ns, kRecoveryMaxNs);
  }

 private:
  void start(size_t count) {
    for (size_t i = 0; i < count; ++i) work_.start(queue_, timeout_ns_);
    in_flight_ += count;
    outcomes_.offered += count;
  }

  void collect() {
    std::array<aspen_event_t, 64> events;
    while (const size_t count = aspen_cq_poll(queue_, events.data(), events.size())) {
      for (const aspen_event_t& event : std::span(events).first(count)) {
        record(event);
        aspen_op_free(event.op);
      }
      in_flight_ -= count;
    }
  }

  void record(const aspen_event_t& event) {
    if (event.status == ASPEN_OK) {
      require(work_.is_whole(event.op), "a reply is wrong");
      const int64_t latency_ns = clock_ns() - static_cast<int64_t>(event.tag);
      if (latency_ns <= timeout_ns_) return outcomes_.useful.add(latency_ns);
    } else {
      outcomes_.errors.try_emplace(aspen_error_name(event.status), aspen_op_message(event.op));
    }
    if (event.status == ASPEN_OK || event.status == ASPEN_DEADLINE_EXCEEDED) {
      ++outcomes_.timed_out;
    } else if (event.status == ASPEN_OVERLOADED || event.status == ASPEN_BACKPRESSURE) {
      ++outcomes_.refused;
    } else {
      ++outcomes_.failed;
    }
  }

  // Runs one operation and then pauses. Returns its latency, or nothing if it failed.
  std::optional<int64_t> probe() {
    const int64_t began_ns = clock_ns();
    aspen_op_t* op = work_.start(nullptr, timeout_ns_);
    // Unread replies of the load would count as the client's memory.
    while (aspen_op_wait(op, std::chrono::nanoseconds(kProbePause).count()) != ASPEN_OK) collect();
    const auto latency_ns =
        aspen_op_status(op) == ASPEN_OK ? std::optional(clock_ns() - began_ns) : std::nullopt;
    aspen_op_free(op);
    collect();
    std::this_thread::sleep_for(kProbePause);
    return latency_ns;
  }

  Workload& work_;
  const int64_t timeout_ns_;
  const double per_s_;  // 0 in a closed loop
  const size_t in_flight_max_;
  aspen_cq_t* const queue_ = new_queue();
  size_t in_flight_ = 0;
  Outcomes outcomes_;
};

void offer_load(aspen_node_t* node, const LoadOptions& options) {
  Workload work(node, options);
  LoadGenerator generator(work, options);
  const bool open_loop = options.has("--per-s");
  const int64_t normal_ns = open_loop ? generator.normal_latency_ns() : 0;
  generator.offer(option_ns(options, "--warm-up"));
  print_line({{"measuring", true}});
  print_line(generator.offer(option_ns(options, "--seconds")));
  if (open_loop) print_line({{"recovery_seconds", in_seconds(generator.recovery_ns(normal_ns))}});
  while (std::getchar() != EOF) continue;
}

}  // namespace
}  // namespace aspen::bench::ours

int main(int argc, char** argv) try {
  namespace ours = aspen::bench::ours;
  const aspen::bench::LoadOptions options(argc, argv);
  aspen_node_t* node = ours::open_node(options);
  if (options.command == "serve") ours::serve_calls(node, options);
  if (options.command == "host") ours::host_actor(node, options);
  ours::offer_load(node, options);
  std::_Exit(0);
} catch (const std::exception& error) {
  aspen::bench::require(false, error.what());
}
