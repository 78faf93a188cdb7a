// Lets the threads of one workflow run one at a time, in an order that every replay repeats.
//
// A strand is the handler's thread (the root) or a spawned branch. It runs until it blocks, and then the
// strand that was woken first runs. The last one to block asks the engine for the next turn, so a sequential
// workflow never switches threads. Any other thread that waits for the workflow is a guest. Guests run
// freely, and ask for turns too, because the running strand may be waiting for one of them.
//
// Thread safety: under the lock of its WorkflowRun.
#pragma once

#include "server.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {
namespace detail {

using Lock = std::unique_lock<std::mutex>;

struct Awaited;

struct Strand {
  uint32_t number = 0;  // of a branch, from 1
  bool guest = false;
  bool blocked = false;    // and not woken yet
  bool in_step = false;    // its thread runs a step, whose calls are those of a guest
  bool cancelled = false;  // and no error has told it yet
  const std::vector<Awaited*>* awaited = nullptr;
  Awaited* received = nullptr;  // the signal that it handles, or that its parent handled when it began
  std::thread::id id{};
  std::thread thread{};
  std::condition_variable changed{};
};

class Strands {
 public:
  // The calling thread is the root. `turn` waits for the engine's next actions and performs them.
  explicit Strands(std::function<void(Lock&)> turn) : turn_(std::move(turn)) {
    root_.id = std::this_thread::get_id();
  }

  // The calling thread's strand, or null for a guest.
  Strand* current() const {
    const bool is_caller = running_ != nullptr && running_->id == std::this_thread::get_id();
    return is_caller && !running_->in_step ? running_ : nullptr;
  }
  size_t branches() const { return live_.size() - 1; }
  bool all_blocked() const { return running_ == nullptr && ready_.empty(); }
  bool unwinding() const { return unwinding_; }

  // Starts a thread that calls `body` under the lock, when it is the branch's time to run.
  void start(Strand& branch, std::mutex& mutex, std::function<void(Lock&)> body) {
    branch.thread = start_thread([this, &branch, &mutex, body = std::move(body)] {
      const OriginScope scope(handler_);
      Lock lock(mutex);
      while (running_ != &branch) branch.changed.wait(lock);
      body(lock);
      std::erase(live_, &branch);
      running_ = nullptr;
      pass();
      if (running_ == nullptr) root_.changed.notify_one();
      std::thread previous = std::exchange(last_ended_, std::move(branch.thread));
      lock.unlock();
      if (previous.joinable()) previous.join();
    });
    branch.id = branch.thread.get_id();
    live_.push_back(&branch);
    ready_.push_back(&branch);
  }

  // Returns when `self` has been woken or is to unwind.
  void block(Lock& lock, Strand& self) {
    self.blocked = true;
    if (self.guest) {
      guests_.push_back(&self);
    } else {
      running_ = nullptr;
    }
    for (pass(); self.guest ? self.blocked && !unwinding_ : running_ != &self; pass()) {
      if (turning_ || unwinding_ || (running_ != nullptr && !self.guest)) {
        self.changed.wait(lock);
        continue;
      }
      turning_ = true;
      turn_(lock);
      turning_ = false;
      for (Strand* guest : guests_) guest->changed.notify_one();
    }
    self.blocked = false;
    if (!self.guest) return;
    std::erase(guests_, &self);
    root_.changed.notify_one();  // it asks for the next turn
  }

  void wake(Strand& strand) {
    if (!std::exchange(strand.blocked, false)) return;
    if (strand.guest) return strand.changed.notify_one();
    ready_.push_back(&strand);
  }

  // From now on the youngest strand runs, so a branch ends before the variables of its parent. With
  // `root_first`, the branches wait for finish().
  void unwind(bool root_first) {
    unwinding_ = true;
    if (root_first) unwind_next(root_);
  }
  void unwind_next(Strand& strand) {
    std::erase(live_, &strand);
    live_.push_back(&strand);
  }

  // Waits until all branches have unwound. Requires: unwinding(), and the caller is the root.
  void finish(Lock& lock) {
    std::erase(live_, &root_);
    live_.insert(live_.begin(), &root_);
    block(lock, root_);
    if (last_ended_.joinable()) last_ended_.join();
  }
  // After finish(), lets the root run another function.
  void restart() {
    unwinding_ = false;
    ready_.clear();
  }

 private:
  void pass() {
    if (running_ != nullptr || (!unwinding_ && ready_.empty())) return;
    running_ = unwinding_ ? live_.back() : ready_.front();
    if (!unwinding_) ready_.erase(ready_.begin());
    running_->changed.notify_one();
  }

  std::function<void(Lock&)> turn_;
  const uint64_t handler_ = current_origin().handler;
  Strand root_;
  Strand* running_ = &root_;
  std::vector<Strand*> live_{&root_};  // the last unwinds first
  std::vector<Strand*> ready_;
  std::vector<Strand*> guests_;  // those that are blocked
  std::thread last_ended_;       // each branch joins the one that ended before it
  bool turning_ = false;
  bool unwinding_ = false;
};

}  // namespace detail
}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
