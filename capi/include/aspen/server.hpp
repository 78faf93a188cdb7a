// The threads that run a program's handlers: one receives requests, and a pool runs them.
#pragma once

#include <condition_variable>
#include <deque>
#include <exception>
#include <functional>
#include <mutex>
#include <stop_token>
#include <thread>

#include "op.hpp"

namespace aspen::inline v1 {

// Handlers that one Server runs at once. Further requests wait, within the engine's limits.
inline constexpr size_t kHandlerThreadsMax = 1024;

// Lets a handler notice that its work is no longer wanted.
class Cancellable {
 public:
  explicit Cancellable(std::stop_token token) : token_(std::move(token)) {}

  bool cancelled() const { return token_.stop_requested(); }
  std::stop_token stop_token() const { return token_; }
  // Sleeps until it is cancelled (true) or `timeout` has passed (false).
  bool wait_cancelled(Duration timeout = kForever) const {
    std::mutex mutex;
    std::unique_lock lock(mutex);
    const Duration century = std::chrono::hours(24 * 36500);  // the clock can add this without overflow
    std::condition_variable_any().wait_for(lock, token_, std::min(timeout, century), [] { return false; });
    return cancelled();
  }

 private:
  std::stop_token token_;
};

namespace detail {

// Requires: an exception is being handled.
inline std::string exception_text() {
  try {
    throw;
  } catch (const std::exception& exception) {
    return exception.what();
  } catch (...) {
    return "an exception that is no std::exception";
  }
}

// Runs jobs on threads that are started as needed and kept. Each job belongs to a key, by which it is
// cancelled; the jobs of one key run one at a time, in order.
class Pool {
 public:
  using Job = std::function<void(std::stop_token)>;

  // Cancels all jobs, and waits for those that run.
  ~Pool() {
    std::unique_lock lock(mutex_);
    ending_ = true;
    std::vector<std::stop_source> stops;
    for (auto& [key, lane] : lanes_) stops.push_back(lane.stop);
    lock.unlock();
    for (std::stop_source& stop : stops) stop.request_stop();
    changed_.notify_all();
    for (std::thread& thread : threads_) thread.join();
  }

  // An urgent job runs before the waiting ones of its key.
  void post(uint64_t key, Job job, bool urgent = false) {
    const std::lock_guard lock(mutex_);
    const auto [entry, is_new] = lanes_.try_emplace(key);
    Lane& lane = entry->second;
    lane.jobs.insert(urgent ? lane.jobs.begin() + static_cast<ptrdiff_t>(lane.urgent++) : lane.jobs.end(),
                     std::move(job));
    if (!is_new) return;
    ready_.push_back(key);
    changed_.notify_one();
    if (lanes_.size() <= threads_.size() || threads_.size() == kHandlerThreadsMax) return;
    try {
      threads_.emplace_back([this] { work(); });
    } catch (const std::system_error&) {
      if (threads_.empty()) throw;  // otherwise the job waits for one of them
    }
  }

  // The key's waiting jobs still run, and see that they are cancelled.
  void cancel(uint64_t key) {
    std::unique_lock lock(mutex_);
    const auto entry = lanes_.find(key);
    if (entry == lanes_.end()) return;
    std::stop_source stop = entry->second.stop;
    lock.unlock();  // a stop callback is the program's code
    stop.request_stop();
  }

 private:
  struct Lane {
    std::deque<Job> jobs;
    size_t urgent = 0;  // at the front of `jobs`
    std::stop_source stop;
  };

  void work() {
    std::unique_lock lock(mutex_);
    for (;;) {
      changed_.wait(lock, [&] { return ending_ || !ready_.empty(); });
      if (ending_) return;
      const auto entry = lanes_.find(ready_.front());
      ready_.pop_front();
      Lane& lane = entry->second;
      Job job = std::move(lane.jobs.front());
      lane.jobs.pop_front();
      if (lane.urgent > 0) --lane.urgent;
      lock.unlock();
      try {
        std::exchange(job, nullptr)(lane.stop.get_token());
      } catch (const Error&) {
        // Jobs catch the program's exceptions, so an answer was refused; the engine has failed its request.
      }
      lock.lock();
      if (lane.jobs.empty()) {
        lanes_.erase(entry);
      } else {
        ready_.push_back(entry->first);
      }
    }
  }

  std::mutex mutex_;
  std::condition_variable changed_;
  std::map<uint64_t, Lane> lanes_;  // the keys that have a waiting or running job
  std::deque<uint64_t> ready_;      // those whose next job waits for a thread
  std::vector<std::thread> threads_;
  bool ending_ = false;
};

}  // namespace detail

// A service, a daemon host, a worker or a state machine that is running. Destroying it closes it and waits
// for its handlers, so they may use whatever was declared before it.
//
// Requires: its own handlers neither destroy it nor call wait().
class [[nodiscard("destroying a Server stops it; keep it in a variable")]] Server {
 public:
  // Calls `run` on a new thread. `close` makes it return.
  Server(std::function<void()> run, std::function<void()> close) : state_(std::make_unique<State>()) {
    state_->close = std::move(close);
    state_->thread = std::thread([state = state_.get(), run = std::move(run)] {
      try {
        run();
      } catch (const Error& error) {
        if (error.code != Code::kShutdown) state->failure = std::current_exception();
      } catch (...) {
        state->failure = std::current_exception();
      }
      state->close();
    });
  }

  // Takes no more work; running handlers continue. Idempotent, and safe from any thread.
  void close() const { state_->close(); }
  // Waits until it or its node is closed and its handlers have returned. Throws if anything else ended it.
  void wait() {
    if (state_->thread.joinable()) state_->thread.join();
    if (state_->failure) std::rethrow_exception(state_->failure);
  }

 private:
  struct State {
    ~State() {
      if (!thread.joinable()) return;
      close();
      thread.join();
    }
    std::function<void()> close;
    std::exception_ptr failure;
    std::thread thread;
  };

  std::unique_ptr<State> state_;
};

namespace detail {

// Calls `dispatch(source, pool, request)` for each request of a handle.
template <class Source, class Dispatch>
Server run_server(Source opened, Dispatch dispatch) {
  const auto source = std::make_shared<Source>(std::move(opened));
  auto run = [source, dispatch]() mutable {
    Pool pool;
    for (auto& request : *source) dispatch(*source, pool, std::move(request));
  };
  return Server(std::move(run), [source] { source->close(); });
}

}  // namespace detail
}  // namespace aspen::inline v1
