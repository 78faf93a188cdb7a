#include "core/modules/jobs/runs/ordered_run.h"

#include <ranges>

#include "core/base/buggify.h"
#include "core/base/conflict.h"
#include "core/base/defaults_gen.h"
#include "core/base/log.h"
#include "core/base/printable.h"
#include "core/modules/jobs/job_scan.h"
#include "core/modules/jobs/limits.h"
#include "core/modules/jobs/policy.h"
#include "core/modules/jobs/runs/run_rows.h"
#include "core/modules/jobs/runs/turns.h"
#include "core/modules/jobs/worker.h"
#include "core/rt/backoff.h"

namespace aspen::jobs {
namespace {

constexpr int kLingerRounds = 4;  // after so many times that long, a run gives its slot to others

class OrderedRun final : public Run {
 public:
  OrderedRun(Worker& worker, const board::Delivery& delivery)
      : Run(worker, delivery),
        terms_(*delivery.terms),
        job_{worker.kind(), delivery.receipt.id},
        identity_{job_.to_string(), terms_.submitted},
        log_(terms_.started),
        horizon_(terms_.started),
        board_time_(terms_.started),
        board_time_at_(began_) {}

  void open() {
    if (terms_.has_rows) return spawn("workflow load", [this](rt::Cx& cx) { return load(cx); });
    begin();
  }

  void rename(std::string former, std::string name) override {
    turns_->rename(std::move(former), std::move(name));
  }

  void change(uint64_t command, Change change, std::string reason) override {
    turns_->change(command, change, reason, now());
    changed_.notify_all();
  }

  void complete(Completion completion) override {
    turns_->open_commands().complete(std::move(completion));
    turns_->release_outcomes(horizon_);
    write();
    changed_.notify_all();
  }

  void reply(Completion completion, uint64_t cause) override {
    const Result<> readable = check_readable("the result", completion.value.data, completion.value.json);
    if (!readable) completion = {completion.command, 0, TryEnd::failed, {}, readable.error().message};
    turns_->reply(std::move(completion), cause);
    changed_.notify_all();
  }

  FailureAction failure_action(bool permanent) const override {
    return turns_ && has_left_ ? turns_->failure_action(permanent) : Run::failure_action(permanent);
  }

  uint64_t first_unseen_mail() const override { return has_polled_ ? seen_mail_ + 1 : 0; }

  void list_activities(module::Activities& into) const override {
    if (!turns_) return;
    for (const auto& [number, call] : calls_) into.push_back(call);
    constexpr auto kOperation = module::Activity::Kind::operation;
    if (compensating_ && !is_review() && !turns_->open_commands().awaits_time_or_signal())
      into.push_back({.kind = kOperation,
                      .name = kStepActivity,
                      .object = "the compensation of " + Replay::describe(turns_->scope()),
                      .since = scope_began_,
                      .awaits = "the program's own code"});
    for (const auto& [number, one] : turns_->open_commands().all()) {
      if (one.command.kind != CommandKind::step || one.state != Issued::Try::running) continue;
      const DurationNs timeout = one.command.timeout();
      into.push_back(
          {.kind = kOperation,
           .name = kStepActivity,
           .object = one.command.name,
           .since = one.began,
           .deadline = timeout != 0 ? one.began + timeout : kNever,
           .awaits = fmt::format("the program's own code at {}", board::cut_text(one.command.place, 200))});
    }
    if (turns_->open_commands().awaits_time_or_signal())
      into.push_back(
          {.kind = kOperation, .name = kWaitActivity, .since = began_, .awaits = "a timer or a signal"});
  }

 private:
  void on_ended(bool failed, uint64_t cause) override { turns_->end(failed, cause); }

  void on_revoked() override {
    if (turns_) turns_->open_commands().interrupt(now());
  }

  void on_unattended() override {
    has_overrun_ = has_overrun_ || (turns_ && turns_->open_commands().next_stop() <= now());
    TimeNs wake_at = kNever;
    if (has_overrun_) std::ranges::move(advance(wake_at), std::back_inserter(undelivered_));
  }

  bool is_review() const { return compensating_ && turns_->scope().empty(); }
  module::SystemStore& store() const { return *worker_.services().context.store; }

