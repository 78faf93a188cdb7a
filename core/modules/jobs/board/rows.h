// How the jobs of one kind are stored.
//
// A key is Area::job, the kind, a zero byte, a Table and the table's own key. A schedule's key is
// Area::job_schedule, the kind, a zero byte and its name.
//
// Clients of earlier releases decode these rows, so what was added since has tables of its own.
#pragma once

#include "core/modules/jobs/board/protocol.h"

namespace aspen::coord::board {

enum class Table : char {
  handler = 'A',          // token of a revoked attempt whose handler has not returned: the job's id
  failed_branch = 'B',    // id of a workflow with a failed branch that nothing has awaited: empty
  holds = 'H',            // id: HoldsRow
  schedule_rights = 'S',  // name of a schedule: RightsRow
  age = 'a',              // when its retention began, id: empty
  blob = 'b',             // the same, of a job whose result is a blob: KeptRow
  cut = 'c',              // the CutRow
  dependent = 'd',        // id, number: the JobRef that waits for the job
  expiry = 'e',           // time, id: empty, or a KeptRow if the job was deleted early
  failure = 'f',          // id, the attempt modulo kFailuresMax: FailureRow
  put_off = 'g',          // id: its key in `age`, if that is not at JobRow::not_before
  history = 'h',          // id, a step's key: HistoryRow (flow_rows.h)
  input = 'i',            // id: InputRow
  job = 'j',              // id: JobRow
  dedup = 'k',            // deduplication id: id
  log = 'l',              // id, number: LogRow
  configured = 'm',       // the Configure
  needed = 'n',           // id, a job's name: the JobRef that may read the result until it has ended
  serial = 'o',           // name of a schedule whose jobs do not overlap: empty
  payload = 'p',          // id: the bytes
  rights = 'q',           // id: RightsRow
  ready = 'r',            // lane, position: id, and from cluster version 5 the time
  step = 's',             // id, key: StepRow
  timer = 't',            // time, id, and for id 0 the name of a schedule: empty
  diverged = 'u',         // id of a paused workflow: empty
  revoked = 'v',          // id of a job that a revocation has cancelled: empty
  flow = 'w',             // id, and what flow_rows.h lists
  erased = 'x',     // the State that an erased kind continues from, so that no id or token is used twice
  active = 'y',     // active id: the id of the unfinished job that has it
  active_id = 'z',  // id: the active id that it was submitted with
};

Bytes row_key(std::string_view kind, Table table, BytesView rest = {});
Bytes schedule_key(std::string_view kind, std::string_view name);
Bytes failure_key(std::string_view kind, uint64_t id, uint32_t attempt);

enum class Status : uint8_t { blocked, delayed, ready, running, succeeded, failed, cancelled };
inline constexpr const char* kStatusNames[] = {"blocked",   "delayed", "ready",    "running",
                                               "succeeded", "failed",  "cancelled"};
inline constexpr size_t kStatusCount = std::size(kStatusNames);
// In the error of a workflow, between that of a compensation and the original one.
inline constexpr std::string_view kCompensationCause = "; it began because: ";
// Before the last part of such an error, which names the steps whose effects may remain.
inline constexpr std::string_view kCaveatMark = "; not compensated: ";
inline constexpr std::string_view kRevokedCause = "the ticket that submitted it was revoked";
inline constexpr std::string_view kWorkerLostCause = "its worker ended or lost its lease";
inline constexpr std::string_view kCancelledCause = "it was cancelled";  // a Stop adds why
inline constexpr char kScopeTimerMark =
    '\0';  // in place of a schedule's name, before a claim or a number: OwnersTimer
inline constexpr std::string_view kTerminatedMark = "it was terminated";  // how its error begins
inline constexpr uint64_t kExtraRowBytes = 128;  // what a row adds to JobRow::extra_bytes, beside its value

struct JobRow {
  static constexpr uint64_t kKind = 21;
  uint64_t id = 0;
  Status status = Status::blocked;
  Policy policy = {};
  bool json = false;  // of the payload
  uint64_t payload_bytes = 0;
  uint64_t extra_bytes = 0;  // of its input, failures, logs and steps
  std::string dedup_id = {};
  WallNs submitted = 0;
  WallNs started = 0;
  WallNs finished = 0;
  WallNs tick = 0;
  WallNs not_before = 0;  // of an ended job, from cluster version 4: when its retention begins
  WallNs timer = 0;       // ends a delay or an attempt, or notifies dependents; 0: none
  uint64_t position = 0;  // in its lane, while it is ready
  uint32_t attempt = 0;
  uint32_t failures = 0;  // since its last recorded step
  uint64_t token = 0;     // 0 unless it is running
  ClaimId worker = {};
  std::optional<NodeId> node = {};
  uint32_t dependencies = 0;  // that have not succeeded
  uint64_t dependents = 0;
  uint64_t notified = 0;  // of those
  bool workflow = false;
  bool cancelling = false;
  bool compensating = false;
  uint32_t steps = 0;
  uint32_t uncompensated = 0;
  uint64_t log_lines = 0;  // including deleted ones
  Progress progress = {};
  std::string error = {};
  Value result = {};
  std::string blob = {};

