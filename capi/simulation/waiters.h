// Lets the threads of a C or C++ program block in virtual time.
//
// One of the blocked threads runs the world for all. It cannot see what the others do outside the library,
// so it asks the kernel: time passes only while each is asleep. It releases one waiter at a time, which keeps
// their order the same in every run unless they wake each other.
//
// Thread safety: under Run::mutex.
#pragma once

#include <condition_variable>
#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <string>

#include "core/base/time.h"

namespace aspen::simulation {

class Run;

class Waiters {
 public:
  explicit Waiters(Run& run);

  // Whether `ready` came true before the deadline and the end of the run. It is called under the lock.
  bool wait(std::unique_lock<std::mutex>& lock, const std::function<bool()>& ready, TimeNs deadline);
  // The run has stopped.
  void release_all();

 private:
  struct Waiter {
    const std::function<bool()>& ready;
    TimeNs deadline;
    bool released = false;
    std::condition_variable wake = {};
  };

  void drive(std::unique_lock<std::mutex>& lock, const Waiter& self);
  void await_sleep(std::unique_lock<std::mutex>& lock);

  Run& run_;
  std::map<int, Waiter*> waiters_;  // by thread
  std::set<int> strangers_;         // threads that are older than the run, and have not waited in it
  bool driven_ = false;
};

}  // namespace aspen::simulation
