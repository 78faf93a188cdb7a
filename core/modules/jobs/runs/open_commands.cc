#include "core/modules/jobs/runs/open_commands.h"

#include "core/base/assert.h"
#include "core/base/mutant.h"
#include "core/modules/jobs/limits.h"
#include "core/modules/jobs/policy.h"
#include "core/modules/jobs/unordered/replay.h"
#include "core/rt/backoff.h"

namespace aspen::jobs {
namespace {

board::Policy policy_in(const Command& command) {
  return check_policy(command.options.value_or(HookOptions())).value_or(board::Policy());
}

Entry failure_entry(EntryKind kind, const Error& error, const Record& record) {
  Entry entry{.kind = kind, .debt = RunLog::debt_for(record, false)};
  entry.set_error(error);
  return entry;
}

const std::string& child_of(const Issued& one) {
  return one.command.kind == CommandKind::join ? one.command.name : one.record->child;
}

}  // namespace

std::string describe(const Issued& one) {
  const std::string what = Replay::describe(one.key);
  return one.command.place.empty() ? what
                                   : fmt::format("{} at {}", what, board::cut_text(one.command.place, 200));
}

Issued& OpenCommands::add(Command command) {
  const uint64_t number = command.number;
  Issued& one = issued_.try_emplace(number, Issued{std::move(command)}).first->second;
  one.ended = !one.command.has_outcome();
  if (one.command.kind == CommandKind::close_signals) closes_waits_ = one.command.name.empty();
  update_open(one);
  return one;
}

Issued* OpenCommands::find(uint64_t number) {
  const auto found = issued_.find(number);
  return found != issued_.end() ? &found->second : nullptr;
}

void OpenCommands::update_open(const Issued& one) {
  const uint64_t number = one.command.number;
  std::set<uint64_t>& numbers = one.command.kind == CommandKind::deadline ? deadlines_ : open_;
  const bool has_changed = one.is_open() ? numbers.insert(number).second : numbers.erase(number) > 0;
  if (!one.is_open()) parts_.waits.close(number);
  if (!has_changed || one.command.kind != CommandKind::wait) return;
  const size_t count = receivers_[one.command.name] += one.is_open() ? 1 : -1;
  if (count > 1) shared_signals_.insert(one.command.name);
  if (count == 1) shared_signals_.erase(one.command.name);
}

void OpenCommands::set_withdrawn(Issued& one, bool withdrawn) {
  one.withdrawn = withdrawn;
  if (!ASPEN_MUTANT("run-withdrawn-wait-takes-signal")) update_open(one);
}

void OpenCommands::set_ended(Issued& one, bool ended) {
  one.ended = ended;
  update_open(one);
}

std::string OpenCommands::idempotency_key(const Issued& one) const {
  const uint32_t renewals = one.record->renewals;
  const std::string key = parts_.identity.key_of(scope_, one.key);
  return renewals == 0 ? key : fmt::format("{}{}{}", key, module::kRenewalMark, renewals);
}

bool OpenCommands::awaits_time_or_signal() const {
  return !deadlines_.empty() || std::ranges::any_of(open_, [this](uint64_t number) {
    const Command& command = issued_.at(number).command;
    return command.kind == CommandKind::wait || command.duration != 0;
  });
}

std::vector<board::Wait> OpenCommands::describe_waits(WallNs now) const {
  std::vector<board::Wait> waits;
  size_t looked_at = 0;
  for (auto number = open_.begin(); number != open_.end() && looked_at++ < board::kWaitsShownMax; ++number) {
    const Issued& one = issued_.at(*number);
    if (one.record == nullptr) continue;
    const Command& command = one.command;
    const WallNs until = one.record->armed ? one.record->deadline + (one.record->unwritten ? now : 0) : 0;
    if (command.is_condition) {
      waits.push_back({"condition", "", command.duration < board::kDurationMax ? until : 0});
    } else if (command.kind == CommandKind::sleep) {
      waits.push_back({"sleep", "", until});
    } else if (command.kind == CommandKind::wait) {
      waits.push_back({"signal", command.name, until});
    } else if (command.kind == CommandKind::join || command.kind == CommandKind::child) {
      waits.push_back({"child", child_of(one).empty() ? command.name : child_of(one)});
    } else if (const auto late = postponed_.find(*number); late != postponed_.end()) {
      const auto& [time, obstacle] = late->second;
      waits.push_back({"call", fmt::format("{} {} ({})", actor_of(one), command.name, obstacle), time});
    } else if (command.kind == CommandKind::step && one.record->armed && one.state == Issued::Try::none) {
      waits.push_back({"retry", command.name, until});
    }
  }
  return waits;
}

uint64_t OpenCommands::append(const Issued& one, Entry entry, std::optional<board::Effect> effect) {
  entry.key = one.key;
  entry.scope = scope_;
  return parts_.log.append({std::move(entry), std::move(effect)});
}

void OpenCommands::store(Issued& one, uint32_t turn) {
  Command& command = one.command;
  const CommandKind kind = command.kind;
  const bool starts = kind == CommandKind::start || kind == CommandKind::child;
  Entry entry{.kind = command.entry_kind(),
              .turn = turn,
              .branch = command.timing != Timing::turn ? command.branch + 1 : 0,
              .delay = command.duration,
              .status = command.is_optional() ? 1U : 0U};
  if (kind == CommandKind::step) entry.value.data = one.digest();
  if (starts || kind == CommandKind::call || kind == CommandKind::send) entry.text = one.digest();
  if (kind == CommandKind::defer) entry.debt = board::Debt::add;
  std::optional<board::Effect> effect;
  if (kind == CommandKind::call) effect = board::OpenCall{actor_of(one), idempotency_key(one)};
  one.after = append(one, std::move(entry), std::move(effect));

  if (starts) {
    const bool joins = kind == CommandKind::child;
    append(one,
           {.kind = joins ? EntryKind::started : EntryKind::outcome,
            .debt = joins && command.compensable ? board::Debt::add : board::Debt::none},
           command.child(std::move(command.value)));
  } else if (kind == CommandKind::send) {
    append(one, {.kind = EntryKind::outcome},
           board::SendSignal{*board::JobRef::parse(command.target), command.name, std::move(command.value)});
  } else if (kind == CommandKind::close_signals) {
    append(one, {.kind = EntryKind::outcome}, board::CloseSignals());
  }
  if (kind == CommandKind::defer || kind == CommandKind::version) depend_on(parts_.log.end());
  if (starts || command.entry_kind() == EntryKind::send || one.record->unwritten)
    parts_.log.require(parts_.log.end());
}

void OpenCommands::fail_now(const Issued& one, const Error& error) {
  parts_.log.require(append(one, failure_entry(EntryKind::outcome, error, *one.record)));
}

void OpenCommands::activate(Issued& one) {
  const uint64_t number = one.command.number;
  const Record& record = *one.record;
  const WallNs deadline = record.armed && !record.unwritten ? record.deadline : 0;
  const auto is_held = [&one](const auto& outcome) { return std::get<0>(outcome) == &one; };
  if (one.state != Issued::Try::none || std::ranges::any_of(held_, is_held)) return;
  switch (one.command.kind) {
    case CommandKind::step:
      if (one.cancelled && one.purpose == Issued::Purpose::progress) {
        parts_.waits.close(number);
        return fail_now(one, {Code::CANCELLED, Replay::describe(one.key) + " was cancelled"});
      }
      if (!record.armed || !one.command.options || one.purpose != Issued::Purpose::progress)
        return queue(one);
      return parts_.waits.open(number, "", deadline);
    case CommandKind::call:
      has_rerun_ = has_rerun_ || record.renews;
      if (record.renews)
        one.after =
            append(one, {.kind = EntryKind::begun}, board::OpenCall{actor_of(one), idempotency_key(one)});
      calls_[actor_of(one)].insert(number);
      if (*calls_[actor_of(one)].begin() == number && (one.cancelled || !postponed_.contains(number)))
        queue(one);
      return;
    case CommandKind::deadline:
      if (!record.armed)
        parts_.log.require(append(one, {.kind = EntryKind::begun, .delay = one.command.duration}));
      [[fallthrough]];
    case CommandKind::sleep:
      return parts_.waits.open(number, "", deadline);
    case CommandKind::wait:
      return await_signal(one, deadline);
    case CommandKind::child:
    case CommandKind::join:
      if (record.refusal && !record.renews) return fail_now(one, *record.refusal);
      if (!child_of(one).empty() && !rejoin(one, child_of(one)))
        await_child(one, child_of(one), one.purpose == Issued::Purpose::progress ? deadline : 0);
      return;
    default:
      return;
  }
}

void OpenCommands::await_signal(Issued& one, WallNs deadline) {
  const WallNs closed = closes_waits_ || one.command.is_handled ? parts_.log.closed_at() : 0;
  if (closed != 0 && (deadline == 0 || closed < deadline)) deadline = closed;
  parts_.waits.open(one.command.number, one.command.name, deadline);
}

// The end of a job cancels its other children, so their failures are void too.
bool OpenCommands::rejoin(Issued& one, const std::string& child) {
  const std::string mailbox = board::child_mailbox(child);
  const board::Mail* mail = parts_.waits.has_mail(mailbox) ? &parts_.waits.first_mail(mailbox) : nullptr;
  const bool is_void =
      reruns_children_ && mail != nullptr && !mail->error.empty() && mail->time <= parts_.log.retried_at();
  if (!(one.record->renews || is_void) || one.cancelled || ASPEN_MUTANT("run-retry-keeps-failure"))
    return false;
  has_rerun_ = true;
  if (is_void) parts_.log.append({{.kind = EntryKind::note}, parts_.waits.take(mailbox).first});
  board::RejoinChild effect{board::JobRef::parse(child).value_or(board::JobRef())};
  if (one.command.kind == CommandKind::child) effect.instead = one.command.child(one.command.value);
  const board::Debt debt = RunLog::debt_for(*one.record, one.command.compensable);
  parts_.log.require(append(one, {.kind = EntryKind::started, .debt = debt}, std::move(effect)));
  return true;
}

void OpenCommands::await_child(Issued& one, const std::string& child, WallNs deadline) {
  if (!parts_.log.children.contains(child)) {
    return fail_now(
        one, {Code::NOT_FOUND, fmt::format("job {} is not a child of {}, or an earlier run has joined or "
                                           "dropped it",
                                           child, parts_.identity.job)});
  }
  if (one.cancelled && !one.record->cancelled) {
    const board::CancelChild cancel{board::JobRef::parse(child).value_or(board::JobRef())};
    parts_.log.require(append(one, {.kind = EntryKind::cancel}, cancel));
  }
  if (one.is_open()) parts_.waits.open(one.command.number, board::child_mailbox(child), deadline);
}

void OpenCommands::queue(Issued& one) {
  parts_.waits.close(one.command.number);
  one.state = Issued::Try::queued;
  one.failure.reset();
  one.after = one.command.kind == CommandKind::call ? std::max(one.after, barrier_) : barrier_;
  // Before the step, which may end its process.
  if (one.command.tries() > std::max(parts_.log.tries(), board::kAttemptsDefault))
    depend_on(one.after = parts_.log.note_tries(one.command.tries()));
  if (one.command.compensable && !one.record->owed && !ASPEN_MUTANT("run-step-begins-unrecorded"))
    one.after = append(one, {.kind = EntryKind::begun, .debt = board::Debt::add});
  parts_.log.require(one.after);
  queued_.insert(one.command.number);
}

void OpenCommands::start(TimeNs now, bool only_begun, std::vector<Action>& actions) {
  for (auto next = queued_.begin(); next != queued_.end();) {
    Issued& one = issued_.at(*next);
    const bool is_step = one.command.kind == CommandKind::step;
    const bool is_dropped = !one.record->owed && (only_begun || (is_step && !one.is_open()));
    if (!is_dropped && (!is_step || parts_.log.written() < one.after)) {
      ++next;
      continue;
    }
    next = queued_.erase(next);
    one.state = is_dropped ? Issued::Try::none : Issued::Try::running;
    if (is_dropped) continue;
    ++running_;
    one.began = now;
    const DurationNs timeout = one.command.timeout();
    if (timeout != 0) stop_by(one, now + timeout);
    if (interrupted_ && one.command.cancel_grace != 0) stop_by(one, now + one.command.cancel_grace);
    actions.push_back({.kind = ActionKind::run,
                       .command = one.command.number,
                       .key = idempotency_key(one),
                       .number = ++one.try_number,
                       .attempt = one.command.options ? one.record->tries + 1 : 1,
                       .alone = timeout == 0 && running_ == 1 && queued_.empty() && open_.size() == 1 &&
                                one.is_open() && deadlines_.empty()});
  }
}

void OpenCommands::stop_by(Issued& one, TimeNs time) {
  if (one.state != Issued::Try::running || one.command.kind != CommandKind::step || time >= one.stop_at)
    return;
  stops_.erase({one.stop_at, one.command.number});
  stops_.emplace(one.stop_at = time, one.command.number);
}

void OpenCommands::spare(Issued& one) {
  if (one.state != Issued::Try::running || one.cancelled || interrupted_) return;
  stops_.erase({std::exchange(one.stop_at, kNever), one.command.number});
  if (const DurationNs timeout = one.command.timeout(); timeout != 0) stop_by(one, one.began + timeout);
}

void OpenCommands::interrupt(TimeNs now) {
  interrupted_ = true;
  for (auto& [number, one] : issued_) {
    if (one.command.cancel_grace != 0) stop_by(one, now + one.command.cancel_grace);
  }
}

void OpenCommands::stop_running(Issued& one) {
  ASPEN_TEST_ASSERT(one.state == Issued::Try::running && running_ > 0);
  stops_.erase({std::exchange(one.stop_at, kNever), one.command.number});
  one.state = Issued::Try::none;
  --running_;
}

void OpenCommands::expire(TimeNs now, std::vector<Action>& actions) {
  while (next_stop() <= now) {
    Issued& one = issued_.at(stops_.begin()->second);
    stop_running(one);
    actions.push_back({.kind = ActionKind::stop, .command = one.command.number});
    const DurationNs timeout = one.command.timeout();
    const std::string why = timeout != 0 ? fmt::format("it timed out after {} s", in_seconds(timeout))
                                         : "nothing waited for it any more";
    fail_try(one, {Code::DEADLINE_EXCEEDED, why}, {}, false);
    if (one.command.options) continue;
    const std::string stopped = Replay::describe(one.key) + " was stopped" + (timeout != 0 ? ": " + why : "");
    one.failure = Action::error(one.command.number, {Code::DEADLINE_EXCEEDED, stopped});
  }
}

void OpenCommands::complete(Completion completion) {
  Issued* one = find(completion.command);
  if (one == nullptr || one->command.kind != CommandKind::step || one->state != Issued::Try::running ||
      one->try_number != completion.number)
    return;
  stop_running(*one);
  if (completion.end != TryEnd::returned) {
    return fail_try(*one, {code::REMOTE_ERROR, std::move(completion.text)},
                    Bytes(board::cut_text(completion.value.data, board::kTraceBytesMax)),
                    completion.end == TryEnd::rejected);
  }
  if (completion.value.data.size() > board::kPayloadBytesMax ||
      completion.text.size() > board::kValueNoteBytesMax) {
    const Error large(
        Code::LIMIT_EXCEEDED,
        fmt::format("the step's value is {} bytes; at most {}; return a blob's digest instead",
                    completion.value.data.size() + completion.text.size(), board::kPayloadBytesMax));
    fail_try(*one, large, {}, true);
    one->failure = Action::error(completion.command, large);
    return;
  }
  hold(
      *one,
      {.kind = EntryKind::outcome, .value = std::move(completion.value), .text = std::move(completion.text)});
}

void OpenCommands::fail_try(Issued& one, const Error& error, Bytes trace, bool is_last) {
  const Record& record = *one.record;
  const std::string step = Replay::describe(one.key);
  const board::Policy policy = policy_in(one.command);
  const bool is_replay = one.purpose == Issued::Purpose::replay;
  if (one.purpose == Issued::Purpose::compensation) {
    set_ended(one, true);
  } else if (one.cancelled) {
    return hold(one, failure_entry(EntryKind::outcome, {Code::CANCELLED, step + " was cancelled"}, record));
  } else if (!one.command.options) {
    one.failure = Action{.kind = ActionKind::raise, .command = one.command.number};
    if (!is_replay && one.is_open()) return hold(one, failure_entry(EntryKind::raised, error, record));
    if (!record.owed) return;
  } else if (interrupted_ && !is_last) {
    if (!record.owed) return;
  } else if (is_last || is_replay || record.tries + 1 >= policy.attempts_max) {
    const std::string tries = record.tries > 0 ? fmt::format(" after {} tries", record.tries + 1) : "";
    Entry last = failure_entry(
        EntryKind::outcome, {code::REMOTE_ERROR, fmt::format("{} failed{}: {}", step, tries, error.message)},
        record);
    last.value.data = std::move(trace);
    one.exhausted = !is_last && one.command.has_default_policy;
    last.delay = one.exhausted ? 1 : 0;
    return hold(one, std::move(last));
  }
  Entry retry = failure_entry(EntryKind::retry, error, record);
  if (one.command.options)
    retry.delay =
        rt::Backoff(policy.backoff, std::max(policy.backoff, board::kBackoffMax)).peek(record.tries);
  parts_.log.require(append(one, std::move(retry)));
}

void OpenCommands::hold(const Issued& one, Entry entry, std::optional<board::Effect> effect) {
  held_.emplace_back(&one, std::move(entry), std::move(effect));
}

void OpenCommands::release_outcomes() {
  for (auto& [one, entry, effect] : std::exchange(held_, {})) {
    const bool is_stored_first = entry.kind == EntryKind::outcome;
    const uint64_t position = append(*one, std::move(entry), std::move(effect));
    if (is_stored_first) parts_.log.require(position);
  }
}

std::vector<std::pair<uint64_t, module::RecordedCall>> OpenCommands::take_calls() {
  std::vector<std::pair<uint64_t, module::RecordedCall>> calls;
  if (calls_.empty()) return calls;
  std::erase_if(queued_, [&](uint64_t number) {
    Issued& one = issued_.at(number);
    if (one.command.kind != CommandKind::call || parts_.log.written() < one.after) return false;
    one.state = Issued::Try::running;
    ++running_;
    const Command& call = one.command;
    const bool gives_up =
        one.overdue ||
        (one.cancelled && (postponed_.contains(number) || one.purpose != Issued::Purpose::progress));
    calls.emplace_back(number, module::RecordedCall{call.target, call.id, call.name, call.value.data,
                                                    idempotency_key(one), one.try_number++ > 0, gives_up});
    return true;
  });
  return calls;
}

void OpenCommands::answer_call(uint64_t number, module::CallRecord reply) {
  Issued& one = issued_.at(number);
  stop_running(one);
  postponed_.erase(number);
  one.command.value = {};
  Entry outcome{.kind = EntryKind::outcome, .value = {std::move(reply.reply), true}};
  const std::string actor = actor_of(one);
  if (reply.error && reply.error->code == Code::CANCELLED && one.overdue) {
    reply.error =
        Error(Code::DEADLINE_EXCEEDED, fmt::format("the call to {} has timed out, and has no effect", actor));
  }
  if (reply.error) outcome.set_error(*reply.error);
  hold(one, std::move(outcome), board::CloseCall{actor, idempotency_key(one)});
  std::set<uint64_t>& line = calls_.at(actor);
  line.erase(number);
  if (line.empty()) {
    calls_.erase(actor);
  } else {
    queue(issued_.at(*line.begin()));
  }
}

void OpenCommands::postpone_call(uint64_t number, WallNs now, std::string obstacle) {
  Issued& one = issued_.at(number);
  const WallNs until = now + kRunCallPause;
  const bool is_late = one.record->armed && now >= one.record->deadline && !std::exchange(one.overdue, true);
  stop_running(one);
  const bool is_first = postponed_.insert_or_assign(number, std::pair(until, std::move(obstacle))).second;
  parts_.waits.open(number, "", until);
  if (defers_calls_) return defer_calls();
  if (is_late || (one.cancelled && is_first)) queue(one);
}

void OpenCommands::defer_calls() {
  defers_calls_ = true;
  for (const auto& [actor, line] : calls_) {
    const Issued& first = issued_.at(*line.begin());
    if (!postponed_.contains(first.command.number) || first.state != Issued::Try::none) continue;
    for (const uint64_t number : line) set_ended(issued_.at(number), true);
  }
}

bool OpenCommands::end_wait(WallNs horizon) {
  missing_result_.clear();
  const std::optional<OpenWaits::Due> due = parts_.waits.due(horizon);
  if (!due) return false;
  if (!due->mailbox.empty() && !parts_.waits.first_mail(due->mailbox).blob.empty()) {
    missing_result_ = due->mailbox.substr(1);
    return false;
  }
  Issued& one = issued_.at(due->command);
  parts_.waits.close(due->command);
  if (one.is_work()) {
    queue(one);
  } else if (due->mailbox.empty()) {
    Entry passed{.kind = EntryKind::outcome, .time = due->time};
    if (one.command.kind == CommandKind::wait && due->time == parts_.log.closed_at()) {
      passed.set_error(
          {Code::DEADLINE_EXCEEDED,
           fmt::format("no signal {} is left, and the run has closed its signals", one.command.name)});
    } else if (one.command.kind == CommandKind::wait) {
      passed.set_error(signal_timeout(one.command.name, one.command.duration));
    } else if (!child_of(one).empty()) {
      passed.set_error({Code::DEADLINE_EXCEEDED, fmt::format("job {} did not end within {} s", child_of(one),
                                                             in_seconds(one.command.duration))});
    }
    append(one, std::move(passed));
  } else {
    auto [take, mail] = parts_.waits.take(due->mailbox);
    Entry received = outcome_of(std::move(mail));
    received.turn = parts_.waits.take_request(take.number);
    if (received.status != 0) received.debt = RunLog::debt_for(*one.record, false);
    append(one, std::move(received), std::move(take));
  }
  return true;
}

}  // namespace aspen::jobs
