// The body and the reply of a job kind's step. As for queues, one step carries all operations that a node
// collected meanwhile, and each has its own outcome.
#pragma once

#include "core/module/author.h"
#include "core/module/headers.h"
#include "core/module/scope_work.h"
#include "core/module/steps/step.h"
#include "core/modules/jobs/board/cron.h"
#include "core/modules/jobs/board/rights.h"
#include "core/modules/jobs/board/run_protocol.h"

namespace aspen::coord::board {

// What a Submit of one job does besides.
struct Address {
  std::string active_id = {};  // an unfinished job that has it is used instead
  std::string signal = {};     // that the job gets, with `value`
  Value value = {};

  static void fields(auto& self, auto& field) {
    field("active_id", self.active_id, kLabelBounds);
    field("signal", self.signal, kLabelBounds);
    field("value", self.value);
  }
};

struct Submit {
  static constexpr uint64_t kKind = 1;
  std::vector<Bytes> payloads = {};
  bool json = false;
  Policy policy = {};
  DurationNs delay = 0;
  std::string dedup_id = {};
  std::set<JobRef> after = {};
  codec::Added<module::Headers> headers = {};  // of each job
  codec::Added<Address> address = {};
  codec::Added<Rights> rights = {};             // of each job; inherited, unless the policy has kRightsTag
  codec::Added<module::Author> submitter = {};  // of those rights, if a member submits for another

  // An empty address may only hold its place before the rights.
  bool is_addressed() const {
    return address && !(rights && address->active_id.empty() && address->signal.empty());
  }
  // Also adds the fields that come before them.
  void set_rights(Rights given) {
    if (!headers) headers.emplace();
    if (!address) address.emplace();
    rights.emplace(std::move(given));
  }
  uint32_t version_needed() const {
    if (submitter || (rights && !asks_for_rights(policy))) return kv::kClusterVersionDescendants;
    if (rights) return kClusterVersionRights;
    return address ? kv::kClusterVersionRunEndings : 0;
  }
  static void fields(auto& self, auto& field) {
    field("payloads", self.payloads, {.max = kPayloadBytesMax, .count = kBatchJobsMax});
    field("json", self.json);
    field("policy", self.policy);
    field("delay", self.delay, kDurationBounds);
    field("dedup_id", self.dedup_id, kLabelBounds);
    field("after", self.after, {.count = kDependenciesMax});
    field("headers", self.headers, {.count = module::kHeadersMax});
    field("address", self.address);
    field("rights", self.rights);
    field("submitter", self.submitter);
  }
};

// Also removes the worker's previous waiter.
struct Take {
  static constexpr uint64_t kKind = 2;
  ClaimId worker = {};
  uint32_t count = 0;
  uint64_t waiter = 0;  // if no job is ready, a claim with the worker's lease and this number waits

  static void fields(auto& self, auto& field) {
    field("worker", self.worker);
    field("count", self.count, {.max = kBatchJobsMax});
    field("waiter", self.waiter);
  }
};

// Removes a waiter, and releases the jobs that were handed to it.
struct Withdraw {
  static constexpr uint64_t kKind = 3;
  ClaimId worker = {};
  uint64_t waiter = 0;

  static void fields(auto& self, auto& field) {
    field("worker", self.worker);
    field("waiter", self.waiter);
  }
};

struct Progress {
  uint32_t percent = 0;
  std::string note = {};

  static void fields(auto& self, auto& field) {
    field("percent", self.percent, {.max = 100});
    field("note", self.note, kTextBounds);
  }
};

struct Report {
  static constexpr uint64_t kKind = 4;
  Receipt receipt = {};
  std::optional<Progress> progress = {};
  std::vector<std::string> lines = {};
  uint32_t dropped = 0;  // lines before these, which the worker could not keep

