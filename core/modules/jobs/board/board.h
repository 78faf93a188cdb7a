// The jobs of one kind during one step or hook, from loading their state to saving it.
//
//   submit --> blocked --> delayed --> ready --> running --> succeeded, failed or cancelled --> deleted
//                             ^                     |
//                             '--back-off or sleep--'
//
// A workflow that would fail or be cancelled first runs again, to compensate its steps.
//
// Invariants: only the holder of a job's token changes it while it runs; an ended job changes its status
// only by a Retry, and a succeeded one never; whoever changes a JobRow writes it with store().
// Thread safety: none.
#pragma once

#include <map>
#include <memory>

#include "core/module/history.h"
#include "core/module/steps/object.h"
#include "core/modules/jobs/board/flow_rows.h"

namespace aspen::coord::board {

// A key of the tables that are ordered by time.
inline Bytes timed(WallNs time, uint64_t id) {
  return sortable(static_cast<uint64_t>(time)) + sortable(id);
}

inline WallNs first_time(const Line& line) {
  return line.size == 0 ? kNever : static_cast<WallNs>(from_sortable(line.front));
}

class Board {
 public:
  explicit Board(Object& object);
  ~Board();
  Result<> load();
  Result<> save();
  // Of the operations that follow.
  void set_author(module::Author author) { author_ = std::move(author); }

  // An error undoes the command; a refusal is part of the outcome.
  Result<Outcome> run(const Submit& submit) {
    return submit.is_addressed() ? address(submit) : add_jobs(submit, 0);
  }
  Result<Outcome> run(const Cancel& request);
  // Fires timers, deletes expired jobs and serves waiters, as far as the entry has room.
  Result<> maintain();

  // In erasure.cc. As Rules::erase, and instead of save().
  Result<bool> erase();

  // In workers.cc.
  Result<> open(ClaimId id, const Open& offer);
  Result<> abandon(const Claim& claim);
  Result<Outcome> run(const Take& take);
  Result<Outcome> run(const Withdraw& withdraw);
  Result<Outcome> run(const Report& report);
  Result<Outcome> run(const Record& record);
  Result<Outcome> run(const Finish& finish);

  // In owners.cc. disown() is false for other claims.
  Result<Outcome> own(ClaimId id, const OwnInScope* scope);
  Result<Outcome> own(ClaimId id, const OwnUntil& request);
  Result<Outcome> run(const Stop& stop);
  Result<bool> disown(const Claim& claim);

  // In management.cc.
  Result<Outcome> run(const Retry& retry);
  Result<Outcome> run(const Terminate& terminate);
  Result<Outcome> run(const Pause& pause);
  Result<Outcome> run(const Purge& request);
  Result<Outcome> run(const Configure& given);

  // In flows.cc.
  Result<Outcome> run(const Signal& signal);
  Result<Outcome> run(const Ask& ask);  // in answers.cc
  Result<Outcome> run(const Receive& receive);
  Result<Outcome> run(const Spawn& spawn);

  // In runs.cc.
  Result<Outcome> run(const Advance& advance);
  Result<Outcome> run(const Accuse& accuse);

  // In schedules.cc.
  Result<Outcome> run(const SetSchedule& plan);
  Result<Outcome> run(const SetSerialSchedule& serial);
  Result<Outcome> run(const SetScheduleWithRights& confined);
  Result<Outcome> run(const RemoveSchedule& remove);

 private:
  struct Sibling;

  template <typename Row>
  Result<std::optional<Row>> read(BytesView key) {
    ASPEN_TRY(const std::optional<Bytes> row, object_.get(key));
    if (!row) return std::optional<Row>();
    ASPEN_TRY(Row decoded, codec::decode<Row>(*row, "job row"));
    return std::optional<Row>(std::move(decoded));
  }
  Bytes key(Table table, BytesView rest = {}) const { return row_key(kind_, table, rest); }
  std::string name(uint64_t id) const { return JobRef{kind_, id}.to_string(); }
  Result<std::optional<JobRow>> find(uint64_t id) { return read<JobRow>(key(Table::job, sortable(id))); }
  Result<JobRow> require(uint64_t id);
  Result<> store(const JobRow& job);
  Result<Board*> board_of(const std::string& kind);
  // Saving a sibling changes up to three more rows.
  bool has_room() const;

  Result<> push(Line& line, Table table, const Bytes& rest, BytesView value = {});
  Result<> remove(Line& line, Table table, const Bytes& rest);
  // The keys are without the table's prefix. Requires: the line is not empty.
  Result<std::vector<kv::KeyRecord>> peek(Line& line, Table table, uint64_t count);

