// A node's access to jobs. capi/api/jobs.toml documents the operations; core/modules/jobs/board has the rules
// that the members apply, and engine_worker.h runs a handler inside the engine.
//
// Thread safety: none; the engine thread.
#pragma once

#include <span>

#include "core/base/defaults.h"
#include "core/module/activity.h"
#include "core/module/belongings.h"
#include "core/module/usage.h"
#include "core/modules/coord/client.h"
#include "core/modules/jobs/board/rows.h"
#include "core/modules/jobs/limits.h"
#include "core/modules/jobs/runs/commands.h"

namespace aspen::blob {
class Blobs;
}

namespace aspen::revocation {
class LeasedTickets;
}

namespace aspen::jobs {

class Courier;
class Run;
class Worker;

class Jobs final : public module::Module, public module::Belongings, public module::Inspected {
 public:
  struct Options {
    std::vector<std::string> tags;                             // of the node, which all its workers have
    bool has_replica = false;                                  // then status() has the counts of all kinds
    std::function<module::RecordedCalls*()> actors = {};       // once all modules are made
    Defaults defaults = {};                                    // of the node
    std::function<uint64_t()> capacity = {};                   // with a replica
    std::function<revocation::LeasedTickets*()> tickets = {};  // once all modules are made
  };

  Jobs(const module::Context& context, coord::Client& client, blob::Blobs& blobs, Options options);
  ~Jobs() override;

  rt::Task<Result<>> start(rt::Cx& cx) override;
  rt::Task<Result<>> stop(rt::Cx& cx) override;
  module::Counters status() const override;
  void list_activities(module::Activities& into) override;
  rt::Task<std::vector<module::Diagnosis>> find_problems(rt::Cx& cx, DurationNs patience) override;
  const module::Context& context() const { return context_; }

  module::Ordered<std::vector<Submitted>> submit(const std::string& kind, std::vector<Bytes> payloads,
                                                 bool json, const SubmitOptions& options);
  rt::Task<Result<Value>> result(rt::Cx& cx, std::string id);
  rt::Task<Result<Cancelled>> cancel(rt::Cx& cx, std::string id);

  rt::Task<Result<uint64_t>> work(rt::Cx& cx, std::string kind, WorkerOptions options);
  rt::Task<Result<std::vector<Request>>> next_requests(rt::Cx& cx, uint64_t worker);
  void succeed(uint64_t worker, uint64_t token, Bytes result, bool json);
  void fail(uint64_t worker, uint64_t token, std::string error, bool permanent = false);
  void fail_traced(uint64_t worker, uint64_t token, std::string error, const std::string& trace, bool logged,
                   bool permanent);
  void release(uint64_t worker, uint64_t token);
  rt::Task<Result<AttemptTicket>> ticket(rt::Cx& cx, uint64_t worker, uint64_t token);
  void progress(uint64_t worker, uint64_t token, uint32_t percent, std::string note);
  void log(uint64_t worker, uint64_t token, const std::string& text);
  module::Ordered<StepState> begin_step(uint64_t worker, uint64_t token, const std::string& name,
                                        bool compensable);
  module::Ordered<StepState> begin_compensation(uint64_t worker, uint64_t token, const std::string& key);
  module::Ordered<> record_step(uint64_t worker, uint64_t token, const std::string& key, Bytes value,
                                bool json);
  module::Ordered<StepState> sleep(uint64_t worker, uint64_t token, DurationNs duration);
  module::Ordered<Compensation> unwind(uint64_t worker, uint64_t token, const std::string& compensated);
  void close_worker(uint64_t worker);
  // Closes the worker and releases its attempts, without waiting.
  void hand_back(uint64_t worker);
  rt::Task<Result<Count>> drain_worker(rt::Cx& cx, uint64_t worker, DurationNs grace);

  // In flow_calls.cc.
  module::Ordered<> signal(const std::string& id, const std::string& name, Bytes value, bool json);
  module::Ordered<Value> request(const std::string& id, const std::string& name, Bytes value, bool json);
  module::Ordered<StepState> wait(uint64_t worker, uint64_t token, const std::string& name,
                                  DurationNs timeout);
  module::Ordered<StepState> start_child(uint64_t worker, uint64_t token, const std::string& kind,
                                         Bytes payload, bool json, const HookOptions& options);
  module::Ordered<StepState> join_child(uint64_t worker, uint64_t token, const std::string& child);
  module::Ordered<StepState> continue_as_new(uint64_t worker, uint64_t token, Bytes payload, bool json);
  rt::Task<Result<StepState>> version(rt::Cx& cx, uint64_t worker, uint64_t token, std::string name);
  void rename(uint64_t worker, uint64_t token, std::string former, std::string name);
  rt::Task<Result<Value>> result_in(rt::Cx& cx, uint64_t worker, uint64_t token, std::string id);

  // In runs/run_calls.cc.
  void issue(uint64_t worker, uint64_t token, uint64_t command, CommandKind kind, std::string name,
             std::string target, std::string id, Bytes data, bool json, DurationNs duration, bool compensable,
             bool concurrent, Timing timing, uint32_t branch, std::string place);
  void configure(uint64_t worker, uint64_t token, uint64_t command, int64_t priority,
                 std::vector<std::string> tags, uint32_t attempts_max, DurationNs backoff,
                 DurationNs attempt_timeout, DurationNs retention);
  void confine(uint64_t worker, uint64_t token, uint64_t command, std::vector<std::string> allow,
               std::vector<std::string> secrets, std::vector<std::string> paths);
  void set_cancel_grace(uint64_t worker, uint64_t token, uint64_t command, DurationNs grace);
  void change(uint64_t worker, uint64_t token, uint64_t command, Change change, std::string reason);
  void complete(uint64_t worker, uint64_t token, uint64_t command, uint32_t number, TryEnd end, Bytes data,
                bool json, std::string text);
  void reply(uint64_t worker, uint64_t token, uint64_t command, TryEnd end, uint64_t cause, Bytes data,
             bool json, std::string text);
  void end(uint64_t worker, uint64_t token, bool failed, uint64_t cause);
  module::Ordered<std::vector<Action>> turn(uint64_t worker, uint64_t token);
  // Null if the attempt has been answered.
  std::shared_ptr<Run> find_run(uint64_t worker, uint64_t token) const;

