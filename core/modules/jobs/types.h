// The values that programs exchange with jobs. capi/api/jobs.toml documents each field.
#pragma once

#include "core/modules/jobs/board/protocol.h"

namespace aspen::coord {
class Hold;
}

namespace aspen::jobs {

namespace board = coord::board;
using board::Value;

// The operations that a workflow's attempt lists for the inspector: a running step, and its timers and
// signals.
inline constexpr const char* kStepActivity = "step";
inline constexpr const char* kWaitActivity = "workflow_wait";

// How the note of a running job begins while its large result cannot be stored.
inline constexpr std::string_view kResultWaitsMark = "its result waits for free space: ";

struct Stopping {
  bool has_ended = false;
  bool runs = false;  // it, a handler of it or a descendant has not ended
};

struct SubmitOptions {
  int64_t priority = 0;
  std::vector<std::string> tags = {};
  uint32_t attempts_max = 0;
  DurationNs backoff = 0;
  DurationNs attempt_timeout = 0;
  DurationNs retention = 0;
  DurationNs delay = 0;
  std::string dedup_id = {};
  std::vector<std::string> after = {};
  module::Headers headers = {};
  bool headers_optional = false;
  std::string active_id = {};
  std::string signal_name = {};
  Bytes signal_value = {};
  bool signal_json = false;
  std::vector<std::string> allow = {}, secrets = {}, paths = {};
  bool confined = false;
  coord::Hold* owner = nullptr;  // see owned.h
  const board::Request* scope = nullptr;
};

struct ListOptions {
  uint32_t limit = 0;
  int64_t since_ms = 0;
  int64_t before_ms = 0;
  std::string order = {};
};

struct PurgeOptions {
  std::string state = {};
  int64_t before_ms = 0;
};

struct ScheduleOptions {
  int64_t priority = 0;
  std::vector<std::string> tags = {};
  uint32_t attempts_max = 0;
  DurationNs backoff = 0;
  DurationNs attempt_timeout = 0;
  DurationNs retention = 0;
  DurationNs every = 0;
  std::string cron = {};
  std::string time_zone = {};
  std::string missed = {};
  std::string overlap = {};
  std::vector<std::string> allow = {}, secrets = {}, paths = {};
  bool confined = false;
};

struct HookOptions {
  int64_t priority = 0;
  std::vector<std::string> tags = {};
  uint32_t attempts_max = 0;
  DurationNs backoff = 0;
  DurationNs attempt_timeout = 0;
  DurationNs retention = 0;
  std::vector<std::string> allow = {}, secrets = {}, paths = {};  // only of a workflow's child
  bool confined = false;
};

struct WorkerOptions {
  uint32_t concurrency = 0;
  DurationNs lease = 0;
  std::vector<std::string> tags = {};
  bool workflow = false;
  bool strict = false;
  bool turns = false;
  bool replay_always = false;
  bool lenient = false;
  std::string replay_checks = {};
  std::string defaults = {};
  DurationNs retry_for = 0;
  DurationNs failed_retention = 0;
  std::string on_error = {};
  std::string step_policy = {};
  uint32_t step_attempts_max = 0;
  DurationNs step_backoff = 0;
  DurationNs step_timeout = 0;
  DurationNs step_cancel_grace = 0;
  bool confines = false;
  std::vector<std::string> allow = {};
  bool requires_rights = false;

  HookOptions steps() const {
    return {.attempts_max = step_attempts_max, .backoff = step_backoff, .attempt_timeout = step_timeout};
  }
};

struct Submitted {
  std::string id;
};

struct Cancelled {
  bool changed = false;
};

struct Changed {
  bool changed = false;
};

struct Count {
  uint64_t jobs = 0;
};

struct Info {
  std::string id, kind, state;
  int64_t priority = 0;
  std::vector<std::string> tags = {};
  uint32_t attempt = 0, attempts_max = 0, steps = 0, percent = 0;
  std::string note = {}, error = {};
  std::optional<NodeId> worker = {};
  int64_t submitted_ms = 0, started_ms = 0, finished_ms = 0, tick_ms = 0;
  Bytes payload = {};
  bool json = false;
  std::string result_blob = {};
  module::Headers headers = {};
  std::string rights = {};
  std::vector<std::string> allow = {}, secrets = {}, paths = {};
  bool has_timer = false;  // only for the engine: time alone will end its delay
};

struct Failure {
  uint32_t attempt = 0;
  int64_t time_ms = 0;
  std::optional<NodeId> worker = {};
  std::string error = {}, trace = {};
};

struct LogLine {
  uint64_t number = 0;
  int64_t time_ms = 0;
  uint32_t attempt = 0;
  std::string text = {};
};

struct KindInfo {
  std::string name;
  uint64_t blocked, delayed, ready, running, succeeded, failed, cancelled, workers, schedules;
  bool paused = false;
  uint64_t unserved_runs = 0;  // ordered runs that are ready while workers are idle
};

struct ScheduleInfo {
  std::string kind, name;
  DurationNs every = 0;
  std::string cron, time_zone, missed;
  int64_t next_ms = 0;
  std::string last_job;
  uint64_t refused = 0;
};

struct Tick {
  int64_t time_ms = 0;
};

struct HookInfo {
  std::string kind, name;
  bool members = false;
  Bytes prefix;
};

// Starts an attempt, or asks it to stop.
struct Request {
  uint64_t token = 0;
  bool cancel = false;
  std::string id = {};
  Bytes payload = {};
  bool json = false;
  uint32_t attempt = 0;
  bool compensating = false;
  int64_t tick_ms = 0;
  module::Headers headers = {};
  bool ordered = false;
  uint64_t handler = 0;
  std::string defaults = {};
  bool strict = false;
  bool confined = false;
  std::vector<std::string> allow = {}, secrets = {}, paths = {};
  bool names_release = false;
  bool inherited = false;
  std::optional<board::Rights> ceiling = {};  // only for the engine: inherited rights, on any worker
};

struct AttemptTicket {
  std::string text;
};

struct WaitInfo {
  std::string kind, name;
  int64_t until_ms = 0;
};

struct Published {
  std::string name;
  Bytes data;
  bool json = false;
};

// What a workflow does at a step: end the attempt, use the recorded value, or else run and record it.
struct StepState {
  std::string key = {};
  bool stop = false;
  bool recorded = false;
  Bytes data = {};
  bool json = false;
  bool skipped = false;
};

struct HistoryEvent {
  int64_t time_ms = 0;
  uint32_t attempt = 0;
  std::string kind = {}, name = {};
  Bytes data = {};
  bool json = false;
};

// A step to compensate, with its recorded value.
struct Compensation {
  std::string key = {};
  Bytes data = {};
  bool json = false;
};

}  // namespace aspen::jobs
