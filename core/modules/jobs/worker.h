// Takes jobs of one kind for a handler, as many as it has free slots, and records what becomes of them.
//
// A session lasts as long as its lease. When that is lost the running attempts are asked to stop and a new
// session begins, so a worker outlasts outages. Only an error that no retry can cure ends it.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/activity.h"
#include "core/modules/jobs/courier.h"
#include "core/modules/jobs/runs/rules.h"
#include "core/modules/jobs/unordered/replay.h"
#include "core/modules/revocation/leased_ticket.h"

namespace aspen::blob {
class Blobs;
}

namespace aspen::jobs {

class Run;

struct WorkerCounters {
  uint64_t attempts = 0;
  uint64_t failures = 0;
  uint64_t restarts = 0;
  uint64_t handed_back = 0;
  uint64_t diverged = 0;
};

class Worker : public std::enable_shared_from_this<Worker> {
 public:
  struct Services {
    module::Context context;
    coord::Client& client;
    blob::Blobs& blobs;
    WorkerCounters& counters;
    std::function<module::RecordedCalls*()> actors;
    std::function<revocation::LeasedTickets*()> tickets = {};
  };

  // `options` has no defaults left.
  Worker(Services services, std::shared_ptr<Courier> courier, std::string kind, WorkerOptions options)
      : services_(services),
        courier_(std::move(courier)),
        kind_(std::move(kind)),
        options_(std::move(options)),
        defaults_(Defaults::of(options_.defaults).value_or(Defaults())) {}

  ~Worker();

  rt::Task<Result<>> open(rt::Cx& cx);
  // Returns once it is closed and all attempts are recorded. Requires: open() succeeded.
  rt::Task<Result<>> run(rt::Cx& cx);
  // Empty once run() has returned.
  rt::Task<Result<std::vector<Request>>> next(rt::Cx& cx);
  void close();
  // Releases all attempts, which then do not count, and asks their handlers to stop. Requires: it is closed.
  void hand_back();
  // Hands back what still runs after `grace`, and returns how many attempts it has ever handed back.
  // Requires: it is closed. Errors: UNAVAILABLE if the cluster has not recorded that within kHandBackTime.
  rt::Task<Result<uint64_t>> drain(rt::Cx& cx, DurationNs grace);
  // Until it holds no job and has no answer to record. Requires: it is closed.
  rt::Task<Result<>> wait_drained(rt::Cx& cx);
  const std::string& kind() const { return kind_; }
  size_t running() const { return attempts_.size(); }
  void list_handlers(module::Activities& into) const;

  // These ignore an attempt that has been answered.
  void succeed(uint64_t token, Value result);
  // Unless `logged`, the trace is added to the job's log too.
  void fail(uint64_t token, std::string error, bool permanent, std::string_view trace = {},
            bool logged = false);
  void release(uint64_t token);
  void progress(uint64_t token, uint32_t percent, std::string note);
  void log(uint64_t token, std::string_view text);

  // In confinement.cc. Errors: FENCED; INVALID_ARGUMENT if the job asks for no permission.
  Result<std::shared_ptr<revocation::LeasedTicket>> ticket(uint64_t token);

  // In unordered/steps.cc.
  module::Ordered<StepState> begin_step(uint64_t token, const std::string& name, board::StepRole role);
  module::Ordered<> record_step(uint64_t token, const std::string& key, Value value);
  rt::Task<Result<StepState>> version(rt::Cx& cx, uint64_t token, std::string name);
  void rename_step(uint64_t token, std::string former, std::string name);
  module::Ordered<Compensation> unwind(uint64_t token, const std::string& compensated);

  // In unordered/waits.cc.
  module::Ordered<StepState> sleep(uint64_t token, DurationNs duration);
  module::Ordered<StepState> wait(uint64_t token, const std::string& name, DurationNs timeout);
  module::Ordered<StepState> start_child(uint64_t token, const std::string& kind, Value payload,
                                         const HookOptions& options);
  module::Ordered<StepState> join_child(uint64_t token, const std::string& child);
  module::Ordered<StepState> continue_as_new(uint64_t token, Value payload);