  // No job of an earlier history has a higher one.
  uint64_t last_id() const { return std::max(state_.last_id, history_.first_revision); }
  Result<Outcome> add_jobs(const Submit& submit, WallNs tick);
  Result<> check_space(const Policy& policy, size_t count);
  Result<> add_dependencies(JobRow& job, const std::set<JobRef>& after);
  // The lane in which the job waits for a worker. It may add one.
  Result<Lane*> ready_lane(const JobRow& job);
  void set_status(JobRow& job, Status status);
  Result<> set_timer(JobRow& job, WallNs time);
  Result<> leave_lane(JobRow& job);
  Result<> enqueue(JobRow& job, WallNs not_before);
  // Enqueues a job whose delay or dependencies are over, unless it has not run yet and its author is revoked.
  Result<> resume(JobRow& job);
  Result<> fail_attempt(JobRow& job, const std::string& error, bool retries, bool backs_off,
                        BytesView trace = {});
  // Requires: it has not ended, and is not about to.
  Result<> cancel(JobRow& job);
  // Ends the job as cancelled or failed, unless it has steps to compensate first.
  Result<> give_up(JobRow& job);
  Result<> end(JobRow& job, Status status);
  Result<> fire(uint64_t id);
  Result<> notify_dependents(JobRow& job);
  Result<> on_dependency_ended(uint64_t id, const std::string& dependency, Status status);

  // In retention.cc.
  bool keeps_by_space() const;
  bool keeps_work() const;
  // The job that has the deduplication id, or 0.
  Result<uint64_t> find_duplicate(const std::string& dedup_id);
  // Moves the job's place among those that a lack of space deletes.
  Result<> move_age(const JobRow& job, WallNs time);
  Result<> start_keeping(JobRow& job);
  // False if what expires next is a whole job, or finished later.
  Result<bool> purge_first_remains(WallNs finished_by);
  Result<> check_id_space(const std::string& id, const std::optional<Object::Space>& space) const;
  // Until `reader` has ended, a lack of space does not delete the job.
  Result<> keep_for(const JobRow& job, const JobRef& reader);
  // Forgets one of the job's readers, and returns false if it had none. With `early`, one that has not ended
  // stays, and the job's deletion is put off.
  Result<bool> settle_reader(const JobRow& job, bool early);
  Result<Bytes> age_key(const JobRow& job);
  Result<bool> is_overfull();
  // When the first job's retention ends, or kNever.
  WallNs first_expiry() const;
  Result<> purge_due();
  Result<> purge_oldest();
  // A job with many steps takes several calls. With `early`, its deduplication id stays until `expiry`.
  Result<> purge(const Bytes& expiry, bool early = false);
  Result<> purge_remains(const Bytes& expiry);
  // The key in Table::expiry of an ended job; none while its dependents are being notified.
  Result<std::optional<Bytes>> find_expiry(const JobRow& job);
  // Takes an ended job out of the retained ones.
  Result<> stop_keeping(const JobRow& job, const Bytes& expiry);

  // In details.cc.
  bool keeps_details() const;
  Result<> store_input(JobRow& job, const Submit& submit);
  Result<InputRow> read_input(const JobRow& job);
  Result<> add_lines(JobRow& job, const std::vector<std::string>& lines, uint32_t dropped);
  Result<> add_failure(JobRow& job, const std::string& error, BytesView trace);
  Result<> erase_details(const JobRow& job);

  // In management.cc. Empty if nothing prevents the retry.
  Result<std::string> find_obstacle(const JobRow& job);
  Result<Configure> configured();

  // In owners.cc.
  Result<> wind_down(const ScopedJob& scoped);
  Result<> forget_scoped(const ScopedJob& scoped);
  // Of a scope, or of holds to release. With `erasing`, the kind has no jobs left.
  Result<> fire_owners_timer(const kv::KeyRecord& timer, bool erasing);

  // In holds.cc.
  bool knows_descendants() const;
  Result<> hold_for_child(const JobRow& job, const JobRef& child);
  // Requires: its token has just been revoked.
  Result<> hold_for_handler(const JobRow& job);
  Result<> on_handler_returned(uint64_t token);
  Result<> release_own_hold(const JobRow& job);
  Result<> release_hold(JobRef job);
  // As far as the entry has room. A timer does the rest.
  Result<> release(Releases due);
  Result<> release_later(const Releases& due);

  // In active_ids.cc.
  bool ends_runs() const;
  Result<Outcome> address(const Submit& submit);
  Result<bool> is_closed(const JobRow& job);
  // Each does nothing if the job was submitted without an active id. The first returns who has it otherwise.
  Result<uint64_t> claim_active_id(const JobRow& job);
  Result<> release_active_id(const JobRow& job);

  // In rights.cc.
  Result<> store_rights(JobRow& job, const Submit& submit);
  Result<std::optional<RightsRow>> read_rights(const JobRow& job);
  Result<bool> has_revoked(const module::Author& submitter);
  // Requires: the job has its attempt's token.
  Result<std::optional<AttemptRights>> rights_for(const JobRow& job, const Open& offer);
  // Puts the child's rights into `submit`. An error in the result is a refusal.
  Result<std::optional<Error>> pass_rights(const JobRow& parent, const StartChild& child, Submit& submit);

  // In authors.cc. `row` is the key of a job or a schedule.
  Result<> record_author(const Bytes& row);
  Result<> erase_author(const Bytes& row);
  Result<bool> has_revoked_author(const Bytes& row);

  // In erasure.cc.
  Result<> continue_ids();
  Result<> erase_schedules();
  Result<> erase_jobs();