  // Requires: the log is loaded.
  void begin() {
    Defaults release = worker_.defaults();
    if (!log_.release().empty()) {
      release = Defaults::of(log_.release()).value_or(release);
    } else if (log_.end() > 0) {
      release = release.for_unmarked_work();
    } else if (release != Defaults()) {
      log_.note_release(release.release());
    }
    rules_ = worker_.announce(receipt_.token, release);
    if (rules_.pauses_on_error) log_.pause_after_losses();
    begin_scope("");
  }

  void begin_scope(const std::string& scope) {
    scope_began_ = now();
    turns_.emplace(RunParts{log_, waits_, identity_}, scope,
                   Turns::Options{rules_, compensating_ && scope.empty(), worker_.options().replay_always});
  }

  void on_issued(Command command) override {
    const module::Context& context = worker_.services().context;
    Result<> valid = command.check(context.identity.membership);
    if (valid) valid = command.settle_rights(context.identity.membership, store_name(context));
    if (valid && command.kind == CommandKind::call)
      valid = worker_.services().actors()->check(
          {command.target, command.id, command.name, command.value.data, {}});
    if (valid && !command.has_outcome() && command.kind != CommandKind::set && !turns_->scope().empty())
      valid = fail(Code::INVALID_ARGUMENT, "a compensation cannot use defer or continue_as_new");
    if (valid && command.kind == CommandKind::set && !values_.contains(command.name) &&
        values_.size() + unpublished_.size() >= board::kRunValuesMax && !unpublished_.contains(command.name))
      valid = fail(Code::LIMIT_EXCEEDED, "a workflow publishes at most {} names", board::kRunValuesMax);
    if (!valid && !command.has_outcome()) {
      if (is_review() || failure_) return;
      failure_ = fmt::format("{} ({})", valid.error().message, command.place);
      return turns_->halt();
    }
    if (command.kind != CommandKind::set) return turns_->issue(std::move(command), valid);
    if (!is_review()) unpublished_[command.name] = std::move(command.value);
  }

  std::vector<Action> next(TimeNs& wake_at) override {
    if (!undelivered_.empty()) return std::exchange(undelivered_, {});
    return advance(wake_at);
  }

  std::vector<Action> advance(TimeNs& wake_at) {
    if (revoked_) turns_->halt();
    std::vector<Action> actions = turns_->next(now(), horizon_);
    OpenCommands& open_commands = turns_->open_commands();
    for (const std::string& warning : turns_->take_warnings()) worker_.warn(receipt_.token, warning);
    if (open_commands.has_rerun()) {
      warn_of_conflict(worker_.defaults(), defaults::kRetriedChildren,
                       "the retry of a workflow runs a failed child or actor call again");
    }
    if (turns_->is_live()) publish();
    for (auto& [number, call] : open_commands.take_calls())
      spawn("workflow call",
            [this, number, call = std::move(call)](rt::Cx& cx) { return make_call(cx, number, call); });
    if (!open_commands.missing_result().empty() && !std::exchange(fetching_, true))
      spawn("child result",
            [this, child = open_commands.missing_result()](rt::Cx& cx) { return fetch_result(cx, child); });

    wake_at = turns_->wake_at();
    if (actions.empty() && !open_commands.is_busy() && !fetching_) actions = come_to_rest(wake_at);
    if (fenced_) return {};
    if (actions.empty()) follow_waits(wake_at);
    write();
    return actions;
  }

  void publish() {
    for (auto& [name, value] : std::exchange(unpublished_, {})) {
      const auto [stored, is_new] = values_.try_emplace(name);
      if (!is_new && stored->second.data == value.data && stored->second.json == value.json) continue;
      stored->second = value;
      log_.require(
          log_.append({{.kind = EntryKind::note, .key = name, .value = std::move(value)}, board::Publish()}));
    }
  }

  bool is_written(bool all) {
    return (all ? log_.require(log_.end()) : log_.require_results()) && !writing_ && !log_.wants_write();
  }

