#include "core/modules/jobs/board/workflows.h"

#include "core/base/mutant.h"
#include "core/module/access.h"
#include "core/modules/jobs/board/board.h"

namespace aspen::coord::board {
namespace {

constexpr DurationNs kUnawaitedSignalDelay = 60 * kSecond;  // signals that come early share one replay

}  // namespace

Result<> Workflows::post(JobRow& job, const std::string& mailbox, Mail mail) {
  ASPEN_TRY(FlowRow flow, board_.flows.read_flow(job));
  mail.time = object_.now();
  const Bytes row = codec::encode(mail);
  ++flow.mails;
  job.extra_bytes += kExtraRowBytes + row.size();
  ASPEN_TRY(const std::optional<RunRow> run, board_.flows.read_run(job));
  const Bytes number = sortable(++flow.last_mail);
  const Bytes rest =
      run ? queue_prefix(job.id) + number + mailbox : mail_prefix(job.id) + mailbox + '\0' + number;
  ASPEN_CHECK(object_.put(tables_.key(Table::flow, rest), row));
  ASPEN_CHECK(board_.flows.store_flow(job, flow));
  if (!run) return flow.awaited == mailbox ? board_.lifecycle.enqueue(job, 0) : Result<>();
  if (job.status == Status::running) object_.signal(tables_.key(Table::flow, sortable(job.id)));
  if (job.status != Status::delayed || run->parked_attempt != job.attempt) return {};
  if (run->parked.awaits(mailbox)) return board_.lifecycle.enqueue(job, 0);
  // Code that was deployed since the run parked may wait for this signal. Only a replay can tell.
  const bool is_signal = !mailbox.starts_with(child_mailbox(""));
  if (!is_signal || flow.diverged || !tables_.ends_runs() || ASPEN_MUTANT("run-ignores-new-signal"))
    return {};
  const WallNs replay_at = object_.now() + kUnawaitedSignalDelay;
  return replay_at < job.not_before ? board_.lifecycle.enqueue(job, replay_at) : Result<>();
}

Result<Outcome> Workflows::run(const Signal& signal) {
  if (const Result<> valid = module::check_name("signal name", signal.name); !valid)
    return Outcome{valid.error()};
  ASPEN_TRY(std::optional<JobRow> job, tables_.find(signal.id));
  if (!job) return Outcome{no_such_job({tables_.kind, signal.id})};
  ASPEN_TRY(const bool closed, board_.flows.is_closed(*job));
  if (job->ended() || closed) {
    return Outcome{Error(Code::INVALID_ARGUMENT,
                         fmt::format("job {} takes no signals, because it has {}", tables_.name(job->id),
                                     job->ended() ? "ended" : "closed them"))};
  }
  if (job->attempt > 0 && !job->workflow) {
    return Outcome{
        Error(Code::INVALID_ARGUMENT,
              fmt::format("job {} takes no signals, because it is not a workflow", tables_.name(job->id)))};
  }
  ASPEN_TRY(const FlowRow flow, board_.flows.read_flow(*job));
  if (flow.mails >= kMailsMax || job->extra_bytes + signal.data.size() > kJobBytesMax) {
    return Outcome{Error(Code::LIMIT_EXCEEDED,
                         fmt::format("job {} is full, with {} signals that it has not received and {} bytes; "
                                     "send again when it has caught up",
                                     tables_.name(job->id), flow.mails, job->extra_bytes))};
  }
  ASPEN_CHECK(post(*job, signal.name, {.value = {signal.data, signal.json}}));
  ASPEN_CHECK(tables_.store(*job));
  return Outcome();
}

Result<Outcome> Workflows::run(const Receive& receive) {
  ASPEN_TRY(std::optional<JobRow> job, board_.workers.find_running(receive.receipt));
  if (!job) return attempt_is_over(tables_.name(receive.receipt.id));
  ASPEN_TRY(auto known, tables_.read<StepRow>(tables_.key(Table::step, sortable(job->id) + receive.key)));
  if (known && known->value.data.size() > 2 * kInlineResultBytesMax)
    return Outcome{Error(Code::INVALID_ARGUMENT, "the step has not received a signal")};
  if (known) return with_step(std::move(known->value));
  ASPEN_TRY(const WallNs deadline, board_.flows.deadline_of(*job, marked(kOpenMark, receive.key)));
  ASPEN_TRY(auto first, board_.flows.first_mail(*job, receive.mailbox));
  if (!first.empty() && deadline != 0) {
    ASPEN_TRY(const Mail mail, codec::decode<Mail>(first[0].record.value, "mail"));
    if (mail.time > deadline) first.clear();  // it is for a later wait
  }
  if (first.empty() && receive.mailbox.starts_with(' ')) {
    const std::string child = receive.mailbox.substr(1);
    ASPEN_TRY(const auto unfinished, object_.get(tables_.key(Table::flow, child_prefix(job->id) + child)));
    if (unfinished) return Outcome();
    return Outcome{Error(Code::NOT_FOUND, fmt::format("job {} is not a child of {}, or was joined before",
                                                      child, tables_.name(job->id)))};
  }
  if (first.empty() && (deadline == 0 || deadline > object_.now())) return Outcome();
  if (job->steps >= kStepsMax) return Outcome{too_many_steps()};

  Value value{first.empty() ? codec::encode(Mail{.time = deadline, .timed_out = true})
                            : std::move(first[0].record.value)};
  if (!first.empty() && !ASPEN_MUTANT("workflow-keeps-signal")) {
    ASPEN_TRY(FlowRow flow, board_.flows.read_flow(*job));
    --flow.mails;
    job->extra_bytes -= kExtraRowBytes + value.data.size();
    ASPEN_CHECK(object_.erase(first[0].key));
    ASPEN_CHECK(board_.flows.store_flow(*job, flow));
  }
  ASPEN_CHECK(board_.flows.store_step(*job, receive.key, value));
  ASPEN_CHECK(tables_.store(*job));
  return with_step(std::move(value));
}

Result<> Workflows::suspend(JobRow& job, const Finish& finish, const Awaiting& awaiting) {
  const Bytes proposed =
      finish.delay > 0 ? sortable(static_cast<uint64_t>(object_.now() + finish.delay)) : "";
  ASPEN_TRY(const bool added, board_.flows.add_step(job, {.key = finish.text, .value = {proposed}}));
  if (!added) return board_.lifecycle.fail_attempt(job, too_many_steps().message, false, false);
  ASPEN_TRY(const auto arrived, board_.flows.first_mail(job, awaiting.mailbox));
  if (!arrived.empty()) return board_.lifecycle.enqueue(job, 0);
  ASPEN_TRY(const WallNs deadline, board_.flows.deadline_of(job, finish.text));
  const WallNs latest = object_.now() + kDurationMax;
  ASPEN_CHECK(board_.lifecycle.enqueue(job, deadline != 0 ? std::min(deadline, latest) : latest));
  if (job.status != Status::delayed) return {};
  ASPEN_TRY(FlowRow flow, board_.flows.read_flow(job));
  flow.awaited = awaiting.mailbox;
  return board_.flows.store_flow(job, flow);
}

Result<> Workflows::suspend(JobRow& job, const Finish& finish, const Diverged& diverged) {
  ASPEN_CHECK(board_.lifecycle.enqueue(job, object_.now() + std::max<DurationNs>(finish.delay, 1)));
  return board_.flows.mark_diverged(job, diverged.reason);
}

Result<> Workflows::suspend(JobRow& job, const Finish& /*finish*/, const Continued& continued) {
  if (job.compensating)
    return board_.lifecycle.fail_attempt(job, "it cannot continue while it compensates", true, true);
  const Bytes row = tables_.key(Table::payload, sortable(job.id));
  ASPEN_CHECK(continued.payload.data.empty() ? object_.erase(row) : object_.put(row, continued.payload.data));
  state_.unfinished_bytes -= std::exchange(job.payload_bytes, continued.payload.data.size());
  state_.unfinished_bytes += job.payload_bytes;
  job.json = continued.payload.json;
  job.failures = job.uncompensated = 0;
  job.error.clear();
  job.progress = {};
  if (tables_.ends_runs()) {
    ASPEN_CHECK(object_.erase(tables_.key(Table::flow, closed_key(job.id))));
    ASPEN_CHECK(object_.erase(tables_.key(Table::flow, tries_key(job.id))));
    ASPEN_CHECK(object_.erase(tables_.key(Table::flow, pauses_key(job.id))));
  }
  ASPEN_TRY(FlowRow flow, board_.flows.read_flow(job));
  flow.restarting = true;
  flow.first_attempt = job.attempt + 1;
  ASPEN_CHECK(board_.flows.store_flow(job, flow));
  return board_.lifecycle.enqueue(job, 0);
}

Result<> Workflows::suspend(JobRow& job, const Finish& /*finish*/, const Parked& parked) {
  ASPEN_TRY(std::optional<RunRow> run, board_.flows.read_run(job));
  ASPEN_TRY(const FlowRow flow, board_.flows.read_flow(job));
  if (!run || (flow.last_mail > parked.seen_mail && !ASPEN_MUTANT("run-parks-past-mail")))
    return board_.lifecycle.enqueue(job, 0);
  run->parked_attempt = job.attempt;
  run->parked = parked;
  run->waits = std::exchange(run->parked.waits, {});
  ASPEN_CHECK(board_.flows.store_run(job, *run));
  const WallNs latest = object_.now() + kDurationMax;
  return board_.lifecycle.enqueue(job, parked.until != 0 ? std::min(parked.until, latest) : latest);
}

}  // namespace aspen::coord::board
