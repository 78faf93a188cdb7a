// aspen bench watch: how fast what changes is told to many watches.
#include "tools/support/bench_network.h"
#include "tools/support/watch_load.h"

namespace aspen::tools {
namespace {

constexpr const char* kExamples =
    R"(One client watches a prefix N times over one connection. Each of C writers waits until its put is
acknowledged and delivered to every watch. One operation is one delivery, timed from the start of the
put. With --unpaced, writers wait only for the acknowledgement, so watches may fall behind. Select the
network as for `aspen bench kv`.

Examples:
  aspen bench watch --nodes 3 --watchers 100 --seconds 10 -o json
  aspen bench watch --nodes 3 --watchers 1000 --clients 16 --unpaced    maximum throughput
  aspen bench watch --ticket @cluster.ticket                  the delay of one watch)";

struct WatchArguments {
  WatchLoadOptions load;
  BenchTarget target;
};

void print_result(const Common& common, const WatchLoadOptions& load, const BenchNetwork& network,
                  const WatchLoadResult& result) {
  if (common.format == Format::JSON) {
    Json document = {{"bench", "watch"},
                     {"nodes", network.nodes},
                     {"watchers", load.watchers},
                     {"clients", load.writers},
                     {"value_bytes", load.value_bytes},
                     {"unpaced", load.unpaced},
                     {"durable", network.durable},
                     {"encrypted", true},
                     {"ops", result.delay.count()},
                     {"ops_all", result.events_all}};
    add_rates(document, result.delay, result.seconds);
    return print_json(document);
  }
  fmt::print("puts of {} B told by {} watches, {} nodes, {} clients, {}, encrypted\n\n", load.value_bytes,
             load.watchers, network.nodes, load.writers,
             network.durable ? "durable on a majority" : "NOT durable: data in memory");
  print_rates("EVENTS", result.delay, result.seconds);
}

Result<int> bench(const Common& common, const WatchArguments& arguments) {
  Signals signals;
  TOOLS_TRY(const BenchNetwork network, BenchNetwork::open(common, arguments.target, signals));
  WatchLoadOptions options = arguments.load;
  options.prefix = unique_prefix();
  WatchLoad load(network.node.get(), options, signals);
  Result<WatchLoadResult> result = load.run(show_progress);
  end_progress();
  if (!network.cluster) {
    if (Result<> removed = load.remove(); !removed && result) return std::unexpected(removed.error());
  }
  TOOLS_TRY(const WatchLoadResult measured, std::move(result));
  print_result(common, options, network, measured);
  return kExitOk;
}

}  // namespace

void add_bench_watch(Program& program, CLI::App* bench_group) {
  auto arguments = std::make_shared<WatchArguments>();
  CLI::App* command = program.command(bench_group, "watch", "measure watch delivery", kExamples,
                                      [&program, arguments] { return bench(program.common(), *arguments); });
  WatchLoadOptions& load = arguments->load;
  command->add_option("--watchers", load.watchers, "watches of the same prefix (1)")
      ->option_text("N")
      ->transform(Program::whole_number())
      ->check(CLI::Range(size_t{1}, static_cast<size_t>(aspen_limit_get(ASPEN_LIMIT_WATCHES))));
  command->add_option("--clients", load.writers, "writers, each with one put outstanding (1)")
      ->option_text("C")
      ->transform(Program::whole_number())
      ->check(CLI::Range(size_t{1}, static_cast<size_t>(aspen_limit_get(ASPEN_LIMIT_OPS_IN_FLIGHT))));
  add_bench_times(command, load.seconds, load.warm_up_seconds);
  command->add_option("--value-bytes", load.value_bytes, "size of a value, including a 16-byte header (256)")
      ->option_text("SIZE")
      ->transform(Program::byte_size())
      ->check(CLI::Range(kStampBytes, static_cast<size_t>(aspen_limit_get(ASPEN_LIMIT_VALUE_BYTES))));
  command->add_flag("--unpaced", load.unpaced, "writers do not wait for delivery")->option_text(" ");
  command->add_option("--op-timeout", load.op_timeout_seconds, "time limit per put, including delivery (10s)")
      ->option_text("TIME")
      ->transform(Program::time_in(1))
      ->check(CLI::Range(0.001, 3'600.0));
  add_bench_target(program, command, arguments->target);
}

}  // namespace aspen::tools