  // False while it lets a sole member raise the cluster version, which the mark for `aspen doctor` needs.
  bool notes_failed_branches() {
    const std::map<uint64_t, std::string>& failed = turns_->failed_branches();
    if (compensating_ || !turns_->has_replayed() || failed.size() == log_.failed_branches()) return true;
    if (!std::exchange(asks_version_, true)) {
      spawn("workflow version", [this](rt::Cx& cx) -> rt::Task<Result<>> {
        std::ignore = co_await store().has_version(cx, kv::kClusterVersionDescendants);
        knows_version_ = true;
        co_return Result<>();
      });
    }
    if (!knows_version_) return false;
    for (const auto& [branch, error] : failed | std::views::take(kRunWarningsMax))
      worker_.warn(receipt_.token, error);
    log_.require(log_.append({{.kind = EntryKind::note,
                               .key = std::string(board::kBranchesKey),
                               .status = static_cast<uint32_t>(failed.size())}}));
    return true;
  }

  // Nothing is in progress, so the attempt may end.
  std::vector<Action> come_to_rest(TimeNs& wake_at) {
    const uint64_t token = receipt_.token;
    if (!notes_failed_branches()) return {};
    if (turns_->is_halted()) {
      const bool starts_again = turns_->problem().empty() && !turns_->has_failed() && !revoked_ && !failure_;
      if (!is_written(starts_again)) return {};
      has_left_ = true;
      if (revoked_ || failure_) {
        worker_.fail(token, failure_.value_or(""), false);
      } else if (!turns_->problem().empty()) {
        worker_.pause_run(token, turns_->problem());
      } else if (starts_again) {
        worker_.finish(token, {.ending = board::Ending::release});
      }
      return {Action()};
    }
    if (turns_->is_finished()) return is_written(false) ? conclude() : std::vector<Action>();
    if (!turns_->is_waiting() || !is_written(true) || !knows_mail()) return {};
    if (const TimeNs until = linger_until(); now() < until) {
      wake_at = std::min(wake_at, until);
      return {};
    }
    board::Parked parked = waits_.parking(seen_mail_);
    parked.waits = turns_->open_commands().describe_waits(board_now());
    worker_.park(token, parked);
    return {};
  }

  // Replaying a long log for each child would take quadratic time. So the attempt waits for about as long as
  // a replay costs, if an outcome is likely to come.
  TimeNs linger_until() {
    if (std::exchange(idle_position_, log_.end()) != log_.end()) idle_since_ = now();
    const DurationNs time = std::min(static_cast<DurationNs>(log_.end()) * kLingerPerEntry, kLingerMax);
    if (log_.end() < lab_limit("jobs-linger-entries", kLingerEntriesMin, 4) || terms_.timed ||
        worker_.is_closed())
      return 0;
    const std::vector<board::Wait> waits = turns_->open_commands().describe_waits(board_now());
    const bool is_full = worker_.running() >= worker_.options().concurrency;
    const bool is_near = std::ranges::any_of(waits, [&](const board::Wait& wait) {
      if (wait.kind == "child") return !is_full || !wait.name.starts_with(job_.kind + '/');
      return wait.until != 0 && local_time(wait.until) < idle_since_ + time;
    });
    if (!is_near) return 0;
    return is_full ? std::min(idle_since_ + time, began_ + (kLingerRounds * time)) : idle_since_ + time;
  }

  std::vector<Action> conclude() {
    if (!compensating_ && turns_->continuation()) return continue_as_new();
    if (!compensating_ && !turns_->has_failed() && !confirms_polls()) return {};
    has_left_ = !compensating_ || (!is_review() && turns_->has_failed());
    if (has_left_) return {Action()};
    if (is_review()) {
      if (const std::string lost = turns_->lost_compensation(); !lost.empty()) {
        if (turns_->has_skipped_failure() && !log_.reruns_failures()) {
          log_.require(log_.append({{.kind = EntryKind::rerun}}));
          turns_->restart();
          return {};
        }
        if (turns_->has_new_events()) {
          worker_.finish(receipt_.token, {.ending = board::Ending::release});
          return {};
        }
        if (rules_.strict) worker_.pause_run(receipt_.token, lost);
        if (fenced_) return {};
      }
      undos_ = turns_->compensations();
    } else if (const Record& record = log_.scope("").records.at(turns_->scope()); !record.undone) {
      const bool is_owed = record.owed || record.inherited;
      log_.require(log_.append({{.kind = EntryKind::undone,
                                 .key = turns_->scope(),
                                 .debt = is_owed ? board::Debt::remove : board::Debt::none}}));
      return {};
    }
    // The board fails an attempt whose replay missed a step.
    if (undos_.empty()) worker_.succeed(receipt_.token, {});
    if (undos_.empty()) return {};
    Turns::Undo undo = std::move(undos_.back());
    undos_.pop_back();
    begin_scope(undo.key);
    if (undo.tries != log_.tries()) {
      const uint64_t position = log_.note_tries(undo.tries);
      if (undo.tries > board::kAttemptsDefault) log_.require(position);
    }
    return {std::move(undo.action)};
  }

