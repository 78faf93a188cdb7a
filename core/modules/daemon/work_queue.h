// The work for one registered kind, between the engine and the program that hosts it.
//
// Invariants: the callbacks of one instance run in the order of submission, however the program answers.
// Thread safety: none; the engine thread.
#pragma once

#include <deque>

#include "core/module/activity.h"
#include "core/module/batch_pace.h"
#include "core/modules/daemon/daemons.h"
#include "core/rt/notify.h"

namespace aspen::daemon {

class WorkQueue {
 public:
  using Done = std::move_only_function<void(Result<Bytes>, std::vector<Effect>)>;
  // Takes a part of a snapshot, or returns a part of a restore.
  using Transfer = std::function<rt::Task<Result<Bytes>>(rt::Cx&, Bytes)>;

  WorkQueue(std::string kind, KindOptions options) : kind_(std::move(kind)), options_(std::move(options)) {}
  const std::string& kind() const { return kind_; }
  const KindOptions& options() const { return options_; }
  uint32_t version() const { return options_.version; }
  bool streams_restore() const { return options_.stream_restore; }
  // How many objects the program has.
  size_t objects() const { return created_.size(); }
  // How long new work would wait for the work of all instances. That is 0 unless the program has been behind
  // for a while, and a program that runs its daemons in parallel never is.
  DurationNs delay(TimeNs now) const;

  // When the program took the event whose answer the instance awaits. kNever if it has not, or if it has not
  // been heard from since note_timeout(). If it was silent for long, the time starts again.
  TimeNs taken_at(uint64_t instance) const;
  // An event has timed out. It may block the whole program, and the events behind it are not to blame.
  void note_timeout(TimeNs now) { silent_since_ = now; }

  // Assigns the work's id.
  void submit(Work work, Done done, Transfer transfer = nullptr);
  // Drops the instance's work and callbacks. If the program knows the instance, tells it to destroy it.
  void destroy(uint64_t instance, const std::string& name);
  void close();
  bool is_closed() const { return closed_; }

  // Waits for work; empty once closed.
  rt::Task<Result<std::vector<Work>>> next(rt::Cx& cx);
  // Ignores unknown and repeated ids.
  void answer(uint64_t work, Result<Bytes> result);
  void emit(uint64_t work, Effect effect);
  // Errors: NOT_FOUND unless `work` is an unanswered item of that kind.
  rt::Task<Result<Bytes>> transfer(rt::Cx& cx, uint64_t work, WorkKind kind, Bytes part);
  void list_handlers(module::Activities& into) const;

 private:
  struct Open {
    WorkKind kind;
    Done done;
    Transfer transfer;
    std::vector<Effect> effects = {};
    size_t effect_bytes = 0;
    Result<> effects_valid = {};
    std::optional<Result<Bytes>> result = {};
    TimeNs taken_at = kNever;  // only of an event, and only with an event timeout
  };
  struct Taken {
    uint64_t instance = 0;
    TimeNs at = 0;
  };

  Open* unanswered(uint64_t work, WorkKind kind);

  std::string kind_;
  KindOptions options_;
  std::deque<Work> ready_;
  std::map<std::pair<uint64_t, uint64_t>, Open> open_;  // by instance and id
  std::map<uint64_t, Taken> taken_;                     // the items that await an answer
  std::map<uint64_t, std::string> created_;             // the daemons' names, by instance
  module::HandlerNumbers numbers_;
  uint64_t last_id_ = 0;
  bool closed_ = false;
  TimeNs silent_since_ = kNever;  // a timeout, until the program asks for work again
  TimeNs unblocked_at_ = 0;
  module::BatchPace pace_;
  TimeNs behind_since_ = kNever;  // since when the program has not had to wait for work
  rt::Notify changed_;
};

}  // namespace aspen::daemon
