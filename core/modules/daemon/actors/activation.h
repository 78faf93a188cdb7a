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

#include "core/module/activity.h"
#include "core/module/batch_pace.h"
#include "core/modules/daemon/actors/actor_caller.h"
#include "core/modules/daemon/actors/actor_partition.h"
#include "core/modules/daemon/actors/method_table.h"
#include "core/modules/daemon/actors/output_backlog.h"
#include "core/modules/daemon/life_masks.h"
#include "core/rt/idle_time.h"

namespace aspen::daemon {

class Activation;

inline constexpr const char* kCloggedHost =
    "its host has too many methods that timed out and still block their threads; restart that program";

struct ActorTotals {
  module::CounterByName calls;  // by kind
  uint64_t failures = 0;
  uint64_t writes = 0;
  uint64_t loads = 0;
  uint64_t conflicts = 0;
  uint64_t outputs = 0;
  uint64_t dropped = 0;  // outputs and timers
  uint64_t dead_letters = 0;
  uint64_t expired = 0;
};

// What the actors of one host share.
struct ActorServices {
  Services& daemons;
  ActorCaller caller{daemons};
  const Principal rights = rights_of(daemons.node.identity.membership);
  rt::Window rows{daemons.node.executor, "actors' rows", {.bytes = kActorRowsBytesMax}};
  ActorTotals totals = {};
  std::map<uint64_t, std::shared_ptr<Activation>> running = {};  // by the id of their unanswered work
  uint64_t last_work = 0;
  module::HandlerNumbers numbers = {};
  module::AbandonedHandlers abandoned = {};
  TimeNs warn_after = 0;  // of a blocked output
  std::function<void(Activation&)> on_idle = {};
  bool has_claims = false;  // supports_claims() is known to hold
  std::function<ActorStores&()> stores = {};
  std::string stray_calls = {};  // by the node's defaults
  bool keeps_stopped = true;     // likewise: refused and revoked effects become dead letters

  // Asks the store, unless it is known.
  rt::Task<Result<bool>> learn_claims(rt::Cx& cx, std::string name) {
    if (has_claims) co_return true;
    ASPEN_CO_TRY(const bool supported, co_await supports_claims(cx, *daemons.node.store, std::move(name)));
    has_claims = has_claims || supported;
    co_return has_claims;
  }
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
  MethodTable methods;
  TaskSet tasks;  // cancelled when it closes
  OutputBacklog backlog;
  ActorPartition partition;
  std::map<std::string, WallNs> retried = {};  // when each one-way call that has failed was made
  rt::Notify backlogged = {};
  std::map<std::string, MethodCost> costs = {};
  size_t row_bytes = kActorStateBytesMax;  // a moving average of its loads
  size_t woken = 0;                        // by alarms, and still busy
  mesh::Offer offer = {};
  bool retiring = false;
  std::set<uint64_t> overdue = {};  // work that has timed out and has no answer, if the options limit it
  TimeNs reads_headers_until = 0;   // after a write that failed its comparisons
  bool has_tombstones = false;      // as far as this host knows
  rt::FairQueue<std::vector<ActorWork>> ready = {};  // by the id of a batch's first item
  module::BatchPace pace = {};
  std::map<std::string, std::shared_ptr<Activation>> actors = {};
  rt::Notify changed = {};

  bool is_clogged() const { return options.overdue_max != 0 && overdue.size() >= options.overdue_max; }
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

  // These require unanswered work of this actor.
  void emit(uint64_t work, ActorMessage effect);
  void answer(uint64_t work, Result<Bytes> reply, Bytes state);
  void raise(uint64_t work, std::string_view message);
  // The chain of the calls that the work makes.
  std::vector<std::string> chain(uint64_t work);
  module::Activity handler_of(uint64_t work);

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
  using Queue = std::pair<ActorEffect, std::string>;  // of outputs
  struct Call {
    ActorCall request;
    Respond respond = nullptr;  // null for a timer
    std::string timer = {};
    std::string firing = {};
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
    std::unique_ptr<DeadLetter> letter = {};
    std::optional<Queue> stops = {};  // see stopped_
  };
  using Calls = std::list<Call>;

  void launch(const char* name, module::Ordered<> body);
  rt::Task<Result<>> load(rt::Cx& cx);
  rt::Task<Result<StoredActor>> read_living(rt::Cx& cx);
  void dispatch();
  bool take_timer();
  void await_method(ActorMessage timer);
  void take_calls();
  // True if the call has left for another partition.
  bool route(Call& call);
  void add_effect(Call& call, ActorMessage effect) const;
  Calls::iterator skip_late(Calls::iterator call);
  void measure(const Call& call);
  Call& running(uint64_t work);
  DurationNs timeout_of(const Call& call) const;
  void watch_timeout();
  void end_late_method();
  Error no_such_method(const std::string& method) const;
  static void answer_all(Calls calls, const Answer& answer);

