// Takes items for a program's handler. It takes only as many as it has free slots, so no item waits in a busy
// worker while another worker is idle.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/queue/queues.h"
#include "core/rt/idle_time.h"
#include "core/rt/notify.h"

namespace aspen::coord::queue {

class Worker {
 public:
  // `options.count_max` is the concurrency.
  Worker(Queues& queues, rt::Executor& executor, std::string name, TakeOptions options)
      : queues_(queues), executor_(executor), name_(std::move(name)), options_(std::move(options)) {}

  // Empty once it has ended.
  rt::Task<Result<std::vector<Item>>> next(rt::Cx& cx);
  void answer(uint64_t token, Action action, std::string reason);
  void close();
  // Waits until it has ended.
  rt::Task<Result<>> wait(rt::Cx& cx);
  // Ends it: returns the unanswered items with no attempt used, and says how many. Later answers are ignored.
  size_t hand_back();

  // Closes it. From now on a failure uses no attempt, because the program's stop may be its cause.
  void begin_drain();

  const std::string& name() const { return name_; }
  size_t running() const { return receipts_.size(); }
  bool ended() const { return closed_ && receipts_.empty(); }
  void list_handlers(module::Activities& into) const;

 private:
  struct Taken {
    std::string receipt;
    uint64_t id = 0;
    TimeNs at = 0;
  };

  rt::Task<Result<std::vector<Item>>> take(rt::Cx& cx);
  size_t used_slots() const { return running() + overdue_.size() - std::min(overdue_.size(), kOverdueMax); }
  void watch_timeout();
  void return_late_items();

  Queues& queues_;
  rt::Executor& executor_;
  const std::string name_;
  const TakeOptions options_;
  const module::HandlerNumbers numbers_;
  std::map<uint64_t, Taken> receipts_;  // of unanswered items, by token
  std::map<uint64_t, Taken> overdue_;   // likewise, of those that were taken from their handlers
  rt::ProgramTimer timeout_{executor_, [this] { return_late_items(); }};
  rt::Region* taking_ = nullptr;
  rt::Notify changed_;
  bool closed_ = false;
  bool draining_ = false;
  bool over_quota_ = false;  // and it has said so
};

}  // namespace aspen::coord::queue
