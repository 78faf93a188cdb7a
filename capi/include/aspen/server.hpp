// The threads that run a program's handlers: one receives requests, and a pool runs them.
#pragma once

#include <sys/syscall.h>
#include <unistd.h>

#include <condition_variable>
#include <deque>
#include <exception>
#include <functional>
#include <mutex>
#include <stop_token>
#include <thread>

#include "op.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {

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
  template <class Rep, class Period>
  bool wait_cancelled(std::chrono::duration<Rep, Period> timeout) const {
    return wait_cancelled(detail::saturated(timeout));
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

class Pool;

// The pool of the Server for which this thread runs a handler, a step or a branch.
inline thread_local const Pool* serving_pool = nullptr;

// Throws kOverloaded if the system refuses the thread.
template <class Function>
std::thread start_thread(Function function) {
  try {
    return std::thread([pool = serving_pool, function = std::move(function)]() mutable {
      serving_pool = pool;
      function();
    });
  } catch (const std::system_error& error) {
    const char* rule = aspen_node_default(nullptr, "thread_errors");
    if (rule != nullptr && std::string_view(rule) == "system") throw;
    Error refusal(Code::kOverloaded,
                  std::string("cannot start a thread: ") + error.what() +
                      "; raise `ulimit -u`, or the container's limit of processes or memory");
    refusal.retryable = true;
    throw Error(refusal);
  }
}

// Runs jobs on threads that are started as needed and kept. Each job belongs to a key, by which it is
// cancelled; the jobs of one key run one at a time, in order.
class Pool {
 public:
  using Job = std::function<void(std::stop_token)>;

  ~Pool() { join(); }

  // A Server's pool has a thread from the start, so post() never refuses a request that has been received.
  static std::shared_ptr<Pool> for_server() {
    auto pool = std::make_shared<Pool>();
    pool->serves_ = true;
    pool->add_thread();
    return pool;
  }

  // Cancels all jobs, and waits for those that run.
  void join() {
    cancel_all();
    for (std::thread& thread : std::exchange(threads_, {})) thread.join();
    lanes_.clear();
  }

  // Like join(), for a job that is inside exit(). The wait is bounded, because other jobs may wait for that
  // job.
  void join_others() {
    cancel_all();
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, std::chrono::seconds(5), [&] { return running_ <= 1; });
  }

  // An urgent job runs before the waiting ones of its key. Throws if the pool has no thread and gets none.
  void post(uint64_t key, Job job, bool urgent = false) {
    const std::lock_guard lock(mutex_);
    if (threads_.empty()) add_thread();
    const auto [entry, is_new] = lanes_.try_emplace(key);
    Lane& lane = entry->second;
    lane.jobs.insert(urgent ? lane.jobs.begin() + static_cast<ptrdiff_t>(lane.urgent++) : lane.jobs.end(),
                     std::move(job));
    if (!is_new) return;
    ready_.push_back(key);
    changed_.notify_one();
    if (lanes_.size() <= threads_.size() || threads_.size() == kHandlerThreadsMax) return;
    try {
      add_thread();
    } catch (const std::runtime_error&) {
      // The job waits for one of the other threads.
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

  void add_thread() {
    threads_.reserve(threads_.size() + 1);  // destroying a running thread would end the process
    threads_.push_back(start_thread([this] { work(); }));
  }

  void cancel_all() {
    std::unique_lock lock(mutex_);
    ending_ = true;
    std::vector<std::stop_source> stops;
    for (auto& [key, lane] : lanes_) stops.push_back(lane.stop);
    lock.unlock();
    for (std::stop_source& stop : stops) stop.request_stop();
    changed_.notify_all();
  }

  void work() {
    if (serves_) serving_pool = this;
    std::unique_lock lock(mutex_);
    for (;;) {
      changed_.wait(lock, [&] { return ending_ || !ready_.empty(); });
      if (ending_) return changed_.notify_all();  // for join_others
      const auto entry = lanes_.find(ready_.front());
      ready_.pop_front();
      Lane& lane = entry->second;
      Job job = std::move(lane.jobs.front());
      lane.jobs.pop_front();
      if (lane.urgent > 0) --lane.urgent;
      ++running_;
      lock.unlock();
      try {
        std::exchange(job, nullptr)(lane.stop.get_token());
      } catch (const Error&) {
        // Jobs catch the program's exceptions, so an answer was refused; the engine has failed its request.
      }
      lock.lock();
      --running_;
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
  size_t running_ = 0;  // jobs
  bool serves_ = false;
  bool ending_ = false;
};

// The receiving thread of a Server. exit() may destroy a static Server on any thread, even on one of its own,
// and while another thread waits for it.
class Receiver : public std::enable_shared_from_this<Receiver> {
 public:
  Receiver(std::function<void()> on_close, std::shared_ptr<Pool> pool)
      : close_(std::move(on_close)), pool_(std::move(pool)) {}

  // From here it owns itself, until destroy() has joined the thread.
  void start(std::function<void()> run) {
    thread_ = start_thread([this, run = std::move(run)]() mutable {
      serving_pool = nullptr;
      receive(std::exchange(run, nullptr));
      const std::lock_guard lock(mutex_);
      ended_ = true;
      changed_.notify_all();
    });
    self_ = shared_from_this();
  }

  void close() const { close_(); }

  void wait() {
    const std::shared_ptr<Receiver> kept = shared_from_this();
    // If another thread's exit() destroys the Server, returning from main() would start a second exit().
    const bool is_main = ::syscall(SYS_gettid) == process_;
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return ended_ && !(is_main && destroyed_); });
    if (failure_) std::rethrow_exception(failure_);
  }

  void destroy() {
    // A forked child has none of the threads. A state machine that is inside exit() cannot close its group.
    if (::getpid() != process_ || std::this_thread::get_id() == thread_.get_id()) return;
    destroyed_ = true;
    close_();
    if (pool_ && pool_.get() == serving_pool) return pool_->join_others();
    thread_.join();
    const std::shared_ptr<Receiver> last = std::move(self_);
  }

  // Waits for the last request, and then briefly for the handlers, because one of them may hang.
  void wait_closed() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return !receiving_; });
    changed_.wait_for(lock, std::chrono::seconds(1), [&] { return ended_; });
  }

 private:
  void receive(const std::function<void()>& run) {
    try {
      run();
    } catch (const Error& error) {
      if (error.code != Code::kShutdown) failure_ = std::current_exception();
    } catch (...) {
      failure_ = std::current_exception();
    }
    {
      const std::lock_guard lock(mutex_);
      receiving_ = false;
      changed_.notify_all();
    }
    if (pool_) pool_->join();
    close_();
  }

  const std::function<void()> close_;
  const std::shared_ptr<Pool> pool_;
  const pid_t process_ = ::getpid();
  std::shared_ptr<Receiver> self_;
  std::thread thread_;
  std::exception_ptr failure_;
  std::atomic<bool> destroyed_ = false;
  std::mutex mutex_;
  std::condition_variable changed_;
  bool receiving_ = true;
  bool ended_ = false;
};

