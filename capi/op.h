// Operations (aspen_op_*): the caller's end of one asynchronous call, and its result.
//
// Two owners hold one: the caller, until aspen_op_free, and the engine, until it completes. Completing is
// the engine's last touch: the result is written before `done` is set. Only a result that the program has not
// seen is touched later (pass_on).
//
// Thread safety: the result is read only after `done`; everything else under the lock.
#pragma once

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "capi/cq.h"
#include "core/base/error.h"
#include "core/group/job_queue.h"
#include "core/kv/read.h"
#include "core/kv/reply.h"
#include "core/node/node.h"
#include "core/rt/cached_allocator.h"
#include "core/rt/spinner.h"

namespace aspen::capi {

// Tells a process from those that were forked from it, and costs no call to the system.
uint32_t this_process();

class PublishBuffer;

// A node as C sees it. Its destruction waits for the engine thread, so only a caller's thread may hold the
// last reference: operations keep weak ones, and an open's own is taken out before the operation goes.
//
// After a fork the child has a copy of the handle but not the engine's threads, and shares its descriptors
// with the parent: in the child the handle is inert, and is leaked rather than closed.
struct NodeHandle {
  NodeHandle();
  ~NodeHandle();
  // Of a named store. `of` owns it.
  NodeHandle(NodeHandle& of, std::string name, uint64_t serial);
  bool forked() const;
  // Stops the plug-ins, and waits for them. Not on the engine thread.
  void wait_for_plugins();
  // Whether the node follows docs/reference/endings.md.
  bool has_uniform_endings() const;

  NodeHandle& root = *this;  // of the default store
  const std::string store;
  const uint64_t store_serial = 0;
  node::NodeFacts facts;
  Defaults defaults;                         // only the root's count
  std::shared_ptr<PublishBuffer> publishes;  // destroyed after the node, as the next
  std::mutex stores_mutex;
  std::vector<std::unique_ptr<NodeHandle>> stores;  // also those of deleted stores, which may still be used
  std::map<std::string, NodeHandle*> newest_stores;
  std::unique_ptr<node::Node> node;
  std::atomic<size_t> owners = 0;           // the root's aspen_nodes, without those of plug-ins
  std::atomic<bool> has_served = false;     // then its services drain before it closes
  std::atomic<bool> hosts_daemons = false;  // then it has to keep serving while they move away
  enum class PluginUse : uint8_t { none, some, refused };  // refused: it began to close with none
  std::atomic<PluginUse> plugins = PluginUse::none;

 private:
  uint32_t process_;
};

// A watch of a node's, which it ends with.
struct WatchHandle {
  std::weak_ptr<NodeHandle> node;
  uint64_t id = 0;
  Bytes first_key = {};
  bool uniform_endings = false;
  // From any thread but the engine's.
  void close() const;
};

struct HandleKind;
class RecordStore;

// Something a module keeps open for the program, such as a subscription (module_call.h).
struct ModuleHandle {
  std::weak_ptr<NodeHandle> node;
  const HandleKind* kind = nullptr;
  uint64_t id = 0;
  std::string object = {};      // of the operation that opened it
  bool ends_with_node = false;  // the node's close is the end of its stream, and cuts nothing short
  // From any thread but the engine's.
  void close() const;
};

// A change of one key, as a watch tells it.
struct WatchEvent {
  uint64_t revision;
  kv::Event event;
};

// What the program was given to do. What it has not answered by then is refused when the operation goes.
struct JobBatch {
  JobBatch(std::shared_ptr<node::JobQueue> queue, std::vector<node::Job> jobs)
      : queue(std::move(queue)), jobs(std::move(jobs)) {}
  ~JobBatch();
  JobBatch(const JobBatch&) = delete;
  JobBatch& operator=(const JobBatch&) = delete;
  const std::shared_ptr<node::JobQueue> queue;
  const std::vector<node::Job> jobs;
};

struct OpResult {
  std::optional<Error> error;
  std::string text;
  uint64_t revision = 0;
  bool succeeded = false;
  bool ended = false;  // aspen_op_ended
  int64_t failed_condition = -1;
  std::vector<kv::KeyRecord> entries;
  std::vector<kv::OpResult> changes;
  std::vector<aspen_result_t> results;
  std::vector<kv::Draft::Conflict> conflicts;
  std::vector<kv::Quota> quotas;
  std::vector<Bytes> index_values;  // of an index scan: of each entry
  std::vector<aspen_lease_t> leases;
  bool more = false;
  Bytes continuation;
  std::vector<WatchEvent> events;
  std::shared_ptr<JobBatch> jobs = {};
  Bytes reply = {};  // of a program's state machine
  std::shared_ptr<const RecordStore> records = {};
};

class OpState {
 public:
  OpState(aspen_cq_t* queue, uint64_t tag)
      : queue_(queue != nullptr && !queue->queue->forked() ? queue->queue : nullptr), tag_(tag) {}

  // Once. The operation's handle is the one given to set_handle. The engine's reference must outlast the
  // call: the caller may let go of the operation before it returns.
  void complete(OpResult result);
  // The same for a result that was written in place, without an error.
  OpResult& pending_result() { return result_; }
  void complete();
  bool wait(int64_t timeout_ns);
  bool done() const;
  bool spin() const;
  // False if it has a queue already.
  bool set_queue(std::shared_ptr<CompletionQueue> queue, uint64_t tag);
  // True in a forked child. There a pending operation has failed, and the lock is never taken.
  bool forked() const { return process_ != this_process(); }
  // Null while pending. Otherwise the program has now seen it.
  const OpResult* result();

