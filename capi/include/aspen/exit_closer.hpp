// Closes hosts of daemons when the main thread calls exit(), which destroys no local Server.
//
// A snapshot runs the program's code, which may use any static object. An atexit handler would run after some
// of those are destroyed. The destructor of the exiting thread's thread_local object runs before all of them.
// Only on the main thread does that destructor mean that the process ends.
#pragma once

#include <future>

#include "server.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {
namespace detail {

class ExitCloser {
 public:
  // Does nothing on other threads than the main one.
  static void add(const Server& server) {
    if (::syscall(SYS_gettid) != ::getpid() || has_run_) return;
    static thread_local ExitCloser closer;
    // A forked child has none of its parent's threads.
    if (std::exchange(closer.process_, ::getpid()) != ::getpid()) closer.receivers_.clear();
    closer.drop_destroyed();
    closer.receivers_.push_back(server.receiver_->weak_from_this());
  }

  // On another thread, because exit() may be called by a signal handler whose thread holds a lock.
  ~ExitCloser() {
    has_run_ = true;
    drop_destroyed();
    if (process_ != ::getpid() || receivers_.empty()) return;
    try {
      std::packaged_task<void()> task([receivers = std::move(receivers_)] { close_all(receivers); });
      const std::future<void> done = task.get_future();
      std::thread thread(std::move(task));
      done.wait_for(kTimeMax) == std::future_status::ready ? thread.join() : thread.detach();
    } catch (const std::exception&) {
      // Without a thread, the daemons restart as after a crash.
    }
  }

 private:
  using Receivers = std::vector<std::weak_ptr<Receiver>>;
  static constexpr std::chrono::seconds kTimeMax{25};  // Kubernetes kills a process after 30

  static void close_all(const Receivers& receivers) {
    for (const auto& weak : receivers) {
      if (const auto receiver = weak.lock()) receiver->close();
    }
    for (const auto& weak : receivers) {
      if (const auto receiver = weak.lock()) receiver->wait_closed();
    }
  }

  void drop_destroyed() {
    std::erase_if(receivers_, [](const auto& weak) { return weak.expired(); });
  }

  static inline bool has_run_ = false;
  pid_t process_ = 0;
  Receivers receivers_;
};

}  // namespace detail
}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
