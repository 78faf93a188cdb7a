// The measurements of bench/work/wasm.py.
//
//   wasm_start DIRECTORY MODULE SECONDS
//
// Prints a line for each round: the system, the runs in flight, and the runs, seconds and CPU seconds.
#include <aspen.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <deque>
#include <fstream>
#include <iterator>

#include "bench/cpp/load.h"
#include "core/module/shared_library.h"
#include "core/modules/wasm/wasmtime.h"

namespace {

using namespace aspen::wasm::wt;

using aspen::bench::require;

constexpr int kRounds = 5;

// Wasmtime's default configuration, with fuel, and optionally with its pooling allocator.
class Bare {
 public:
  Bare(const std::string& binary, bool pooled) : library_(std::getenv("ASPEN_WASMTIME")) {
    const aspen::Result<Wasmtime> loaded = Wasmtime::load("");
    require(loaded.has_value(), loaded ? "" : loaded.error().message);
    api_ = *loaded;
    Config* config = api_.wasm_config_new();
    api_.wasmtime_config_consume_fuel_set(config, true);
    if (pooled) {
      void* pool = library_.find<void*()>("wasmtime_pooling_allocation_config_new")();
      library_.find<void(void*, size_t)>(
          "wasmtime_pooling_allocation_config_linear_memory_keep_resident_set")(pool, 512U << 10);
      library_.find<void(Config*, void*)>("wasmtime_pooling_allocation_strategy_set")(config, pool);
    }
    engine_ = api_.wasm_engine_new_with_config(config);
    Module* module = nullptr;
    check(api_.wasmtime_module_new(engine_, binary.data(), binary.size(), &module));
    check(api_.wasmtime_linker_instantiate_pre(api_.wasmtime_linker_new(engine_), module, &prepared_));
  }

  void run() {
    Store* store = api_.wasmtime_store_new(engine_, nullptr, nullptr);
    Context* context = api_.wasmtime_store_context(store);
    check(api_.wasmtime_context_set_fuel(context, 1'000'000));
    Item instance;
    Trap* trap = nullptr;
    check(instantiate_(prepared_, context, &instance, &trap));
    for (const std::string_view name : {"_initialize", "run"}) {
      Export function;
      require(api_.wasmtime_instance_export_get(context, &instance, name.data(), name.size(), &function),
              name);
      check(call_(context, &function.item, nullptr, 0, nullptr, 0, &trap));
    }
    require(trap == nullptr, "the guest trapped");
    api_.wasmtime_store_delete(store);
  }

 private:
  void check(Failure* failure) const { require(failure == nullptr, api_.take(failure)); }

  using Instantiate = Failure*(Prepared*, Context*, Item*, Trap**);
  using Call = Failure*(Context*, const Item*, const Value*, size_t, Value*, size_t, Trap**);
  aspen::discovery::SharedLibrary library_;
  Instantiate* instantiate_ = library_.find<Instantiate>("wasmtime_instance_pre_instantiate");
  Call* call_ = library_.find<Call>("wasmtime_func_call");
  Wasmtime api_;
  Engine* engine_ = nullptr;
  Prepared* prepared_ = nullptr;
};

using Op = std::unique_ptr<aspen_op_t, void (*)(aspen_op_t*)>;

Op finish(aspen_op_t* op) {
  aspen_op_wait(op, -1);
  require(aspen_op_status(op) == ASPEN_OK, aspen_op_message(op));
  return {op, aspen_op_free};
}

class Hosted {
 public:
  Hosted(const char* directory, const std::string& binary) {
    aspen_node_options_t options;
    aspen_node_options_init(&options, sizeof options);
    options.dir = directory;
    aspen_op_t* op = nullptr;
    aspen_node_open(&options, nullptr, 0, &op);
    node_ = aspen_op_take_node(finish(op).get());
    aspen_wasm_start_host(node_, nullptr, nullptr, 0, &op);
    host_ = aspen_op_take_wasm_host(finish(op).get());
    aspen_blob_put(node_, binary.data(), binary.size(), nullptr, nullptr, 0, &op);
    digest_ = aspen_op_blob_info(finish(op).get())->digest;
    aspen_wasm_run_options_init(&local_, sizeof local_);
    local_.local = 1;
  }
  ~Hosted() {
    aspen_wasm_host_free(host_);
    aspen_node_free(node_);
  }

  void run(size_t in_flight) {
    aspen_wasm_run(node_, digest_.data(), digest_.size(), nullptr, 0, &local_, nullptr, 0,
                   &open_.emplace_back());
    drain(in_flight - 1);
  }
  void drain(size_t left) {
    for (; open_.size() > left; open_.pop_front()) finish(open_.front());
  }

 private:
  aspen_node_t* node_ = nullptr;
  aspen_wasm_host_t* host_ = nullptr;
  std::string digest_;
  aspen_wasm_run_options_t local_{};
  std::deque<aspen_op_t*> open_;
};

void time_round(const char* system, size_t in_flight, double seconds, auto run, auto end) {
  using Clock = std::chrono::steady_clock;
  const auto began = Clock::now();
  const auto elapsed = [began] { return std::chrono::duration<double>(Clock::now() - began).count(); };
  const std::clock_t cpu = std::clock();
  size_t runs = 0;
  for (; elapsed() < seconds; ++runs) run();
  end();
  fmt::print("{} {} {} {} {}\n", system, in_flight, runs, elapsed(),
             static_cast<double>(std::clock() - cpu) / CLOCKS_PER_SEC);
}

}  // namespace

int main(int argc, char** argv) {
  require(argc == 4 && std::getenv("ASPEN_WASMTIME") != nullptr, "run it through `bench/run wasm`");
  std::ifstream file(argv[2], std::ios::binary);
  const std::string binary(std::istreambuf_iterator<char>(file), {});
  const double seconds = std::atof(argv[3]) / kRounds;
  Bare bare(binary, false), pooled(binary, true);
  Hosted hosted(argv[1], binary);
  hosted.run(1);  // compiles it
  for (int round = 0; round < kRounds; ++round) {
    time_round("bare", 1, seconds, [&] { bare.run(); }, [] {});
    time_round("pooled", 1, seconds, [&] { pooled.run(); }, [] {});
    for (const size_t in_flight : {1U, 64U})
      time_round("aspen", in_flight, seconds, [&] { hosted.run(in_flight); }, [&] { hosted.drain(0); });
  }
}
