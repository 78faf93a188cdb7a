// Where the operations for one store enter the engine. Those for a named store wait here, in order, until it
// has been found.
//
// Thread safety: the engine thread, except has_ended().
#pragma once

#include <atomic>
#include <deque>
#include <string>

#include "core/module/activity.h"
#include "core/node/operation.h"

namespace aspen::stores {
struct View;
}

namespace aspen::node {

class StoreDoor {
 public:
  using Work = std::move_only_function<void(const StoreClient&)>;

  // `engine` is set while its thread runs. `in_flight` counts operations until they have finished.
  StoreDoor(Engine* const& engine, std::atomic<size_t>& in_flight, std::string store)
      : engine_(engine), in_flight_(in_flight), store_(std::move(store)) {}

  void submit(std::unique_ptr<Operation> operation);
  // Not at all if the node or the store is closed by then.
  void run(Work work);
  void cancel(uint64_t operation);
  bool has_ended() const;
  uint64_t store_id() const;
  module::Activity describe(const Operation& operation) const;

 private:
  struct Waiting {
    std::unique_ptr<Operation> operation;  // or else
    Work work = {};
    std::unique_ptr<rt::Timer> timer = {};
    TimeNs since = 0;
  };

  bool is_open();
  // Errors: its lifetime has ended.
  Result<> make_pending(Operation& operation);
  void start(std::unique_ptr<Operation> operation);
  void finish(Operation& operation, Result<> result);
  void find_store();
  void refuse_waiting(std::optional<uint64_t> operation, const Error& why);

  Engine* const& engine_;
  std::atomic<size_t>& in_flight_;
  const std::string store_;  // empty: the default one
  std::optional<Target> target_;
  std::shared_ptr<stores::View> view_;
  std::atomic<const stores::View*> published_view_ = nullptr;
  bool finding_ = false;
  std::deque<Waiting> waiting_;
};

}  // namespace aspen::node