  // In workers.cc. Null if the claim is not a worker's.
  Result<WorkerRow*> find_worker(ClaimId id);
  Result<std::optional<JobRow>> find_running(Receipt receipt);
  Result<> remove_waiter(ClaimId id, bool releases);
  Result<> release_handed(const Claim& claim);
  Lane* best_lane(const WorkerRow& worker);
  Result<Outcome> deliver(const Take& take, WorkerRow& worker);
  Result<> serve_waiters();
  Result<> revoke(const JobRow& job);
  Result<> end_attempt(JobRow& job);
  Result<bool> add_step(JobRow& job, const Record& record);
  Result<> store_step(JobRow& job, const std::string& step, const Value& value);

  // In flows.cc.
  Result<FlowRow> read_flow(const JobRow& job);
  Result<> store_flow(JobRow& job, const FlowRow& flow);
  Result<> post(JobRow& job, const std::string& mailbox, Mail mail);
  Result<std::vector<kv::KeyRecord>> first_mail(const JobRow& job, const std::string& mailbox);
  Result<WallNs> deadline_of(const JobRow& job, const std::string& open_key);
  // Its outcome has the child's id as first_id.
  Result<Outcome> add_child(JobRow& job, const StartChild& child);
  // Makes `child`, an unfinished job of `board`, one that the job waits for.
  Result<> adopt_child(JobRow& job, Board& board, JobRow child);
  Result<> mark_diverged(JobRow& job, const std::string& reason);
  Result<> collect_child(JobRow& job, const std::string& child, Mail outcome);
  Result<> post_outcome(JobRow& job, const std::string& child, Mail outcome);
  Result<> on_child_ended(uint64_t id, const std::string& child_id, const JobRow& child);
  // Some of an ended job's children. Returns whether none was left.
  Result<bool> cancel_children(JobRow& job);
  // For a job that leaves its status.
  Result<FlowRow> stop_waiting(JobRow& job);
  Result<> suspend(JobRow& job, const Finish& finish, const Awaiting& awaiting);
  Result<> suspend(JobRow& job, const Finish& finish, const Diverged& diverged);
  Result<> suspend(JobRow& job, const Finish& finish, const Continued& continued);
  // These delete a part of the rows. erase_flow() returns whether there were any.
  Result<> erase_steps(JobRow& job);
  Result<> clear_old_run(JobRow& job);
  Result<bool> erase_flow(JobRow& job);

  // In runs.cc.
  bool orders_runs() const;
  // Empty unless the job is an ordered run.
  Result<std::optional<RunRow>> read_run(const JobRow& job);
  Result<> store_run(const JobRow& job, const RunRow& run);
  Result<std::optional<Terms>> terms_for(const JobRow& job, const Open& offer, bool ordered);
  Result<bool> is_child_of_run(const JobRow& job);
  // An error is a refusal.
  Result<std::optional<Error>> check_advance(const JobRow& job, const Advance& advance);
  Result<> append(JobRow& job, RunRow& run, const Advance& advance, EntriesRow& row);
  // These may write their result to the entry.
  Result<> apply(JobRow& job, const StartChild& child, Entry& entry);
  Result<> apply(JobRow& job, const SendSignal& signal, Entry& entry);
  Result<> apply(JobRow& job, const CancelChild& cancel, Entry& entry);
  Result<> apply(JobRow& job, const TakeMail& take, Entry& entry);
  Result<> apply(JobRow& job, const OpenCall& call, Entry& entry);
  Result<> apply(JobRow& job, const CloseCall& call, Entry& entry);
  Result<> apply(JobRow& job, const Publish& publish, Entry& entry);
  Result<> apply(JobRow& job, const CloseSignals& close, Entry& entry);
  Result<> apply(JobRow& job, const RejoinChild& rejoin, Entry& entry);  // in flows.cc
  Result<> apply(JobRow& job, const Answer& answer, Entry& entry);       // in answers.cc
  Result<> erase_old_answers(JobRow& job);                               // likewise
  // The attempts that a lost worker or a failing compensation has at least.
  Result<uint32_t> step_tries(const JobRow& job);
  // Returns whether the run pauses instead of compensating.
  Result<bool> pause_after_loss(JobRow& job, const std::string& error);
  Result<> suspend(JobRow& job, const Finish& finish, const Parked& parked);
  // Deletes a part of the log, and returns whether any remains.
  Result<bool> erase_log(JobRow& job);
  // A row of Table::flow, and the record of a call if it names one.
  Result<> erase_flow_row(const JobRow& job, const Bytes& row);

  // In schedules.cc.
  Result<> set_tick(ScheduleRow& schedule, WallNs time);
  Result<> fire_schedule(const std::string& name);
  Result<bool> would_overlap(const ScheduleRow& schedule);

  Object& object_;
  const std::string kind_;
  State state_;
  module::History history_;
  std::optional<module::Author> author_;
  std::map<ClaimId, WorkerRow> workers_;
  std::map<std::string, std::unique_ptr<Sibling>> siblings_;
  size_t purged_bytes_ = 0;  // which this entry copies into the history
  size_t bytes_ = 0;         // of payloads and headers that were delivered or copied from schedules
};

}  // namespace aspen::coord::board
