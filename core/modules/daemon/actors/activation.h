// One actor while it is loaded on a host: runs its calls, stores what they change, and delivers its outputs.
//
// The program keeps nothing between calls. It gets the state with a call and answers with the new one, so a
// method that raises has nothing to undo. Calls run ahead of the store, and those that end during one write
// share the next. If none of them changed anything, a read takes the write's place.
//
// Invariants: a reply or an output leaves only after the store has confirmed the row that it came from. If
// another host has written that row, the calls run again on the new one.
// Lifetime: its host, its tasks and its running calls share ownership. Thread safety: none; the engine
// thread.
#pragma once

#include <list>

#include "core/module/batch_pace.h"
#include "core/modules/daemon/actors/actor_caller.h"
#include "core/modules/daemon/actors/output_backlog.h"

namespace aspen::daemon {

class Activation;

struct ActorTotals {
  module::CounterByName calls;  // by kind
  uint64_t failures = 0;
  uint64_t writes = 0;
  uint64_t loads = 0;
  uint64_t conflicts = 0;
  uint64_t outputs = 0;
  uint64_t dropped = 0;  // outputs and timers
};

// What the actors of one host share.
struct ActorServices {
  Services& daemons;
  ActorCaller caller{daemons};
  rt::Window rows{daemons.node.executor, "actors' rows", {.bytes = kActorRowsBytesMax}};
  ActorTotals totals = {};
  std::map<uint64_t, std::shared_ptr<Activation>> running = {};  // by the id of their unanswered work
  uint64_t last_work = 0;
  TimeNs warn_after = 0;  // of a blocked output
  std::function<void(Activation&)> on_idle = {};
};

// Moving averages for one method.
struct MethodCost {
  DurationNs time = 0;
  size_t reply_bytes = 0;
};

// One registration.
struct ActorKind {
  std::string name;
  ActorKindOptions options;
  TaskSet tasks;  // cancelled when it closes
  OutputBacklog backlog;
  rt::Notify backlogged = {};
  std::map<std::string, MethodCost> costs = {};
  size_t row_bytes = kActorStateBytesMax;  // a moving average of its loads
  size_t woken = 0;                        // by alarms, and still busy
  mesh::Offer offer = {};
  bool retiring = false;
  rt::FairQueue<std::vector<ActorWork>> ready = {};  // by the id of a batch's first item
  module::BatchPace pace = {};
  std::map<std::string, std::shared_ptr<Activation>> actors = {};
  rt::Notify changed = {};

  // A method that has not run yet counts as slow.
  MethodCost cost_of(const std::string& method) const {
    const auto found = costs.find(method);
    return found != costs.end() ? found->second : MethodCost{kActorBatchTime};
  }
};

class Activation : public std::enable_shared_from_this<Activation> {
 public:
  Activation(ActorServices& services, std::shared_ptr<ActorKind> kind, std::string name)
      : services_(services), kind_(std::move(kind)), actor_{kind_->name, std::move(name)} {}

  // Requires: the sender is among the call's authors.
  void offer(const NodeId& sender, ActorCall call, Respond respond);
  void cancel(const NodeId& sender, const ActorCancel& call);
  // Drops the batch that the program is about to get, if nobody waits for it any more.
  bool drop_expired_batch();
  // The latest of its calls.
  TimeNs batch_deadline() const;
  // Its alarm, which is at `due`, has passed.
  void wake(WallNs due);
  // The row may have changed.
  void forget();
  // Does whatever has become possible.
  void advance();

  // These require unanswered work of this actor. An error is what the method raised.
  void emit(uint64_t work, ActorMessage effect);
  void answer(uint64_t work, Result<Bytes> reply, Bytes state);
  // The chain of the calls that the work makes.
  std::vector<std::string> chain(uint64_t work);

  const ActorName& actor() const { return actor_; }
  ActorKind& kind() const { return *kind_; }
  bool has_calls() const { return busy_ || !waiting_.empty() || !running_.empty() || !finished_.empty(); }
  bool idle() const { return !has_calls() && delivering_.empty(); }
  size_t bytes() const { return row_bytes_; }
  // Since when the program has been in its current method; kNever if it has none.
  TimeNs busy_since() const { return running_.empty() ? kNever : working_since_; }

  std::multiset<ActorName> waits;  // the calls that its methods are making
  size_t kept_bytes = 0;           // for the host
  TimeNs idle_since = 0;           // likewise

 private:
  struct Call {
    ActorCall request;
    Respond respond = nullptr;  // null for a timer
    std::string timer = {};
    NodeId sender = {};
    TimeNs deadline = kNever;
    TimeNs late_at = kNever;  // see rt::Triage; 0 once it was passed over
    uint64_t work = 0;
    std::vector<ActorMessage> effects = {};
    Result<> effects_valid = {};
    std::optional<Result<Bytes>> result = {};
    Bytes state = {};
    Answer answer = {};
    bool writes = false;
  };
  using Calls = std::list<Call>;
  using Queue = std::pair<ActorEffect, std::string>;  // of outputs

  void launch(const char* name, module::Ordered<> body);
  rt::Task<Result<>> load(rt::Cx& cx);
  bool has_many_replies() const;
  void dispatch();
  bool take_timer();
  void take_calls();
  Calls::iterator skip_late(Calls::iterator call);
  void measure(const Call& call);
  Call& running(uint64_t work);
  void finish(Call& call);
  Result<> accept(Call& call);
  rt::Task<Result<>> commit(rt::Cx& cx);
  void discard_changes();
  void requeue(Calls calls);
  static void answer_all(Calls calls, const Answer& answer);

  // activation_outputs.cc
  Result<> authorize(const ActorMessage& output) const;
  bool is_revoked(const ActorAuthors& authors) const;
  bool is_stored(const ActorMessage& output) const;
  void start_deliveries();
  void warn_undelivered(std::string_view why);
  rt::Task<Result<>> deliver(rt::Cx& cx, ActorMessage receiver);
  rt::Task<Result<>> send_output(rt::Cx& cx, ActorMessage output, uint64_t life);

  module::SystemStore& store() const { return *services_.daemons.node.store; }
  TimeNs now() const { return services_.daemons.node.executor.now(); }
  WallNs wall() const { return std::max<WallNs>(services_.daemons.node.executor.env().wall_now(), 0); }

  ActorServices& services_;
  std::shared_ptr<ActorKind> kind_;
  ActorName actor_;
  ActorRow row_;  // after the finished calls
  ActorRevision stored_;
  size_t row_bytes_ = 0;
  uint64_t stored_output_ = 0;  // ActorRow::last_output of that revision

  Calls waiting_;
  Calls running_;
  Calls finished_;
  std::set<std::string> records_;  // of workflows' calls that have no answer yet
  bool loaded_ = false;
  bool dirty_ = false;    // the row differs from the last one that was written
  bool busy_ = false;     // with a load or a commit
  bool spoiled_ = false;  // the running calls began with a state that was discarded
  bool timers_turn_ = true;
  bool counts_as_woken_ = false;
  rt::Triage triage_;
  size_t batch_max_ = kActorBatchGrowth;
  TimeNs working_since_ = 0;
  std::set<Queue> delivering_;
  std::set<Queue> blocked_;  // until the next wake()
  WallNs woken_at_ = 0;      // timers up to then are due; 0: not woken
  WallNs woken_for_ = kNever;
};

}  // namespace aspen::daemon