  // A function that returns because a poll found nothing must not miss a signal that was accepted since. The
  // board checks for mail that comes later still. False if the function has to poll again, or that is not
  // known yet.
  bool confirms_polls() {
    if (polls_again_) {
      if (is_written(true)) worker_.finish(receipt_.token, {.ending = board::Ending::release});
      return false;
    }
    const std::vector<const Issued*> polls = turns_->last_polls();
    has_polled_ = !polls.empty();
    if (has_polled_ && !knows_mail()) return false;
    polls_again_ = std::ranges::any_of(
        polls, [this](const Issued* poll) { return waits_.has_mail(poll->command.name); });
    if (!polls_again_) return true;
    warn_of_conflict(worker_.defaults(), defaults::kLastPoll,
                     "a workflow that has returned gets a signal that came after its last poll");
    for (const Issued* poll : polls)
      log_.require(turns_->open_commands().append(*poll, {.kind = EntryKind::reopen}));
    return false;
  }

  std::vector<Action> continue_as_new() {
    if (!knows_mail()) return {};
    const Value& payload = *turns_->continuation();
    for (const std::string& mailbox : waits_.surplus(payload.data))
      log_.require(log_.append({{.kind = EntryKind::note}, waits_.take(mailbox).first}));
    if (log_.wants_write()) return {};
    worker_.finish(receipt_.token,
                   {.ending = board::Ending::sleep, .result = {codec::encode(board::Continued{payload})}});
    return {};
  }

  // ---- the board's time, and mail ----

  WallNs board_now() const { return board_time_ + (now() - board_time_at_); }
  TimeNs local_time(WallNs time) const { return board_time_at_ + (time - board_time_); }

  // Starts to read what it lacks.
  bool knows_mail() {
    if (last_mail_ <= seen_mail_) return true;
    if (!std::exchange(reading_, true))
      spawn("workflow mail", [this](rt::Cx& cx) { return read_new_mail(cx); });
    return false;
  }

  // For an attempt that stays in memory while waits are open.
  void follow_waits(TimeNs& wake_at) {
    const WallNs deadline = waits_.first_deadline();
    if ((deadline == 0 && !waits_.awaits_mail()) || turns_->is_halted() || !knows_mail()) return;
    if (deadline > horizon_ && local_time(deadline) <= now()) {
      asks_time_ = true;
    } else if (deadline > horizon_) {
      wake_at = std::min(wake_at, local_time(deadline) + kMillisecond);
    }
    const bool is_parking =
        turns_->is_waiting() && !turns_->open_commands().is_busy() && now() >= linger_until();
    if (!waits_.awaits_mail() || is_parking) return;
    // The first write makes the row that is watched, and each one says what the run waits for.
    if (log_.require(log_.end()) && !std::exchange(watching_, true))
      spawn("workflow mail watch", [this](rt::Cx& cx) { return watch_mail(cx); });
  }

  void add_letters(std::vector<Letter> letters, uint64_t last) {
    for (Letter& letter : letters) {
      if (letter.mailbox.starts_with(' ')) log_.children.insert(letter.mailbox.substr(1));
      if (letter.number > last) continue;
      horizon_ = std::max(horizon_, letter.mail.time);
      waits_.add_mail(letter.mailbox, letter.number, std::move(letter.mail), letter.is_request);
    }
    seen_mail_ = last;
    last_mail_ = std::max(last_mail_, last);
    if (seen_mail_ >= mail_at_board_time_) horizon_ = std::max(horizon_, board_time_);
  }

  // False if the attempt has ended. It pauses after an error that may pass, and fails the attempt after
  // another.
  rt::Task<bool> survives(rt::Cx& cx, Error error) {
    if (!fenced_ && !is_transient(error, Repeat::record)) worker_.fail(receipt_.token, error.message, false);
    co_return co_await cx.sleep(kRetryPause) && !fenced_;
  }