  static void fields(auto& self, auto& field) {
    field("receipt", self.receipt);
    field("progress", self.progress);
    field("lines", self.lines, {.max = kTextBytesMax, .count = kLogLinesMax, .text = true});
    field("dropped", self.dropped);
  }
};

enum class StepRole : uint8_t { plain = 0, compensable = 1, compensation = 2 };

// Records a step of a workflow, unless it has been recorded.
struct Record {
  static constexpr uint64_t kKind = 5;
  Receipt receipt = {};
  std::string key = {};
  StepRole role = StepRole::plain;
  Value value = {};

  static void fields(auto& self, auto& field) {
    field("receipt", self.receipt);
    field("key", self.key, kTextBounds);
    field("role", self.role, {.max = 2});
    field("value", self.value);
  }
};

enum class Ending : uint8_t {
  success = 0,
  failure = 1,
  rejection = 2,  // a failure without further attempts
  release = 3,    // the attempt does not count
  sleep = 4,      // records the step `text`, and runs the job again after `delay`
};

struct Finish {
  static constexpr uint64_t kKind = 6;
  ClaimId worker = {};
  Receipt receipt = {};
  Ending ending = Ending::success;
  Value result = {};      // of a failure: the stack trace, which earlier releases ignore
  std::string text = {};  // of a success: the blob that has the result, if any; of a failure: the error
  // Of a success, unless it is 0: 1 more than the last mail that the run has seen. From cluster version 6 on,
  // later mail makes it a release.
  DurationNs delay = 0;

  static void fields(auto& self, auto& field) {
    field("worker", self.worker);
    field("receipt", self.receipt);
    field("ending", self.ending, {.max = 4});
    field("result", self.result);
    field("text", self.text, kTextBounds);
    field("delay", self.delay, kDurationBounds);
  }
};

inline constexpr size_t kCauseBytesMax = 512;

struct Cancel {
  static constexpr uint64_t kKind = 7;
  uint64_t id = 0;

  static void fields(auto& self, auto& field) { field("id", self.id); }
};

// Ends a job as cancelled, without its worker and without compensations.
struct Terminate {
  static constexpr uint64_t kKind = 19;
  uint64_t id = 0;
  std::string reason = {};

  static uint32_t version_needed() { return kv::kClusterVersionRunEndings; }
  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("reason", self.reason, kLabelBounds);
  }
};

// A Cancel with a cause, which can be repeated to learn how far it is. Its outcome has `first_id` once the
// job has ended, and is `changed` until its handlers and descendants have ended too.
struct Stop {
  static constexpr uint64_t kKind = 65;
  uint64_t id = 0;
  std::string cause = {};

  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("cause", self.cause, {.max = kCauseBytesMax, .text = true});
  }
};

enum class Missed : uint8_t { once = 0, skip = 1, all = 2 };

struct SetSchedule {
  static constexpr uint64_t kKind = 8;
  std::string name = {};
  DurationNs every = 0;  // 0: by `cron`
  Cron cron = {};
  std::string cron_text = {};
  std::string zone_name = {};
  Missed missed = Missed::once;
  Value payload = {};
  Policy policy = {};

  static void fields(auto& self, auto& field) {
    field("name", self.name, kLabelBounds);
    field("every", self.every, kDurationBounds);
    field("cron", self.cron);
    field("cron_text", self.cron_text, kLabelBounds);
    field("zone_name", self.zone_name, kLabelBounds);
    field("missed", self.missed, {.max = 2});
    field("payload", self.payload);
    field("policy", self.policy);
  }
};

// Sets a schedule that skips its ticks while its last job is unfinished.
struct SetSerialSchedule {
  static constexpr uint64_t kKind = 18;
  SetSchedule plan = {};

  static void fields(auto& self, auto& field) { SetSchedule::fields(self.plan, field); }
};

// Sets a schedule whose jobs have these rights, as in a Submit.
struct SetScheduleWithRights {
  static constexpr uint64_t kKind = 81;
  SetSchedule plan = {};
  bool is_serial = false;
  Rights rights = {};

  static void fields(auto& self, auto& field) {
    SetSchedule::fields(self.plan, field);
    field("is_serial", self.is_serial);
    field("rights", self.rights);
  }
};

