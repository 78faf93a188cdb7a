// The client of bench/stores and bench/cores: spreads values of 256 bytes evenly over the named stores
// s0, s1 and so on, which must exist.
//
//   many_stores put --target TICKET --stores N --rate WRITES_PER_SECOND --seconds S
//   many_stores put|get --target TICKET --stores N --in-flight N --seconds S
//
// With --rate it prints how many writes were acknowledged, and how long they took in all. With --in-flight it
// is a load of bench/measuring/harness.py.
#include <deque>
#include <thread>
#include <vector>

#include "bench/cpp/operations.h"

namespace aspen::bench::ours {
namespace {

constexpr size_t kKeys = 10'000;
constexpr size_t kInFlightMax = 4096;
constexpr size_t kValueBytes = 256;

std::vector<aspen_node_t*> open_stores(const LoadOptions& options) {
  aspen_node_t* node = open_node(options);
  std::vector<aspen_node_t*> stores(options.count("--stores"));
  for (size_t i = 0; i < stores.size(); ++i)
    require(aspen_node_store(node, ("s" + std::to_string(i)).c_str(), &stores[i]) == ASPEN_OK, "no store");
  return stores;
}

// Each slot keeps to one store and its own keys, and writes them all before the measurement.
[[noreturn]] void closed_loop(const LoadOptions& options) {
  struct Slot {
    size_t sent = 0;
    Meter::Clock::time_point started;
  };
  const std::vector<aspen_node_t*> stores = open_stores(options);
  const std::string value(kValueBytes, 'x');
  std::vector<Slot> slots(options.count("--in-flight"));
  const size_t keys = 1 + kKeys / slots.size();
  const bool reads = options.command == "get";
  aspen_cq_t* queue = new_queue();
  auto next = [&](uint64_t slot) {
    aspen_node_t* store = stores[slot % stores.size()];
    const std::string key = std::to_string(slot * keys + slots[slot].sent % keys);
    slots[slot].started = Meter::Clock::now();
    if (++slots[slot].sent > keys && reads) {
      begin(queue, slot, aspen_kv_get, store, key.data(), key.size(), nullptr);
    } else {
      begin(queue, slot, aspen_kv_put, store, key.data(), key.size(), value.data(), value.size(), nullptr);
    }
  };
  for (size_t slot = 0; slot < slots.size(); ++slot) next(slot);
  Meter meter(options);
  size_t filled = 0;
  for_each_event(queue, [&](uint64_t slot, aspen_op_t*) {
    if (filled == slots.size()) meter.completed(slots[slot].started);
    if (slots[slot].sent == keys) ++filled;
    next(slot);
  });
}

void put_at_rate(const LoadOptions& options) {
  const std::vector<aspen_node_t*> stores = open_stores(options);
  const std::string value(kValueBytes, 'x');
  const double rate = options.number("--rate");
  const auto writes = static_cast<size_t>(rate * options.number("--seconds"));
  const auto began = Meter::Clock::now();
  const auto elapsed = [began] { return std::chrono::duration<double>(Meter::Clock::now() - began).count(); };
  std::deque<aspen_op_t*> open;
  for (size_t sent = 0; sent < writes || !open.empty();) {
    if (sent == writes || open.size() == kInFlightMax) {
      aspen_op_free(checked(open.front()));
      open.pop_front();
    } else if (static_cast<double>(sent) > elapsed() * rate) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    } else {
      const std::string key = std::to_string(sent % kKeys);
      open.push_back(begin(nullptr, 0, aspen_kv_put, stores[sent++ % stores.size()], key.data(), key.size(),
                           value.data(), value.size(), nullptr));
    }
  }
  std::printf("{\"writes\": %zu, \"seconds\": %f}\n", writes, elapsed());
  std::fflush(stdout);
}

}  // namespace
}  // namespace aspen::bench::ours

int main(int argc, char** argv) try {
  const aspen::bench::LoadOptions options(argc, argv);
  if (options.has("--in-flight")) aspen::bench::ours::closed_loop(options);
  aspen::bench::ours::put_at_rate(options);
  std::_Exit(0);
} catch (const std::exception& error) {
  aspen::bench::require(false, error.what());
}