  rt::Task<Result<>> read_new_mail(rt::Cx& cx) {
    Result<std::vector<Letter>> letters;
    while (!(letters = co_await read_mail(cx, store(), job_, seen_mail_, last_mail_))) {
      if (!co_await survives(cx, letters.error())) co_return Result<>();
    }
    reading_ = false;
    const uint64_t last = letters->empty() ? last_mail_ : letters->back().number;
    add_letters(*std::move(letters), last);
    co_return Result<>();
  }

  rt::Task<Result<>> watch_mail(rt::Cx& cx) {
    const Bytes key = board::row_key(job_.kind, board::Table::flow, coord::sortable(job_.id));
    for (uint64_t revision = 0; !fenced_;) {
      const Result<kv::GetReply> got = co_await store().wait(cx, key, revision);
      if (!got || !got->record) {
        ASPEN_CO_CHECK(co_await cx.sleep(kRetryPause));
        continue;
      }
      revision = got->revision;
      const auto flow = codec::decode<board::FlowRow>(got->record->value, "workflow");
      if (flow && flow->last_mail > last_mail_) {
        last_mail_ = flow->last_mail;
        changed_.notify_all();
      }
    }
    co_return Result<>();
  }

  // ---- reads and writes ----

  rt::Task<Result<>> load(rt::Cx& cx) {
    Result<StoredRun> stored;
    while (!(stored = co_await read_run(cx, store(), job_))) {
      if (!co_await survives(cx, stored.error())) co_return Result<>();
    }
    const auto inherit = [this](Bytes key, BytesView row) -> Result<> {
      ASPEN_TRY(board::StepRow step, codec::decode<board::StepRow>(row, "step"));
      return log_.inherit(key, std::move(step.value));
    };
    while (!fenced_ && stored->run && stored->run->inherited) {
      const Bytes steps = board::row_key(job_.kind, board::Table::step, coord::sortable(job_.id));
      const Result<> inherited = co_await scan_rows(cx, store(), steps, inherit);
      if (inherited || !co_await survives(cx, inherited.error())) break;
    }
    if (fenced_) co_return Result<>();
    identity_.first_attempt = stored->flow.first_attempt;
    for (board::EntriesRow& row : stored->log) log_.load(std::move(row));
    log_.children.merge(stored->children);
    values_ = std::move(stored->values);
    add_letters(std::move(stored->letters), stored->flow.last_mail);
    begin();
    co_return Result<>();
  }

  void write() {
    if (fenced_ || writing_ || !(log_.wants_write() || asks_time_)) return;
    writing_ = true;
    asks_time_ = false;
    board::Advance advance = log_.next_write();
    advance.receipt = receipt_;
    advance.waits = turns_->open_commands().describe_waits(board_now());
    send(std::move(advance), rt::Backoff(kRetryPause, kQuotaPauseMax));
    worker_.on_write(receipt_.token);
  }

  void send(board::Operation advance, rt::Backoff backoff) {
    const CallPtr call = worker_.courier().send(std::move(advance));
    call->then = [self = shared_from_this(), this, &sent = call->operation,
                  backoff](const board::Outcome& outcome) mutable {
      if (fenced_) return;
      const Result<> committed = outcome.refusal ? std::unexpected(*outcome.refusal) : commit(outcome);
      if (committed) return;
      const Error& error = committed.error();
      if (error.code == Code::UNSUPPORTED) return worker_.pause_run(receipt_.token, error.message);
      if (!is_transient(error, Repeat::record)) return worker_.fail(receipt_.token, error.message, false);
      const DurationNs pause = backoff.next();
      spawn("workflow write",
            [this, again = std::move(sent), backoff, error, pause](rt::Cx& cx) mutable -> rt::Task<Result<>> {
              ASPEN_CO_CHECK(co_await worker_.pause_for_quota(cx, error, pause));
              if (!fenced_) send(std::move(again), backoff);
              co_return Result<>();
            });
    };
  }

