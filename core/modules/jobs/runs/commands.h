// What a workflow's worker and the engine tell each other. docs/reference/workflow-protocol.md describes the
// exchange, and capi/api/jobs.toml each field.
#pragma once

#include "core/modules/jobs/types.h"

namespace aspen::jobs {

enum class CommandKind : uint8_t {
  step = 1,
  sleep = 2,
  deadline = 3,
  wait = 4,
  start = 5,
  join = 6,
  child = 7,
  call = 8,
  send = 9,
  defer = 10,
  version = 11,
  set = 12,
  continue_as_new = 13,
  close_signals = 14,
  handle = 15,     // Run::issue makes it a `wait`
  condition = 16,  // and this a `sleep`
};
// When the code issued a command: in its turn; outside one (a stray), because something else than the flow
// had woken its task; or like that, and while another command was open.
enum class Timing : uint8_t { turn = 0, stray = 1, race = 2 };
enum class Change : uint8_t {
  withdraw = 1,
  resume = 2,
  cancel = 3,
  refuse = 4,
  abandon = 5,
  pause = 6,
  fail_branch = 7,
  await_branch = 8
};
enum class TryEnd : uint8_t { returned = 0, failed = 1, rejected = 2 };
enum class ActionKind : uint8_t {
  value = 1,
  error = 2,
  step_error = 3,
  skipped = 4,
  raise = 5,
  run = 6,
  stop = 7,
  compensate = 8,
  leave = 9,
};

// The cause of a function that has failed because it could not decode its payload.
inline constexpr uint64_t kPayloadCause = UINT32_MAX;

// What becomes of an attempt that has failed.
enum class FailureAction : uint8_t {
  retry,          // while the job has attempts
  give_up,        // without further attempts
  pause_at_last,  // retry, and pause instead of giving up
  pause_soon,     // likewise, after at most board::kAttemptsDefault attempts
  pause,
};

struct Command {
  uint64_t number = 0;
  CommandKind kind = CommandKind::step;
  std::string name = {};
  std::string target = {};
  std::string id = {};
  Value value = {};
  DurationNs duration = 0;
  bool compensable = false;
  bool concurrent = false;
  Timing timing = Timing::turn;
  uint32_t branch = 0;
  std::string place = {};
  std::optional<HookOptions> options = {};
  DurationNs cancel_grace = 0;      // of a step; 0: a cancel waits for it
  bool has_default_policy = false;  // `options` come from the run's defaults
  bool is_handled = false;          // of a wait
  bool is_condition = false;        // of a sleep

  bool has_outcome() const {
    return kind != CommandKind::defer && kind != CommandKind::set && kind != CommandKind::continue_as_new;
  }
  board::EntryKind entry_kind() const {
    return kind == CommandKind::close_signals ? board::EntryKind::send : static_cast<board::EntryKind>(kind);
  }
  // A replay may sleep without issuing it, or issue it where the recorded run did not.
  bool is_optional() const {
    return (kind == CommandKind::sleep || kind == CommandKind::deadline) && !name.empty();
  }
  // A wait that ends at once.
  bool is_poll() const { return kind == CommandKind::wait && duration == 1; }
  // Of a step; 0 without a policy.
  uint32_t tries() const;
  // Of a step's try; 0: none.
  DurationNs timeout() const;
  // What its key has after the count.
  std::string key_name() const;
  // Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED, PERMISSION_DENIED. It does not check a call.
  Result<> check(const crypto::Membership& ticket) const;
  // Checks the rights that a child states, and adds the store to its permissions. Errors: the same.
  Result<> settle_rights(const crypto::Membership& ticket, std::string_view store);
  // Requires: it starts a child, and both of those have passed.
  board::StartChild child(Value payload) const;
};

struct Completion {
  uint64_t command = 0;
  uint32_t number = 0;
  TryEnd end = TryEnd::returned;
  Value value = {};
  std::string text = {};
};

struct Action {
  ActionKind kind = ActionKind::leave;
  uint64_t command = 0;
  Bytes data = {};
  bool json = false;
  std::string text = {};
  std::string key = {};
  uint32_t number = 0;
  uint32_t attempt = 0;
  bool alone = false;
  uint32_t status = 0;
  int64_t time_ms = 0;

  static Action error(uint64_t command, const Error& error) {
    return {.kind = ActionKind::error,
            .command = command,
            .text = error.message,
            .status = static_cast<uint32_t>(error.code)};
  }
  // The function goes on after it.
  bool is_outcome() const { return kind <= ActionKind::raise; }
};

// Makes the idempotency keys of one run, which differ from those of all other runs.
struct RunIdentity {
  std::string job;
  WallNs submitted = 0;
  uint32_t first_attempt = 0;

  std::string key_of(std::string_view scope, std::string_view key) const;
};

// Why a run pauses, with the remedy.
std::string changed_code(std::string_view problem);
std::string stray_problem(std::string_view what);
std::string branch_failure(std::string_view error);

// Equal for JSON documents with equal values, whichever language wrote them.
std::string digest_of(const Value& value);

}  // namespace aspen::jobs
