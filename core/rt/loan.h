// Lends an idle Loop to the threads that wait for its results. A call then wakes no other thread.
//
// The loop's own thread offers the loop once it has woken such a thread, and sleeps on a timer. A thread that
// waits borrows the loop, runs it until its result is there, and offers it again. Each borrower moves the
// timer ahead. When it fires, the loan ends. So the loop is unattended for at most kAwayMax, and a loop with
// much work, whose turns are longer, stays on its own thread. A loan also ends once the loop has been
// unattended for longer than the saved wake-ups would have taken, and the next offer then comes later.
// Waits of other threads count against it too: several callers keep the loop's own thread awake anyway, and
// that thread works while they do.
//
// A borrower blocks signals and pthread_cancel, because a handler that exits would wait for this loop. It
// therefore returns the loop after kBorrowMax. It runs the loop on a stack of the loan's, because its own may
// be small.
//
// Invariants: one thread at a time runs the loop. Loop::run() does not return while the loop is borrowed.
// Lifetime: it may outlive its loop. Thread safety: any thread, except where stated.
#pragma once

#include <atomic>

#include "core/base/time.h"
#include "core/rt/spare_stack.h"

namespace aspen::rt {

class Loop;
class Spinner;

class Loan {
 public:
  static constexpr DurationNs kAwayMax = kMillisecond;
  static constexpr DurationNs kBorrowMax = 5 * kMillisecond;

  // Throws std::system_error if the process is out of descriptors.
  explicit Loan(Loop& loop);
  ~Loan();
  Loan(const Loan&) = delete;
  Loan& operator=(const Loan&) = delete;

  bool is_offered() const { return state_.load(std::memory_order_relaxed) == State::offered; }
  // Runs the loop until `done` is set, for at most `longest`. False if it was not offered.
  bool borrow(const std::atomic<bool>& done, DurationNs longest, Spinner& spinner);
  // The calling thread waits without the loop, so nobody may count on it.
  void decline();
  // Ends an offer.
  void recall();
  // For good: a step of this loop may wait for one of the program's threads.
  void forbid() { is_forbidden_ = true; }
  // The `done` of a thread that could borrow has been set.
  void note_done();
  // Ends a sleep of the thread that runs the loop.
  void wake();

 private:
  friend class Loop;
  enum class State : uint8_t { kept, offered, borrowed, overdue };

  // These are for the thread that runs the loop.
  // False if it has made no offer.
  bool lend();
  // False once the loan is overdue.
  bool extend(TimeNs now, TimeNs until);

  void set_timer(DurationNs after) const;

  Loop& loop_;  // for a borrower
  const int wake_fd_;
  const int timer_fd_;
  std::atomic<bool> asleep_ = false;
  std::atomic<bool> wanted_ = false;
  std::atomic<bool> is_forbidden_ = false;
  std::atomic<uint32_t> others_waits_ = 0;  // that began while the loop was borrowed
  std::atomic<State> state_ = State::kept;

  // These belong to the thread that runs the loop.
  SpareStack stack_;
  TimeNs due_ = 0;
  TimeNs left_at_ = 0;
  DurationNs balance_ = 0;  // of this loan: the time saved, less the time unattended
  uint32_t skips_ = 0;      // chances between two offers
  uint32_t skipped_ = 0;
};

}  // namespace aspen::rt
