// A job's history: its steps, signals, sleeps and attempts in the order of time.
#include "core/modules/jobs/board/flow_rows.h"
#include "core/modules/jobs/job_scan.h"
#include "core/modules/jobs/jobs.h"
#include "core/modules/jobs/runs/run_rows.h"

namespace aspen::jobs {
namespace {

bool take_mark(std::string_view& text, std::string_view mark) {
  if (!text.starts_with(mark)) return false;
  text.remove_prefix(mark.size());
  return true;
}

void take_count(std::string_view& key) {
  key.remove_prefix(key.find(' ') + 1);
}

HistoryEvent mail_event(std::string_view mailbox, board::Mail mail) {
  HistoryEvent event{mail.time / kMillisecond, 0, "signal", "", std::move(mail.value.data), mail.value.json};
  if (take_mark(mailbox, " ")) event.kind = mail.error.empty() ? "result" : "error";
  if (mail.timed_out) event.kind = "timeout";
  if (!mail.error.empty()) event.data = std::move(mail.error);
  event.name = mailbox;
  return event;
}

// Its kind is empty for a record that only a replay needs.
Result<HistoryEvent> step_event(std::string_view key, Value value) {
  const auto event = [&](const char* kind) {
    return HistoryEvent{0, 0, kind, std::string(key), std::move(value.data), value.json};
  };
  if (key == board::kUpgradeKey) return HistoryEvent();
  if (take_mark(key, board::kVersionMark)) return HistoryEvent{0, 0, "version", std::string(key)};
  const bool open = take_mark(key, board::kOpenMark), undone = take_mark(key, board::kUndoMark);
  take_count(key);
  const bool joins = take_mark(key, board::kJoinName);
  if (joins || take_mark(key, board::kSignalName)) {
    if (open) return HistoryEvent{0, 0, "wait", std::string(key)};
    ASPEN_TRY(board::Mail mail, codec::decode<board::Mail>(value.data, "mail"));
    if (!mail.blob.empty()) return HistoryEvent();
    return mail_event(joins ? board::child_mailbox(key) : std::string(key), std::move(mail));
  }
  if (open) return HistoryEvent();
  if (undone) return event("compensation");
  if (take_mark(key, board::kSleepName)) return event("sleep");
  if (take_mark(key, board::kBlobName)) return event("result");
  if (take_mark(key, board::kChildName)) return HistoryEvent{0, 0, "child", std::move(value.data)};
  return event("step");
}

// The same for the entries of an ordered run, in their order.
class LogEvents {
 public:
  // `answered` says that the write also has the command's outcome.
  HistoryEvent of(board::Entry entry, bool answered) {
    std::string_view name = entry.key;
    if (take_mark(name, board::kVersionMark)) return {0, 0, "version", std::string(name)};
    take_count(name);
    const std::pair<std::string, std::string> command{entry.scope, entry.key};
    if (entry.is_command()) kinds_[command] = entry.kind;
    if (entry.kind == EntryKind::started) children_[command] = entry.value.data;
    const bool signals = take_mark(name, board::kSignalName), calls = take_mark(name, board::kCallName);
    const bool sends = take_mark(name, board::kSendName), joins = take_mark(name, board::kJoinName);
    const bool starts = take_mark(name, board::kChildName);
    if (starts && children_.contains(command)) name = children_.at(command);
    take_mark(name, board::kDeferName);
    const auto event = [&](const char* kind) {
      if (entry.status != 0) entry.value = {std::move(entry.text)};
      return HistoryEvent{entry.time / kMillisecond, 0, kind, std::string(name), std::move(entry.value.data),
                          entry.value.json};
    };
    switch (entry.kind) {
      case EntryKind::sleep:
        return {0, 0, "sleep"};
      case EntryKind::wait:
      case EntryKind::join:
        return answered ? HistoryEvent() : event("wait");
      case EntryKind::started:
        return entry.status != 0 ? HistoryEvent() : HistoryEvent{0, 0, "child", std::string(name)};
      case EntryKind::retry:
        return entry.delay > 0 ? event("retry") : HistoryEvent();
      case EntryKind::undone:
        return event("compensation");
      case EntryKind::outcome:
        break;
      default:
        return {};
    }
    if (signals)
      return entry.status != 0 ? HistoryEvent{entry.time / kMillisecond, 0, "timeout", std::string(name)}
                               : event("signal");
    if (entry.status != 0) return event("error");
    if (kinds_[command] == EntryKind::start) return {0, 0, "child", std::move(entry.value.data)};
    if (name == board::kSleepName || name == board::kDeadlineName || name == board::kCloseName) return {};
    return event(joins || starts ? "result" : calls ? "call" : sends ? "send" : "step");
  }