  // In deadlock.cc. The handler begins (1) or ceases (-1) to wait for a job of this kind.
  void count_wait(uint64_t token, int change);
  // Fails once `awaited` needs a slot that only such waits occupy.
  rt::Task<Result<>> detect_deadlock(rt::Cx& cx, uint64_t token, board::JobRef awaited);

  // For a Run. Null if the attempt has been answered, or the worker takes no turns.
  std::shared_ptr<Run> find_run(uint64_t token);
  const Services& services() const { return services_; }
  const WorkerOptions& options() const { return options_; }
  // Those of new runs.
  Defaults defaults() const { return defaults_; }
  // Gives the attempt to the handler. Requires: it exists, and has not been announced.
  RunRules announce(uint64_t token, Defaults release);
  Courier& courier() const { return *courier_; }
  bool is_closed() const { return closed_; }
  void finish(uint64_t token, board::Finish how);
  // The attempt has given the courier a write of its log, whose step a delayed Take can share.
  void on_write(uint64_t token);
  rt::Task<Result<>> pause_for_quota(rt::Cx& cx, Error refusal, DurationNs pause);
  // Revokes the attempt if the process was paused for longer than the lease.
  void check_lease(uint64_t token);
  // Repeats the request to stop an attempt that has been answered.
  void ask_to_stop(uint64_t token);
  // In workflow.cc. These require that the attempt exists. `reason` includes the remedy.
  void pause_run(uint64_t token, const std::string& reason);
  void await_upgrade(uint64_t token, const Error& refusal);
  void park(uint64_t token, const board::Parked& parked);
  // To the job's log, and now and then to the node's.
  void warn(uint64_t token, const std::string& text);
  // The function of a parked attempt has gone on at `place`.
  void accuse(uint64_t token, const std::string& place);

 private:
  using OwnStep = std::function<rt::Task<Result<StepState>>(rt::Cx&, StepState)>;

  struct Attempt {
    coord::ClaimId worker;
    board::Delivery delivery;  // without its payload
    TimeNs began = 0;
    bool revoked = false;
    bool uploading = false;  // it has been answered, and its Finish is being prepared
    bool has_written = false;
    CallPtr report = {};
    Replay replay = Replay(delivery.compensating);
    bool loading = false;                       // its steps; delivery.has_steps is cleared afterwards
    std::optional<board::Finish> parting = {};  // it ends so, once the steps in progress have ended
    int waits = 0;
    std::shared_ptr<Run> run = {};
    std::optional<Request> unannounced = {};
    RunRules rules = {};
    std::shared_ptr<revocation::LeasedTicket> ticket = {};
  };
  struct ParkedAttempt {
    board::Accuse accusation;
    bool pauses = false;  // if it goes on; otherwise it gets a warning
    RunRules rules = {};
  };

  bool drained() const { return closed_ && attempts_.empty() && unrecorded_ == 0 && take_ == nullptr; }
  rt::Task<Result<>> run_session(rt::Cx& cx);
  rt::Task<Result<>> take_jobs(rt::Cx& cx);
  rt::Task<Result<std::vector<board::Delivery>>> await_take(rt::Cx& cx);
  rt::Task<Result<>> follow_revocations(rt::Cx& cx);
  void refill();
  void withdraw();
  void accept(board::Delivery delivery);
  void revoke(uint64_t token);
  Attempt* find(uint64_t token);
  void pin_again(std::string digest, DurationNs retention) const;
  void send_finish(board::Finish how, DurationNs retention);
  void on_finished(const Result<>& recorded);
  // Waits for a Finish or a Record, and sends it again while a quota refuses it.
  rt::Task<Result<>> await_recorded(rt::Cx& cx, CallPtr call);
  rt::Task<Result<std::string>> upload(rt::Cx& cx, uint64_t token, Bytes data, DurationNs retention);
  board::Report* pending_report(uint64_t token);

