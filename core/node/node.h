// A node: one engine thread that owns an identity, a door to the network, a replica (unless it is a client)
// and everything its callers asked for.
//
// Every request is a task in one region, with its caller's deadline; cancelling it, or closing the node, ends
// the task, and `done` is called exactly once, on the engine thread.
//
// Thread safety: all functions from any thread but the engine's; callbacks run on the engine thread and must
// not block.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "core/group/protocol.h"
#include "core/kv/command.h"
#include "core/kv/index_read.h"
#include "core/kv/read.h"
#include "core/kv/tuple.h"
#include "core/kv_service/lease_protocol.h"
#include "core/kv_service/open_watches.h"
#include "core/kv_service/shared_draft.h"
#include "core/module/module_set.h"
#include "core/module/node_options.h"
#include "core/node/fwd.h"
#include "core/node/store_door.h"
#include "core/rt/loop.h"
#include "core/rt/region.h"

namespace aspen::node {

// What a ticket lets its holders do: never more than the node that makes it may.
struct TicketOptions {
  DurationNs valid = 0;          // 0: as long as can be
  crypto::Roles roles = 0;       // 0: all that can be; with a scope, of a client
  Bytes scope = {};              // only keys that start with it; empty: all that can be
  crypto::AllowList allow = {};  // only these permissions, as a client; not together with a scope
  crypto::TagRules tags = {};    // none: those of this node's ticket
  bool operator==(const TicketOptions&) const = default;
};

// A group whose state machine is the program's (program_machine.h).
struct ProgramGroup {
  raft::GroupId id = 0;
  std::shared_ptr<JobQueue> queue = {};
  bool found = false;
  size_t log_entries_max = 0;  // as in GroupSpec
  // Of a named group, whose id is named_groups::number_of(name).
  std::optional<std::string> name = {};
  Bytes key = {};
};

// What never changes once a node is open.
struct NodeFacts {
  std::string id;
  std::string address;
};

class EngineThread;

class Node {
 public:
  template <typename T>
  using Done = std::move_only_function<void(Result<T>)>;
  using OperationId = uint64_t;

  // Starts the engine thread; `opened` says when the node serves, or why it cannot. Errors: those of
  // DataDir, Replica, Endpoint and tickets; INVALID_ARGUMENT naming the option. Operations of a node that is
  // not open complete with UNAVAILABLE.
  static std::unique_ptr<Node> start(NodeOptions options, Done<NodeFacts> opened);
  // Closes it first when that was not done, and waits.
  ~Node();

  // The same node, whose operations go to the named store. It does not outlive this one, and is neither
  // closed nor asked for a store itself. Its first operations wait until the store is found.
  std::unique_ptr<Node> store(std::string name);
  // Of such a one: the store that it has used was deleted.
  bool has_ended() const;
  // Of such a one; 0 until the store is found.
  uint64_t store_id() const;