  // activation_commit.cc
  void finish(Call& call);
  Result<> accept(Call& call);
  bool has_many_claims() const;
  ActorArchive::Terms archive_terms() const;
  kv::Transaction changes_of(const Calls& calls);
  rt::Task<Result<>> commit(rt::Cx& cx);
  void acknowledge(Calls calls);
  void refuse(Calls calls, const Error& error, bool writes, bool cancelled);
  void discard_changes();
  void requeue(Calls calls);

  // activation_letters.cc
  // For a one-way call that has run. True if its sender is to try again.
  bool retries(const ActorCall& told, bool failed);
  void fail_timer(Call& call, const Error& error);
  void make_letter(Call& call, ActorMessage failed, const Error& error);
  // Requires: the caller removes the timer or the output from the row.
  void put_aside(ActorMessage effect, const Error& why);
  // Of `outputs`, which begin with the one that has failed for good. False if that has to wait.
  bool put_outputs_aside(std::span<const ActorMessage> outputs, uint64_t life, const Error& why);
  static bool resumes(const ActorCall& call) {
    return call.claims(ActorClaim::Kind::letter) && call.method == kResumeMethod;
  }
  Result<> resume(Call& call);

  // activation_outputs.cc
  Result<> authorize(const ActorMessage& output) const;
  Result<> authorize_host(const ActorMessage& output) const;
  Result<> authorize_authors(const ActorMessage& output) const;
  bool is_revoked(const ActorAuthors& authors) const;
  bool is_stored(const ActorMessage& output) const;
  void start_deliveries();
  void warn_undelivered(std::string_view why);
  rt::Task<Result<>> deliver(rt::Cx& cx, ActorMessage receiver);
  // Fails if the output has to wait. A returned error is final.
  rt::Task<Result<std::optional<Error>>> deliver_one(rt::Cx& cx, const ActorMessage& output, uint64_t life);
  void note_problem(const ActorMessage& output, uint64_t life, const Error& problem);
  rt::Task<Result<>> send_output(rt::Cx& cx, ActorMessage output, uint64_t life);
  rt::Task<Result<>> tell(rt::Cx& cx, ActorMessage output, uint64_t life);
  rt::Task<Result<std::optional<Bytes>>> find_told(rt::Cx& cx, const ActorMessage& output, uint64_t life);
  rt::Task<Result<>> leave_letter(rt::Cx& cx, ActorMessage output, uint64_t life, Error error);

  module::SystemStore& store() const { return *services_.daemons.node.store; }
  const Principal& own_rights() const { return services_.rights; }
  TimeNs now() const { return services_.daemons.node.executor.now(); }
  WallNs wall() const { return std::max<WallNs>(services_.daemons.node.executor.env().wall_now(), 0); }

  ActorServices& services_;
  std::shared_ptr<ActorKind> kind_;
  ActorName actor_;
  ActorRow row_;  // after the finished calls
  ActorRevision stored_;
  ActorArchive archive_;
  TimeNs short_until_ = 0;  // a write was refused, so the archive does not grow until then
  uint64_t last_letter_ = 0;
  size_t row_bytes_ = 0;
  uint64_t stored_output_ = 0;  // ActorRow::last_output of that revision

  Calls waiting_;
  Calls running_;
  Calls finished_;
  // Until when another call with a fenced claim is sent back to read its row; kNever: one has no answer yet.
  std::map<std::pair<ActorClaim::Kind, Bytes>, TimeNs> claims_;
  bool loaded_ = false;
  bool dirty_ = false;    // the row differs from the last one that was written
  bool busy_ = false;     // with a load or a commit
  bool spoiled_ = false;  // the running calls began with a state that was discarded
  bool timers_turn_ = true;
  bool counts_as_woken_ = false;
  rt::Triage triage_;
  size_t batch_max_ = kActorBatchGrowth;
  TimeNs working_since_ = 0;
  rt::ProgramTimer timeout_{services_.daemons.node.executor, [this] { end_late_method(); }};
  std::set<std::string> told_;  // the receivers that may have a mark of delivered outputs
  std::set<Queue> delivering_;
  // Until their dead letters are stored. After a later output, a receiver would take those for duplicates.
  std::set<Queue> stopped_;
  std::set<Queue> blocked_;  // until the next wake()
  WallNs woken_at_ = 0;      // timers up to then are due; 0: not woken
  WallNs woken_for_ = kNever;
};

}  // namespace aspen::daemon