class ExitCloser;

}  // namespace detail

class Node;

// A service, a daemon host, a worker or a state machine that is running. Destroying it closes it and waits
// for its handlers, so they may use whatever was declared before it.
//
// Requires: its own handlers neither destroy it nor call wait(). They may call exit().
class [[nodiscard("destroying a Server stops it; keep it in a variable")]] Server {
 public:
  // Calls `run` on a new thread. `close` makes it return. Throws kOverloaded if the thread cannot start.
  Server(std::function<void()> run, std::function<void()> close, std::shared_ptr<detail::Pool> pool = {}) {
    const auto receiver = std::make_shared<detail::Receiver>(std::move(close), std::move(pool));
    receiver->start(std::move(run));
    receiver_ = receiver.get();
  }
  Server(Server&& other) noexcept
      : receiver_(std::exchange(other.receiver_, nullptr)), node_(std::move(other.node_)) {}
  Server& operator=(Server&& other) noexcept {
    Server replaced(std::move(other));
    std::swap(receiver_, replaced.receiver_);
    std::swap(node_, replaced.node_);
    return *this;
  }
  ~Server() {
    if (receiver_ != nullptr) receiver_->destroy();
  }

  // Takes no more work; running handlers continue. Idempotent, and safe from any thread.
  void close() const { receiver_->close(); }
  // Waits until it or its node is closed and its handlers have returned. Throws if anything else ended it.
  void wait() { receiver_->wait(); }

 private:
  friend class detail::ExitCloser;
  friend class Node;

  // Not a unique_ptr, whose destructor clears it: a handler may call exit() while main() is entering wait().
  detail::Receiver* receiver_ = nullptr;
  std::shared_ptr<aspen_node_t> node_;  // if it keeps its node open
};

namespace detail {

// Calls `dispatch(source, pool, request)` for each request of the handle that the operation `open()` gives.
// The threads start first, so a process that lacks them is never sent any work.
template <class Open, class Dispatch>
Server run_server(Open open, Dispatch dispatch) {
  struct Opening {
    std::mutex mutex;
    std::optional<decltype(open().get())> source;
  };
  const auto opening = std::make_shared<Opening>();
  const std::shared_ptr<Pool> pool = Pool::for_server();
  auto run = [opening, pool, dispatch]() mutable {
    if (const std::lock_guard opened(opening->mutex); !opening->source) return;
    for (auto& request : *opening->source) dispatch(*opening->source, *pool, std::move(request));
  };
  auto close = [opening] {
    if (opening->source) opening->source->close();
  };
  std::optional<Server> server;  // if `open` fails, it is destroyed after the lock
  const std::lock_guard lock(opening->mutex);
  server.emplace(std::move(run), std::move(close), pool);
  opening->source.emplace(open().get());
  return std::move(*server);
}

}  // namespace detail
}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
