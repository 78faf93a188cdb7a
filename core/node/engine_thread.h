// The thread that runs a node's Engine, and the way to it from other threads. The simulation library
// (capi/simulation) puts a machine of a simulated world in its place.
//
// Thread safety: any thread but the engine's; callbacks run on the engine thread.
#pragma once

#include "core/group/program_machine.h"
#include "core/node/node.h"

namespace aspen::node {

class EngineThread {
 public:
  using Make = std::unique_ptr<EngineThread> (*)(NodeOptions options);
  // A real thread, unless there is a stand-in.
  static std::unique_ptr<EngineThread> make(NodeOptions options);
  static inline std::atomic<Make> stand_in = nullptr;
  // Real threads whose node has not closed.
  static inline std::atomic<size_t> running = 0;

  EngineThread() = default;
  // Closes the node first when that was not done, and waits.
  virtual ~EngineThread() = default;
  EngineThread(const EngineThread&) = delete;
  EngineThread& operator=(const EngineThread&) = delete;

  // These are as Node's.
  virtual void start(Node::Done<NodeFacts> opened) = 0;
  virtual void close(Node::Done<void> done) = 0;
  virtual Node::OperationId enqueue(StoreDoor& door, const char* name, DurationNs timeout, bool waits,
                                    std::unique_ptr<Operation> operation) = 0;

  // It lasts as long as this.
  virtual StoreDoor& add_door(std::string store) = 0;
  // As StoreDoor's. Dropped once the node is closing.
  virtual void run(StoreDoor& door, StoreDoor::Work work) = 0;
  virtual void cancel(StoreDoor& door, Node::OperationId id) = 0;
  virtual ProgramMachine::Ways machine_ways() = 0;
  // Null if no other thread may run the engine.
  virtual std::shared_ptr<rt::Loan> loan() const { return nullptr; }
};

}  // namespace aspen::node