 private:
  std::map<std::pair<std::string, std::string>, EntryKind> kinds_;  // by scope and key
  std::map<std::pair<std::string, std::string>, std::string> children_;
};

class Timeline {
 public:
  // Events of one time are ordered by attempt, and then by `number`.
  void add(HistoryEvent event, uint64_t number) {
    const Place place{event.time_ms, event.attempt, number};
    events_.emplace(place, std::move(event));
  }
  void add_attempt(uint32_t attempt, WallNs started) {
    if (attempt > 0 && attempts_.insert(attempt).second) add({started / kMillisecond, attempt, "attempt"}, 0);
  }
  void add_log(std::vector<board::EntriesRow> log) {
    LogEvents events;
    uint64_t number = board::kStepsMax * 2;  // after inherited steps
    for (board::EntriesRow& row : log) {
      add_attempt(row.attempt, row.started);
      std::set<std::string> answered;
      for (const board::Entry& entry : row.entries) {
        if (entry.kind == EntryKind::outcome) answered.insert(entry.key);
      }
      for (board::Entry& entry : row.entries) {
        const bool is_answered = answered.contains(entry.key);
        HistoryEvent event = events.of(std::move(entry), is_answered);
        if (event.time_ms == 0) event.time_ms = row.time / kMillisecond;
        event.attempt = row.attempt;
        if (!event.kind.empty()) add(std::move(event), ++number);
      }
    }
  }
  std::vector<HistoryEvent> take() {
    std::vector<HistoryEvent> all;
    all.reserve(events_.size());
    for (auto& [place, event] : events_) all.push_back(std::move(event));
    return all;
  }

 private:
  using Place = std::tuple<int64_t, uint32_t, uint64_t>;

  std::multimap<Place, HistoryEvent> events_;
  std::set<uint32_t> attempts_;
};

}  // namespace

rt::Task<Result<std::vector<HistoryEvent>>> Jobs::history(rt::Cx& cx, std::string id) {
  ASPEN_CO_TRY(const board::JobRef job, check_id(id));
  ASPEN_CO_TRY(std::vector<Failure> failed, co_await failures(cx, id));
  const auto prefix = [&job](board::Table table) {
    return board::row_key(job.kind, table, coord::sortable(job.id));
  };
  Timeline timeline;
  std::map<Bytes, board::HistoryRow> times;
  const auto add_time = [&](Bytes key, BytesView row) -> Result<> {
    ASPEN_TRY(times[key], codec::decode<board::HistoryRow>(row, "history"));
    return {};
  };
  const auto add_step = [&](Bytes key, BytesView row) -> Result<> {
    ASPEN_TRY(board::StepRow step, codec::decode<board::StepRow>(row, "step"));
    ASPEN_TRY(HistoryEvent event, step_event(key, std::move(step.value)));
    const board::HistoryRow& when = times[key];
    if (event.time_ms == 0) event.time_ms = when.time / kMillisecond;
    event.attempt = when.attempt;
    timeline.add_attempt(when.attempt, when.started);
    if (!event.kind.empty()) timeline.add(std::move(event), when.number);
    return {};
  };
  std::vector<std::pair<Bytes, Bytes>> steps;
  const auto keep_step = [&steps](Bytes key, BytesView row) -> Result<> {
    steps.emplace_back(std::move(key), row);
    return {};
  };
  // In this order, a step that is recorded meanwhile has its time, and no mail appears twice.
  ASPEN_CO_CHECK(co_await scan_rows(cx, *context_.store, prefix(board::Table::step), keep_step));
  ASPEN_CO_CHECK(co_await scan_rows(cx, *context_.store, prefix(board::Table::history), add_time));
  ASPEN_CO_TRY(StoredRun stored, co_await read_run(cx, *context_.store, job));
  const uint32_t first_attempt = stored.flow.first_attempt;
  timeline.add_log(std::move(stored.log));
  for (Letter& letter : stored.letters) {
    HistoryEvent event = mail_event(letter.mailbox, std::move(letter.mail));
    event.attempt = UINT32_MAX;  // after the steps of that time
    timeline.add(std::move(event), letter.number);
  }
  for (auto& [key, row] : steps) ASPEN_CO_CHECK(add_step(std::move(key), std::exchange(row, {})));
  for (Failure& failure : failed) {
    if (failure.attempt >= first_attempt)
      timeline.add({failure.time_ms, failure.attempt, "failure", "", std::move(failure.error)}, UINT64_MAX);
  }
  ASPEN_CO_TRY(const Info last, co_await info(cx, id));
  if (last.attempt >= first_attempt) timeline.add_attempt(last.attempt, last.started_ms * kMillisecond);
  std::vector<HistoryEvent> events = timeline.take();
  for (HistoryEvent& event : events) {
    if (event.attempt == UINT32_MAX) event.attempt = 0;
  }
  co_return events;
}

}  // namespace aspen::jobs
