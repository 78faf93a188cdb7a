#include "core/rt/loop.h"

#include <sys/epoll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <ctime>
#include <system_error>
#include <utility>

#include "core/base/fork.h"
#include "core/base/mutant.h"

namespace aspen::rt {
namespace {

constexpr int kEventsMax = 64;
constexpr long kEpollPwait2 = 441;  // on every architecture; glibc has the function only from 2.35 on

// Descriptors run out only when the process as a whole is misconfigured; nothing can be opened then.
int check_fd(int fd, const char* what) {
  if (fd < 0) throw std::system_error(errno, std::generic_category(), what);
  return fd;
}

// Linux before 5.11, and sandboxes of that time, wait for whole milliseconds only.
int wait_for_events(int epoll_fd, epoll_event* events, DurationNs duration) {
  const timespec timeout{duration / kSecond, duration % kSecond};
  static thread_local bool refused = false;  // Valgrind prints a warning for each refused call
  if (!refused) {
    const auto n =
        static_cast<int>(syscall(kEpollPwait2, epoll_fd, events, kEventsMax, &timeout, nullptr, 0));
    if (n >= 0 || (errno != ENOSYS && errno != EPERM)) return n;
    refused = true;
  }
  return epoll_wait(epoll_fd, events, kEventsMax,
                    static_cast<int>((duration + kMillisecond - 1) / kMillisecond));
}

}  // namespace

FdWatch::FdWatch(Loop& loop, int fd, uint32_t events, Callback ready)
    : loop_(loop), fd_(fd), ready_(std::move(ready)) {
  epoll_event event{events, {.ptr = this}};
  check_fd(epoll_ctl(loop_.epoll_fd_, EPOLL_CTL_ADD, fd_, &event), "epoll_ctl");
}

FdWatch::~FdWatch() {
  epoll_ctl(loop_.epoll_fd_, EPOLL_CTL_DEL, fd_, nullptr);
  for (Loop::Due& due : loop_.due_) {
    if (due.watch == this) due.watch = nullptr;
  }
}

void FdWatch::set_events(uint32_t events) {
  epoll_event event{events, {.ptr = this}};
  epoll_ctl(loop_.epoll_fd_, EPOLL_CTL_MOD, fd_, &event);
}

Loop::Loop(Env& env)
    : executor_(env),
      epoll_fd_(check_fd(open_private([] { return epoll_create1(EPOLL_CLOEXEC); }), "epoll_create1")),
      loan_(std::make_shared<Loan>(*this)) {
  executor_.watch_steps();
  // Each write is an edge, so nobody has to read it.
  wake_.emplace(*this, loan_->wake_fd_, EPOLLIN | EPOLLET, [](uint32_t) {});
}

Loop::~Loop() {
  // Destroying work may post more.
  while (Posted* posted = take_posted()) {
    while (posted != nullptr) delete std::exchange(posted, posted->next);
  }
  wake_.reset();
  close_private(epoll_fd_);
}

void Loop::push(Posted* posted) {
  posted->next = posted_.load(std::memory_order_relaxed);
  while (!posted_.compare_exchange_weak(posted->next, posted)) {
  }
  if (!ASPEN_MUTANT("rt-post-wakes-nobody")) loan_->wake();
}

void Loop::stop() {
  post([this] { stop_ = true; });
}

Loop::Posted* Loop::take_posted() {
  if (posted_.load(std::memory_order_relaxed) == nullptr) return nullptr;
  Posted* newest = posted_.exchange(nullptr);
  Posted* oldest = nullptr;
  while (newest != nullptr) {
    Posted* next = std::exchange(newest->next, oldest);
    oldest = std::exchange(newest, next);
  }
  return oldest;
}

void Loop::run_posted() {
  Posted* oldest = take_posted();
  if (oldest == nullptr) return;
  had_input_ = true;
  executor_.read_clock();
  while (oldest != nullptr) {
    std::unique_ptr<Posted> posted(oldest);
    oldest = oldest->next;
    executor_.step("posted work", *posted);
  }
}

// Waits for descriptors or the door until `until`; 0 only looks.
void Loop::poll(TimeNs until, const std::atomic<bool>* done) {
  DurationNs duration = 0;
  if (until != 0) {
    loan_->asleep_.store(true);
    TimeNs now = executor_.env().now();
    if (posted_.load() == nullptr && until > now && (done == nullptr || !done->load())) {
      // Sleeping longer than an hour at once gains nothing; kNever needs no case of its own.
      duration = std::min<DurationNs>(until - now, 3600 * kSecond);
    }
  }
  epoll_event events[kEventsMax];
  int n = wait_for_events(epoll_fd_, events, duration);
  loan_->asleep_.store(false, std::memory_order_relaxed);
  if (n < 0 && errno == EINTR) n = 0;
  check_fd(n, "epoll_pwait2");
  for (int i = 0; i < n; ++i) due_.push_back({static_cast<FdWatch*>(events[i].data.ptr), events[i].events});
}

void Loop::dispatch() {
  had_input_ = had_input_ || !due_.empty();
  // By index: a callback may destroy watches, never add to what is due.
  for (size_t i = 0; i < due_.size(); ++i) {
    FdWatch* watch = std::exchange(due_[i].watch, nullptr);
    if (watch != nullptr) executor_.step("a descriptor", [&] { watch->ready_(due_[i].events); });
  }
  due_.clear();
}

bool Loop::spin_for_input(Spinner& spinner, DurationNs longest, const std::atomic<bool>* done) {
  // The first look is only at the door: without a spin, the wait that follows reports descriptors.
  auto has_input = [this, done, first = true]() mutable {
    if (posted_.load(std::memory_order_relaxed) != nullptr || (done != nullptr && done->load())) return true;
    if (!std::exchange(first, false)) poll(0);
    return !due_.empty();
  };
  return spinner.spin(has_input, longest);
}

bool Loop::round(bool is_busy, TimeNs until, const std::atomic<bool>* done) {
  // The clock costs as much as a short turn, so short turns share a time, as the steps of a long one do.
  bool old = executor_.steps() >= kStepsOfOneTime && !ASPEN_MUTANT("rt-loop-time-stands");
  if (old) executor_.read_clock();
  if (!is_busy || !due_.empty() || executor_.now() - polled_ >= kPollInterval) {
    if (due_.empty()) poll(is_busy ? 0 : until, done);
    executor_.read_clock();
    polled_ = executor_.now();
    dispatch();
  }
  run_posted();
  return executor_.same_time_turn();
}

void Loop::run() {
  stop_ = false;
  polled_ = 0;
  executor_.read_clock();
  for (bool more = true; !stop_;) {
    if (!more && loan_->lend()) {
      executor_.read_clock();
      more = true;
      continue;
    }
    if (!more && std::exchange(had_input_, false))  // a timer is late by at most kSpin
      more = spin_for_input(spinner_, std::max(executor_.next_timer() - executor_.now(), Spinner::kSpin));
    more = round(more, executor_.next_timer());
  }
}

bool Loop::run_until(const std::atomic<bool>& done, DurationNs longest, Spinner& spinner) noexcept {
  const bool has_asked = take_own_request();
  TimeNs end = executor_.now() + longest;
  bool more = posted_.load(std::memory_order_relaxed) != nullptr;
  while (!stop_ && executor_.now() < end && loan_->extend(executor_.now(), executor_.now())) {
    if (done.load()) {
      if (!more) return true;
      end = std::min(end, executor_.now() + (Loan::kAwayMax / 10));  // to send what the turn has left
    }
    if (!more && std::exchange(had_input_, false)) {
      // After an answer, only a caller in a loop sends its next request this soon.
      more = take_own_answer() && !has_asked ? spin_for_input(answer_spinner_, Spinner::kSpin / 3, &done)
                                             : spin_for_input(spinner, Spinner::kSpin, &done);
    }
    if (!more && !loan_->extend(executor_.now(), end)) break;
    more = round(more, std::min(end, executor_.next_timer()), &done);
  }
  return false;
}

}  // namespace aspen::rt
