// Completion queues (aspen_cq_*): a bounded-by-construction list of finished operations with a descriptor.
//
// An operation on a queue adds exactly one event, so a queue holds at most as many as there are operations.
// Once somebody has asked for it, the eventfd is readable exactly while events wait: written when the list
// becomes non-empty, read when it is emptied, both under the lock. A poll that leaves events writes it again,
// for an edge-triggered loop. Who waits is woken after the lock is let
// go, and not when nobody waits: an engine that completes thousands of operations in a turn would else make a
// system call for each.
//
// Thread safety: all functions, any thread.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <memory>
#include <mutex>

#include "capi/include/aspen.h"
#include "core/base/fork.h"
#include "core/rt/loan.h"

namespace aspen::capi {

// Waits under the lock until `done` says so, and counts the thread in `waiting` meanwhile. False at the end
// of the time. A negative timeout has no end, and neither has one that no clock could tell the end of.
template <typename Done>
bool wait_until_done(std::condition_variable& changed, std::unique_lock<std::mutex>& lock, int64_t timeout_ns,
                     size_t& waiting, Done done) {
  constexpr int64_t kTimeoutNsMax = INT64_MAX / 2;
  ++waiting;
  if (timeout_ns >= 0 && timeout_ns <= kTimeoutNsMax) {
    changed.wait_for(lock, std::chrono::nanoseconds(timeout_ns), done);
  } else {
    changed.wait(lock, done);
  }
  --waiting;
  return done();
}

// Whether `flag` is set, or comes to be sooner than this thread could sleep and be woken. Meanwhile it runs
// the engine, if `loan` is not null and offers that. It subtracts the time for that from a timeout.
bool set_in_a_moment(const std::atomic<bool>& flag, int64_t& timeout_ns, rt::Loan* loan = nullptr);

// For who has seen such a flag: the other thread is about to let go of the mutex, too soon to sleep for it.
std::unique_lock<std::mutex> lock_eagerly(std::mutex& mutex);

class CompletionQueue {
 public:
  static std::shared_ptr<CompletionQueue> create();  // null when the process is out of descriptors
  ~CompletionQueue();

  // In `reserved` of a waiting event: its operation must learn when the program takes the event.
  static constexpr uint32_t kUnseen = 1;

  struct Pushed {
    uint64_t number;
    bool wake;                       // wake() has to follow, outside of locks that who waits will take
    std::shared_ptr<rt::Loan> loan;  // then its note_done() has to follow
  };
  [[nodiscard]] Pushed push(const aspen_event_t& event);
  void wake() { ready_.notify_all(); }
  // An operation of that engine will add an event.
  void expect(const std::shared_ptr<rt::Loan>& loan);
  size_t poll(aspen_event_t* events, size_t max);
  bool wait(int64_t timeout_ns);
  int fd();
  // True in a forked child, where nothing else may be called: a lost thread may hold the lock.
  bool forked() const { return process_ != fork_generation(); }
  // The operation of the event was freed. It may have been taken out already.
  void forget(uint64_t number);

 private:
  explicit CompletionQueue(int fd) : fd_(fd) {}
  void make_readable();

  std::mutex mutex_;
  std::condition_variable ready_;
  std::deque<aspen_event_t> events_;
  std::atomic<bool> has_events_ =
      false;                         // for who looks again and again, and would be in the way with the lock
  std::atomic<uint64_t> taken_ = 0;  // the number of the first event that waits, or of the next one
  size_t waiting_ = 0;               // threads in wait()
  const uint32_t process_ = fork_generation();
  const int fd_;
  std::atomic<bool> fd_given_ = false;
  std::shared_ptr<rt::Loan> loan_;                   // of the latest operation
  std::atomic<const rt::Loan*> expected_ = nullptr;  // the same, without the lock
  std::shared_ptr<rt::Loan> borrowed_;               // by the one thread in wait() that may borrow
};

}  // namespace aspen::capi

struct aspen_cq {
  std::shared_ptr<aspen::capi::CompletionQueue> queue;
};
