// aspen's publisher and subscriber in bench/vs_nats, which describes the messages. Needs $ASPEN_TICKET.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstring>
#include <thread>

#include "bench/cpp/mesh_load.h"

namespace {

using namespace aspen::bench;

constexpr const char* kChannel = "bench";
constexpr size_t kMessageBytes = 128;
constexpr uint32_t kReadCount = 1024;
constexpr uint64_t kStampEvery = 64;
constexpr int64_t kLowRate = 1000;  // up to which every message is timed

struct Options {
  bool subscribe = false;
  double seconds = 1;
  size_t batch = 1;
  int64_t rate = 0;
};

// The schedule that bench/vs_nats describes.
class Pacer {
 public:
  // Waits until the next message is due, and returns the time from which its latency counts.
  int64_t next(int64_t rate) {
    due_ns_ += kSecondNs / rate;
    if (due_ns_ > seen_ns_) seen_ns_ = now_ns();
    while (due_ns_ > seen_ns_) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
      woke_ns_ = seen_ns_ = now_ns();
    }
    return std::max(due_ns_, woke_ns_);
  }

 private:
  int64_t due_ns_ = now_ns();
  int64_t seen_ns_ = 0;
  int64_t woke_ns_ = 0;
};

[[noreturn]] void publish(aspen_node_t* node, const Options& options) {
  std::vector<char> data(options.batch * kMessageBytes);
  std::vector<aspen_bytes_t> messages(options.batch);
  for (size_t i = 0; i < options.batch; ++i) messages[i] = {&data[i * kMessageBytes], kMessageBytes};
  print_line({{"ready", true}});
  const bool paced = options.rate > 0;
  const bool times_all = paced && options.rate <= kLowRate;
  Pacer pacer;
  for (uint64_t count = 0;;) {
    const int64_t due_ns = paced ? pacer.next(options.rate) : 0;
    for (size_t i = 0; i < options.batch; ++i) {
      int64_t stamp = 0;
      if (times_all || ++count % kStampEvery == 0) stamp = paced ? due_ns : now_ns();
      std::memcpy(&data[i * kMessageBytes], &stamp, sizeof stamp);
    }
    aspen_op_t* op = nullptr;
    if (options.batch == 1) {
      aspen_channel_publish(node, kChannel, data.data(), kMessageBytes, nullptr, nullptr, 0, &op);
    } else {
      aspen_channel_publish_many(node, kChannel, messages.data(), messages.size(), nullptr, nullptr, 0, &op);
    }
    aspen_op_free(succeeded(op));
  }
}

[[noreturn]] void subscribe(aspen_node_t* node, const Options& options) {
  aspen_op_t* op = nullptr;
  aspen_channel_subscribe(node, kChannel, nullptr, nullptr, 0, &op);
  aspen_subscription_t* subscription = aspen_op_take_subscription(succeeded(op));
  aspen_op_free(op);
  print_line({{"ready", true}});
  aspen_receive_options_t receive;
  aspen_receive_options_init(&receive, sizeof receive);
  receive.count_max = kReadCount;
  for (ArrivalMeter meter(options.seconds);; aspen_op_free(op)) {
    aspen_subscription_next(subscription, &receive, nullptr, 0, &op);
    size_t count = 0;
    const aspen_channel_message_t* const* messages = aspen_op_channel_message_list(succeeded(op), &count);
    for (const aspen_channel_message_t* message : std::span(messages, count)) {
      if (message->data_size != kMessageBytes) die("a message is damaged");
      int64_t stamp = 0;
      std::memcpy(&stamp, message->data, sizeof stamp);
      meter.count(stamp);
    }
  }
}

}  // namespace

int main(int argc, char** argv) try {
  Options options;
  CLI::App app;
  app.add_flag("--subscribe", options.subscribe, "instead of publishing");
  app.add_option("--seconds", options.seconds, "of the subscriber's measurement");
  app.add_option("--batch", options.batch, "messages per call")->check(CLI::Range(1, 512));
  app.add_option("--rate", options.rate, "calls per second; 0: as many as possible");
  CLI11_PARSE(app, argc, argv);
  aspen_node_t* node = connect_node();
  options.subscribe ? subscribe(node, options) : publish(node, options);
} catch (const std::exception& error) {
  die(error.what());
}