  // In runs/run_inspection.cc.
  rt::Task<Result<std::vector<WaitInfo>>> waits(rt::Cx& cx, std::string id);
  rt::Task<Result<std::vector<Published>>> values(rt::Cx& cx, std::string id, std::string name);
  rt::Task<Result<std::vector<Submitted>>> lookup(rt::Cx& cx, std::string kind, std::string dedup_id);

  // In history.cc.
  rt::Task<Result<std::vector<HistoryEvent>>> history(rt::Cx& cx, std::string id);

  // In management.cc.
  rt::Task<Result<>> retry(rt::Cx& cx, std::string id);
  rt::Task<Result<Cancelled>> terminate(rt::Cx& cx, std::string id, std::string reason);
  // As board::Stop.
  rt::Task<Result<Stopping>> stop_job(rt::Cx& cx, std::string id, std::string cause);
  rt::Task<Result<Changed>> pause(rt::Cx& cx, std::string kind);
  rt::Task<Result<Changed>> resume(rt::Cx& cx, std::string kind);
  rt::Task<Result<Count>> purge(rt::Cx& cx, std::string kind, PurgeOptions options);

  // In inspection.cc.
  rt::Task<Result<Info>> info(rt::Cx& cx, std::string id);
  rt::Task<Result<std::vector<Info>>> list(rt::Cx& cx, std::string kind, std::string state,
                                           std::string after) {
    return find(cx, std::move(kind), std::move(state), std::move(after), {});
  }
  rt::Task<Result<std::vector<Info>>> find(rt::Cx& cx, std::string kind, std::string state, std::string after,
                                           ListOptions options);
  rt::Task<Result<std::vector<Failure>>> failures(rt::Cx& cx, std::string id);
  rt::Task<Result<std::vector<LogLine>>> logs(rt::Cx& cx, std::string id, uint64_t after);
  rt::Task<Result<std::vector<KindInfo>>> kinds(rt::Cx& cx, std::string after);

  // In triggers.cc.
  rt::Task<Result<>> set_schedule(rt::Cx& cx, std::string kind, std::string name, Bytes payload, bool json,
                                  ScheduleOptions options);
  rt::Task<Result<>> remove_schedule(rt::Cx& cx, std::string kind, std::string name);
  rt::Task<Result<std::vector<ScheduleInfo>>> schedules(rt::Cx& cx, std::string after_kind,
                                                        std::string after_name);
  rt::Task<Result<std::vector<Tick>>> preview(rt::Cx& cx, std::string cron, std::string time_zone,
                                              int64_t after_ms, uint32_t count);
  rt::Task<Result<>> set_hook(rt::Cx& cx, std::string kind, std::string name, Bytes prefix, bool members,
                              HookOptions options);
  rt::Task<Result<>> remove_hook(rt::Cx& cx, std::string kind, std::string name);
  rt::Task<Result<std::vector<HookInfo>>> hooks(rt::Cx& cx);
  rt::Task<Result<std::vector<module::Belonging>>> made_by(rt::Cx& cx, std::string ticket_id,
                                                           size_t count_max) override;

 private:
  struct State;

  // Both let `admin` pass, as coord::Client::check_or_admin does.
  Result<> check_kind(std::string_view kind) const;
  Result<board::JobRef> check_id(std::string_view id) const;
  // For what `admin` alone may not read.
  rt::Task<Result<board::JobRow>> read_own_job(rt::Cx& cx, board::JobRef job);
  Result<std::shared_ptr<Courier>> courier(const std::string& kind);
  rt::Task<Result<board::Outcome>> run(rt::Cx& cx, std::string kind, board::Operation operation);
  // In flow_calls.cc. Sends a Submit that has an Address, and again whenever its holder has ended.
  Result<module::Ordered<board::Outcome>> submit_addressed(const std::string& kind,
                                                           board::Operation operation,
                                                           const SubmitOptions& options);
  // Likewise. With `asks`, it is a request.
  Result<module::Ordered<board::Outcome>> send_signal(const std::string& id, board::Signal signal, bool asks);
  rt::Task<Result<>> unpin_results(rt::Cx& cx, std::string kind, std::set<std::string> digests,
                                   std::span<const uint64_t> purged);
  Worker* find_worker(uint64_t worker) const;
  // The first rows of `area` from `area + start` on that this node may read. Empty at the end.
  rt::Task<Result<std::vector<kv::KeyRecord>>> page(rt::Cx& cx, Bytes area, Bytes start);
  // In a step of its own, so that an older cluster refuses nothing else with it.
  rt::Task<Result<>> run_alone(rt::Cx& cx, std::string kind, board::Operation operation);
  // Returns whether it has stored them.
  rt::Task<Result<bool>> configure_kind(rt::Cx& cx, std::string kind, board::Configure settings);
  rt::Task<Result<>> sample(rt::Cx& cx);

  const module::Context context_;
  coord::Client& client_;
  blob::Blobs& blobs_;
  const Options options_;
  const std::unique_ptr<State> state_;
  module::ObjectGauges sampled_{"kind"};
};

}  // namespace aspen::jobs
