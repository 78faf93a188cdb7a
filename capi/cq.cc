#include "capi/cq.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <span>
#include <utility>

#include "capi/op.h"
#include "capi/process/simulated.h"
#include "core/base/fork.h"
#include "core/rt/spinner.h"

namespace aspen::capi {

bool set_in_a_moment(const std::atomic<bool>& flag, int64_t& timeout_ns, rt::Loan* loan) {
  if (flag) return true;
  if (simulated != nullptr) return false;
  thread_local rt::Spinner spinner;
  const DurationNs longest = timeout_ns < 0 ? kSecond : timeout_ns;
  spinner.spin([&] { return flag.load() || (loan != nullptr && loan->is_offered()); }, longest);
  if (flag || loan == nullptr) return flag;
  const TimeNs began = timeout_ns > 0 ? rt::system_env().now() : 0;
  if (!loan->borrow(flag, longest, spinner)) loan->decline();
  if (!flag && timeout_ns > 0) timeout_ns -= std::min(timeout_ns, rt::system_env().now() - began);
  return flag;
}

std::unique_lock<std::mutex> lock_eagerly(std::mutex& mutex) {
  constexpr int kTries = 100;
  for (int i = 0; i < kTries; ++i) {
    if (mutex.try_lock()) return {mutex, std::adopt_lock};
  }
  return std::unique_lock(mutex);
}

std::shared_ptr<CompletionQueue> CompletionQueue::create() {
  int fd = open_private([] { return eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK); });
  if (fd < 0) return nullptr;
  return std::shared_ptr<CompletionQueue>(new CompletionQueue(fd));
}

CompletionQueue::~CompletionQueue() {
  close_private(fd_);
}

int CompletionQueue::fd() {
  std::lock_guard lock(mutex_);
  if (!fd_given_.exchange(true) && !events_.empty()) make_readable();
  return fd_;
}

void CompletionQueue::make_readable() {
  const uint64_t one = 1;
  while (::write(fd_, &one, sizeof one) < 0 && errno == EINTR) {
  }
}

CompletionQueue::Pushed CompletionQueue::push(const aspen_event_t& event) {
  std::lock_guard lock(mutex_);
  events_.push_back(event);
  has_events_ = true;
  if (fd_given_ && events_.size() == 1) make_readable();
  const bool is_first = events_.size() == 1;  // that wakes them all
  return {taken_ + events_.size() - 1, waiting_ > 0 && is_first, is_first ? borrowed_ : nullptr};
}

// A program that waits on the descriptor never runs the engine.
void CompletionQueue::expect(const std::shared_ptr<rt::Loan>& loan) {
  if (fd_given_.load(std::memory_order_relaxed)) return loan->recall();
  if (expected_.load(std::memory_order_relaxed) == loan.get()) return;
  const std::lock_guard lock(mutex_);
  expected_ = (loan_ = loan).get();
}

size_t CompletionQueue::poll(aspen_event_t* events, size_t max) {
  if (!has_events_) return 0;
  const auto lock = lock_eagerly(mutex_);
  size_t taken = std::min(max, events_.size());
  std::copy_n(events_.begin(), taken, events);
  for (aspen_event_t& event : std::span(events, taken)) {
    const bool unseen = std::exchange(event.reserved, 0) == kUnseen && event.op != nullptr;
    if (unseen && !event.op->state->see()) event.status = ASPEN_CANCELLED;
  }
  events_.erase(events_.begin(), events_.begin() + static_cast<ptrdiff_t>(taken));
  taken_ += taken;
  has_events_.store(!events_.empty(), std::memory_order_release);
  if (fd_given_ && taken > 0 && events_.empty()) {
    uint64_t count;
    while (::read(fd_, &count, sizeof count) < 0 && errno == EINTR) {
    }
  } else if (fd_given_ && taken > 0) {
    make_readable();
  }
  return taken;
}

bool CompletionQueue::wait(int64_t timeout_ns) {
  if (has_events_) return true;
  if (Simulated* simulation = simulated) return simulation->wait(has_events_, timeout_ns);
  std::unique_lock lock = lock_eagerly(mutex_);
  const bool may_borrow = borrowed_ == nullptr && timeout_ns != 0;
  rt::Loan* loan = may_borrow ? (borrowed_ = loan_).get() : nullptr;
  lock.unlock();
  bool has_come = set_in_a_moment(has_events_, timeout_ns, loan);
  lock = lock_eagerly(mutex_);
  if (!has_come)
    has_come = wait_until_done(ready_, lock, timeout_ns, waiting_, [this] { return !events_.empty(); });
  if (loan != nullptr) borrowed_ = nullptr;
  return has_come;
}

void CompletionQueue::forget(uint64_t number) {
  if (number < taken_) return;
  std::lock_guard lock(mutex_);
  if (number >= taken_) events_[number - taken_].op = nullptr;
}

}  // namespace aspen::capi

using aspen::capi::CompletionQueue;

int32_t aspen_cq_new(aspen_cq_t** out) {
  if (out == nullptr) return ASPEN_INVALID_ARGUMENT;
  *out = nullptr;
  auto queue = CompletionQueue::create();
  if (queue == nullptr) return ASPEN_IO;
  *out = new aspen_cq{std::move(queue)};
  return ASPEN_OK;
}

void aspen_cq_free(aspen_cq_t* queue) {
  if (queue != nullptr && !queue->queue->forked()) delete queue;
}

int aspen_cq_fd(const aspen_cq_t* queue) {
  return queue != nullptr && !queue->queue->forked() ? queue->queue->fd() : -1;
}

size_t aspen_cq_poll(aspen_cq_t* queue, aspen_event_t* events, size_t max) {
  if (queue == nullptr || events == nullptr || queue->queue->forked()) return 0;
  return queue->queue->poll(events, max);
}

int32_t aspen_cq_post(aspen_cq_t* queue, uint64_t tag) {
  if (queue == nullptr || queue->queue->forked()) return ASPEN_INVALID_ARGUMENT;
  aspen::capi::OpState(queue, tag).complete();
  return ASPEN_OK;
}

int32_t aspen_cq_wait(aspen_cq_t* queue, int64_t timeout_ns) {
  if (queue == nullptr || queue->queue->forked()) return ASPEN_INVALID_ARGUMENT;
  return queue->queue->wait(timeout_ns) ? ASPEN_OK : ASPEN_DEADLINE_EXCEEDED;
}
