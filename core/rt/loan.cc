#include "core/rt/loan.h"

#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

#include "core/base/blocked_signals.h"
#include "core/base/fork.h"
#include "core/base/mutant.h"
#include "core/rt/loop.h"

namespace aspen::rt {
namespace {

constexpr DurationNs kSavedPerWait = 80 * kMicrosecond;  // two wake-ups
constexpr DurationNs kLostPerOtherWait = 2 * kSavedPerWait;
constexpr DurationNs kBalanceMax = 10 * Loan::kAwayMax;
constexpr uint32_t kSkipsMax = 4096;

template <typename Open>
int open_descriptor(const char* what, Open open) {
  const int fd = open_private(open);
  if (fd < 0) throw std::system_error(errno, std::generic_category(), what);
  return fd;
}

class NoCancellation {
 public:
  NoCancellation() { pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before_); }
  ~NoCancellation() { pthread_setcancelstate(before_, nullptr); }
  NoCancellation(const NoCancellation&) = delete;
  NoCancellation& operator=(const NoCancellation&) = delete;

 private:
  int before_ = 0;
};

}  // namespace

Loan::Loan(Loop& loop)
    : loop_(loop),
      wake_fd_(open_descriptor("eventfd", [] { return eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK); })),
      timer_fd_(open_descriptor("timerfd", [] { return timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC); })) {}

Loan::~Loan() {
  close_private(wake_fd_);
  close_private(timer_fd_);
}

// Pairs with Loop::poll(): either the loop sees the news before it sleeps, or this sees that it sleeps.
void Loan::wake() {
  if (!asleep_.load() || !asleep_.exchange(false)) return;
  const uint64_t one = 1;
  while (::write(wake_fd_, &one, sizeof one) < 0 && errno == EINTR) {
  }
}

void Loan::note_done() {
  if (state_.load() != State::kept) return wake();
  wanted_.store(true, std::memory_order_relaxed);
}

void Loan::decline() {
  wanted_.store(false, std::memory_order_relaxed);
  if (state_.load(std::memory_order_relaxed) == State::borrowed)
    others_waits_.fetch_add(1, std::memory_order_relaxed);
  recall();
}

void Loan::recall() {
  State offered = State::offered;
  if (is_offered() && state_.compare_exchange_strong(offered, State::kept)) set_timer(0);
}

void Loan::set_timer(DurationNs after) const {
  const itimerspec once{{}, {after / kSecond, std::max<DurationNs>(after % kSecond, 1)}};
  timerfd_settime(timer_fd_, 0, &once, nullptr);
}

bool Loan::lend() {
  if (!wanted_.load(std::memory_order_relaxed) || !wanted_.exchange(false) || skipped_++ < skips_)
    return false;
  if (is_forbidden_ || !stack_.reserve()) return false;
  balance_ = skipped_ = 0;
  left_at_ = loop_.executor().env().now();
  due_ = left_at_ + kAwayMax;
  if (!ASPEN_MUTANT("rt-loan-never-ends")) set_timer(kAwayMax);
  for (State now = state_ = State::offered; now != State::kept;) {
    uint64_t expiries = 0;
    if (::read(timer_fd_, &expiries, sizeof expiries) < 0) continue;
    for (now = state_.load(); now == State::offered || now == State::borrowed;) {
      const State next = now == State::offered ? State::kept : State::overdue;
      if (state_.compare_exchange_weak(now, next)) now = next;
    }
  }
  skips_ = balance_ < kAwayMax ? std::min((4 * skips_) + 1, kSkipsMax) : 0;
  return true;
}

// Setting the timer is a system call, so it may be early by most of kAwayMax.
bool Loan::extend(TimeNs now, TimeNs until) {
  if (due_ < until + (kAwayMax / 4)) {
    due_ = until + kAwayMax;
    set_timer(due_ - now);
  }
  return state_.load(std::memory_order_relaxed) == State::borrowed;
}

bool Loan::borrow(const std::atomic<bool>& done, DurationNs longest, Spinner& spinner) {
  if (!is_offered() || is_forbidden_) return false;
  const BlockedSignals blocked;
  const NoCancellation uncancelled;
  State expected = State::offered;
  if (!state_.compare_exchange_strong(expected, State::borrowed)) return false;
  Executor& executor = loop_.executor();
  executor.read_clock();
  balance_ = std::min(balance_ + kSavedPerWait - (executor.now() - left_at_), kBalanceMax);
  bool goes_on = false;
  stack_.call([&] { goes_on = loop_.run_until(done, std::min(longest, kBorrowMax), spinner); });
  const uint32_t others = others_waits_.exchange(0, std::memory_order_relaxed);
  if (!ASPEN_MUTANT("rt-loan-ignores-others")) balance_ -= kLostPerOtherWait * others;
  goes_on &= balance_ > -kAwayMax || ASPEN_MUTANT("rt-loan-ignores-absence");
  left_at_ = executor.now();
  if (goes_on && due_ > left_at_ + kAwayMax) {  // after a sleep
    due_ = left_at_ + kAwayMax;
    set_timer(kAwayMax);
  }
  expected = State::borrowed;
  if (!goes_on || !state_.compare_exchange_strong(expected, State::offered)) {
    state_ = State::kept;
    set_timer(0);
  }
  return true;
}

}  // namespace aspen::rt
