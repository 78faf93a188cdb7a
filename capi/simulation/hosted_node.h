// A node that the program has opened, on a simulated machine.
//
// The program's calls go into its run's inbox, and reach the machine when the world next runs. So they never
// wait for the world, and the engine's callbacks may make calls too.
//
// Invariants: every operation finishes once, also if its machine crashes or the run ends first.
// Thread safety: the program's side on any thread; the world's side under Run::mutex.
#pragma once

#include <list>
#include <map>
#include <mutex>

#include "core/lab/world/machine.h"
#include "core/node/engine_thread.h"

namespace aspen::simulation {

class Run;

class HostedNode : public std::enable_shared_from_this<HostedNode> {
 public:
  // The program's side. Destroying it closes the node.
  static std::unique_ptr<node::EngineThread> make(std::shared_ptr<Run> run, uint32_t host,
                                                  node::NodeOptions options);
  // The run keeps its nodes until it ends, and the program's side keeps the run.
  HostedNode(Run& run, uint32_t host, node::NodeOptions options)
      : run_(run), host_(host), options_(std::move(options)) {}

  uint32_t host() const { return host_; }
  const node::NodeOptions& options() const { return options_; }
  const std::string& id() const { return id_; }  // empty until it has opened
  bool closed() const { return closed_; }
  // Null unless it serves.
  node::Engine* engine() const { return machine_ != nullptr ? machine_->engine() : nullptr; }
  // Ends it at once, as its machine loses power.
  void kill(const std::string& why);
  // Calls `visit` with each store that it uses.
  void visit_stores(const std::function<void(const node::StoreClient&)>& visit);

  // Its operations in flight, apart from waits for incoming work.
  std::vector<std::string_view> calls() const;
  // The first deadline of an operation, by Run::now().
  TimeNs next_deadline() const;
  // The engine's timers do not count skipped time, so this ends operations that it would end too late.
  void enforce_deadlines();
  // The fault `cancel`. Returns their number.
  size_t time_out_rpc_calls();
  // Runs `work` on the machine if the node serves then, and otherwise destroys it.
  void deliver(std::move_only_function<void()> work);

  bool adopted = false;      // a binding closes it
  bool takes_items = false;  // of a queue, without a worker

 private:
  class Thread;
  class Call;

  void open();
  void look();
  void finish_open(Result<node::NodeFacts> facts);
  void finish_close();
  size_t time_out(const std::function<bool(const Call&)>& chosen);
  // Like deliver(), from the program's side.
  void post(std::move_only_function<void()> work, bool waits = false);

  Run& run_;
  const uint32_t host_;
  const node::NodeOptions options_;
  node::Node::Done<node::NodeFacts> opened_;

  std::mutex mutex_;  // guards the next three, and changes of closed_
  bool accepting_ = true;
  std::vector<node::Node::Done<void>> closers_;
  std::list<node::StoreDoor> doors_;
  std::atomic<bool> closed_ = false;
  std::atomic<uint64_t> next_operation_ = 1;
  std::atomic<size_t> in_flight_ = 0;

  lab::Machine* machine_ = nullptr;  // null before it starts, and once it has closed
  node::Engine* engine_ = nullptr;   // for the doors
  std::string id_;
  std::string killed_;  // why
  std::map<uint64_t, Call*> calls_;
};

}  // namespace aspen::simulation
