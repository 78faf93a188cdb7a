// A workflow's signals, children, pauses and new runs. None of it exists before cluster version 4.
//
// A workflow that waits or is paused is a delayed job, which is what clients of earlier releases see. A child
// has its parent as a dependent.
#include "core/base/mutant.h"
#include "core/module/access.h"
#include "core/modules/jobs/board/board.h"

namespace aspen::coord::board {
namespace {

constexpr uint32_t kFlowRowsPerScan = 500;
constexpr uint32_t kChildrenPerScan = 16;
constexpr DurationNs kUnawaitedSignalDelay = 60 * kSecond;  // signals that come early share one replay

Outcome attempt_is_over(const std::string& job) {
  return {Error(code::FENCED, fmt::format("this attempt of job {} is over", job))};
}

Outcome with_step(Value value) {
  return {.deliveries = {Delivery{.payload = std::move(value)}}};
}

Mail outcome_of(const std::string& id, const JobRow& child) {
  if (child.status == Status::succeeded) return {.value = child.result, .blob = child.blob};
  if (child.status == Status::failed) return {.error = fmt::format("job {} failed: {}", id, child.error)};
  return {.error = fmt::format("job {} was cancelled", id)};
}

}  // namespace

Result<FlowRow> Board::read_flow(const JobRow& job) {
  if (job.extra_bytes == 0 || !keeps_details()) return FlowRow();
  ASPEN_TRY(std::optional<FlowRow> flow, read<FlowRow>(key(Table::flow, sortable(job.id))));
  return std::move(flow).value_or(FlowRow());
}

Result<> Board::store_flow(JobRow& job, const FlowRow& flow) {
  const Bytes row = key(Table::flow, sortable(job.id));
  ASPEN_TRY(const std::optional<Bytes> known, object_.get(row));
  if (!known) job.extra_bytes += kExtraRowBytes;
  return object_.put(row, codec::encode(flow));
}

Result<> Board::post(JobRow& job, const std::string& mailbox, Mail mail) {
  ASPEN_TRY(FlowRow flow, read_flow(job));
  mail.time = object_.now();
  const Bytes row = codec::encode(mail);
  ++flow.mails;
  job.extra_bytes += kExtraRowBytes + row.size();
  ASPEN_TRY(const std::optional<RunRow> run, read_run(job));
  const Bytes number = sortable(++flow.last_mail);
  const Bytes rest =
      run ? queue_prefix(job.id) + number + mailbox : mail_prefix(job.id) + mailbox + '\0' + number;
  ASPEN_CHECK(object_.put(key(Table::flow, rest), row));
  ASPEN_CHECK(store_flow(job, flow));
  if (!run) return flow.awaited == mailbox ? enqueue(job, 0) : Result<>();
  if (job.status == Status::running) object_.signal(key(Table::flow, sortable(job.id)));
  if (job.status != Status::delayed || run->parked_attempt != job.attempt) return {};
  if (run->parked.awaits(mailbox)) return enqueue(job, 0);
  // Code that was deployed since the run parked may wait for this signal. Only a replay can tell.
  const bool is_signal = !mailbox.starts_with(child_mailbox(""));
  if (!is_signal || flow.diverged || !ends_runs() || ASPEN_MUTANT("run-ignores-new-signal")) return {};
  const WallNs replay_at = object_.now() + kUnawaitedSignalDelay;
  return replay_at < job.not_before ? enqueue(job, replay_at) : Result<>();
}

Result<std::vector<kv::KeyRecord>> Board::first_mail(const JobRow& job, const std::string& mailbox) {
  const Bytes prefix = key(Table::flow, mail_prefix(job.id) + mailbox + '\0');
  return object_.scan(prefix, prefix_end(prefix), 1);
}

Result<Outcome> Board::run(const Signal& signal) {
  if (const Result<> valid = module::check_name("signal name", signal.name); !valid)
    return Outcome{valid.error()};
  ASPEN_TRY(std::optional<JobRow> job, find(signal.id));
  if (!job) return Outcome{no_such_job({kind_, signal.id})};
  ASPEN_TRY(const bool closed, is_closed(*job));
  if (job->ended() || closed) {
    return Outcome{
        Error(Code::INVALID_ARGUMENT, fmt::format("job {} takes no signals, because it has {}", name(job->id),
                                                  job->ended() ? "ended" : "closed them"))};
  }
  if (job->attempt > 0 && !job->workflow) {
    return Outcome{
        Error(Code::INVALID_ARGUMENT,
              fmt::format("job {} takes no signals, because it is not a workflow", name(job->id)))};
  }
  ASPEN_TRY(const FlowRow flow, read_flow(*job));
  if (flow.mails >= kMailsMax || job->extra_bytes + signal.data.size() > kJobBytesMax) {
    return Outcome{Error(Code::LIMIT_EXCEEDED,
                         fmt::format("job {} is full, with {} signals that it has not received and {} bytes; "
                                     "send again when it has caught up",
                                     name(job->id), flow.mails, job->extra_bytes))};
  }
  ASPEN_CHECK(post(*job, signal.name, {.value = {signal.data, signal.json}}));
  ASPEN_CHECK(store(*job));
  return Outcome();
}

// 0 unless the step has begun to wait, with a timeout.
Result<WallNs> Board::deadline_of(const JobRow& job, const std::string& open_key) {
  ASPEN_TRY(const auto open, read<StepRow>(key(Table::step, sortable(job.id) + open_key)));
  if (!open || open->value.data.size() != sizeof(uint64_t)) return WallNs{0};
  return static_cast<WallNs>(std::min<uint64_t>(from_sortable(open->value.data), INT64_MAX));
}

Result<Outcome> Board::run(const Receive& receive) {
  ASPEN_TRY(std::optional<JobRow> job, find_running(receive.receipt));
  if (!job) return attempt_is_over(name(receive.receipt.id));
  ASPEN_TRY(auto known, read<StepRow>(key(Table::step, sortable(job->id) + receive.key)));
  if (known && known->value.data.size() > 2 * kInlineResultBytesMax)
    return Outcome{Error(Code::INVALID_ARGUMENT, "the step has not received a signal")};
  if (known) return with_step(std::move(known->value));
  ASPEN_TRY(const WallNs deadline, deadline_of(*job, marked(kOpenMark, receive.key)));
  ASPEN_TRY(auto first, first_mail(*job, receive.mailbox));
  if (!first.empty() && deadline != 0) {
    ASPEN_TRY(const Mail mail, codec::decode<Mail>(first[0].record.value, "mail"));
    if (mail.time > deadline) first.clear();  // it is for a later wait
  }
  if (first.empty() && receive.mailbox.starts_with(' ')) {
    const std::string child = receive.mailbox.substr(1);
    ASPEN_TRY(const auto unfinished, object_.get(key(Table::flow, child_prefix(job->id) + child)));
    if (unfinished) return Outcome();
    return Outcome{Error(Code::NOT_FOUND, fmt::format("job {} is not a child of {}, or was joined before",
                                                      child, name(job->id)))};
  }
  if (first.empty() && (deadline == 0 || deadline > object_.now())) return Outcome();
  if (job->steps >= kStepsMax) return Outcome{too_many_steps()};

  Value value{first.empty() ? codec::encode(Mail{.time = deadline, .timed_out = true})
                            : std::move(first[0].record.value)};
  if (!first.empty() && !ASPEN_MUTANT("workflow-keeps-signal")) {
    ASPEN_TRY(FlowRow flow, read_flow(*job));
    --flow.mails;
    job->extra_bytes -= kExtraRowBytes + value.data.size();
    ASPEN_CHECK(object_.erase(first[0].key));
    ASPEN_CHECK(store_flow(*job, flow));
  }
  ASPEN_CHECK(store_step(*job, receive.key, value));
  ASPEN_CHECK(store(*job));
  return with_step(std::move(value));
}

Result<Outcome> Board::run(const Spawn& spawn) {
  if (const Result<> valid = module::check_name("job kind", spawn.kind); !valid)
    return Outcome{valid.error()};
  ASPEN_TRY(std::optional<JobRow> job, find_running(spawn.receipt));
  if (!job) return attempt_is_over(name(spawn.receipt.id));
  if (!job->workflow) return Outcome{Error(Code::INVALID_ARGUMENT, "only a workflow has children")};
  ASPEN_TRY(auto known, read<StepRow>(key(Table::step, sortable(job->id) + spawn.key)));
  if (known && known->value.data.size() > kTextBytesMax)
    return Outcome{Error(Code::INVALID_ARGUMENT, "the step has not started a child")};
  if (known) return with_step(std::move(known->value));
  if (job->steps >= kStepsMax || job->extra_bytes > kJobBytesMax) return Outcome{too_many_steps()};

  ASPEN_TRY(Outcome added, add_child(*job, {spawn.kind, spawn.payload, spawn.policy}));
  if (added.refusal) return added;
  Value id{JobRef{spawn.kind, added.first_id}.to_string()};
  ASPEN_CHECK(store_step(*job, spawn.key, id));
  ASPEN_CHECK(store(*job));
  return with_step(std::move(id));
}

Result<Outcome> Board::add_child(JobRow& job, const StartChild& child) {
  ASPEN_TRY(InputRow input, read_input(job));
  Submit submit{{child.payload.data}, child.payload.json, child.policy};
  if (!input.headers.empty()) submit.headers.emplace(std::move(input.headers));
  ASPEN_TRY(std::optional<Error> refusal, pass_rights(job, child, submit));
  if (refusal) return Outcome{std::move(refusal)};
  ASPEN_TRY(Board * board, board_of(child.kind));
  ASPEN_TRY(Outcome added, board->add_jobs(submit, 0));
  if (added.refusal) return added;
  ASPEN_TRY(JobRow row, board->require(added.first_id));
  ASPEN_CHECK(adopt_child(job, *board, std::move(row)));
  return added;
}

Result<> Board::adopt_child(JobRow& job, Board& board, JobRow child) {
  const Bytes dependent = board.key(Table::dependent, sortable(child.id) + sortable(child.dependents++));
  ASPEN_CHECK(board.object_.put(dependent, codec::encode(JobRef{kind_, job.id})));
  ASPEN_CHECK(board.store(child));
  ASPEN_CHECK(hold_for_child(job, {board.kind_, child.id}));

  ASPEN_TRY(FlowRow flow, read_flow(job));
  ++flow.children;
  ASPEN_CHECK(store_flow(job, flow));
  return object_.put(key(Table::flow, child_prefix(job.id) + board.name(child.id)), {});
}

Result<> Board::apply(JobRow& job, const RejoinChild& rejoin, Entry& entry) {
  const std::string id = rejoin.child.to_string();
  entry.value = {id};
  ASPEN_TRY(const auto unfinished, object_.get(key(Table::flow, child_prefix(job.id) + id)));
  if (unfinished || id == name(job.id)) return {};
  ASPEN_TRY(Board * board, board_of(rejoin.child.kind));
  ASPEN_TRY(std::optional<JobRow> child, board->find(rejoin.child.id));
  if (child && child->ended() && child->status != Status::succeeded) {
    ASPEN_CHECK(board->run(Retry{child->id}));
    ASPEN_TRY(child, board->find(rejoin.child.id));
  }
  if (child && !child->ended()) return adopt_child(job, *board, *std::move(child));
  if (rejoin.instead && (!child || child->status != Status::succeeded)) {
    entry.value = {};
    StartChild again = *rejoin.instead;
    again.kind = rejoin.child.kind;
    return apply(job, again, entry);
  }
  if (child) return post_outcome(job, id, outcome_of(id, *child));
  entry.set_error(no_such_job(rejoin.child));
  return {};
}

Result<> Board::collect_child(JobRow& job, const std::string& child, Mail outcome) {
  ASPEN_TRY(FlowRow flow, read_flow(job));
  --flow.children;
  ASPEN_CHECK(store_flow(job, flow));
  ASPEN_CHECK(object_.erase(key(Table::flow, child_prefix(job.id) + child)));
  return post_outcome(job, child, std::move(outcome));
}

Result<> Board::post_outcome(JobRow& job, const std::string& child, Mail outcome) {
  const size_t size = outcome.value.data.size();
  if (size > kInlineResultBytesMax && job.extra_bytes + size > kJobBytesMax / 2) {
    outcome.value.data.clear();
    outcome.blob = kResultInRow;
  }
  bytes_ += size;
  return post(job, child_mailbox(child), std::move(outcome));
}

Result<> Board::on_child_ended(uint64_t id, const std::string& child_id, const JobRow& child) {
  if (!keeps_details()) return {};
  ASPEN_TRY(const auto unfinished, object_.get(key(Table::flow, child_prefix(id) + child_id)));
  if (!unfinished) return {};
  ASPEN_TRY(JobRow job, require(id));
  // An ended job's size is fixed once its timer has fired.
  if (job.ended() && job.timer == 0) return {};
  ASPEN_CHECK(collect_child(job, child_id, outcome_of(child_id, child)));
  return store(job);
}

// Only a timer calls it, because a sibling never reaches back.
Result<bool> Board::cancel_children(JobRow& job) {
  ASPEN_TRY(const FlowRow flow, read_flow(job));
  if (flow.children == 0 || ASPEN_MUTANT("workflow-leaves-children")) return true;
  const Bytes prefix = key(Table::flow, child_prefix(job.id));
  ASPEN_TRY(const auto rows, object_.scan(prefix, prefix_end(prefix), kChildrenPerScan));
  for (const kv::KeyRecord& row : rows) {
    const std::string id = row.key.substr(prefix.size());
    ASPEN_TRY(const JobRef reference, JobRef::parse(id));
    ASPEN_TRY(Board * board, board_of(reference.kind));
    ASPEN_CHECK(board->run(Cancel{reference.id}));
    ASPEN_TRY(const std::optional<JobRow> child, board->find(reference.id));
    ASPEN_CHECK(collect_child(job, id, outcome_of(id, child.value_or(JobRow()))));
  }
  return rows.empty();
}

Result<FlowRow> Board::stop_waiting(JobRow& job) {
  if (!job.workflow) return FlowRow();
  ASPEN_TRY(FlowRow flow, read_flow(job));
  if (flow.awaited.empty() && !flow.diverged) return flow;
  if (flow.diverged) ASPEN_CHECK(object_.erase(key(Table::diverged, sortable(job.id))));
  if (flow.diverged && job.error.starts_with(ends_runs() ? kPausedMark : kDivergedMark)) {
    const size_t cause = job.error.find(kCompensationCause);
    job.error.erase(0, cause == std::string::npos ? cause : cause + kCompensationCause.size());
  }
  flow.awaited.clear();
  flow.diverged = false;
  ASPEN_CHECK(store_flow(job, flow));
  return flow;
}

Result<> Board::suspend(JobRow& job, const Finish& finish, const Awaiting& awaiting) {
  const Bytes proposed =
      finish.delay > 0 ? sortable(static_cast<uint64_t>(object_.now() + finish.delay)) : "";
  ASPEN_TRY(const bool added, add_step(job, {.key = finish.text, .value = {proposed}}));
  if (!added) return fail_attempt(job, too_many_steps().message, false, false);
  ASPEN_TRY(const auto arrived, first_mail(job, awaiting.mailbox));
  if (!arrived.empty()) return enqueue(job, 0);
  ASPEN_TRY(const WallNs deadline, deadline_of(job, finish.text));
  const WallNs latest = object_.now() + kDurationMax;
  ASPEN_CHECK(enqueue(job, deadline != 0 ? std::min(deadline, latest) : latest));
  if (job.status != Status::delayed) return {};
  ASPEN_TRY(FlowRow flow, read_flow(job));
  flow.awaited = awaiting.mailbox;
  return store_flow(job, flow);
}

Result<> Board::suspend(JobRow& job, const Finish& finish, const Diverged& diverged) {
  ASPEN_CHECK(enqueue(job, object_.now() + std::max<DurationNs>(finish.delay, 1)));
  return mark_diverged(job, diverged.reason);
}

Result<> Board::mark_diverged(JobRow& job, const std::string& reason) {
  job.error = marked(ends_runs() && reason.starts_with(kRaisedMark) ? kPausedMark : kDivergedMark, reason) +
              (job.compensating ? marked(kCompensationCause, job.error) : std::string());
  ASPEN_TRY(FlowRow flow, read_flow(job));
  flow.diverged = true;
  ASPEN_CHECK(store_flow(job, flow));
  return object_.put(key(Table::diverged, sortable(job.id)), {});
}

Result<> Board::suspend(JobRow& job, const Finish& /*finish*/, const Continued& continued) {
  if (job.compensating) return fail_attempt(job, "it cannot continue while it compensates", true, true);
  const Bytes row = key(Table::payload, sortable(job.id));
  ASPEN_CHECK(continued.payload.data.empty() ? object_.erase(row) : object_.put(row, continued.payload.data));
  state_.unfinished_bytes -= std::exchange(job.payload_bytes, continued.payload.data.size());
  state_.unfinished_bytes += job.payload_bytes;
  job.json = continued.payload.json;
  job.failures = job.uncompensated = 0;
  job.error.clear();
  job.progress = {};
  if (ends_runs()) {
    ASPEN_CHECK(object_.erase(key(Table::flow, closed_key(job.id))));
    ASPEN_CHECK(object_.erase(key(Table::flow, tries_key(job.id))));
    ASPEN_CHECK(object_.erase(key(Table::flow, pauses_key(job.id))));
  }
  ASPEN_TRY(FlowRow flow, read_flow(job));
  flow.restarting = true;
  flow.first_attempt = job.attempt + 1;
  ASPEN_CHECK(store_flow(job, flow));
  return enqueue(job, 0);
}

Result<> Board::erase_steps(JobRow& job) {
  const Bytes prefix = key(Table::step, sortable(job.id));
  ASPEN_TRY(const auto steps, object_.scan(prefix, prefix_end(prefix), kFlowRowsPerScan));
  for (const kv::KeyRecord& row : steps) {
    const Bytes step_key = row.key.substr(prefix.size());
    ASPEN_TRY(const StepRow step, codec::decode<StepRow>(row.record.value, "step"));
    // The size of an ended job stays, because State::kept_bytes has it.
    if (!job.ended()) job.extra_bytes -= kExtraRowBytes + step_key.size() + step.value.data.size();
    bytes_ += step.value.data.size();
    ASPEN_CHECK(object_.erase(row.key));
    ASPEN_CHECK(object_.erase(key(Table::history, sortable(job.id) + step_key)));
  }
  job.steps = steps.empty() ? 0 : job.steps - static_cast<uint32_t>(steps.size());
  return {};
}

Result<> Board::clear_old_run(JobRow& job) {
  if (!job.workflow) return {};
  ASPEN_TRY(FlowRow flow, read_flow(job));
  if (!flow.restarting) return {};
  if (job.steps > 0) ASPEN_CHECK(erase_steps(job));
  ASPEN_TRY(const bool has_log, erase_log(job));
  flow.restarting = job.steps > 0 || has_log;
  return store_flow(job, flow);
}

// In reverse, so that the FlowRow goes last.
Result<bool> Board::erase_flow(JobRow& job) {
  if (job.extra_bytes == 0 || !keeps_details()) return false;
  if (job.steps > 0) {
    ASPEN_CHECK(erase_steps(job));
    return true;
  }
  const Bytes prefix = key(Table::flow, sortable(job.id));
  ASPEN_TRY(const std::optional<Bytes> flow, object_.get(prefix));
  if (!flow) return false;
  ASPEN_TRY(const auto rows, object_.scan(prefix, prefix_end(prefix), kFlowRowsPerScan, true));
  for (const kv::KeyRecord& row : rows) {
    if (orders_runs()) bytes_ += row.record.value.size();
    ASPEN_CHECK(erase_flow_row(job, row.key));
  }
  return true;
}

}  // namespace aspen::coord::board
