// How an Instance exits, crashes and restarts.
#include "core/base/loss.h"
#include "core/modules/daemon/instance.h"

namespace aspen::daemon {

rt::Task<Result<>> Instance::recover(rt::Cx& cx, Stored from) {
  const std::optional<Callback> culprit = count_restart(from.record);
  ASPEN_CO_CHECK(co_await acquire(cx, std::move(from), Phase::recovering));
  if (culprit) ASPEN_CO_CHECK(co_await handle_culprit(cx, *culprit));
  checkpoints_.probe_next();
  if (how_ == Start::follower) {
    ASPEN_CO_CHECK(co_await open_gate(cx, Processor::kOpen));
  } else if (const Result<> loaded = co_await load(cx); !loaded) {
    if (loaded.error().code != code::REMOTE_ERROR) co_return loaded;
    if (from_.record.policy.supervised)
      co_return co_await release(cx, [&](Record& record) {
        mark_exited(record, ExitKind::error, loaded.error().message);
        record.failure = loaded.error();
      });
    ASPEN_CO_CHECK(co_await storage_.update(
        cx, owner_, [this](Record& record) { record.recoveries = from_.record.recoveries - 1; }));
    co_return loaded;
  }
  ASPEN_CO_CHECK(co_await open_subscriptions(cx));
  if (probes(from_.record)) ASPEN_CO_CHECK(co_await investigate(cx));
  ASPEN_CO_CHECK(co_await replay(cx, UINT64_MAX));
  // A replay of the event that differed has now agreed.
  const bool cured = version() == 0 && notes().tolerated.position > from_.record.checkpoint.position;
  ASPEN_CO_CHECK(co_await settle(cx));
  const Divergence foreign = note_foreign_reads();
  ASPEN_CO_CHECK(co_await update(cx, [&](Record& record) {
    record.phase = Phase::running;
    record.failure.reset();
    record.recoveries = 0;
    record.suspect = {};
    record.exit_position = std::min(record.exit_position, processed());  // a volatile daemon goes back
    record.notes.version = version();
    record.notes.paused = false;
    record.notes.unchecked = notes().unchecked;
    record.notes.accepted = notes().accepted;
    record.notes.trouble = Trouble::none;
    if (cured || core_.divergence().position != 0) record.notes.tolerated = core_.divergence();
    if (foreign.position != 0) record.notes.tolerated = foreign;
  }));
  // Its sender will retry an input that killed the last host, and only a logged one can be found.
  if (owner_.epoch > 1) log_until_ = cx.after(kProbationTime);
  co_return Result<>();
}

// An input that has never been survived is set aside. Anything else stops the daemon.
rt::Task<Result<>> Instance::handle_culprit(rt::Cx& cx, Callback culprit) {
  const Suspect suspect = suspect_of(from_.record, culprit);
  std::string reason = fmt::format("its {} kept killing its host", to_string(culprit));
  if (culprit == Callback::process) {
    ASPEN_CO_TRY(const std::vector<Outcomes> rows, co_await storage_.read_outcomes(cx, suspect.position));
    const bool has_finished = !rows.empty() && rows.front().first <= suspect.position;
    if (suspect.attempts == kNamedByOperator) {
      // It may have finished just before the order fenced its host.
      if (!has_finished)
        ASPEN_CO_CHECK(co_await quarantine_.take_from_log(cx, {suspect.position, 1},
                                                          "it hung, and an operator set it aside"));
      co_return co_await update(cx, [](Record& record) { record.suspect = {}; });
    }
    if (!has_finished || notes().accepted) {
      ASPEN_CO_CHECK(co_await quarantine_.take_from_log(cx, suspect, "the host died while processing it"));
      co_return Result<>();
    }
    reason += fmt::format(" in the replay of event {}, which had succeeded before", suspect.position);
  }
  log(LogLevel::error, "{} has exited: {}", label(name_), reason);
  co_return co_await release(cx, [&](Record& record) {
    mark_exited(record, ExitKind::error, reason);
    record.exit.is_final = true;
    record.notes.trouble = Trouble::fatal;
    record.notes.problem = fmt::format("{} has exited because {}; deploy code that does not, and resume it",
                                       label(name_), reason);
  });
}

// Only the owner decides, and a quarantine replaces the input in the log. So no replay depends on a clock.
void Instance::check_event_time() {
  const DurationNs limit = std::min(queue_->options().event_timeout, kTimerDelayMax);
  if (limit == 0 || !owns() || leaving_ || busy_since() == kNever) return;
  const TimeNs began = std::max(busy_since(), queue_->taken_at(owner_.instance));
  if (began == kNever) return event_timer_.arm(now() + std::min(limit, kRecheckPeriod));
  if (now() < began + limit) return event_timer_.arm(began + limit);
  const std::optional<Verdict> verdict = core_.time_out(limit);
  if (!verdict) return;
  queue_->note_timeout(now());
  ++services_.totals.event_failures;
  leaving_ = true;
  launch("daemon exit", [this, verdict = *verdict](rt::Cx& cx) { return leave(cx, verdict); });
}

rt::Task<Result<>> Instance::leave(rt::Cx& cx, Verdict verdict) {
  if (verdict.kind == Verdict::Kind::diverge) co_return co_await diverge(cx, std::move(verdict.reason));
  ASPEN_CO_CHECK(co_await store_outcomes(cx));
  auto left =
      verdict.kind == Verdict::Kind::crash ? crash(cx, std::move(verdict)) : exit(cx, std::move(verdict));
  co_return co_await std::move(left);
}

// An input that is not logged is lost with the state, unless its sender tries again.
rt::Task<Result<>> Instance::crash(rt::Cx& cx, Verdict verdict) {
  const uint64_t position = verdict.position;
  const std::string& reason = verdict.reason;
  Suspect suspect = from_.record.suspect.position == position ? from_.record.suspect : Suspect{position};
  if (!std::exchange(suspect.running, false)) ++suspect.attempts;
  if (suspect.attempts >= settings().attempts_max) {
    Error error(code::REMOTE_ERROR, fmt::format("{} crashed: {}", label(name_), reason));
    if (verdict.logged) {
      ASPEN_CO_TRY(error, co_await quarantine_.take_from_log(cx, suspect, reason));
    } else if (!verdict.is_call) {
      report_loss("{} is volatile, and lost event {}, which crashed it: {:?}", label(name_), position,
                  reason);
    }
    last_reply_ = Reply{.error = error};
    suspect = {};
  }
  ASPEN_CO_CHECK(co_await deliveries_.flush(cx, kCloseFlushTime));
  // The next instance continues the outputs, unless it loses them with the state.
  if (!from_.record.policy.group.empty()) {
    ASPEN_CO_CHECK(co_await deliveries_.store_outbox(cx));
  } else if (!settings().is_volatile) {
    ASPEN_CO_CHECK(co_await deliveries_.hand_over(cx));
  }
  co_return co_await release(cx, [&](Record& record) {
    record.suspect = suspect;
    mark_exited(record, ExitKind::error, reason);
    if (verdict.is_message && record.policy.supervised)
      record.exit.cause = cx.env().random_u64() | Exit::kByMessage;
    if (!record.policy.supervised && record.policy.group.empty()) record.phase = Phase::recovering;
  });
}

rt::Task<Result<>> Instance::exit(rt::Cx& cx, Verdict verdict) {
  last_reply_ = std::move(verdict.reply);
  deliveries_.start();
  const TimeNs give_up = cx.after(kExitFlushTime);
  ASPEN_CO_CHECK(co_await deliveries_.flush(cx, kExitFlushTime));
  while ((signer_.awaits_assignment() || quarantine_.has_failed(UINT64_MAX)) && cx.now() < give_up)
    ASPEN_CO_CHECK(co_await wait_until(cx, changed_, give_up));
  if (const std::optional<Summary> last = summary())
    std::ignore = co_await storage_.put_summary(cx, owner_, *last);
  ASPEN_CO_CHECK(co_await deliveries_.store_outbox(cx));
  co_return co_await release(cx, [&](Record& record) {
    record.exit_position = verdict.position;
    mark_exited(record, verdict.reason.empty() ? ExitKind::normal : ExitKind::error, verdict.reason);
  });
}

rt::Task<Result<>> Instance::run_courier(rt::Cx& cx) {
  leaving_ = true;
  ASPEN_CO_CHECK(co_await deliveries_.load_outbox(cx));
  ASPEN_CO_CHECK(co_await acquire(cx, from_, Phase::exited));
  deliveries_.start();
  ASPEN_CO_CHECK(co_await until(cx, [this] { return !signer_.awaits_assignment(); }));
  if (const std::optional<Summary> last = summary())
    std::ignore = co_await storage_.put_summary(cx, owner_, *last);
  ASPEN_CO_CHECK(co_await deliveries_.empty_outbox(cx));
  co_return co_await release(cx, [](Record&) {});
}

// Nothing of what the replay did is stored.
rt::Task<Result<>> Instance::diverge(rt::Cx& cx, std::string reason) {
  const std::string problem = fmt::format(
      "{} has diverged: {}; go back to the code that wrote its log, or go on with the new state "
      "through `aspen daemon accept`",
      label(name_), reason);
  std::ignore = co_await release(cx, [&](Record& record) {
    record.phase = Phase::recovering;
    record.failure = Error(code::REMOTE_ERROR, Applied::NO, problem);
    record.delivered = from_.record.delivered;
    record.notes.trouble = Trouble::diverged;
    record.notes.problem = problem;
  });
  co_return fail(kDiverged, "{}", problem);
}

// Gives the daemon up. Always fails, so that the instance ends.
rt::Task<Result<>> Instance::release(rt::Cx& cx, std::function<void(Record&)> change) {
  for (;;) {
    ASPEN_CO_TRY(Stored stored, co_await storage_.read(cx));
    if (stored.owner != owner_) break;
    clear_blame(stored.record);
    stored.record.notes.trouble = Trouble::none;
    stored.record.failure.reset();
    deliveries_.write_to(stored.record);
    change(stored.record);
    const Result<> released = co_await storage_.release(cx, std::move(stored));
    if (released) break;
    if (released.error().code != kFenced) co_return released;
  }
  co_return fail(kFenced, "it has exited or crashed");
}

}  // namespace aspen::daemon