  Result<> commit(const board::Outcome& outcome) {
    if (outcome.deliveries.empty()) return fail(Code::PROTOCOL, "the job reply does not match the request");
    ASPEN_TRY(board::Advanced reply,
              codec::decode<board::Advanced>(outcome.deliveries[0].payload.data, "job reply"));
    board_time_ = reply.now;
    board_time_at_ = now();
    mail_at_board_time_ = reply.last_mail;
    last_mail_ = std::max(last_mail_, reply.last_mail);
    add_letters({}, seen_mail_);
    ASPEN_TRY(const std::vector<std::string> keys, log_.commit(std::move(reply), turns_->scope()));
    for (const std::string& key : keys) turns_->on_written(key);
    writing_ = false;
    write();
    changed_.notify_all();
    return {};
  }

  rt::Task<Result<>> make_call(rt::Cx& cx, uint64_t number, module::RecordedCall call) {
    Result<module::CallRecord> reply;
    module::RecordedCalls& actors = *worker_.services().actors();
    calls_[number] = {.kind = module::Activity::Kind::operation,
                      .name = "actor_call",
                      .object = fmt::format("{}/{} {}", call.kind, call.id, call.method),
                      .since = cx.now(),
                      .awaits = "a reply"};
    const DurationNs timeout = turns_->open_commands().find(number)->command.duration;
    const DurationNs time = timeout != 0 && !call.gives_up ? std::min(timeout, kRunCallTime) : kRunCallTime;
    const Result<> ended = co_await module::within(cx, time, [&](rt::Cx& task) -> rt::Task<Result<>> {
      reply = co_await actors.call_once(task, std::move(call));
      co_return reply ? Result<>() : std::unexpected(reply.error());
    });
    calls_.erase(number);
    if (fenced_) co_return Result<>();
    if (reply && ended) {
      turns_->open_commands().answer_call(number, *std::move(reply));
    } else {
      const std::string obstacle(
          board::cut_text((reply ? ended.error() : reply.error()).message, board::kLabelBytesMax));
      turns_->open_commands().postpone_call(number, board_now(), obstacle);
    }
    turns_->release_outcomes(horizon_);
    write();
    co_return Result<>();
  }

  // From a worker of an earlier release, or of a parent that was too full for it.
  rt::Task<Result<>> fetch_result(rt::Cx& cx, std::string child) {
    const std::string mailbox = board::child_mailbox(child);
    Result<Bytes> result = co_await read_child_result(
        cx, worker_.services().context, worker_.services().blobs, child, waits_.first_mail(mailbox).blob);
    if (!result && (result.error().retryable() || cx.cancelled())) {
      std::ignore = co_await cx.sleep(kRetryPause);
    } else {
      board::Mail& mail = waits_.first_mail(mailbox);
      mail.blob.clear();
      (result ? mail.value.data : mail.error) = result ? *std::move(result) : result.error().message;
    }
    fetching_ = false;
    co_return Result<>();
  }

  const board::Terms terms_;
  const board::JobRef job_;
  const TimeNs began_ = now();
  RunIdentity identity_;
  RunLog log_;
  OpenWaits waits_;
  std::optional<Turns> turns_;                  // none until the log is loaded
  std::map<uint64_t, module::Activity> calls_;  // that are pending, by command
  std::vector<Action> undelivered_;             // because the worker asked for no turn
  std::vector<Turns::Undo> undos_;
  std::map<std::string, Value> values_;
  std::map<std::string, Value> unpublished_;
  std::optional<std::string> failure_;  // of a bad command that has no outcome

  uint64_t last_mail_ = 0;  // that is known to exist
  uint64_t seen_mail_ = 0;
  WallNs horizon_;  // all mail up to this time has been seen
  WallNs board_time_;
  TimeNs board_time_at_;
  uint64_t mail_at_board_time_ = 0;
  uint64_t idle_position_ = 0;
  TimeNs idle_since_ = 0;
  TimeNs scope_began_ = 0;

  bool has_left_ = false;     // the attempt's answer is the function's own
  bool has_overrun_ = false;  // a step has, while the worker asked for no turn
  bool has_polled_ = false;
  bool polls_again_ = false;
  bool writing_ = false;
  bool asks_time_ = false;
  bool asks_version_ = false;
  bool knows_version_ = false;
  bool reading_ = false;
  bool watching_ = false;
  bool fetching_ = false;
};

}  // namespace

std::shared_ptr<Run> make_ordered_run(Worker& worker, const board::Delivery& delivery) {
  auto run = std::make_shared<OrderedRun>(worker, delivery);
  run->open();
  return run;
}

}  // namespace aspen::jobs