// The kind's settings. 0 leaves one unchanged.
struct Configure {
  static constexpr uint64_t kKind = 17;
  DurationNs retry_for = 0;
  DurationNs failed_retention = 0;

  static void fields(auto& self, auto& field) {
    field("retry_for", self.retry_for, kDurationBounds);
    field("failed_retention", self.failed_retention, kDurationBounds);
  }
};

struct RemoveSchedule {
  static constexpr uint64_t kKind = 9;
  std::string name = {};

  static void fields(auto& self, auto& field) { field("name", self.name, kLabelBounds); }
};

// Makes a failed or cancelled job ready again.
struct Retry {
  static constexpr uint64_t kKind = 14;
  uint64_t id = 0;

  static void fields(auto& self, auto& field) { field("id", self.id); }
};

struct Pause {
  static constexpr uint64_t kKind = 15;
  bool paused = false;

  static void fields(auto& self, auto& field) { field("paused", self.paused); }
};

// Deletes finished jobs, as many as the entry has room for.
struct Purge {
  static constexpr uint64_t kKind = 16;
  std::vector<uint64_t> ids = {};
  WallNs finished_by = 0;  // spares a job that was retried after the client chose it

  static void fields(auto& self, auto& field) {
    field("ids", self.ids, {.count = kBatchJobsMax});
    field("finished_by", self.finished_by);
  }
};

// Adds to a workflow's mailbox `name`.
struct Signal {
  static constexpr uint64_t kKind = 40;
  uint64_t id = 0;
  std::string name = {};
  Bytes data = {};
  bool json = false;

  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("name", self.name, kLabelBounds);
    field("data", self.data, {.max = kInlineResultBytesMax});
    field("json", self.json);
  }
};

// Sends a request: a signal whose sender waits for an Answer. The outcome's `first_id` is its number.
struct Ask {
  static constexpr uint64_t kKind = 83;
  Signal signal = {};

  static uint32_t version_needed() { return kv::kClusterVersionDescendants; }
  static void fields(auto& self, auto& field) { Signal::fields(self.signal, field); }
};

// Records the first mail, or the wait's timeout, as the step `key`. If the step is recorded, its value is the
// payload of the outcome's one delivery.
struct Receive {
  static constexpr uint64_t kKind = 41;
  Receipt receipt = {};
  std::string key = {};
  std::string mailbox = {};

  static void fields(auto& self, auto& field) {
    field("receipt", self.receipt);
    field("key", self.key, kTextBounds);
    field("mailbox", self.mailbox, kTextBounds);
  }
};

// Submits a child, and records its id as the step `key`. The outcome is as for a Receive.
struct Spawn {
  static constexpr uint64_t kKind = 42;
  Receipt receipt = {};
  std::string key = {};
  std::string kind = {};
  Value payload = {};
  Policy policy = {};

  static void fields(auto& self, auto& field) {
    field("receipt", self.receipt);
    field("key", self.key, kTextBounds);
    field("kind", self.kind, kLabelBounds);
    field("payload", self.payload);
    field("policy", self.policy);
  }
};

// Mail ends the sleep, and a delay of 0 means that nothing else does.
struct Awaiting {
  static constexpr uint64_t kKind = 43;
  std::string mailbox = {};

  static void fields(auto& self, auto& field) { field("mailbox", self.mailbox, kTextBounds); }
};

struct Diverged {
  static constexpr uint64_t kKind = 44;
  std::string reason = {};

  static void fields(auto& self, auto& field) { field("reason", self.reason, kTextBounds); }
};

struct Continued {
  static constexpr uint64_t kKind = 45;
  Value payload = {};

  static void fields(auto& self, auto& field) { field("payload", self.payload); }
};

// From cluster version 4, what the result of a Finish with Ending::sleep may hold. Parked needs version 5.
using Suspension = std::variant<Awaiting, Diverged, Continued, Parked>;

