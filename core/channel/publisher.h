// The publishing half of a node: announces it in the mesh, and keeps publishes and flushes waiting in order.
//
// A publish that waits for credit holds up later ones on its own channel only. Otherwise a program that reads
// one channel and publishes on another could block on its own subscription.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/channel/sender.h"
#include "core/rt/event.h"

namespace aspen::channel {

class Publisher {
 public:
  Publisher(const module::Context& context, mesh::Mesh& mesh);

  module::Ordered<> publish(std::string channel, std::vector<Bytes> messages);
  module::Ordered<> flush();
  // Flushes, then closes the streams.
  rt::Task<Result<>> stop(rt::Cx& cx);

  Tail tail(const NodeId& node, uint64_t subscription);
  void on_change(const mesh::Change& change);
  void on_connected(const NodeId& node);
  void add_status(module::Counters& counters) const;

 private:
  enum class Phase : uint8_t { idle, announcing, running, stopped };

  // A waiting publish, or a flush. Owned by the caller; destroying it leaves the line.
  struct Request : rt::ListNode<Request> {
    std::string channel;
    std::vector<Bytes> messages;
    size_t bytes = 0;
    std::optional<uint64_t> flush_through;  // known once the earlier publishes are queued
    Result<> outcome;
    rt::Event done;

    bool is_flush() const { return messages.empty(); }
    void complete(Result<> result);
  };

  // The cost of the messages.
  Result<size_t> check(const std::string& channel, const std::vector<Bytes>& messages) const;
  module::Ordered<> enqueue(std::unique_ptr<Request> request);
  rt::Task<Result<>> wait(rt::Cx& cx, Request& request);
  rt::Task<Result<>> announce(rt::Cx& cx);
  void fail_waiting(const Error& why);
  void schedule() { context_.executor.at_turn_end(step_); }
  void step();
  void serve_waiting();
  void expire();

  module::Context context_;
  mesh::Mesh& mesh_;
  Phase phase_ = Phase::idle;
  Router router_;
  std::map<NodeId, Sender> senders_;
  rt::List<Request, Request> waiting_;
  size_t waiting_bytes_ = 0;  // recounted by each step
  rt::Deferred step_{[this] { step(); }};
  rt::Timer retry_;
  rt::Timer expiry_;
};

}  // namespace aspen::channel
