// The load of bench/expiry: puts new keys in a scattered order, and prints the time after each quarter.
// Needs $ASPEN_TICKET.
#include "bench/cpp/load.h"
#include "bench/cpp/mesh_load.h"

int main(int argc, char** argv) {
  using namespace aspen::bench;
  constexpr size_t kInFlight = 256;
  constexpr uint64_t kScatter = 0x9e37'79b9'7f4a'7c15;
  const LoadOptions options(argc, argv);
  const size_t keys = options.count("--keys");
  const auto ttl_ns = static_cast<int64_t>(options.number("--ttl") * kSecondNs);
  const std::string value(256, 'v');
  aspen_node_t* node = connect_node();
  aspen_cq_t* queue = nullptr;
  if (aspen_cq_new(&queue) != ASPEN_OK) die("cannot make a completion queue");

  const int64_t began = now_ns();
  for (size_t begun = 0, done = 0; done < keys;) {
    for (; begun < keys && begun - done < kInFlight; ++begun) {
      const std::string key = "session/" + std::to_string(begun * kScatter);
      aspen_op_t* op = nullptr;
      ttl_ns == 0
          ? aspen_kv_put(node, key.data(), key.size(), value.data(), value.size(), nullptr, queue, 0, &op)
          : aspen_kv_put_ttl(node, key.data(), key.size(), value.data(), value.size(), ttl_ns, nullptr, queue,
                             0, &op);
    }
    aspen_event_t event;
    while (aspen_cq_poll(queue, &event, 1) == 0) aspen_cq_wait(queue, -1);
    aspen_op_free(succeeded(event.op));
    if (++done % (keys / 4) == 0) print_line(static_cast<double>(now_ns() - began) / kSecondNs);
  }
  while (std::getchar() != EOF) continue;
  std::_Exit(0);
}
