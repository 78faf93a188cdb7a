// A node's writes to one log, in order.
//
// One batch is under way at a time, and whatever arrives meanwhile forms the next, so concurrent appends
// share a round trip, a Raft entry and a sync. A batch whose outcome is unknown is sent again unchanged,
// under the same sequence number, until it is answered or nobody waits for it.
//
// A log that has forgotten sessions can judge such a resend only by a recent index from before the first
// attempt. So a new or idle writer first asks for one.
//
// Callers that append again at once would split into two groups that take turns, each with half a batch. So
// after a shared batch the writer waits for them, for at most that batch's round trip.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/eventlog/router.h"
#include "core/rt/notify.h"
#include "core/rt/oneshot.h"

namespace aspen::eventlog {

class Writer : public std::enable_shared_from_this<Writer> {
 public:
  // Sends from tasks in `region`, and counts the records that are stored in `appended`.
  Writer(rt::Region& region, Router& router, std::string name, uint64_t& appended)
      : region_(region),
        router_(router),
        appended_(appended),
        name_(std::move(name)),
        session_(region.executor().env().random_u64()) {}

  // Completes when the item has been applied; a verdict other than `done` is an error. With a `log_id` other
  // than 0, only that log may apply it. If an older member let another log do so, the error is NOT_FOUND, and
  // Error::revision is that log's id.
  module::Ordered<Appended> submit(Item item, uint64_t log_id);
  bool idle() const { return !running_; }

 private:
  struct Pending {
    Item item;
    uint64_t log_id = 0;
    size_t place = 0;     // of its outcome
    uint64_t before = 0;  // records of others that share that
    bool maybe_applied = false;
    bool abandoned = false;
    rt::Oneshot<Result<Appended>> done = {};
  };
  using PendingPtr = std::shared_ptr<Pending>;
  class Place;

  rt::Task<Result<Appended>> wait(rt::Cx& cx, PendingPtr pending);
  rt::Task<Result<>> run(rt::Cx& cx);
  // Until `count` items are queued.
  rt::Task<Result<>> linger(rt::Cx& cx, size_t count, DurationNs longest);
  // False if another member has to be asked.
  rt::Task<bool> greet(rt::Cx& cx);
  void see(uint64_t id, uint64_t index);
  Request take_batch();
  // False if the batch has to be sent again.
  bool conclude(const Result<Written>& written);
  // Fails the items of the batch that name a log, which is gone, and queues the others again.
  void drop_guarded();
  void finish(Pending& pending, Result<Appended> result);
  Result<Appended> judge(const Pending& pending, const Outcome& outcome) const;
  Result<> heed(const Pending& pending, const Written& written);
  bool is_new_doubt(Remark remark, const Append& append);

  rt::Region& region_;
  Router& router_;
  uint64_t& appended_;
  const std::string name_;
  const uint64_t session_;
  uint64_t sequence_ = 0;
  uint64_t seen_id_ = 0;
  uint64_t seen_index_ = 0;
  TimeNs greet_at_ = 0;
  bool crowded_ = true;                                       // until the log says otherwise
  std::set<std::pair<Remark, std::string>> doubts_reported_;  // by producer; at most kProducersMax
  std::deque<PendingPtr> queue_;
  std::vector<PendingPtr> batch_;
  size_t bytes_ = 0;    // of both
  uint64_t guard_ = 0;  // the log that items of the batch name; those that name none share their fate
  Search search_;
  bool running_ = false;
  rt::Notify filled_;
  size_t awaited_ = 0;  // by linger()
  unsigned lingers_to_skip_ = 0;
};

}  // namespace aspen::eventlog
