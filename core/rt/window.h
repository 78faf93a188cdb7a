// Bounds the bytes and the number of operations in flight. Further ones wait, in the order of a FairQueue.
//
//   Window uploads(executor, "uploads", {.bytes = 16 << 20});
//   ASPEN_CO_TRY(const Window::Permit permit, co_await uploads.enter(cx, data.size()));
//
// Invariants: the bytes exceed their limit by at most one operation, so no operation is too large.
// Lifetime: it outlives its permits and its waiters.
// Thread safety: none; one executor's thread.
#pragma once

#include <memory>

#include "core/rt/fair_queue.h"
#include "core/rt/oneshot.h"

namespace aspen::rt {

class Window {
 public:
  struct Limits {
    size_t bytes = SIZE_MAX;
    size_t count = SIZE_MAX;
  };
  struct Leave {
    size_t bytes;
    void operator()(Window* window) const { window->leave(bytes); }
  };
  using Permit = std::unique_ptr<Window, Leave>;

  // `what` is a literal that names the operations in errors.
  Window(Executor& executor, const char* what, Limits limits)
      : executor_(executor), what_(what), limits_(limits) {}

  // Null if the operation would have to wait.
  Permit try_enter(size_t bytes);
  // Errors: the cancel reason, not applied, saying what is full.
  Task<Result<Permit>> enter(Cx& cx, size_t bytes, std::optional<uint64_t> flow = {});
  // Takes effect when the next permit is given or returned. Requires: count > 0.
  void set_count_max(size_t count) { limits_.count = count; }

 private:
  struct Entrant {
    size_t bytes;
    Oneshot<Permit>* admitted;
  };

  bool has_space() const;
  Permit admit(size_t bytes);
  void leave(size_t bytes);

  Executor& executor_;
  const char* what_;
  Limits limits_;
  size_t bytes_ = 0;
  size_t count_ = 0;
  FairQueue<Entrant> waiting_;
  uint64_t last_key_ = 0;
};

}  // namespace aspen::rt
