#include "core/modules/jobs/board/runs.h"

#include "core/base/assert.h"
#include "core/base/mutant.h"
#include "core/module/access.h"
#include "core/modules/jobs/board/board.h"

namespace aspen::coord::board {
namespace {

bool counts_as_step(const Entry& entry) {
  return entry.is_command() && entry.kind != EntryKind::deadline;
}

// What resets the count of failed attempts. A deadline does not, because it starts again after a failure.
bool is_progress(const Entry& entry) {
  return entry.kind == EntryKind::undone || entry.kind == EntryKind::started ||
         (entry.kind == EntryKind::outcome && !entry.key.ends_with(kDeadlineName));
}

Result<> check_names(const Change& change) {
  if (!change.effect) return {};
  if (const std::string* kind = kind_named(*change.effect)) return module::check_name("job kind", *kind);
  if (const auto* call = std::get_if<OpenCall>(&*change.effect))
    return module::check_name("actor name", call->actor);
  if (std::holds_alternative<Publish>(*change.effect))
    return module::check_name("value name", change.entry.key);
  return {};
}

}  // namespace

Result<std::optional<Error>> Runs::check_advance(const JobRow& job, const Advance& advance) {
  uint64_t steps = 0, bytes = 0;
  std::map<std::string, size_t> children;
  for (const Change& change : advance.changes) {
    if (const Result<> valid = check_names(change); !valid) return valid.error();
    if (counts_as_step(change.entry)) ++steps;
    if (change.effect && std::holds_alternative<TakeMail>(*change.effect)) continue;  // it has been counted
    bytes += change.entry.key.size() + change.entry.value.data.size() + change.entry.text.size();
    const auto* child = change.effect ? std::get_if<StartChild>(&*change.effect) : nullptr;
    if (child == nullptr) continue;
    ASPEN_TRY(Board * board, board_.board_of(child->kind));
    if (const Result<> space = board->submissions.check_space(child->policy, ++children[child->kind]); !space)
      return space.error();
  }
  // A run that is full can still be compensated.
  const uint64_t factor = job.compensating ? 2 : 1;
  if ((steps == 0 || job.steps + steps <= factor * kStepsMax) &&
      (bytes == 0 || job.extra_bytes + bytes <= factor * kJobBytesMax))
    return std::nullopt;
  ASPEN_TRY(const FlowRow flow, board_.flows.read_flow(job));
  Error full = too_many_steps();
  if (flow.mails > 0)
    full.message += fmt::format(", or receive its {} signals and children's results", flow.mails);
  return full;
}

Result<> Runs::append(JobRow& job, RunRow& run, const Advance& advance, EntriesRow& row) {
  for (const Change& change : advance.changes) {
    Entry& entry = row.entries.emplace_back(change.entry);
    const auto take_effect = [&](const auto& effect) {
      if constexpr (requires { board_.children.apply(job, effect, entry); }) {
        return board_.children.apply(job, effect, entry);
      } else if constexpr (requires { board_.answers.apply(job, effect, entry); }) {
        return board_.answers.apply(job, effect, entry);
      } else {
        return apply(job, effect, entry);
      }
    };
    if (change.effect) ASPEN_CHECK(std::visit(take_effect, *change.effect));
    if (counts_as_step(entry)) ++job.steps;
    if (is_progress(entry) && (entry.delay == 0 || !tables_.ends_runs())) job.failures = 0;
    if (entry.kind == EntryKind::note && entry.key == kTriesKey && tables_.ends_runs())
      ASPEN_CHECK(object_.put(tables_.key(Table::flow, tries_key(job.id)), sortable(entry.status)));
    if (entry.kind == EntryKind::note && entry.key == kPausesKey && tables_.ends_runs())
      ASPEN_CHECK(object_.put(tables_.key(Table::flow, pauses_key(job.id)), {}));
    if (entry.kind == EntryKind::note && entry.key == kBranchesKey && tables_.knows_descendants()) {
      const Bytes mark = tables_.key(Table::failed_branch, sortable(job.id));
      ASPEN_CHECK(entry.status > 0 ? object_.put(mark, {}) : object_.erase(mark));
    }
    if (entry.debt == Debt::add) ++job.uncompensated;
    if (entry.debt == Debt::remove && job.uncompensated > 0) --job.uncompensated;
    run.undone = run.undone || entry.kind == EntryKind::undone;
    run.inherited = run.inherited || entry.kind == EntryKind::inherit;
  }
  const Bytes encoded = codec::encode(row);
  job.extra_bytes += kExtraRowBytes + encoded.size();
  ASPEN_CHECK(object_.put(tables_.key(Table::flow, log_prefix(job.id) + sortable(run.writes++)), encoded));
  run.caveat = advance.caveat;
  run.waits = advance.waits;
  run.parked = {};
  ASPEN_CHECK(board_.flows.store_run(job, run));
  return tables_.store(job);
}

Result<Outcome> Runs::run(const Advance& advance) {
  ASPEN_TRY(std::optional<JobRow> job, board_.workers.find_running(advance.receipt));
  if (!job || !job->workflow)
    return Outcome{
        Error(code::FENCED, fmt::format("this attempt of job {} is over", tables_.name(advance.receipt.id)))};
  ASPEN_TRY(const std::optional<RunRow> known, board_.flows.read_run(*job));
  RunRow run = known.value_or(RunRow());
  EntriesRow row{object_.now(), job->attempt, job->started};
  if (!advance.changes.empty() && advance.number == run.writes) {
    ASPEN_TRY(std::optional<Error> refusal, check_advance(*job, advance));
    if (refusal) return Outcome{std::move(refusal)};
    if (!known) {
      ASPEN_TRY(const FlowRow flow, board_.flows.read_flow(*job));
      ASPEN_CHECK(board_.flows.store_flow(*job, flow));
    }
    ASPEN_CHECK(append(*job, run, advance, row));
  } else if (!advance.changes.empty()) {
    ASPEN_TRY(auto stored, tables_.read<EntriesRow>(
                               tables_.key(Table::flow, log_prefix(job->id) + sortable(advance.number))));
    if (!stored || stored->entries.size() != advance.changes.size())
      return Outcome{Error(Code::INVALID_ARGUMENT, "the entries do not continue the run's log")};
    row = *std::move(stored);
  }
  ASPEN_TRY(const FlowRow flow, board_.flows.read_flow(*job));
  Advanced reply{row.time, object_.now(), flow.last_mail};
  for (size_t i = 0; i < advance.changes.size(); ++i) {
    if (!advance.changes[i].has_answer()) continue;
    const Entry& entry = row.entries[i];
    reply.answers.push_back({.status = entry.status,
                             .value = {Bytes(cut_text(entry.value.data, kTextBytesMax))},
                             .text = std::string(cut_text(entry.text, kTextBytesMax))});
  }
  return Outcome{.deliveries = {Delivery{.payload = {codec::encode(reply)}}}};
}

// The receiver may be the sender.
Result<> Runs::apply(JobRow& job, const SendSignal& signal, Entry& entry) {
  if (signal.value.data.size() > kInlineResultBytesMax) {
    entry.set_error(signal_too_large(signal.value.data.size()));
    return {};
  }
  ASPEN_TRY(Board * board, board_.board_of(signal.job.kind));
  ASPEN_CHECK(tables_.store(job));
  ASPEN_TRY(const Outcome sent,
            board->workflows.run(Signal{signal.job.id, signal.name, signal.value.data, signal.value.json}));
  if (sent.refusal) entry.set_error(*sent.refusal);
  ASPEN_TRY(job, tables_.require(job.id));
  return {};
}

Result<> Runs::apply(JobRow& job, const TakeMail& take, Entry& /*entry*/) {
  if (ASPEN_MUTANT("run-keeps-signal")) return {};
  const Bytes number = sortable(take.number);
  for (const Bytes& rest :
       {queue_prefix(job.id) + number + take.mailbox, mail_prefix(job.id) + take.mailbox + '\0' + number}) {
    ASPEN_TRY(const std::optional<Bytes> mail, object_.get(tables_.key(Table::flow, rest)));
    if (!mail) continue;
    ASPEN_TRY(FlowRow flow, board_.flows.read_flow(job));
    ASPEN_TEST_ASSERT(flow.mails > 0 && job.extra_bytes >= kExtraRowBytes + mail->size());
    --flow.mails;
    job.extra_bytes -= kExtraRowBytes + mail->size();
    ASPEN_CHECK(object_.erase(tables_.key(Table::flow, rest)));
    return board_.flows.store_flow(job, flow);
  }
  return {};
}

// The record is not one of the object's own rows, because the actor's host changes its size.
Result<> Runs::apply(JobRow& job, const OpenCall& call, Entry& /*entry*/) {
  const Bytes record = module::call_record_key(call.actor, call.record);
  ASPEN_CHECK(object_.put(tables_.key(Table::flow, call_prefix(job.id) + record), {}));
  return object_.sibling({}).put(record, {});
}

Result<> Runs::apply(JobRow& job, const CloseCall& call, Entry& /*entry*/) {
  const Bytes row =
      tables_.key(Table::flow, call_prefix(job.id) + module::call_record_key(call.actor, call.record));
  ASPEN_TRY(const std::optional<Bytes> open, object_.get(row));
  return open ? board_.flows.erase_flow_row(job, row) : Result<>();
}

Result<> Runs::apply(JobRow& job, const Publish& /*publish*/, Entry& entry) {
  const Bytes row = tables_.key(Table::flow, value_prefix(job.id) + entry.key);
  ASPEN_TRY(const std::optional<Bytes> replaced, object_.get(row));
  if (replaced) job.extra_bytes -= kExtraRowBytes + replaced->size();
  const Bytes value = codec::encode(StepRow{std::exchange(entry.value, {})});
  job.extra_bytes += kExtraRowBytes + value.size();
  return object_.put(row, value);
}

Result<> Runs::apply(JobRow& job, const CloseSignals& /*close*/, Entry& /*entry*/) {
  if (ASPEN_MUTANT("run-takes-signals-when-closed")) return {};
  return object_.put(tables_.key(Table::flow, closed_key(job.id)), {});
}

Result<Outcome> Runs::run(const Accuse& accuse) {
  ASPEN_TRY(std::optional<JobRow> job, tables_.find(accuse.id));
  if (!job || job->status != Status::delayed || job->attempt != accuse.attempt) return Outcome();
  ASPEN_TRY(const std::optional<RunRow> run, board_.flows.read_run(*job));
  if (!run || run->parked_attempt != job->attempt) return Outcome();
  ASPEN_CHECK(board_.lifecycle.enqueue(*job, std::min(job->not_before, object_.now() + accuse.delay)));
  if (job->status == Status::delayed) ASPEN_CHECK(board_.flows.mark_diverged(*job, accuse.reason));
  ASPEN_CHECK(tables_.store(*job));
  return Outcome();
}

}  // namespace aspen::coord::board