  // In unordered/steps.cc.
  Result<> check_step(std::string_view name, size_t size_max) const;
  module::Ordered<StepState> count_step(uint64_t token, const std::string& name, board::StepRole role);
  rt::Task<Result<>> load_steps(rt::Cx& cx, uint64_t token);
  rt::Task<Result<StepState>> look_up_step(rt::Cx& cx, uint64_t token, std::string key, board::StepRole role);
  void record_open_steps(Attempt& attempt);
  // These require that the attempt exists.
  bool parts_instead_of_success(uint64_t token);
  rt::Task<Result<>> check_compensated(rt::Cx& cx, uint64_t token);

  // In workflow.cc.
  // Ends the attempt with a sleep: at once, or with the handler's answer if a step is in progress.
  void suspend(uint64_t token, std::string key, DurationNs delay, Bytes suspension);
  bool part(uint64_t token);
  void warn_node(uint64_t id, const std::string& text);
  void announce_pause(uint64_t id, const RunRules& rules, const std::string& error);
  // Fails the attempt with `failure`, or pauses the run if the job would give up.
  void fail_or_pause(uint64_t token, board::Finish failure, FailureAction failure_action);

  // In unordered/waits.cc. Begins a step that the board records, and unless it is stopped or skipped calls
  // `then`, for which the attempt exists.
  module::Ordered<StepState> own_step(uint64_t token, const std::string& name, Result<> valid, OwnStep then);
  // Sends a Receive or a Spawn until it is answered.
  rt::Task<Result<StepState>> make_step(rt::Cx& cx, uint64_t token, board::Operation operation);
  // Empty if the workflow stops.
  rt::Task<Result<std::optional<board::Mail>>> receive(rt::Cx& cx, uint64_t token, StepState step,
                                                       std::string mailbox, DurationNs timeout);
  rt::Task<Result<StepState>> copy_result(rt::Cx& cx, uint64_t token, std::string child, board::Mail mail);

  // In confinement.cc. Puts the job's rights into the attempt's request. False if it has ended the attempt
  // instead.
  bool admit(Attempt& attempt);
  Result<> check_rights(const board::Rights& stated) const;
  void watch_submitter(uint64_t token);
  // Ends the attempt's job if its submitter is revoked, and says so.
  bool end_if_revoked(Attempt& attempt);
  void end_ticket(Attempt& attempt, std::move_only_function<void()> then);

  // In deadlock.cc.
  bool is_stuck() const;

  const Services services_;
  const std::shared_ptr<Courier> courier_;
  const std::string kind_;
  const WorkerOptions options_;
  const Defaults defaults_;
  const module::HandlerNumbers numbers_;
  std::unique_ptr<coord::Hold> hold_;         // null between sessions
  CallPtr take_;                              // until its jobs have arrived
  std::map<uint64_t, Attempt> attempts_;      // by token
  std::set<uint64_t> revoked_;                // as last read; may name jobs that have not arrived yet
  std::map<uint64_t, ParkedAttempt> parked_;  // the latest, by token
  std::vector<Request> requests_;
  size_t unrecorded_ = 0;  // attempts whose Finish has no reply yet
  size_t refused_ = 0;     // those of them that wait for a quota, and keep their slots meanwhile
  uint64_t handed_back_ = 0;
  uint64_t taken_ = 0;  // attempts
  TimeNs diverged_warn_at_ = 0;
  TimeNs paused_warn_at_ = 0;
  TimeNs warn_at_ = 0;          // about a quota, at the earliest
  std::optional<Error> doubt_;  // a Finish failed, so the session may hold a job that nobody runs
  std::optional<Result<>> ended_;
  bool closed_ = false;
  bool draining_ = false;
  bool handing_back_ = false;
  bool quick_ = false;  // the last attempt wrote its log or ended within kTakeDelay
  rt::Notify changed_;
  rt::Notify requested_;
  rt::Notify replayed_;  // an attempt has loaded its steps, or has come to one
};

}  // namespace aspen::jobs
