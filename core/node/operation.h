// One request to a node, with its result type erased, so that the code that runs it is compiled once.
//
// Thread safety: made on any thread, then used by the engine thread.
#pragma once

#include <functional>
#include <optional>

#include "core/kv_service/named_store.h"
#include "core/node/lifetime.h"
#include "core/node/object_label.h"
#include "core/rt/cx.h"
#include "core/rt/frame_cache.h"

namespace aspen::node {

class Engine;
class EngineThread;
class StoreDoor;

// What an operation works on: the node, and the store that it was submitted to.
struct Target {
  Engine& engine;
  StoreClient store;
};

class Operation : public rt::HandedOver, public rt::ListNode<Operation> {
 public:
  virtual ~Operation() = default;
  // Runs in the order of submission, before the task is spawned.
  virtual void prepare(const Target& target, uint64_t id) = 0;
  virtual rt::Task<Result<>> run(const Target& target, rt::Cx& cx) = 0;
  // Exactly once, also when the two above never ran.
  virtual void finish(Result<> outcome) = 0;

  // Set by Node. Kept here so that its callbacks capture too little to allocate.
  struct Submission {
    const char* name;
    uint64_t id;
    DurationNs timeout;
    size_t counts;  // against the limit of operations in flight: 0 or 1
  } submission{};
  bool essential = false;    // it ends or keeps other work, so that limit never refuses it
  bool reads_items = false;  // it waits for those of a subscription, a watch or another stream

  // Set before it is submitted.
  struct About {
    ObjectLabel object;
    bool on_key = false;
    rt::Origin origin;
    std::shared_ptr<Lifetime> lifetime;
    EngineThread* thread = nullptr;  // with a lifetime
  } about;
  // Set by its door.
  struct Pending {
    const StoreDoor* door = nullptr;
    TimeNs since = 0;
    TimeNs deadline = kNever;
    std::unique_ptr<Lifetime::Tie> tie;
  } pending;
};

template <typename T>
rt::Task<Result<>> store_value(rt::Task<Result<T>> task, std::optional<Result<T>>& value) {
  value.emplace(co_await std::move(task));
  if (*value) co_return Result<>();
  co_return std::unexpected(std::move(value->error()));
}

// `body(target, cx)` is the task; `body.prepare(target, id)` is optional.
template <typename T, typename F>
class TypedOperation final : public Operation {
 public:
  TypedOperation(F body, std::move_only_function<void(Result<T>)> done)
      : body_(std::move(body)), done_(std::move(done)) {}

  void prepare(const Target& target, uint64_t id) override {
    if constexpr (requires { body_->prepare(target, id); }) body_->prepare(target, id);
  }
  rt::Task<Result<>> run(const Target& target, rt::Cx& cx) override {
    return store_value<T>((*body_)(target, cx), value_);
  }
  void finish(Result<> outcome) override {
    body_.reset();
    if (!outcome) value_.emplace(forward_error(std::move(outcome)));
    done_(std::move(*value_));
  }

 private:
  std::optional<F> body_;
  std::move_only_function<void(Result<T>)> done_;
  std::optional<Result<T>> value_;
};

}  // namespace aspen::node
