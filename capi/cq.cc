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

bool set_in_a_moment(const std::atomic<bool>& flag, int64_t timeout_ns) {
  if (flag) return true;
  if (simulated != nullptr) return false;
  thread_local rt::Spinner spinner;
  return spinner.spin([&flag] { return flag.load(); }, timeout_ns < 0 ? kSecond : timeout_ns);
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
  if (!std::exchange(fd_given_, true) && !events_.empty()) make_readable();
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
  has_events_.store(true, std::memory_order_release);
  if (fd_given_ && events_.size() == 1) make_readable();
  return {taken_ + events_.size() - 1, waiting_ > 0 && events_.size() == 1};  // that wakes them all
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
  if (set_in_a_moment(has_events_, timeout_ns)) return true;
  if (Simulated* simulation = simulated) return simulation->wait(has_events_, timeout_ns);
  std::unique_lock lock(mutex_);
  return wait_until_done(ready_, lock, timeout_ns, waiting_, [this] { return !events_.empty(); });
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