  // An operation that takes items from a stream or a queue has done so only once the program has seen it
  // complete. Requires, of the first: before the engine starts.
  void takes_items() { sight_.store(Sight::unseen, std::memory_order_relaxed); }
  // The program learns that it has completed. False if its result has gone to the next read. Takes no lock.
  bool see();
  bool was_seen() const { return sight_ == Sight::seen; }
  // Whether it was cancelled or freed, even after it has completed.
  bool abandoned() const { return abandoned_; }
  // Whether it has completed with a result that the next read would not get, and nobody has seen that.
  bool holds_unseen() const;
  // Moves such a result to `next`, and then shows CANCELLED. On the engine thread.
  bool pass_on(OpState& next);
  // How to return the items if the operation is freed unseen. Requires: before the engine starts.
  using Undo = std::move_only_function<void(node::Node&, const OpResult&)>;
  void set_undo(Undo undo);
  // Runs that, once the operation is both complete and freed.
  void undo_if_unseen(node::Node& node);

  void set_handle(aspen_op_t* handle) { handle_ = handle; }
  // Requires: before the engine starts.
  void set_owner(const std::shared_ptr<NodeHandle>& node) { owner_ = node; }
  // A thread that waits for it may run that engine. Requires: before the engine starts.
  void expect_from(const node::Node& node);
  const std::weak_ptr<NodeHandle>& owner() const { return owner_; }
  // How to cancel it; runs at most once, and at once when a cancel came first.
  void set_cancel(std::move_only_function<void()> cancel);
  void cancel();
  bool cancel_requested() const;
  // The node that an open makes. Requires: before the engine starts.
  void hold_node(std::shared_ptr<NodeHandle> node) { node_ = std::move(node); }
  // Null unless the open has succeeded, and the second time.
  std::shared_ptr<NodeHandle> take_node();
  // The branch that an operation makes. Its node is only known weakly: the engine may hold the last state.
  void hold_draft(std::shared_ptr<node::SharedDraft> draft, std::weak_ptr<NodeHandle> node);
  // Null unless it has succeeded, the second time, and when the node is gone.
  std::pair<std::shared_ptr<node::SharedDraft>, std::shared_ptr<NodeHandle>> take_draft();
  // The watch that an operation opens. False when the caller has let go of the operation: nobody will close
  // it then.
  bool hold_watch(WatchHandle watch);
  // None unless it was opened, and the second time.
  std::optional<WatchHandle> take_watch();
  // The same two for a module's handle. A handle of another kind is not taken.
  bool hold_handle(ModuleHandle handle);
  std::optional<ModuleHandle> take_handle(const HandleKind& kind);
  // A thread of its own that completes it. The caller's handle waits for its end. Requires: before it starts.
  void hold_thread(std::thread thread);
  // The caller's handle goes. An open's node goes with it, which waits for its end; a watch is closed.
  void release();

 private:
  enum class Sight : uint8_t { unseen, seen, passed_on };

  CompletionQueue::Pushed announce();
  bool wait(std::unique_lock<std::mutex>& lock, int64_t timeout_ns);

  mutable std::mutex mutex_;
  std::condition_variable completed_;
  std::shared_ptr<CompletionQueue> queue_;  // set at most once
  uint64_t tag_;
  aspen_op_t* handle_ = nullptr;
  bool done_ = false;
  int32_t status_ = ASPEN_OK;
  std::atomic<Sight> sight_ = Sight::seen;
  std::atomic<bool> abandoned_ = false;
  Undo undo_;
  std::atomic<bool> settled_ = false;     // done, and its event is in the queue: known without the lock
  uint64_t event_ = 0;                    // its number in the queue
  size_t waiting_ = 0;                    // threads in wait()
  std::shared_ptr<rt::Loan> loan_;        // unless it began with a queue
  std::atomic<bool> may_borrow_ = false;  // a thread that waits for it
  bool cancel_requested_ = false;
  std::move_only_function<void()> cancel_;
  OpResult result_;
  std::weak_ptr<NodeHandle> owner_;
  std::shared_ptr<NodeHandle> node_;
  std::shared_ptr<node::SharedDraft> draft_;
  std::weak_ptr<NodeHandle> draft_node_;
  std::optional<WatchHandle> watch_;
  std::optional<ModuleHandle> opened_;
  bool released_ = false;
  std::thread thread_;
  const uint32_t process_ = this_process();
};

}  // namespace aspen::capi

struct aspen_op : aspen::rt::HandedOver {
  explicit aspen_op(std::shared_ptr<aspen::capi::OpState> given) : state(std::move(given)) {}
  // From make_succeeded_op(): all those point to one state, which nobody owns.
  bool shares_state() const { return state.use_count() == 0; }

  const std::shared_ptr<aspen::capi::OpState> state;
  std::atomic<bool> announced = false;              // it shares its state and was given a queue
  std::shared_ptr<aspen::capi::OpState> announcer;  // then this has made its event
};

namespace aspen::capi {

// Null while it is pending, and of NULL. Otherwise the program has now seen it.
const OpResult* result_of(const aspen_op_t* op);

// Makes the pair of ends: *op for the caller, the state for the engine.
std::shared_ptr<OpState> make_op(aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);
// An operation that has succeeded without a result. Without a queue it needs no state of its own.
void make_succeeded_op(aspen_cq_t* queue, uint64_t tag, aspen_op_t** op);

}  // namespace aspen::capi
