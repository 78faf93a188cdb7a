#include "core/node/node.h"

#include "core/base/defaults_gen.h"
#include "core/kv_service/directories.h"
#include "core/kv_service/list_pages.h"
#include "core/kv_service/range_eraser.h"
#include "core/node/engine.h"
#include "core/node/engine_thread.h"

namespace aspen::node {
namespace {

Defaults defaults_of(const module::Host& node) {
  return node.options().defaults;
}

// Waits for something that may never come. There is one of it for each watch, and those have a limit.
struct NextBody {
  uint64_t watch;
  std::optional<OpenWatches::Claim> claim = {};

  void prepare(const Target& to, Node::OperationId id) {
    claim = to.store.watches->claim(watch, [&engine = to.engine, id] { engine.cancel(id); });
  }
  rt::Task<Result<WatchBatch>> operator()(const Target& to, rt::Cx& cx) {
    return to.store.watches->next(cx, *std::exchange(claim, std::nullopt));
  }
};

// As that; LeaseRenewer has the limit.
struct KeepBody {
  kv::LeaseId lease;
  Result<std::unique_ptr<LeaseRenewer::Keep>> keep = {};

  void prepare(const Target& to, Node::OperationId) { keep = to.store.renewer->begin(lease); }
  rt::Task<Result<>> operator()(const Target& to, rt::Cx& cx) {
    return to.store.renewer->keep(cx, std::move(keep));
  }
};

BytesView key_of(const kv::Transaction& transaction) {
  const auto first =
      std::ranges::find_if(transaction.then, [](const kv::Op& op) { return op.kind != kv::Op::Kind::step; });
  return first != transaction.then.end() ? first->key : BytesView();
}

template <typename F>
constexpr bool kMayWaitForEver = std::is_same_v<F, KeepBody>;

}  // namespace

Node::Node(std::unique_ptr<EngineThread> own, EngineThread& thread, std::string store)
    : own_thread_(std::move(own)),
      thread_(thread),
      door_(thread.add_door(std::move(store))),
      loan_(thread.loan()) {}

Node::~Node() = default;

std::unique_ptr<Node> Node::start(NodeOptions options, Done<NodeFacts> opened) {
  auto thread = EngineThread::make(std::move(options));
  EngineThread& running = *thread;
  std::unique_ptr<Node> node(new Node(std::move(thread), running, ""));
  running.start(std::move(opened));
  return node;
}

std::unique_ptr<Node> Node::store(std::string name) {
  return std::unique_ptr<Node>(new Node(nullptr, thread_, std::move(name)));
}

bool Node::has_ended() const {
  return door_.has_ended();
}

uint64_t Node::store_id() const {
  return door_.store_id();
}

void Node::close(Done<void> done) {
  thread_.close(std::move(done));
}

Node::OperationId Node::enqueue(const char* name, DurationNs timeout, bool waits,
                                std::unique_ptr<Operation> operation) {
  const Submitter& from = Submitter::here();
  Operation::About& about = operation->about;
  about.origin = {from.origin.handler, from.origin.task == 0 && from.blocks ? from.thread : from.origin.task};
  if (from.lifetime != nullptr && !operation->essential && from.lifetime->covers(operation->reads_items)) {
    about.lifetime = from.lifetime;
    about.thread = &thread_;
    timeout = from.lifetime->limit(timeout);
  }
  return thread_.enqueue(door_, name, timeout, waits, std::move(operation));
}

void Node::post_to_store(StoreDoor::Work work) {
  thread_.run(door_, std::move(work));
}

template <typename T, typename F>
Node::OperationId Node::submit(const char* name, DurationNs timeout, Done<T> done, F body, bool essential) {
  std::unique_ptr<Operation> operation(new TypedOperation<T, F>(std::move(body), std::move(done)));
  operation->essential = essential;
  return enqueue(name, timeout, kMayWaitForEver<F>, std::move(operation));
}

template <typename T, typename F>
Node::OperationId Node::submit_on(const ObjectLabel& key, const char* name, DurationNs timeout, Done<T> done,
                                  F body) {
  std::unique_ptr<Operation> operation(new TypedOperation<T, F>(std::move(body), std::move(done)));
  operation->about.object = key;
  operation->about.on_key = true;
  return enqueue(name, timeout, kMayWaitForEver<F>, std::move(operation));
}

Node::OperationId Node::open_group(GroupSpec spec, DurationNs timeout, Done<void> done) {
  return submit<void>("open group", timeout, std::move(done),
                      [spec = std::move(spec)](const Target& to, rt::Cx& cx) mutable -> rt::Task<Result<>> {
                        ASPEN_CO_TRY(Groups * groups, to.engine.need_groups());
                        co_return co_await groups->open(cx, std::move(spec));
                      });
}

Node::OperationId Node::open_group(ProgramGroup program, DurationNs timeout, Done<void> done) {
  const ProgramMachine::Ways ways = thread_.machine_ways();
  return submit<void>("open group", timeout, std::move(done),
                      [program = std::move(program), ways](const Target& to, rt::Cx& cx) mutable {
                        return to.engine.open_program_group(cx, std::move(program), ways);
                      });
}

Node::OperationId Node::close_group(raft::GroupId id, DurationNs timeout, Done<void> done) {
  return submit<void>(
      "close group", timeout, std::move(done),
      [id](const Target& to, rt::Cx& cx) -> rt::Task<Result<>> {
        ASPEN_CO_TRY(Groups * groups, to.engine.groups_of(id));
        co_return co_await groups->close(cx, id);
      },
      /*essential=*/true);
}

Node::OperationId Node::leave_group(raft::GroupId id, DurationNs timeout, Done<void> done) {
  return submit<void>("leave group", timeout, std::move(done),
                      [id](const Target& to, rt::Cx& cx) { return to.engine.leave_group(cx, id); });
}

Node::OperationId Node::propose(raft::GroupId id, Bytes command, DurationNs timeout, Done<Bytes> done) {
  return submit<Bytes>(
      "propose", timeout, std::move(done),
      [id, command = std::move(command)](const Target& to, rt::Cx& cx) mutable -> rt::Task<Result<Bytes>> {
        ASPEN_CO_TRY(Groups * groups, to.engine.groups_of(id));
        co_return co_await groups->propose(cx, id, std::move(command));
      });
}

Node::OperationId Node::query(raft::GroupId id, Query ask, DurationNs timeout, Done<Bytes> done) {
  return submit<Bytes>(
      "query", timeout, std::move(done),
      [id, ask = std::move(ask)](const Target& to, rt::Cx& cx) mutable -> rt::Task<Result<Bytes>> {
        ASPEN_CO_TRY(Groups * groups, to.engine.groups_of(id));
        co_return co_await groups->query(cx, id, std::move(ask));
      });
}

Node::OperationId Node::query(raft::GroupId id, Bytes question, DurationNs timeout, Done<Bytes> done) {
  return submit<Bytes>(
      "query", timeout, std::move(done),
      [id, question = std::move(question)](const Target& to, rt::Cx& cx) mutable -> rt::Task<Result<Bytes>> {
        ASPEN_CO_TRY(Groups * groups, to.engine.groups_of(id));
        co_return co_await groups->ask(cx, id, std::move(question));
      });
}

Node::OperationId Node::remove_member(raft::GroupId id, NodeId node, DurationNs timeout, Done<bool> done) {
  return submit<bool>("remove member", timeout, std::move(done), [id, node](const Target& to, rt::Cx& cx) {
    return to.engine.remove_member(cx, {id, node});
  });
}

Node::OperationId Node::transfer_leadership(raft::GroupId id, NodeId node, DurationNs timeout,
                                            Done<NodeId> done) {
  return submit<NodeId>(
      "transfer leadership", timeout, std::move(done),
      [id, node](const Target& to, rt::Cx& cx) { return to.engine.transfer_leadership(cx, id, node); });
}

Node::OperationId Node::group_status(raft::GroupId id, DurationNs timeout, Done<raft::Status> done) {
  return submit<raft::Status>("group status", timeout, std::move(done),
                              [id](const Target& to, rt::Cx&) -> rt::Task<Result<raft::Status>> {
                                ASPEN_CO_TRY(Groups * groups, to.engine.groups_of(id));
                                co_return groups->status(id);
                              });
}

void Node::cancel(OperationId id) {
  thread_.cancel(door_, id);
}

Node::OperationId Node::write(kv::Command command, DurationNs timeout, Done<kv::WriteReply> done) {
  const ObjectLabel label(key_of(command.transaction));
  return submit_on<kv::WriteReply>(label, "write", timeout, std::move(done),
                                   [command = std::move(command)](const Target& to, rt::Cx& cx) mutable {
                                     return to.store.router->write(cx, std::move(command));
                                   });
}

Node::OperationId Node::run(kv::Command command, DurationNs timeout, Done<kv::DoneReply> done) {
  const bool revokes = command.kind == kv::Command::Kind::lease_revoke;
  return submit<kv::DoneReply>(
      "command", timeout, std::move(done),
      [command = std::move(command)](const Target& to, rt::Cx& cx) mutable {
        return to.store.router->run(cx, std::move(command));
      },
      revokes);
}

Node::OperationId Node::get(kv::GetRequest get, Freshness freshness, DurationNs timeout,
                            Done<kv::GetReply> done) {
  const ObjectLabel label(get.key);
  return submit_on<kv::GetReply>(label, "get", timeout, std::move(done),
                                 [get = std::move(get), freshness](const Target& to, rt::Cx& cx) mutable {
                                   return to.store.router->get(cx, std::move(get), freshness);
                                 });
}

Node::OperationId Node::range(kv::RangeRequest range, Freshness freshness, DurationNs timeout,
                              Done<kv::RangeReply> done, uint64_t listed_at) {
  const ObjectLabel label(range.start);
  return submit_on<kv::RangeReply>(
      label, "range", timeout, std::move(done),
      [range = std::move(range), freshness, listed_at](const Target& to, rt::Cx& cx) mutable {
        if (reads_latest_pages(defaults_of(to.engine)))
          return to.store.router->range(cx, std::move(range), freshness);
        return range_page(cx, *to.store.router, std::move(range), freshness, listed_at);
      });
}

Node::OperationId Node::erase_range(kv::KeyRange range, DurationNs timeout, Done<RangeErased> done,
                                    std::vector<kv::Op> guards) {
  const ObjectLabel label(range.start);
  return submit_on<RangeErased>(
      label, "erase range", timeout, std::move(done),
      [range = std::move(range), guards = std::move(guards)](const Target& to, rt::Cx& cx) mutable {
        return node::erase_range(cx, *to.store.router, std::move(range), std::move(guards));
      });
}

Node::OperationId Node::quotas(DurationNs timeout, Done<QuotaList> done) {
  return submit<QuotaList>("quotas", timeout, std::move(done),
                           [](const Target& to, rt::Cx& cx) { return to.store.router->quotas(cx); });
}

Node::OperationId Node::scan(kv::IndexScanRequest scan, DurationNs timeout, Done<kv::IndexScanReply> done,
                             uint64_t listed_at) {
  return submit<kv::IndexScanReply>(
      "index scan", timeout, std::move(done),
      [scan = std::move(scan), listed_at](const Target& to, rt::Cx& cx) mutable {
        const Defaults release = defaults_of(to.engine);
        scan.cut = std::string_view(release.value(defaults::kLargeIndexed)) == "omit";
        if (reads_latest_pages(release))
          return latest_index_page(cx, *to.store.router, std::move(scan), listed_at);
        return index_page(cx, *to.store.router, to.store.watches->client(), std::move(scan), listed_at);
      });
}

Node::OperationId Node::indexes(DurationNs timeout, Done<kv::IndexList> done) {
  return submit<kv::IndexList>("indexes", timeout, std::move(done),
                               [](const Target& to, rt::Cx& cx) { return to.store.router->indexes(cx); });
}

Node::OperationId Node::begin(std::shared_ptr<SharedDraft> draft, DurationNs timeout, Done<uint64_t> done) {
  return submit<uint64_t>("begin", timeout, std::move(done),
                          [draft = std::move(draft)](const Target& to, rt::Cx& cx) mutable {
                            return draft->begin(cx, *to.store.router);
                          });
}

Node::OperationId Node::get(std::shared_ptr<SharedDraft> draft, Bytes key, DurationNs timeout,
                            Done<kv::GetReply> done) {
  const ObjectLabel label(key);
  return submit_on<kv::GetReply>(
      label, "get", timeout, std::move(done),
      [draft = std::move(draft), key = std::move(key)](const Target& to, rt::Cx& cx) mutable {
        return draft->get(cx, *to.store.router, std::move(key));
      });
}

Node::OperationId Node::range(std::shared_ptr<SharedDraft> draft, kv::RangeRequest range, DurationNs timeout,
                              Done<kv::RangeReply> done) {
  const ObjectLabel label(range.start);
  return submit_on<kv::RangeReply>(
      label, "range", timeout, std::move(done),
      [draft = std::move(draft), range = std::move(range)](const Target& to, rt::Cx& cx) mutable {
        return draft->range(cx, *to.store.router, std::move(range));
      });
}

Node::OperationId Node::diff(std::shared_ptr<SharedDraft> draft, DurationNs timeout,
                             Done<kv::ChangeSet> done) {
  return submit<kv::ChangeSet>(
      "diff", timeout, std::move(done),
      [draft = std::move(draft)](const Target& to, rt::Cx& cx) { return draft->diff(cx, *to.store.router); });
}

Node::OperationId Node::commit(std::shared_ptr<SharedDraft> draft, DurationNs timeout,
                               Done<SharedDraft::Committed> done) {
  return submit<SharedDraft::Committed>("commit", timeout, std::move(done),
                                        [draft = std::move(draft)](const Target& to, rt::Cx& cx) mutable {
                                          return draft->commit(cx, *to.store.router);
                                        });
}

Node::OperationId Node::open_watch(kv::WatchRequest request, size_t window_bytes, DurationNs timeout,
                                   Done<OpenWatches::Opened> done) {
  const ObjectLabel label(request.start);
  return submit_on<OpenWatches::Opened>(
      label, "open watch", timeout, std::move(done),
      [request = std::move(request), window_bytes](const Target& to, rt::Cx& cx) mutable {
        return to.store.watches->open(cx, std::move(request), window_bytes);
      });
}

Node::OperationId Node::next(uint64_t watch, Done<WatchBatch> done, BytesView first_key) {
  return enqueue("watch", 0, /*waits=*/true, watch_read(watch, std::move(done), first_key));
}

std::unique_ptr<Operation> Node::watch_read(uint64_t watch, Done<WatchBatch> done, BytesView first_key) {
  auto operation = std::make_unique<TypedOperation<WatchBatch, NextBody>>(NextBody{watch}, std::move(done));
  operation->about.object = ObjectLabel(first_key);
  operation->about.on_key = true;
  operation->reads_items = true;
  return operation;
}

void Node::close_watch(uint64_t watch) {
  post_to_store([watch](const StoreClient& store) { store.watches->close(watch); });
}

Node::OperationId Node::open_directory(DirectoryRequest request, DurationNs timeout, Done<Directory> done) {
  return submit<Directory>("open directory", timeout, std::move(done),
                           [request = std::move(request)](const Target& to, rt::Cx& cx) mutable {
                             return node::open_directory(cx, *to.store.router, std::move(request));
                           });
}

Node::OperationId Node::list_directory(DirectoryListRequest request, DurationNs timeout,
                                       Done<DirectoryList> done) {
  return submit<DirectoryList>("list directory", timeout, std::move(done),
                               [request = std::move(request)](const Target& to, rt::Cx& cx) mutable {
                                 return node::list_directory(cx, *to.store.router, std::move(request));
                               });
}

Node::OperationId Node::move_directory(DirectoryPath from, DirectoryPath to, DurationNs timeout,
                                       Done<Directory> done) {
  return submit<Directory>(
      "move directory", timeout, std::move(done),
      [from = std::move(from), path = std::move(to)](const Target& to, rt::Cx& cx) mutable {
        return node::move_directory(cx, *to.store.router, std::move(from), std::move(path));
      });
}

Node::OperationId Node::remove_directory(DirectoryPath path, DurationNs timeout, Done<bool> done) {
  return submit<bool>("remove directory", timeout, std::move(done),
                      [path = std::move(path)](const Target& to, rt::Cx& cx) mutable {
                        return node::remove_directory(cx, *to.store.router, std::move(path));
                      });
}

Node::OperationId Node::keep_alive(kv::LeaseId id, DurationNs timeout, Done<DurationNs> done) {
  return submit<DurationNs>(
      "keep-alive", timeout, std::move(done),
      [id](const Target& to, rt::Cx& cx) -> rt::Task<Result<DurationNs>> {
        ASPEN_CO_TRY(LeasesKept kept, co_await to.store.router->keep_alive(cx, {id}));
        if (kept.ttls.at(0) > 0) co_return kept.ttls.at(0);
        co_return fail(Code::NOT_FOUND, "lease {} does not exist", id);
      },
      /*essential=*/true);
}

Node::OperationId Node::lease(LeaseRequest request, DurationNs timeout, Done<LeaseInfo> done) {
  return submit<LeaseInfo>("lease", timeout, std::move(done),
                           [request = std::move(request)](const Target& to, rt::Cx& cx) mutable {
                             return to.store.router->lease(cx, std::move(request));
                           });
}

Node::OperationId Node::leases(LeaseListRequest request, DurationNs timeout, Done<LeaseList> done) {
  return submit<LeaseList>("leases", timeout, std::move(done), [request](const Target& to, rt::Cx& cx) {
    return to.store.router->leases(cx, request);
  });
}

Node::OperationId Node::keep_lease(kv::LeaseId id, Done<void> done) {
  return submit<void>("keep lease", 0, std::move(done), KeepBody{id}, true);
}

void Node::drop_lease(kv::LeaseId id) {
  post_to_store([id](const StoreClient& store) { store.renewer->drop(id); });
}

Node::OperationId Node::status(DurationNs timeout, Done<std::string> done) {
  return submit<std::string>("status", timeout, std::move(done),
                             [](const Target& to, rt::Cx& cx) { return to.engine.status(cx); });
}

Node::OperationId Node::backup(BackupOptions options, DurationNs timeout, Done<BackupManifest> done) {
  return submit<BackupManifest>("backup", timeout, std::move(done),
                                [options = std::move(options)](const Target& to, rt::Cx& cx) mutable {
                                  return to.engine.backups().make(cx, std::move(options));
                                });
}

Node::OperationId Node::ticket(TicketOptions options, DurationNs timeout, Done<std::string> done) {
  return submit<std::string>("ticket", timeout, std::move(done),
                             [options = std::move(options)](const Target& to, rt::Cx& cx) mutable {
                               return to.engine.ticket(cx, std::move(options));
                             });
}

}  // namespace aspen::node
