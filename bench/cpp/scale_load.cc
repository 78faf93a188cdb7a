// The load of bench/messaging/scale.py: one node publishes to, or calls, the names of its peers in turn.
// Needs $ASPEN_TICKET.
//
// All nodes are in this process, so that it can start the next operation when a message has been read.
#include <CLI/CLI.hpp>
#include <cstring>

#include "bench/cpp/mesh_load.h"

namespace {

using namespace aspen::bench;

constexpr size_t kInFlight = 3;  // at most one per peer, so no row gains from batching
constexpr size_t kOpeningMax = 1000;

struct Body {
  int64_t began_ns = 0;
  std::array<char, 120> padding = {};
};

int64_t began_of(const void* data, size_t size) {
  if (size != sizeof(Body)) die("a body is damaged");
  Body body;
  std::memcpy(&body, data, size);
  return body.began_ns;
}

class Load {
 public:
  Load(bool calls, size_t names, size_t peers) : calls_(calls) {
    if (aspen_cq_new(&queue_) != ASPEN_OK) die("cannot make a completion queue");
    std::vector<aspen_node_t*> nodes(peers);
    std::ranges::generate(nodes, connect_node);
    while (targets_.size() < names) {
      std::vector<aspen_op_t*> ops(std::min(kOpeningMax, names - targets_.size()));
      for (aspen_op_t*& op : ops) op = open(nodes[targets_.size() % peers]);
      for (aspen_op_t* op : ops) {
        services_.push_back(aspen_op_take_service(succeeded(op)));
        subscriptions_.push_back(aspen_op_take_subscription(op));
        aspen_op_free(op);
        read(services_.size() - 1);
      }
    }
  }

  [[noreturn]] void run(double seconds) {
    ArrivalMeter meter(seconds);
    for (size_t i = 0; i < kInFlight; ++i) begin();
    for (;;) {
      aspen_event_t event;
      while (aspen_cq_poll(queue_, &event, 1) == 0) aspen_cq_wait(queue_, -1);
      succeeded(event.op);
      if (event.tag != kSender) {
        receive(event, meter);
      } else if (calls_) {
        const aspen_rpc_body_t* reply = aspen_op_rpc_body(event.op);
        meter.count(began_of(reply->data, reply->data_size));
        begin();
      }
      aspen_op_free(event.op);
    }
  }

 private:
  static constexpr uint64_t kSender = UINT64_MAX;  // other tags are the numbers of names

  aspen_op_t* open(aspen_node_t* node) {
    const std::string name = "n" + std::to_string(targets_.size());
    targets_.push_back(calls_ ? name + ".echo" : name);
    const char* method = "echo";
    aspen_op_t* op = nullptr;
    calls_ ? aspen_rpc_serve(node, name.c_str(), &method, 1, nullptr, nullptr, 0, &op)
           : aspen_channel_subscribe(node, name.c_str(), nullptr, nullptr, 0, &op);
    return op;
  }

  void read(uint64_t name) {
    aspen_op_t* op = nullptr;
    calls_ ? aspen_service_next(services_[name], nullptr, queue_, name, &op)
           : aspen_subscription_next(subscriptions_[name], nullptr, queue_, name, &op);
  }

  void begin() {
    const char* target = targets_[begun_++ % targets_.size()].c_str();
    const Body body{now_ns()};
    aspen_op_t* op = nullptr;
    calls_ ? aspen_rpc_call(sender_, target, &body, sizeof body, ASPEN_ENCODING_RAW, nullptr, queue_, kSender,
                            &op)
           : aspen_channel_publish(sender_, target, &body, sizeof body, nullptr, queue_, kSender, &op);
  }

  void receive(const aspen_event_t& event, ArrivalMeter& meter) {
    size_t count = 0;
    const auto* const* requests = aspen_op_rpc_request_list(event.op, &count);
    for (const aspen_rpc_request_t* one : std::span(requests, count))
      aspen_service_reply(services_[event.tag], one->call, one->data, one->data_size, ASPEN_ENCODING_RAW);
    const auto* const* messages = aspen_op_channel_message_list(event.op, &count);
    for (const aspen_channel_message_t* one : std::span(messages, count)) {
      meter.count(began_of(one->data, one->data_size));
      begin();
    }
    read(event.tag);
  }

  bool calls_;
  aspen_node_t* sender_ = connect_node();
  aspen_cq_t* queue_ = nullptr;
  std::vector<std::string> targets_;
  std::vector<aspen_service_t*> services_;
  std::vector<aspen_subscription_t*> subscriptions_;
  uint64_t begun_ = 0;
};

}  // namespace

int main(int argc, char** argv) try {
  bool calls = false;
  size_t names = 1;
  size_t peers = 1;
  double seconds = 1;
  CLI::App app;
  app.add_flag("--calls", calls, "instead of messages");
  app.add_option("--names", names, "channels or services")->check(CLI::PositiveNumber);
  app.add_option("--peers", peers, "nodes that share the names")->check(CLI::PositiveNumber);
  app.add_option("--seconds", seconds, "of the measurement");
  CLI11_PARSE(app, argc, argv);
  Load(calls, names, peers).run(seconds);
} catch (const std::exception& error) {
  die(error.what());
}