  bool ended() const { return status >= Status::succeeded; }
  bool is_revoked() const { return status == Status::cancelled && error == kRevokedCause; }
  // Nobody has wanted this end, so the job is kept for an operator.
  bool needs_operator() const { return status == Status::failed || is_revoked(); }
  // It is retained only for that operator, and has given up its deduplication id.
  bool outlasts_retention(WallNs now) const {
    return needs_operator() && not_before > finished + kSecond && now >= finished + policy.retention;
  }
  // Some of its steps are gone. An ended job has no other use for a position.
  bool deleting() const { return ended() && position != 0; }
  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("status", self.status, {.max = kStatusCount - 1});
    field("policy", self.policy);
    field("json", self.json);
    field("payload_bytes", self.payload_bytes);
    field("extra_bytes", self.extra_bytes);
    field("dedup_id", self.dedup_id, kLabelBounds);
    field("submitted", self.submitted);
    field("started", self.started);
    field("finished", self.finished);
    field("tick", self.tick);
    field("not_before", self.not_before);
    field("timer", self.timer);
    field("position", self.position);
    field("attempt", self.attempt);
    field("failures", self.failures);
    field("token", self.token);
    field("worker", self.worker);
    field("node", self.node);
    field("dependencies", self.dependencies);
    field("dependents", self.dependents);
    field("notified", self.notified);
    field("workflow", self.workflow);
    field("cancelling", self.cancelling);
    field("compensating", self.compensating);
    field("steps", self.steps);
    field("uncompensated", self.uncompensated);
    field("log_lines", self.log_lines);
    field("progress", self.progress);
    field("error", self.error, kTextBounds);
    field("result", self.result);
    field("blob", self.blob, kTextBounds);
  }
};

// What a job's owners still wait for (holds.cc). It is independent of the JobRow.
struct HoldsRow {
  static constexpr uint64_t kKind = 84;
  uint64_t holds = 0;
  bool holds_itself = false;  // one of them is that it is an unfinished child
  std::optional<JobRef> parent = {};

  static void fields(auto& self, auto& field) {
    field("holds", self.holds, {.min = 1});
    field("holds_itself", self.holds_itself);
    field("parent", self.parent);
  }
};

inline Bytes holds_key(const JobRef& job) {
  return row_key(job.kind, Table::holds, sortable(job.id));
}

struct Releases {
  static constexpr uint64_t kKind = 85;
  std::vector<uint64_t> tokens = {};  // of handlers
  std::optional<JobRef> job = {};     // that has one hold less

  static void fields(auto& self, auto& field) {
    field("tokens", self.tokens, {.count = 2 * kBatchJobsMax});
    field("job", self.job);
  }
};

using OwnersTimer = std::variant<ScopedJob, Releases>;

// What is needed of a finished job until its retention ends, even without its JobRow.
struct KeptRow {
  static constexpr uint64_t kKind = 77;
  WallNs since = 0;
  DurationNs retention = 0;
  std::string dedup_id = {};
  std::string blob = {};

  static void fields(auto& self, auto& field) {
    field("since", self.since);
    field("retention", self.retention, kDurationBounds);
    field("dedup_id", self.dedup_id, kLabelBounds);
    field("blob", self.blob, kTextBounds);
  }
};

// Of the last job that was deleted early.
struct CutRow {
  static constexpr uint64_t kKind = 78;
  DurationNs kept = 0;
  WallNs until = 0;  // the end of its retention

  static void fields(auto& self, auto& field) {
    field("kept", self.kept);
    field("until", self.until);
  }
};

struct LogRow {
  static constexpr uint64_t kKind = 22;
  WallNs time = 0;
  uint32_t attempt = 0;
  std::string text = {};

  static void fields(auto& self, auto& field) {
    field("time", self.time);
    field("attempt", self.attempt);
    field("text", self.text, kTextBounds);
  }
};

// What a job was submitted with besides its payload and policy, if anything.
struct InputRow {
  static constexpr uint64_t kKind = 28;
  module::Headers headers = {};
  std::set<JobRef> after = {};

  static void fields(auto& self, auto& field) {
    field("headers", self.headers, {.count = module::kHeadersMax});
    field("after", self.after, {.count = kDependenciesMax});
  }
};

