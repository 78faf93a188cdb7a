// aspen's nodes in bench/mesh. bench/measuring/swarm.py describes the commands and their output.
//
//   mesh_nodes work --target TICKET --count N
//   mesh_nodes call --target TICKET
//   mesh_nodes visit --target TICKET --count N
#include <atomic>
#include <iostream>
#include <mutex>
#include <nlohmann/json.hpp>
#include <set>
#include <thread>
#include <utility>

#include "bench/cpp/operations.h"

namespace aspen::bench::ours {
namespace {

constexpr std::array kTags{"worker"};
constexpr std::array kMethods{"echo"};

std::atomic<size_t> errors;

// Repeats an operation until it succeeds.
aspen_op_t* insist(auto function, auto... arguments) {
  for (;; ++errors) {
    aspen_op_t* op = begin(nullptr, 0, function, arguments...);
    aspen_op_wait(op, -1);
    if (aspen_op_status(op) == ASPEN_OK) return op;
    std::cerr << aspen_op_message(op) << '\n';
    aspen_op_free(op);
  }
}

aspen_node_t* open_client(const std::string& ticket, bool is_worker) {
  aspen_node_options_t options;
  aspen_node_options_init(&options, sizeof options);
  options.mode = ASPEN_MODE_CLIENT;
  options.ticket = ticket.c_str();
  options.tags = kTags.data();
  options.tags_count = is_worker ? kTags.size() : 0;
  return aspen_op_take_node(insist(aspen_node_open, &options));
}

class Workers {
 public:
  Workers(const std::string& ticket, size_t count) : workers_(count) {
    for (size_t i = 0; i < count; ++i) std::thread([=, this] { start(ticket, i); }).detach();
    std::thread([this] { serve(); }).detach();
  }

  nlohmann::json report() {
    const std::lock_guard lock(mutex_);
    std::vector<std::string> ids;
    std::vector<size_t> live;
    for (const Worker& worker : workers_) {
      if (worker.node != nullptr) ids.emplace_back(aspen_node_id(worker.node));
      live.push_back(worker.live.size());
    }
    return {
        {"ids", ids}, {"live", live}, {"failed", std::exchange(failed_, {})}, {"errors", errors.exchange(0)}};
  }

  [[noreturn]] void leave() {
    const std::lock_guard lock(mutex_);
    std::vector<aspen_op_t*> closing;
    for (const Worker& worker : workers_) {
      if (worker.node != nullptr) closing.push_back(begin(nullptr, 0, aspen_node_close, worker.node));
    }
    for (aspen_op_t* op : closing) aspen_op_wait(op, -1);
    std::_Exit(0);
  }

 private:
  struct Worker {
    aspen_node_t* node = nullptr;
    aspen_service_t* service = nullptr;
    aspen_mesh_watch_t* watch = nullptr;
    std::set<std::string> live;
  };

  void start(const std::string& ticket, size_t index) {
    Worker worker{.node = open_client(ticket, true)};
    worker.service = aspen_op_take_service(
        insist(aspen_rpc_serve, worker.node, "work", kMethods.data(), kMethods.size(), nullptr));
    aspen_op_take_subscription(insist(aspen_channel_subscribe, worker.node, "news", nullptr));
    worker.watch = aspen_op_take_mesh_watch(insist(aspen_mesh_watch_open, worker.node, nullptr));
    aspen_mesh_find_options_t cached;
    aspen_mesh_find_options_init(&cached, sizeof cached);
    cached.cached = 1;
    aspen_op_t* known = insist(aspen_mesh_find, worker.node, kTags.data(), kTags.size(), &cached);
    const std::lock_guard lock(mutex_);
    note_peers(worker, known);
    aspen_op_free(known);
    workers_[index] = worker;
    begin(queue_, 2 * index, aspen_service_next, worker.service, nullptr);
    begin(queue_, (2 * index) + 1, aspen_mesh_watch_next, worker.watch, nullptr);
  }

  void note_peers(Worker& worker, const aspen_op_t* op) {
    size_t count = 0;
    const aspen_peer_t* const* peers = aspen_op_peer_list(op, &count);
    for (const aspen_peer_t* peer : std::span(peers, count)) {
      if (peer->tags_count == 0) continue;
      if (peer->state == ASPEN_PEER_STATE_FAILED) failed_.insert(peer->id);
      if (peer->state < ASPEN_PEER_STATE_FAILED) {
        worker.live.insert(peer->id);
      } else {
        worker.live.erase(peer->id);
      }
    }
  }

  // The lock also keeps it from seeing the operations that leave() ends.
  [[noreturn]] void serve() {
    for (aspen_event_t event;;) {
      aspen_cq_wait(queue_, -1);
      const std::lock_guard lock(mutex_);
      if (aspen_cq_poll(queue_, &event, 1) == 0) continue;
      handle(event.tag, checked(event.op));
      aspen_op_free(event.op);
    }
  }

  void handle(uint64_t tag, const aspen_op_t* op) {
    Worker& worker = workers_[tag / 2];
    if (tag % 2 == 1) {
      note_peers(worker, op);
      begin(queue_, tag, aspen_mesh_watch_next, worker.watch, nullptr);
      return;
    }
    size_t count = 0;
    const aspen_rpc_request_t* const* requests = aspen_op_rpc_request_list(op, &count);
    for (const aspen_rpc_request_t* request : std::span(requests, count))
      reply_with_receipt(worker.service, request->call, request->data_size);
    begin(queue_, tag, aspen_service_next, worker.service, nullptr);
  }

  aspen_cq_t* queue_ = new_queue();
  std::mutex mutex_;
  std::vector<Worker> workers_;
  std::set<std::string> failed_;
};

size_t call_all(const std::string& ticket) {
  aspen_node_t* node = open_client(ticket, false);
  const aspen_op_t* op = insist(aspen_rpc_call_all, node, "work.echo", "", 0, ASPEN_ENCODING_RAW, 0, nullptr);
  size_t count = 0;
  const aspen_rpc_reply_t* const* replies = aspen_op_rpc_reply_list(op, &count);
  count = std::ranges::count(std::span(replies, count), 0U, &aspen_rpc_reply_t::code);
  aspen_node_free(node);
  return count;
}

size_t visit(const std::string& ticket, size_t count) {
  for (size_t i = 0; i < count; ++i) {
    aspen_node_t* node = open_client(ticket, false);
    aspen_op_free(insist(aspen_rpc_call, node, "work.echo", "", 0, ASPEN_ENCODING_RAW, nullptr));
    aspen_node_free(node);
  }
  return count;
}

void run(const LoadOptions& options) {
  const std::string& ticket = options.text("--target");
  std::cout << std::unitbuf;
  if (options.command == "work") {
    Workers workers(ticket, options.count("--count"));
    for (std::string line; std::getline(std::cin, line);) std::cout << workers.report().dump() + '\n';
    workers.leave();
  }
  std::cout << (options.command == "call" ? call_all(ticket) : visit(ticket, options.count("--count")))
            << '\n';
}

}  // namespace
}  // namespace aspen::bench::ours

int main(int argc, char** argv) try {
  aspen::bench::ours::run({argc, argv});
} catch (const std::exception& error) {
  aspen::bench::require(false, error.what());
}
