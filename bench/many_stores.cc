// The client of bench/stores: puts values of 256 bytes at a fixed rate, spread evenly over the named stores
// s0, s1 and so on, which must exist.
//
//   many_stores put --target TICKET --stores N --rate WRITES_PER_SECOND --seconds S
//
// It prints how many writes were acknowledged, and how long they took in all.
#include <deque>
#include <thread>
#include <vector>

#include "bench/operations.h"

namespace aspen::bench::ours {
namespace {

constexpr size_t kKeys = 10'000;
constexpr size_t kInFlightMax = 4096;

void put_at_rate(const LoadOptions& options) {
  aspen_node_t* node = open_node(options);
  std::vector<aspen_node_t*> stores(options.count("--stores"));
  for (size_t i = 0; i < stores.size(); ++i)
    require(aspen_node_store(node, ("s" + std::to_string(i)).c_str(), &stores[i]) == ASPEN_OK, "no store");
  const std::string value(256, 'x');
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
  aspen::bench::ours::put_at_rate(aspen::bench::LoadOptions(argc, argv));
  std::_Exit(0);
} catch (const std::exception& error) {
  aspen::bench::require(false, error.what());
}