struct FailureRow {
  static constexpr uint64_t kKind = 29;
  uint32_t attempt = 0;
  WallNs time = 0;
  std::optional<NodeId> node = {};
  std::string error = {};
  std::string trace = {};

  static void fields(auto& self, auto& field) {
    field("attempt", self.attempt);
    field("time", self.time);
    field("node", self.node);
    field("error", self.error, kTextBounds);
    field("trace", self.trace, {.max = kTraceBytesMax, .text = true});
  }
};

struct StepRow {
  static constexpr uint64_t kKind = 23;
  Value value = {};

  static void fields(auto& self, auto& field) { field("value", self.value); }
};

struct ScheduleRow {
  static constexpr uint64_t kKind = 24;
  SetSchedule plan = {};
  WallNs next = 0;      // 0: never, as after its author's revocation
  uint32_t behind = 0;  // missed ticks that have fired in a row
  uint64_t last_job = 0;
  uint64_t refused = 0;  // ticks, because the kind or its quota was full

  static void fields(auto& self, auto& field) {
    field("plan", self.plan);
    field("next", self.next);
    field("behind", self.behind);
    field("last_job", self.last_job);
    field("refused", self.refused);
  }
};

// The data of a worker's claim.
struct WorkerRow {
  static constexpr uint64_t kKind = 25;
  Open offer = {};
  uint64_t waiter = 0;
  std::set<uint64_t> held = {};     // ids
  std::set<uint64_t> revoked = {};  // tokens of attempts that it should stop, until it finishes them

  static void fields(auto& self, auto& field) {
    field("offer", self.offer);
    field("waiter", self.waiter);
    field("held", self.held, {.count = kBatchJobsMax});
    field("revoked", self.revoked, {.count = 2 * kBatchJobsMax});
  }
};

// Rows that are consumed in key order. A scan starts at `front` and reads at most `size` rows, so it passes
// neither the consumed rows' tombstones nor the next table's.
struct Line {
  Bytes front = {};  // no key is lower
  uint64_t size = 0;

  void add(const Bytes& key) {
    if (size++ == 0 || key < front) front = key;
  }
  static void fields(auto& self, auto& field) {
    field("front", self.front);
    field("size", self.size);
  }
};

// The unfinished jobs with one priority and one set of tags. Ready ordered runs are in a second lane, which
// counts no jobs and is closed to workers that cannot replay them.
struct Lane {
  static constexpr uint32_t kOrderedRank = 256;  // is added to the rank of such a lane
  uint64_t number = 0;
  uint32_t rank = 0;
  Tags tags = {};
  uint64_t jobs = 0;
  Line ready = {};

  bool ordered() const { return rank >= kOrderedRank; }
  uint32_t priority() const { return rank % kOrderedRank; }
  static void fields(auto& self, auto& field) {
    field("number", self.number);
    field("rank", self.rank);
    field("tags", self.tags, kTagBounds);
    field("jobs", self.jobs);
    field("ready", self.ready);
  }
};

// The object's state.
struct State {
  static constexpr uint64_t kKind = 26;
  uint64_t last_id = 0;
  uint64_t last_number = 0;  // of tokens, positions and lanes
  std::vector<Lane> lanes = {};
  Line timers = {};
  Line expiries = {};
  std::vector<uint64_t> counts = {};  // by Status
  std::vector<uint64_t> totals = {};  // of jobs that have entered each
  uint64_t unfinished_bytes = 0;
  uint64_t kept_bytes = 0;
  uint64_t workers = 0;
  uint64_t schedules = 0;
  bool unserved = false;  // a waiter may match a ready job

  uint64_t count(Status status) const { return counts[static_cast<size_t>(status)]; }
  Lane* find_lane(const Policy& policy);
  void join_lane(const Policy& policy, size_t count);
  // The ordered runs among the ready jobs.
  uint64_t ready_runs() const;
  // No job ever enters Status::blocked, so its total is free to hold this.
  bool paused() const { return totals[0] != 0; }
  void set_paused(bool paused) { totals[0] = paused ? 1 : 0; }
  // That of a new object is empty.
  static Result<State> decode(BytesView bytes);
  static void fields(auto& self, auto& field) {
    field("last_id", self.last_id);
    field("last_number", self.last_number);
    field("lanes", self.lanes, {.count = 2 * kLanesMax});
    field("timers", self.timers);
    field("expiries", self.expiries);
    field("counts", self.counts, {.count = kStatusCount});
    field("totals", self.totals, {.count = kStatusCount});
    field("unfinished_bytes", self.unfinished_bytes);
    field("kept_bytes", self.kept_bytes);
    field("workers", self.workers);
    field("schedules", self.schedules);
    field("unserved", self.unserved);
  }
};

}  // namespace aspen::coord::board
