// A streaming method waits for an order's outcome and records it, also if its caller has gone.
// 0.3: recorded an event
// 0.4: recorded CANCELLED
#include <aspen.hpp>
#include <future>
#include <iostream>

using namespace std::chrono_literals;

int main() {
  aspen::Node node = aspen::open("data").get();
  const auto events = node.channel_subscribe("orders").get();
  std::promise<std::string> outcome;
  const auto watch = [&](aspen::Call& call) {
    call.send(aspen::json("0"));
    const auto read = events.next().result();
    outcome.set_value(read ? "an event" : read.error().name());
  };
  const aspen::Server server = node.serve("orders", {{"watch", watch}});
  const auto stream = node.rpc_call_stream("orders.watch", "", aspen::Encoding::kRaw).get();
  stream.next().get();
  stream.close();
  std::future<std::string> recorded = outcome.get_future();
  if (recorded.wait_for(1s) != std::future_status::ready) node.channel_publish("orders", "paid").get();
  std::cout << "recorded " << recorded.get() << '\n';
}
