#include "capi/simulation/waiters.h"

#include <dirent.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <thread>

#include "capi/simulation/run.h"

namespace aspen::simulation {
namespace {

constexpr int kYieldsMax = 200;

std::set<int> other_threads() {
  std::set<int> threads;
  const std::unique_ptr<DIR, int (*)(DIR*)> tasks(opendir("/proc/self/task"), closedir);
  while (const dirent* entry = tasks ? readdir(tasks.get()) : nullptr) {
    const auto thread = static_cast<int>(std::strtol(static_cast<const char*>(entry->d_name), nullptr, 10));
    if (thread != 0 && thread != gettid()) threads.insert(thread);
  }
  return threads;
}

std::string read_task_file(int thread, const char* name) {
  const int fd = open(fmt::format("/proc/self/task/{}/{}", thread, name).c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return {};
  std::array<char, 4096> text{};
  const ssize_t size = read(fd, text.data(), text.size());
  close(fd);
  return {text.data(), static_cast<size_t>(std::max<ssize_t>(size, 0))};
}

struct Census {
  bool running = false;
  bool napping = false;  // in a sleep of real time, after which it goes on
  std::string switches;  // differs if a thread has run since another census
};

Census take_census(const std::set<int>& strangers) {
  Census census;
  for (const int thread : other_threads()) {
    if (strangers.contains(thread)) continue;
    const std::string status = read_task_file(thread, "status");
    census.running = !status.contains("State:\tS");
    if (census.running) break;
    census.switches += status.substr(std::min(status.find("voluntary_ctxt_switches"), status.size()));
    const std::string doing = read_task_file(thread, "syscall");
    census.running = doing.starts_with("running");  // its nap has just ended
    if (census.running) break;
    const long call = std::strtol(doing.c_str(), nullptr, 10);
    census.napping = census.napping || call == SYS_clock_nanosleep || call == SYS_nanosleep;
  }
  return census;
}

}  // namespace

Waiters::Waiters(Run& run) : run_(run) {
  if (run.options().scheduled) return;
  std::thread([] {}).join();  // a sanitizer starts its own thread with the program's first
  strangers_ = other_threads();
}

bool Waiters::wait(std::unique_lock<std::mutex>& lock, const std::function<bool()>& ready, TimeNs deadline) {
  Waiter self{ready, deadline};
  if (!run_.stopped()) {
    strangers_.erase(gettid());
    waiters_.emplace(gettid(), &self);
    while (!self.released) {
      if (std::exchange(driven_, true)) {
        self.wake.wait(lock);
      } else {
        drive(lock, self);
        driven_ = false;
      }
    }
    if (!driven_ && !waiters_.empty()) waiters_.begin()->second->wake.notify_one();
  }
  if (run_.stopped()) run_.take_inputs();
  return ready();
}

void Waiters::release_all() {
  for (const auto& [thread, waiter] : std::exchange(waiters_, {})) {
    waiter->released = true;
    waiter->wake.notify_one();
  }
}

void Waiters::drive(std::unique_lock<std::mutex>& lock, const Waiter& self) {
  while (!self.released) {
    if (!run_.options().scheduled) await_sleep(lock);
    run_.take_inputs();
    TimeNs until = kNever;
    const auto next = std::ranges::find_if(waiters_, [&](const auto& entry) {
      until = std::min(until, entry.second->deadline);
      return entry.second->deadline <= run_.now() || entry.second->ready();
    });
    if (next == waiters_.end()) {
      run_.advance(until);
    } else {
      next->second->released = true;
      next->second->wake.notify_one();
      waiters_.erase(next);
    }
  }
}

// One census is not enough: a thread that was seen asleep may be woken by one that is looked at later.
void Waiters::await_sleep(std::unique_lock<std::mutex>& lock) {
  const TimeNs began = rt::system_env().now();
  TimeNs looked = began;
  DurationNs napped = 0;
  std::string before;
  for (int round = 0; !run_.stopped(); ++round) {
    const std::set<int> strangers = strangers_;
    lock.unlock();
    Census census = take_census(strangers);
    const bool asleep = !census.running && !census.napping;
    if (!asleep && round < kYieldsMax) sched_yield();
    if (!asleep && round >= kYieldsMax) std::this_thread::sleep_for(std::chrono::microseconds(200));
    const TimeNs now = rt::system_env().now();
    lock.lock();
    if (asleep && census.switches == before) return;
    if (const DurationNs passed = now - std::exchange(looked, now); census.napping) napped += passed;
    before = asleep ? std::move(census.switches) : "awake";
    if (napped > kRealSleepMax)
      run_.stop("a thread sleeps in real time, which does not replay; use aspen_sim_sleep");
    if (now - began > kRealWorkMax) {
      run_.stop(
          fmt::format("a thread has not blocked for {} of real time, so virtual time cannot pass; wait "
                      "with aspen_op_wait or aspen_sim_sleep instead of polling",
                      duration_text(kRealWorkMax)));
    }
  }
}

}  // namespace aspen::simulation
