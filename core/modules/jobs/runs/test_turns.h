// The fixture of the tests of Turns.
#pragma once

#include <fmt/ranges.h>
#include <gmock/gmock.h>

#include "core/modules/jobs/runs/turns.h"

namespace aspen::jobs {

// The attempts of one run, with a store that commits at once.
class TurnsTest : public testing::Test {
 protected:
  void begin(Turns::Options options = {{.strict = true}}) {
    turns_.reset();
    log_.emplace(0);
    waits_ = OpenWaits();
    for (const board::EntriesRow& row : rows_) log_->load(row);
    turns_.emplace(RunParts{*log_, waits_, identity_}, "", options);
    rules_ = options.rules;
    last_ = 0;
  }
  uint64_t issue(Command command) {
    command.number = ++last_;
    rules_.complete(command);
    turns_->issue(std::move(command), {});
    return last_;
  }
  void finish(uint64_t command, const char* value, uint32_t number = 1) {
    const TryEnd end = value != nullptr ? TryEnd::returned : TryEnd::failed;
    turns_->open_commands().complete({command, number, end, {value != nullptr ? value : ""}, "down"});
  }
  void write() {
    board::Advance advance = log_->next_write();
    board::Advanced reply{time_, time_};
    board::EntriesRow& row = rows_.emplace_back(time_);
    for (board::Change& change : advance.changes) {
      if (change.has_answer()) change.entry.value = {"kind/" + std::to_string(++children_)};
      if (change.has_answer()) reply.answers.push_back(change.entry);
      row.entries.push_back(change.entry);
    }
    caveat_ = advance.caveat;
    for (const std::string& key : log_->commit(std::move(reply), "").value()) turns_->on_written(key);
  }
  void flush() {
    if (!log_->require(log_->end())) write();
  }
  // Such as "run 1, 2=value".
  std::string turn() {
    std::vector<std::string> said;
    for (bool again = true; again;) {
      for (const Action& action : turns_->next(time_, time_)) {
        constexpr const char* kNames[] = {"", "", "error", "step_error", "skipped", "raise", "run", "stop"};
        said.push_back(action.kind == ActionKind::value
                           ? fmt::format("{}={}", action.command, action.data)
                           : fmt::format("{} {}", kNames[std::to_underlying(action.kind)], action.command));
      }
      again = said.empty() && log_->wants_write();
      if (again) write();
    }
    return fmt::format("{}", fmt::join(said, ", "));
  }

  // Each step's value is its name.
  void record_in_sequence(std::initializer_list<const char*> names, Timing timing = Timing::turn) {
    begin();
    for (const char* name : names) {
      issue({.name = name, .timing = timing});
      turn();
      finish(last_, name);
      ASSERT_EQ(turn(), fmt::format("{}={}", last_, name));
    }
  }

  const RunIdentity identity_{"kind/1"};
  std::vector<board::EntriesRow> rows_;
  std::optional<RunLog> log_;
  OpenWaits waits_;
  RunRules rules_;
  std::optional<Turns> turns_;
  WallNs time_ = kSecond;
  uint64_t last_ = 0;
  int children_ = 0;
  std::string caveat_;
};

}  // namespace aspen::jobs
