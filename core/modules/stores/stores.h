// Named stores (docs/guides/stores.md): each is a whole key-value state machine in a Raft group of its own,
// with its own revisions, leases, objects, jobs and daemons.
//
//   ASPEN_CO_CHECK(co_await stores.create(cx, "orders", 3));
//   ASPEN_CO_TRY(const std::shared_ptr<View> orders, co_await stores.open(cx, "orders"));
//   co_await orders->client.router->write(cx, command);   // in a task of *orders->client.operations
//
// Thread safety: none; the engine thread.
#pragma once

#include <atomic>

#include "core/kv_service/named_store.h"
#include "core/module/module.h"

namespace aspen::module {
class Host;
}

namespace aspen::stores {

struct StoreInfo {
  std::string name;
  uint64_t id = 0;
  uint32_t replicas = 0;
  std::vector<std::string> nodes;
};

// This node's use of one store. All users on the node share it. It may be kept and dropped on any thread.
struct View {
  uint64_t id = 0;
  node::StoreClient client;         // not to be used once it has ended
  std::atomic<bool> ended = false;  // the store was deleted, or the node is closing
  Error why{Code::SHUTDOWN, Applied::NO, "the node is closing"};
};

class Stores : public module::Module {
 public:
  static std::unique_ptr<Stores> make(const module::Context& context, module::Host& node);

  // `replicas` 0: the default. Errors: ALREADY_EXISTS, INVALID_ARGUMENT, LIMIT_EXCEEDED, PERMISSION_DENIED,
  // UNSUPPORTED.
  virtual rt::Task<Result<>> create(rt::Cx& cx, std::string name, uint32_t replicas) = 0;
  // Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED, NOT_FOUND, PERMISSION_DENIED, UNSUPPORTED.
  virtual rt::Task<Result<>> set_replicas(rt::Cx& cx, std::string name, uint32_t replicas) = 0;
  // Errors: NOT_FOUND, PERMISSION_DENIED.
  virtual rt::Task<Result<>> remove(rt::Cx& cx, std::string name) = 0;
  // Those that this node's ticket may use, by name.
  virtual rt::Task<Result<std::vector<StoreInfo>>> list(rt::Cx& cx) = 0;
  // Errors: NOT_FOUND, PERMISSION_DENIED, UNSUPPORTED.
  virtual rt::Task<Result<std::shared_ptr<View>>> open(rt::Cx& cx, std::string name) = 0;
  // Succeeds if NAME-0 to NAME-(count - 1) exist, and no further one. With `create` it makes a set that is
  // new, or whose making was cut short. Errors: INVALID_ARGUMENT (another count), NOT_FOUND, and those of
  // create().
  rt::Task<Result<>> check_partitions(rt::Cx& cx, std::string name, uint32_t count, bool create,
                                      uint32_t replicas);
  // Fleet::hand_over, in every store that this node uses.
  virtual rt::Task<Result<>> hand_over(rt::Cx& cx) = 0;
  // Adds what this node's program does in named stores to the counters of its modules (metrics.h).
  virtual void count_usage(std::map<std::string, module::Counters>& by_module) = 0;
  // The modules of the named stores that this node uses. Do not keep them across a suspension.
  virtual std::map<std::string, module::ModuleSet*> in_use() = 0;

 private:
  virtual module::SystemStore& default_store() = 0;
};

}  // namespace aspen::stores
