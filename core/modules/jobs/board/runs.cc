// The logs of ordered runs, and the effects of their entries. None of it exists before cluster version 5.
#include "core/base/assert.h"
#include "core/base/mutant.h"
#include "core/module/access.h"
#include "core/modules/jobs/board/board.h"

namespace aspen::coord::board {
namespace {

constexpr uint32_t kLogRowsPerScan = 500;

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

bool Board::orders_runs() const {
  return object_.cluster_version() >= kv::kClusterVersionOrderedRuns;
}

Result<std::optional<RunRow>> Board::read_run(const JobRow& job) {
  if (!job.workflow || job.extra_bytes == 0 || !orders_runs()) return std::optional<RunRow>();
  return read<RunRow>(key(Table::flow, run_key(job.id)));
}

Result<> Board::store_run(const JobRow& job, const RunRow& run) {
  return object_.put(key(Table::flow, run_key(job.id)), codec::encode(run));
}

// A child's first dependent is its parent.
Result<bool> Board::is_child_of_run(const JobRow& job) {
  if (job.dependents == 0) return false;
  ASPEN_TRY(const auto parent, read<JobRef>(key(Table::dependent, sortable(job.id) + sortable(0))));
  if (!parent) return false;
  ASPEN_TRY(const auto child,
            object_.get(row_key(parent->kind, Table::flow, child_prefix(parent->id) + name(job.id))));
  ASPEN_TRY(const auto run, object_.get(row_key(parent->kind, Table::flow, run_key(parent->id))));
  return child && run;
}

Result<std::optional<Terms>> Board::terms_for(const JobRow& job, const Open& offer, bool ordered) {
  if (!orders_runs() || !offer.has(kTermsTag)) return std::optional<Terms>();
  Terms terms{.token = job.token,
              .ordered = offer.has(kTurnsTag) && (ordered || job.steps == 0),
              .has_rows = ordered,
              .timed = job.policy.timeout != 0,
              .submitted = job.submitted,
              .started = job.started};
  ASPEN_TRY(terms.inline_result, is_child_of_run(job));
  if (terms.ordered && !ordered && job.extra_bytes > 0) {
    ASPEN_TRY(const auto flow, object_.get(key(Table::flow, sortable(job.id))));
    terms.has_rows = flow.has_value();
  }
  return terms.ordered || terms.inline_result ? std::optional(terms) : std::nullopt;
}

Result<std::optional<Error>> Board::check_advance(const JobRow& job, const Advance& advance) {
  uint64_t steps = 0, bytes = 0;
  std::map<std::string, size_t> children;
  for (const Change& change : advance.changes) {
    if (const Result<> valid = check_names(change); !valid) return valid.error();
    if (counts_as_step(change.entry)) ++steps;
    if (change.effect && std::holds_alternative<TakeMail>(*change.effect)) continue;  // it has been counted
    bytes += change.entry.key.size() + change.entry.value.data.size() + change.entry.text.size();
    const auto* child = change.effect ? std::get_if<StartChild>(&*change.effect) : nullptr;
    if (child == nullptr) continue;
    ASPEN_TRY(Board * board, board_of(child->kind));
    if (const Result<> space = board->check_space(child->policy, ++children[child->kind]); !space)
      return space.error();
  }
  // A run that is full can still be compensated.
  const uint64_t factor = job.compensating ? 2 : 1;
  if ((steps == 0 || job.steps + steps <= factor * kStepsMax) &&
      (bytes == 0 || job.extra_bytes + bytes <= factor * kJobBytesMax))
    return std::nullopt;
  ASPEN_TRY(const FlowRow flow, read_flow(job));
  Error full = too_many_steps();
  if (flow.mails > 0)
    full.message += fmt::format(", or receive its {} signals and children's results", flow.mails);
  return full;
}

Result<> Board::append(JobRow& job, RunRow& run, const Advance& advance, EntriesRow& row) {
  for (const Change& change : advance.changes) {
    Entry& entry = row.entries.emplace_back(change.entry);
    if (change.effect)
      ASPEN_CHECK(std::visit([&](const auto& effect) { return apply(job, effect, entry); }, *change.effect));
    if (counts_as_step(entry)) ++job.steps;
    if (is_progress(entry) && (entry.delay == 0 || !ends_runs())) job.failures = 0;
    if (entry.kind == EntryKind::note && entry.key == kTriesKey && ends_runs())
      ASPEN_CHECK(object_.put(key(Table::flow, tries_key(job.id)), sortable(entry.status)));
    if (entry.kind == EntryKind::note && entry.key == kPausesKey && ends_runs())
      ASPEN_CHECK(object_.put(key(Table::flow, pauses_key(job.id)), {}));
    if (entry.kind == EntryKind::note && entry.key == kBranchesKey && knows_descendants()) {
      const Bytes mark = key(Table::failed_branch, sortable(job.id));
      ASPEN_CHECK(entry.status > 0 ? object_.put(mark, {}) : object_.erase(mark));
    }
    if (entry.debt == Debt::add) ++job.uncompensated;
    if (entry.debt == Debt::remove && job.uncompensated > 0) --job.uncompensated;
    run.undone = run.undone || entry.kind == EntryKind::undone;
    run.inherited = run.inherited || entry.kind == EntryKind::inherit;
  }
  const Bytes encoded = codec::encode(row);
  job.extra_bytes += kExtraRowBytes + encoded.size();
  ASPEN_CHECK(object_.put(key(Table::flow, log_prefix(job.id) + sortable(run.writes++)), encoded));
  run.caveat = advance.caveat;
  run.waits = advance.waits;
  run.parked = {};
  ASPEN_CHECK(store_run(job, run));
  return store(job);
}

Result<Outcome> Board::run(const Advance& advance) {
  ASPEN_TRY(std::optional<JobRow> job, find_running(advance.receipt));
  if (!job || !job->workflow)
    return Outcome{
        Error(code::FENCED, fmt::format("this attempt of job {} is over", name(advance.receipt.id)))};
  ASPEN_TRY(const std::optional<RunRow> known, read_run(*job));
  RunRow run = known.value_or(RunRow());
  EntriesRow row{object_.now(), job->attempt, job->started};
  if (!advance.changes.empty() && advance.number == run.writes) {
    ASPEN_TRY(std::optional<Error> refusal, check_advance(*job, advance));
    if (refusal) return Outcome{std::move(refusal)};
    if (!known) {
      ASPEN_TRY(const FlowRow flow, read_flow(*job));
      ASPEN_CHECK(store_flow(*job, flow));
    }
    ASPEN_CHECK(append(*job, run, advance, row));
  } else if (!advance.changes.empty()) {
    ASPEN_TRY(auto stored,
              read<EntriesRow>(key(Table::flow, log_prefix(job->id) + sortable(advance.number))));
    if (!stored || stored->entries.size() != advance.changes.size())
      return Outcome{Error(Code::INVALID_ARGUMENT, "the entries do not continue the run's log")};
    row = *std::move(stored);
  }
  ASPEN_TRY(const FlowRow flow, read_flow(*job));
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

Result<> Board::apply(JobRow& job, const StartChild& child, Entry& entry) {
  ASPEN_TRY(const Outcome added, add_child(job, child));
  if (added.refusal) {
    entry.set_error(*added.refusal);
  } else {
    entry.value = {JobRef{child.kind, added.first_id}.to_string()};
  }
  return {};
}

// The receiver may be the sender.
Result<> Board::apply(JobRow& job, const SendSignal& signal, Entry& entry) {
  if (signal.value.data.size() > kInlineResultBytesMax) {
    entry.set_error(signal_too_large(signal.value.data.size()));
    return {};
  }
  ASPEN_TRY(Board * board, board_of(signal.job.kind));
  ASPEN_CHECK(store(job));
  ASPEN_TRY(const Outcome sent,
            board->run(Signal{signal.job.id, signal.name, signal.value.data, signal.value.json}));
  if (sent.refusal) entry.set_error(*sent.refusal);
  ASPEN_TRY(job, require(job.id));
  return {};
}

Result<> Board::apply(JobRow& job, const CancelChild& cancel, Entry& /*entry*/) {
  ASPEN_TRY(const auto unfinished,
            object_.get(key(Table::flow, child_prefix(job.id) + cancel.child.to_string())));
  if (!unfinished) return {};
  ASPEN_TRY(Board * board, board_of(cancel.child.kind));
  ASPEN_CHECK(board->run(Cancel{cancel.child.id}));
  return {};
}

Result<> Board::apply(JobRow& job, const TakeMail& take, Entry& /*entry*/) {
  if (ASPEN_MUTANT("run-keeps-signal")) return {};
  const Bytes number = sortable(take.number);
  for (const Bytes& rest :
       {queue_prefix(job.id) + number + take.mailbox, mail_prefix(job.id) + take.mailbox + '\0' + number}) {
    ASPEN_TRY(const std::optional<Bytes> mail, object_.get(key(Table::flow, rest)));
    if (!mail) continue;
    ASPEN_TRY(FlowRow flow, read_flow(job));
    ASPEN_TEST_ASSERT(flow.mails > 0 && job.extra_bytes >= kExtraRowBytes + mail->size());
    --flow.mails;
    job.extra_bytes -= kExtraRowBytes + mail->size();
    ASPEN_CHECK(object_.erase(key(Table::flow, rest)));
    return store_flow(job, flow);
  }
  return {};
}

// The record is not one of the object's own rows, because the actor's host changes its size.
Result<> Board::apply(JobRow& job, const OpenCall& call, Entry& /*entry*/) {
  const Bytes record = module::call_record_key(call.actor, call.record);
  ASPEN_CHECK(object_.put(key(Table::flow, call_prefix(job.id) + record), {}));
  return object_.sibling({}).put(record, {});
}

Result<> Board::apply(JobRow& job, const CloseCall& call, Entry& /*entry*/) {
  const Bytes row = key(Table::flow, call_prefix(job.id) + module::call_record_key(call.actor, call.record));
  ASPEN_TRY(const std::optional<Bytes> open, object_.get(row));
  return open ? erase_flow_row(job, row) : Result<>();
}

Result<> Board::apply(JobRow& job, const Publish& /*publish*/, Entry& entry) {
  const Bytes row = key(Table::flow, value_prefix(job.id) + entry.key);
  ASPEN_TRY(const std::optional<Bytes> replaced, object_.get(row));
  if (replaced) job.extra_bytes -= kExtraRowBytes + replaced->size();
  const Bytes value = codec::encode(StepRow{std::exchange(entry.value, {})});
  job.extra_bytes += kExtraRowBytes + value.size();
  return object_.put(row, value);
}

Result<> Board::apply(JobRow& job, const CloseSignals& /*close*/, Entry& /*entry*/) {
  if (ASPEN_MUTANT("run-takes-signals-when-closed")) return {};
  return object_.put(key(Table::flow, closed_key(job.id)), {});
}

Result<uint32_t> Board::step_tries(const JobRow& job) {
  if (!job.workflow || job.extra_bytes == 0 || !ends_runs()) return 0;
  ASPEN_TRY(const std::optional<Bytes> tries, object_.get(key(Table::flow, tries_key(job.id))));
  return tries ? static_cast<uint32_t>(from_sortable(*tries)) : 0;
}

// A release may crash its process, and its rollback must find the run as it was.
Result<bool> Board::pause_after_loss(JobRow& job, const std::string& error) {
  if (job.uncompensated == 0 || !ends_runs() || ASPEN_MUTANT("run-crash-compensates")) return false;
  ASPEN_TRY(const std::optional<Bytes> pauses, object_.get(key(Table::flow, pauses_key(job.id))));
  if (!pauses) return false;
  ASPEN_CHECK(enqueue(job, object_.now() + kPauseAfterLoss));
  ASPEN_CHECK(
      mark_diverged(job, fmt::format("{}{} attempts in a row were lost ({}); it may crash its process",
                                     kRaisedMark, job.failures, error)));
  return true;
}

Result<> Board::suspend(JobRow& job, const Finish& /*finish*/, const Parked& parked) {
  ASPEN_TRY(std::optional<RunRow> run, read_run(job));
  ASPEN_TRY(const FlowRow flow, read_flow(job));
  if (!run || (flow.last_mail > parked.seen_mail && !ASPEN_MUTANT("run-parks-past-mail")))
    return enqueue(job, 0);
  run->parked_attempt = job.attempt;
  run->parked = parked;
  run->waits = std::exchange(run->parked.waits, {});
  ASPEN_CHECK(store_run(job, *run));
  const WallNs latest = object_.now() + kDurationMax;
  return enqueue(job, parked.until != 0 ? std::min(parked.until, latest) : latest);
}

Result<Outcome> Board::run(const Accuse& accuse) {
  ASPEN_TRY(std::optional<JobRow> job, find(accuse.id));
  if (!job || job->status != Status::delayed || job->attempt != accuse.attempt) return Outcome();
  ASPEN_TRY(const std::optional<RunRow> run, read_run(*job));
  if (!run || run->parked_attempt != job->attempt) return Outcome();
  ASPEN_CHECK(enqueue(*job, std::min(job->not_before, object_.now() + accuse.delay)));
  if (job->status == Status::delayed) ASPEN_CHECK(mark_diverged(*job, accuse.reason));
  ASPEN_CHECK(store(*job));
  return Outcome();
}

Result<bool> Board::erase_log(JobRow& job) {
  ASPEN_TRY(const std::optional<RunRow> run, read_run(job));
  if (!run) return false;
  const Bytes prefix = key(Table::flow, log_prefix(job.id));
  const auto count = static_cast<uint32_t>(std::min<uint64_t>(run->writes, kLogRowsPerScan));
  ASPEN_TRY(const auto rows, object_.scan(prefix, prefix + sortable(run->writes), count, true));
  for (const kv::KeyRecord& row : rows) {
    job.extra_bytes -= kExtraRowBytes + row.record.value.size();
    bytes_ += row.record.value.size();
    ASPEN_CHECK(object_.erase(row.key));
  }
  const uint64_t left = rows.empty() ? 0 : run->writes - rows.size();
  ASPEN_CHECK(store_run(job, {.writes = left}));
  return left > 0;
}

Result<> Board::erase_flow_row(const JobRow& job, const Bytes& row) {
  const Bytes calls = key(Table::flow, call_prefix(job.id));
  if (row.starts_with(calls)) ASPEN_CHECK(object_.sibling({}).erase(row.substr(calls.size())));
  return object_.erase(row);
}

}  // namespace aspen::coord::board
