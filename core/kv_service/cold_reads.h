// Reads that missed the cache wait here while a worker thread loads their rows, so that the engine thread
// does not wait for the disk. Gets that arrive while the worker is busy share its next batch.
//
// Limits: the service's limit on requests bounds the queue.
// Thread safety: none; the engine thread.
#pragma once

#include <deque>
#include <variant>

#include "core/kv/state_machine.h"
#include "core/rt/offload.h"

namespace aspen::node {

class ColdReads {
 public:
  // The key of one row, or any work that fills the store's cache.
  using Load = std::variant<Bytes, std::move_only_function<void()>>;
  // Gets a view of the store with the loaded rows, or null for the store itself. Errors: SHUTDOWN,
  // OVERLOADED.
  using Resume = std::move_only_function<void(Result<const store::Reader*>)>;

  // The machine outlives the lane, and the lane this object.
  ColdReads(rt::Executor& executor, rt::Lane& lane, const kv::StateMachine& machine)
      : executor_(executor), lane_(lane), machine_(machine) {}
  ~ColdReads();

  void add(Load load, Resume resume);

 private:
  struct Read {
    Load load;
    Resume resume;
  };
  struct Batch;

  void start();
  void resume_first(size_t count, const Result<const store::Reader*>& rows);

  rt::Executor& executor_;
  rt::Lane& lane_;
  const kv::StateMachine& machine_;
  std::deque<Read> reads_;         // those of the batch come first
  std::shared_ptr<bool> loading_;  // set while the lane works; its completion may outlive this object
  rt::Deferred start_{[this] { start(); }};
};

}  // namespace aspen::node