  OperationId write(kv::Command command, DurationNs timeout, Done<kv::WriteReply> done);
  // A command that is neither a write nor about a session.
  OperationId run(kv::Command command, DurationNs timeout, Done<kv::DoneReply> done);
  OperationId get(kv::GetRequest get, Freshness freshness, DurationNs timeout, Done<kv::GetReply> done);
  // range() and scan() read one page. `listed_at` is the revision of the page before (list_pages.h).
  OperationId range(kv::RangeRequest range, Freshness freshness, DurationNs timeout,
                    Done<kv::RangeReply> done, uint64_t listed_at = 0);
  // Erases all keys of a range, in as many steps as it takes (range_eraser.h).
  OperationId erase_range(kv::KeyRange range, DurationNs timeout, Done<RangeErased> done,
                          std::vector<kv::Op> guards = {});
  OperationId quotas(DurationNs timeout, Done<QuotaList> done);
  OperationId scan(kv::IndexScanRequest scan, DurationNs timeout, Done<kv::IndexScanReply> done,
                   uint64_t listed_at = 0);
  OperationId indexes(DurationNs timeout, Done<kv::IndexList> done);
  // Of a draft, in the place of the store.
  OperationId begin(std::shared_ptr<SharedDraft> draft, DurationNs timeout, Done<uint64_t> done);
  OperationId get(std::shared_ptr<SharedDraft> draft, Bytes key, DurationNs timeout, Done<kv::GetReply> done);
  OperationId range(std::shared_ptr<SharedDraft> draft, kv::RangeRequest range, DurationNs timeout,
                    Done<kv::RangeReply> done);
  OperationId diff(std::shared_ptr<SharedDraft> draft, DurationNs timeout, Done<kv::ChangeSet> done);
  OperationId commit(std::shared_ptr<SharedDraft> draft, DurationNs timeout,
                     Done<SharedDraft::Committed> done);
  // A watch is named by the number that its open gives. next() waits without limit, and counts among neither
  // the operations in flight nor their limit. Closing one is no operation: it takes effect before what is
  // asked for later, and may be asked for from the engine thread too.
  OperationId open_watch(kv::WatchRequest request, size_t window_bytes, DurationNs timeout,
                         Done<OpenWatches::Opened> done);
  OperationId next(uint64_t watch, Done<WatchBatch> done, BytesView first_key = {});
  // The operation of next(), for enqueue().
  static std::unique_ptr<Operation> watch_read(uint64_t watch, Done<WatchBatch> done, BytesView first_key);
  void close_watch(uint64_t watch);
  OperationId open_directory(DirectoryRequest request, DurationNs timeout, Done<Directory> done);
  OperationId list_directory(DirectoryListRequest request, DurationNs timeout, Done<DirectoryList> done);
  OperationId move_directory(DirectoryPath from, DirectoryPath to, DurationNs timeout, Done<Directory> done);
  OperationId remove_directory(DirectoryPath path, DurationNs timeout, Done<bool> done);
  // Says how long it lasts from the call on. Errors: NOT_FOUND.
  OperationId keep_alive(kv::LeaseId id, DurationNs timeout, Done<DurationNs> done);
  OperationId lease(LeaseRequest request, DurationNs timeout, Done<LeaseInfo> done);
  OperationId leases(LeaseListRequest request, DurationNs timeout, Done<LeaseList> done);
  // Renews it again and again (lease_renewer.h); `done` when that ends. Counts as next() does.
  OperationId keep_lease(kv::LeaseId id, Done<void> done);
  void drop_lease(kv::LeaseId id);
  OperationId status(DurationNs timeout, Done<std::string> done);
  // Errors: UNSUPPORTED on an embedded node; PERMISSION_DENIED for more than this node's own ticket allows.
  OperationId ticket(TicketOptions options, DurationNs timeout, Done<std::string> done);
  // See Backups::make. `timeout` 0: none.
  OperationId backup(BackupOptions options, DurationNs timeout, Done<BackupManifest> done);
  // Groups beside the store's (groups.h). `ask` looks at the machine, on the engine thread.
  OperationId open_group(GroupSpec spec, DurationNs timeout, Done<void> done);
  OperationId open_group(ProgramGroup program, DurationNs timeout, Done<void> done);
  OperationId close_group(raft::GroupId id, DurationNs timeout, Done<void> done);
  OperationId leave_group(raft::GroupId id, DurationNs timeout, Done<void> done);
  OperationId propose(raft::GroupId id, Bytes command, DurationNs timeout, Done<Bytes> done);
  using Query = std::function<Result<Bytes>(raft::StateMachine&)>;
  OperationId query(raft::GroupId id, Query ask, DurationNs timeout, Done<Bytes> done);
  // As raft::StateMachine::query answers it.
  OperationId query(raft::GroupId id, Bytes question, DurationNs timeout, Done<Bytes> done);
  // Takes a node out of a group (kStoreGroup: the store's); says whether it was a member, or had been removed
  // before. Who asks needs a grant of the role member. Errors: as Group::remove.
  OperationId remove_member(raft::GroupId id, NodeId node, DurationNs timeout, Done<bool> done);
  // Has the voter `node` lead a group, or any other one (NodeId()); says who leads then. Errors: NOT_FOUND.
  OperationId transfer_leadership(raft::GroupId id, NodeId node, DurationNs timeout, Done<NodeId> done);
  OperationId group_status(raft::GroupId id, DurationNs timeout, Done<raft::Status> done);
  // An operation of a module. `begin` runs on the engine thread, in the order of submission; what it returns
  // is the task. `timeout` 0: none. One that `waits` for incoming items does not count against
  // limits::kOpsInFlightMax, because its module limits the handles that can be waited on.
  template <typename T>
  using Begin = std::move_only_function<module::Ordered<T>(module::ModuleSet&)>;
  template <typename T>
  OperationId call(const char* name, DurationNs timeout, bool waits, Begin<T> begin, Done<T> done) {
    using Typed = TypedOperation<T, ModuleBody<T>>;
    return enqueue(name, timeout, waits,
                   std::make_unique<Typed>(ModuleBody<T>{std::move(begin)}, std::move(done)));
  }
  // The same for an operation that holds its own arguments and result.
  OperationId enqueue(const char* name, DurationNs timeout, bool waits, std::unique_ptr<Operation> operation);
  // Runs `work` on the engine thread, in order with operations, unless the node or the store is closed. From
  // any thread.
  void post(std::invocable<module::ModuleSet&> auto work) {
    post_to_store([work = std::move(work)](const StoreClient& store) mutable { work(*store.modules); });
  }
  // For a thread that waits for an operation. It may be null.
  const std::shared_ptr<rt::Loan>& loan() const { return loan_; }
  // Ends an operation early; one that has completed is not affected.
  void cancel(OperationId id);
  // Leaves in order: hands leadership on, ends all operations, tells the peers, flushes. Later requests
  // complete with SHUTDOWN, inside the call: the engine thread may be gone.
  void close(Done<void> done);

 private:
  template <typename T>
  struct ModuleBody {
    Begin<T> begin;
    module::Ordered<T> task = {};
    void prepare(const Target& target, OperationId) { task = begin(*target.store.modules); }
    rt::Task<Result<T>> operator()(const Target&, rt::Cx& cx) { return task(cx); }
  };

  friend class SystemStoreTest;
  Node(std::unique_ptr<EngineThread> own, EngineThread& thread, std::string store);
  void post_to_store(StoreDoor::Work work);
  // `body(target, cx)` is the operation's task; `body.prepare(target, id)`, if it has that, comes before.
  template <typename T, typename F>
  OperationId submit(const char* name, DurationNs timeout, Done<T> done, F body, bool essential = false);
  template <typename T, typename F>
  OperationId submit_on(const ObjectLabel& key, const char* name, DurationNs timeout, Done<T> done, F body);

  const std::unique_ptr<EngineThread> own_thread_;  // null for a named store
  EngineThread& thread_;
  StoreDoor& door_;  // the thread's
  const std::shared_ptr<rt::Loan> loan_;
};

}  // namespace aspen::node
