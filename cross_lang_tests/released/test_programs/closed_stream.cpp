// A stream is closed while a read is pending.
// 0.3: 0 parts
// 0.4: CANCELLED
#include <aspen.hpp>
#include <iostream>

int main() {
  aspen::Node node = aspen::open("data").get();
  const aspen::Server server = node.serve("export", {{"rows", [](aspen::Call& call) {
                                                        while (!call.cancelled()) std::this_thread::yield();
                                                      }}});
  const auto stream = node.rpc_call_stream("export.rows", "", aspen::Encoding::kRaw).get();
  auto read = stream.next();
  std::thread([&] { stream.close(); }).join();
  const auto parts = read.result();
  std::cout << (parts ? std::to_string(parts->size()) + " parts" : parts.error().name()) << '\n';
}
