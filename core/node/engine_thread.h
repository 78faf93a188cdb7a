// The thread that runs a node's Engine, and the way to it from other threads.
//
// Thread safety: any thread but the engine's; callbacks run on the engine thread.
#pragma once

#include <list>
#include <mutex>
#include <thread>

#include "core/node/node.h"

namespace aspen::node {

class EngineThread {
 public:
  explicit EngineThread(NodeOptions options) : options_(std::move(options)) {}
  // Closes the node first when that was not done, and waits.
  ~EngineThread();

  // These are as Node's.
  void start(Node::Done<NodeFacts> opened);
  void close(Node::Done<void> done);
  Node::OperationId enqueue(StoreDoor& door, const char* name, DurationNs timeout, bool waits,
                            std::unique_ptr<Operation> operation);

  // It lasts as long as this.
  StoreDoor& add_door(std::string store);
  // Dropped once the node is closing.
  void post(std::invocable auto work) {
    const std::lock_guard lock(mutex_);
    if (accepting_) loop_.post(std::move(work));
  }
  rt::Loop& loop() { return loop_; }

 private:
  void main(Node::Done<NodeFacts> opened);
  void begin_close();
  void closed();

  rt::Loop loop_;
  NodeOptions options_;
  std::mutex mutex_;
  bool accepting_ = true;  // guarded by mutex_, as the next three
  bool closed_ = false;
  std::vector<Node::Done<void>> closers_;
  std::list<StoreDoor> doors_;
  std::atomic<uint64_t> next_operation_{1};
  std::atomic<size_t> in_flight_{0};
  Engine* engine_ = nullptr;  // these on the engine thread, while it runs
  rt::Region* opening_ = nullptr;
  std::thread thread_;
};

}  // namespace aspen::node