using Operation = std::variant<Submit, Take, Withdraw, Report, Record, Finish, Cancel, SetSchedule,
                               RemoveSchedule, Retry, Pause, Purge, Signal, Receive, Spawn, Advance, Accuse,
                               Configure, SetSerialSchedule, Terminate, Stop, SetScheduleWithRights, Ask>;

struct Batch {
  static constexpr uint64_t kKind = 10;
  std::vector<Operation> operations = {};
  bool atomic = false;  // a refused operation fails the step, and with it the transaction
  codec::Added<module::Author> author = {};  // the leader's word, if an operation needs_author()

  uint32_t version_needed() const {
    return author && author->tickets.size() > limits::kGrantChainMax ? kv::kClusterVersionDescendants : 0;
  }
  static void fields(auto& self, auto& field) {
    field("operations", self.operations, {.count = kBatchJobsMax});
    field("atomic", self.atomic);
    field("author", self.author);
  }
};

// Makes the step's claim a worker.
struct Open {
  static constexpr uint64_t kKind = 11;
  NodeId node = {};
  Tags tags = {};
  bool workflow = false;

  // A tag that begins with a space, which no job can require, describes the worker's process for people.
  // Workers of earlier releases have none, and cannot decode headers.
  std::string_view label() const {
    return !tags.empty() && tags.begin()->starts_with(' ') ? std::string_view(*tags.begin()).substr(1)
                                                           : std::string_view();
  }
  bool has(std::string_view tag) const { return tags.contains(std::string(tag)); }
  static void fields(auto& self, auto& field) {
    field("node", self.node);
    field("tags", self.tags, {.max = kLabelBytesMax, .count = kWorkerTagsMax, .text = true});
    field("workflow", self.workflow);
  }
};

// Makes the step's claim the owner of the kind's next job, which is cancelled when the claim ends. A Submit
// follows in the same transaction. The claim's data is the JobRef.
struct Own {
  static constexpr uint64_t kKind = 60;

  static void fields(auto& /*self*/, auto& /*field*/) {}
};

// The same, but the job ends after the work of the scopes inside its own, and with a cause.
struct OwnInScope {
  static constexpr uint64_t kKind = 66;
  std::string path = {};
  std::string cause = {};

  static void fields(auto& self, auto& field) {
    field("path", self.path, {.max = module::kScopePathBytesMax, .text = true});
    field("cause", self.cause, {.max = kCauseBytesMax, .text = true});
  }
};

// The same, but the job also ends after `time_left`, with the cause `overdue`.
struct OwnUntil {
  static constexpr uint64_t kKind = 82;
  OwnInScope scope = {};
  DurationNs time_left = 0;
  std::string overdue = {};

  static void fields(auto& self, auto& field) {
    field("scope", self.scope);
    field("time_left", self.time_left, kDurationBounds);
    field("overdue", self.overdue, {.max = kCauseBytesMax, .text = true});
  }
};

// The data of such a claim, and then of the timers by which its job is ended.
struct ScopedJob {
  static constexpr uint64_t kKind = 67;
  uint64_t id = 0;
  OwnInScope scope = {};
  ClaimId claim = {};
  WallNs released = 0;
  codec::Added<WallNs> deadline = {};

  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("scope", self.scope);
    field("claim", self.claim);
    field("released", self.released);
    field("deadline", self.deadline);
  }
};

using Request = std::variant<Batch, Open, Own, OwnInScope, OwnUntil>;

struct Delivery {
  Receipt receipt = {};
  Value payload = {};
  uint32_t attempt = 0;
  bool has_steps = false;
  bool compensating = false;
  WallNs tick = 0;
  DurationNs retention = 0;
  module::Headers headers = {};     // not a field, because a delivery is inline: see DeliveryDetails
  std::optional<Terms> terms = {};  // likewise
  std::optional<AttemptRights> rights = {};

  static void fields(auto& self, auto& field) {
    field("receipt", self.receipt);
    field("payload", self.payload);
    field("attempt", self.attempt);
    field("has_steps", self.has_steps);
    field("compensating", self.compensating);
    field("tick", self.tick);
    field("retention", self.retention, kDurationBounds);
  }
};

