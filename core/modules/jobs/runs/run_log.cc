#include "core/modules/jobs/runs/run_log.h"

#include <fmt/ranges.h>

#include "core/base/assert.h"
#include "core/base/buggify.h"
#include "core/base/mutant.h"
#include "core/modules/jobs/unordered/replay.h"

namespace aspen::jobs {
namespace {

constexpr size_t kCaveatStepsMax = 5;

bool strip(std::string_view& text, std::string_view mark) {
  if (!text.starts_with(mark)) return false;
  text.remove_prefix(mark.size());
  return true;
}

bool sets_deadline(const Entry& entry) {
  switch (entry.kind) {
    case EntryKind::sleep:
    case EntryKind::deadline:
    case EntryKind::retry:
      return true;
    case EntryKind::wait:
    case EntryKind::join:
    case EntryKind::child:
    case EntryKind::call:
      return entry.delay > 0;
    case EntryKind::begun:
      return entry.key.ends_with(board::kDeadlineName);
    default:
      return false;
  }
}

void reopen(Record* record) {
  if (record->kind == EntryKind::wait) {
    *record = {};
    return;
  }
  record->reopened = true;
  record->armed = record->fatal = false;
  record->tries = 0;
  record->renews =
      record->kind == EntryKind::join || record->kind == EntryKind::child || record->kind == EntryKind::call;
  if (record->renews) ++record->renewals;
}

bool names_release(const Entry& entry) {
  return entry.kind == EntryKind::note && entry.key == board::kReleaseKey;
}

bool is_result(const Entry& entry) {
  return entry.debt != board::Debt::none ||
         (entry.kind != EntryKind::step && entry.kind != EntryKind::raised &&
          entry.kind != EntryKind::reopen && !names_release(entry));
}

}  // namespace

Error signal_timeout(std::string_view name, DurationNs timeout) {
  return {Code::DEADLINE_EXCEEDED,
          fmt::format("the signal {} did not arrive within {} s", name, in_seconds(timeout))};
}

Entry outcome_of(board::Mail mail) {
  Entry entry{.kind = EntryKind::outcome, .time = mail.time, .value = std::move(mail.value)};
  if (!mail.error.empty()) entry.set_error({code::REMOTE_ERROR, mail.error});
  return entry;
}

void RunLog::load(board::EntriesRow row) {
  if (writes_++ == 0) started_ = row.started;
  for (const Entry& entry : row.entries) {
    note(entry, ++written_);
    stamp(entry, written_, row.time);
    if (entry.branch != 0 && row.started >= 0 && row.time > row.started)
      stray_time_ = std::max(stray_time_, row.time - row.started);
  }
}

void RunLog::note_race(const std::string& key_name, bool clashed) {
  if (clashed ? !has_clashed(key_name) : !has_raced(key_name))
    append({{.kind = EntryKind::stray, .key = key_name, .status = clashed ? 1U : 0U}});
}

void RunLog::note_release(std::string release) {
  append({{.kind = EntryKind::note, .key = std::string(board::kReleaseKey), .text = std::move(release)}});
}

uint64_t RunLog::note_tries(uint32_t tries) {
  return append({{.kind = EntryKind::note, .key = std::string(board::kTriesKey), .status = tries}});
}

Result<> RunLog::inherit(std::string_view key, Value value) {
  if (key == board::kUpgradeKey) return {};
  const bool open = strip(key, board::kOpenMark), undone = strip(key, board::kUndoMark);
  Record& record = scope("").records[std::string(key)];
  record.inherited = true;
  record.undone = record.undone || undone;
  if (open && value.data.size() == sizeof(uint64_t)) {
    record.armed = true;
    record.deadline = static_cast<WallNs>(std::min<uint64_t>(coord::from_sortable(value.data), INT64_MAX));
  }
  if (open || undone) return {};
  std::string_view name = key.substr(key.find(' ') + 1);
  const bool joins = strip(name, board::kJoinName);
  if (joins || strip(name, board::kSignalName)) {
    ASPEN_TRY(board::Mail mail, codec::decode<board::Mail>(value.data, "mail"));
    const bool timed_out = mail.timed_out, has_blob = !mail.blob.empty();
    Entry entry = outcome_of(std::move(mail));
    if (timed_out)
      entry.set_error({Code::DEADLINE_EXCEEDED, fmt::format("the signal {} did not arrive", name)});
    if (!joins) record.outcome = entry;
    if (joins && !has_blob) joined[std::string(name)] = std::move(entry);
  } else if (strip(name, board::kBlobName)) {
    joined[std::string(name)] = {.kind = EntryKind::outcome, .value = std::move(value)};
  } else {
    if (name.starts_with(board::kChildName)) record.child = value.data;
    record.outcome = Entry{.kind = EntryKind::outcome, .value = std::move(value)};
  }
  return {};
}

board::Debt RunLog::debt_for(const Record& record, bool owed) {
  if (record.owed == owed) return board::Debt::none;
  return owed ? board::Debt::add : board::Debt::remove;
}

uint64_t RunLog::append(board::Change change) {
  if (change.entry.debt == board::Debt::add && pauses_ && !has_noted_pauses_)
    append({{.kind = EntryKind::note, .key = std::string(board::kPausesKey)}});
  const uint64_t position = end() + 1;
  note(change.entry, position);
  if (is_result(change.entry)) last_result_ = position;
  unwritten_.push_back(std::move(change));
  return position;
}

void RunLog::mark_fatal(Record& record) {
  if (!std::exchange(record.fatal, true)) fatal_.push_back(&record);
}

void RunLog::note_fact(const Entry& entry) {
  if (entry.kind == EntryKind::stray) raced_[entry.key] = entry.status != 0;
  if (names_release(entry)) release_ = entry.text;
  reruns_ = reruns_ || entry.kind == EntryKind::rerun;
  if (entry.kind == EntryKind::retried) {
    for (Record* record : std::exchange(fatal_, {})) {
      if (record->fatal) reopen(record);
    }
  }
  if (entry.kind != EntryKind::note) return;
  if (entry.key == board::kPausesKey) has_noted_pauses_ = true;
  if (entry.key == board::kAnswerKey) answered_.insert(entry.turn);
  if (entry.key == board::kBranchesKey) failed_branches_ = entry.status;
  if (entry.key == board::kTriesKey) tries_ = entry.status;
  if (entry.key == board::kFatalKey) mark_fatal(scope(entry.scope).records[entry.text]);
}

void RunLog::note(const Entry& entry, uint64_t position) {
  if (entry.kind >= EntryKind::stray) return note_fact(entry);
  Scope& own = scope(entry.scope);
  Record& record = own.records[entry.key];
  if (entry.debt != board::Debt::none) record.owed = entry.debt == board::Debt::add;
  if (entry.debt == board::Debt::add) uncompensated_.insert(entry.key);
  if (sets_deadline(entry)) {
    record.armed = record.unwritten = true;
    record.deadline = entry.delay;
  }
  if (entry.is_command()) {
    record.kind = entry.kind;
    record.position = position;
    record.turn = entry.turn;
    record.branch = entry.branch;
    own.has_strays = own.has_strays || entry.branch != 0;
    record.digest = entry.kind == EntryKind::step ? entry.value.data : entry.text;
    record.duration = entry.delay;
    record.optional = entry.status != 0;
    if (entry.kind != EntryKind::deadline) ++steps_;
  } else if (entry.is_event()) {
    record.last_event = own.events.size();
    record.reopened = record.renews = record.fatal = false;
    own.events.push_back({entry, position});
  } else if (entry.kind == EntryKind::started || entry.kind == EntryKind::begun) {
    record.renews = false;
    if (entry.kind == EntryKind::started) record.child.clear();  // until it is written
  } else if (entry.kind == EntryKind::retry) {
    ++record.tries;
  } else if (entry.kind == EntryKind::reopen) {
    reopen(&record);
  } else if (entry.kind == EntryKind::fatal) {
    mark_fatal(record);
  } else if (entry.kind == EntryKind::cancel) {
    record.cancelled = true;
  } else if (entry.kind == EntryKind::undone) {
    record.undone = true;
    uncompensated_.erase(entry.key);
  }
}

bool RunLog::stamp(const Entry& entry, uint64_t position, WallNs time) {
  if (entry.kind == EntryKind::retried) retried_at_ = time;
  if (entry.kind >= EntryKind::stray) return false;
  Scope& own = scope(entry.scope);
  Record& record = own.records[entry.key];
  if (entry.kind == EntryKind::outcome) {
    Entry& event = std::ranges::lower_bound(own.events, position, {}, &Event::position)->entry;
    if (event.time == 0) event.time = time;
    if (entry.key.ends_with(board::kCloseName) && closed_at_ == 0) closed_at_ = time;
    if (record.kind != EntryKind::start && record.kind != EntryKind::send) return false;
    event.status = entry.status;
    event.text = entry.text;
    event.value = entry.value;
    if (record.kind == EntryKind::start) children.insert(entry.value.data);
  } else if (entry.kind == EntryKind::started) {
    record.refusal.reset();
    if (entry.status != 0) record.refusal = Error(static_cast<Code>(entry.status), entry.text);
    children.insert(record.child = entry.value.data);
    return true;
  } else if (sets_deadline(entry)) {
    record.unwritten = false;
    record.deadline = time + entry.delay;
    return true;
  }
  return false;
}

bool RunLog::require(uint64_t position) {
  required_ = std::max(required_, position);
  return written_ >= position;
}

std::string RunLog::caveat() const {
  if (uncompensated_.empty()) return "";
  std::vector<std::string> named;
  for (auto key = uncompensated_.begin(); key != uncompensated_.end() && named.size() < kCaveatStepsMax;
       ++key)
    named.push_back(Replay::describe(*key));
  if (const size_t more = uncompensated_.size() - named.size(); more > 0)
    named.push_back(fmt::format("and {} more", more));
  return fmt::format("{}", fmt::join(named, ", "));
}

board::Advance RunLog::next_write() {
  ASPEN_TEST_ASSERT(in_flight_ == 0);  // one write at a time
  const size_t changes_max = lab_limit("jobs-run-changes", board::kChangesMax, 2);
  board::Advance advance{.number = writes_, .caveat = caveat()};
  board::Weight weight;
  weight.add(board::Operation(board::Advance()));
  for (const board::Change& change : unwritten_) {
    weight.add(change);
    if (!advance.changes.empty() && (!weight.fits() || advance.changes.size() == changes_max)) break;
    advance.changes.push_back(change);
  }
  // A replay takes a recorded command as done. So a child or a signal is stored with its command.
  const size_t count = advance.changes.size();
  if (count > 1 && count < unwritten_.size() &&
      (unwritten_[count].has_answer() || unwritten_[count].has<board::CloseSignals>()) &&
      !ASPEN_MUTANT("run-command-without-effect"))
    advance.changes.pop_back();
  in_flight_ = advance.changes.size();
  return advance;
}

Result<std::vector<std::string>> RunLog::commit(board::Advanced reply, const std::string& scope) {
  std::vector<std::string> keys;
  if (in_flight_ > 0) ++writes_;
  for (auto answer = reply.answers.begin(); in_flight_ > 0; --in_flight_) {
    board::Change change = std::move(unwritten_.front());
    unwritten_.pop_front();
    ++written_;
    if (change.has_answer()) {
      if (answer == reply.answers.end())
        return fail(Code::PROTOCOL, "the job reply does not match the request");
      change.entry.status = answer->status;
      change.entry.text = std::move(answer->text);
      change.entry.value = std::move(answer->value);
      ++answer;
    }
    if (stamp(change.entry, written_, reply.written) && change.entry.scope == scope)
      keys.push_back(std::move(change.entry.key));
  }
  return keys;
}

}  // namespace aspen::jobs