struct AttemptHeaders {
  uint64_t token = 0;
  module::Headers headers = {};

  static void fields(auto& self, auto& field) {
    field("token", self.token);
    field("headers", self.headers, {.count = module::kHeadersMax});
  }
};

// What was added to the deliveries of a message, at its end. Each list is absent unless it is needed.
struct DeliveryDetails {
  codec::Added<std::vector<AttemptHeaders>> headers = {};
  codec::Added<std::vector<Terms>> terms = {};
  codec::Added<std::vector<AttemptRights>> rights = {};
  codec::Added<std::vector<uint64_t>> heirs = {};  // the tokens whose rights are inherited

  // Before the message is encoded, and after it is decoded.
  void detach(std::vector<Delivery>& deliveries);
  void attach(std::vector<Delivery>& deliveries);
  static void fields(auto& self, auto& field, size_t count_max) {
    field("headers", self.headers, {.count = count_max});
    field("terms", self.terms, {.count = count_max});
    field("rights", self.rights, {.count = count_max});
    field("heirs", self.heirs, {.count = count_max});
  }
};

// The data of a waiter's claim once it has been served.
struct Grant {
  static constexpr uint64_t kKind = 12;
  ClaimId worker = {};
  std::vector<Delivery> deliveries = {};
  DeliveryDetails details = {};

  static void fields(auto& self, auto& field) {
    field("worker", self.worker);
    field("deliveries", self.deliveries, {.count = kBatchJobsMax});
    DeliveryDetails::fields(self.details, field, kBatchJobsMax);
  }
};

struct Outcome {
  std::optional<Error> refusal = {};  // then the operation changed nothing
  uint64_t first_id = 0;              // of a Submit; of a Purge, how many jobs it deleted
  // Of a Cancel, a Terminate or a Pause. Of a Purge: jobs remain. Of a Submit: it did nothing, because the
  // job `first_id` has its active id and is ending.
  bool changed = false;
  std::vector<Delivery> deliveries = {};
  uint64_t position = 0;  // of a Take that waits: its grant follows this log index

  static void fields(auto& self, auto& field) {
    field("refusal", self.refusal);
    field("first_id", self.first_id);
    field("changed", self.changed);
    field("deliveries", self.deliveries, {.count = kBatchJobsMax});
    field("position", self.position);
  }
};

struct Reply {
  static constexpr uint64_t kKind = 13;
  std::vector<Outcome> outcomes = {};
  DeliveryDetails details = {};

  static void fields(auto& self, auto& field) {
    field("outcomes", self.outcomes, {.count = kBatchJobsMax});
    DeliveryDetails::fields(self.details, field, 2 * kBatchJobsMax);
  }
};

// The rows that an entry may have changed before it starts another operation, timer or hand-over.
inline constexpr size_t kEntryRowsMax = 5100;

// An upper bound on what a batch changes.
struct Weight {
  size_t rows = 0;
  size_t bytes = 0;
  size_t header_bytes = 0;

  // Returns whether the batch is still within its limits.
  bool add(const Operation& operation);
  // One of an Advance's.
  void add(const Change& change);
  bool fits() const;
};

// Null unless it sets a schedule.
const SetSchedule* schedule_in(const Operation& operation);
// Whether it adds work, and so is refused on a full disk.
bool is_producer(const Operation& operation);
// Whether it sets a schedule, or submits jobs with a delay, dependencies or rights.
bool needs_author(const Operation& operation);
// Whether members of earlier releases cannot apply it.
bool is_recent(const Operation& operation);
// Likewise for the members of the previous release alone.
bool is_newest(const Operation& operation);
Error no_such_job(const JobRef& job);
Error too_many_steps();
Error signal_too_large(size_t bytes);
std::string object_name(std::string_view kind);
Step make_step(std::string_view kind, const Request& request);

}  // namespace aspen::coord::board
