#include "core/modules/jobs/board/retention.h"

#include "core/base/assert.h"
#include "core/base/mutant.h"

namespace aspen::coord::board {
namespace {

constexpr uint64_t kStoredIdBytes = 180;  // beside two copies of the id
constexpr uint64_t kIdBytesPerKeptByte = 3;
constexpr uint64_t kAssuredPart = 64;  // of the capacity, which a kind may keep until 90% are used
constexpr DurationNs kAssuredTime = 10 * kSecond;  // for which that part stays even then
constexpr uint64_t kFailedPart = 4;  // of what a kind keeps, within which failed jobs are not deleted early
constexpr DurationNs kPutOffTime = 60 * kSecond;
constexpr size_t kPurgedBytesMax = 8U << 20;  // in one entry

bool is_spared(const JobRow& job, const State& state) {
  return job.needs_operator() && !job.deleting() &&
         state.count(job.status) * kept_size(job) < state.kept_bytes / kFailedPart;
}

bool is_nearly_full(const Object::Space& space) {
  return space.used > space.capacity / 10 * 9;
}

bool exceeds_share(const State& state, const Object::Space& space) {
  return state.kept_bytes > space.capacity / kAssuredPart &&
         space.used + (state.kept_bytes / 2) > space.capacity / 4 * 3;
}

}  // namespace

// Rounded, so that deletions share log entries.
Bytes expiry_from(WallNs time, const JobRow& job) {
  return timed(next_multiple(time + job.policy.retention, kSecond), job.id);
}

uint64_t kept_size(const JobRow& job) {
  return kStoredJobBytes + job.payload_bytes + job.extra_bytes + job.result.data.size();
}

Bytes kept_row(const JobRow& job) {
  return codec::encode(KeptRow{job.not_before, job.policy.retention, job.dedup_id, job.blob});
}

bool keeps_too_much(const State& state, const Object::Space& space) {
  return state.kept_bytes > 0 && (exceeds_share(state, space) || is_nearly_full(space));
}

BareIds bare_ids(const State& state, size_t id_bytes) {
  const uint64_t jobs =
      state.count(Status::succeeded) + state.count(Status::failed) + state.count(Status::cancelled);
  const uint64_t count = state.expiries.size - std::min(state.expiries.size, jobs);
  return {count, count * (kStoredIdBytes + (2 * id_bytes)), kIdBytesPerKeptByte * state.kept_bytes};
}

Result<> Retention::check_id_space(const std::string& id, const std::optional<Object::Space>& space) const {
  const BareIds ids = bare_ids(state_, id.size());
  if (!space || space->used <= space->capacity / 2 ||
      ids.bytes <= std::max(ids.bytes_max, space->capacity / kAssuredPart))
    return {};
  return fail(Code::LIMIT_EXCEEDED,
              "job kind {} has no space for more than its {} deduplication ids; shorten `retention`, purge "
              "the kind, or enlarge the members' disks and `--object-capacity`",
              tables_.kind, state_.expiries.size);
}

Result<uint64_t> Retention::find_duplicate(const std::string& dedup_id) {
  ASPEN_TRY(const std::optional<Bytes> seen, object_.get(tables_.key(Table::dedup, dedup_id)));
  const uint64_t id = seen ? from_sortable(*seen) : 0;
  if (id == 0 || !tables_.keeps_work() || state_.count(Status::failed) + state_.count(Status::cancelled) == 0)
    return id;
  ASPEN_TRY(std::optional<JobRow> job, tables_.find(id));
  if (!job || !job->outlasts_retention(object_.now())) return id;
  job->dedup_id.clear();
  ASPEN_CHECK(tables_.store(*job));
  ASPEN_CHECK(object_.erase(tables_.key(Table::dedup, dedup_id)));
  return uint64_t{0};
}

Result<> Retention::start_keeping(JobRow& job) {
  state_.kept_bytes += kept_size(job);
  if (tables_.keeps_details()) job.not_before = object_.now();
  if (tables_.keeps_by_space()) {
    const Bytes age = timed(job.not_before, job.id);
    ASPEN_CHECK(object_.put(tables_.key(Table::age, age), {}));
    if (!job.blob.empty()) ASPEN_CHECK(object_.put(tables_.key(Table::blob, age), kept_row(job)));
  }
  if (!tables_.keeps_work() || !job.needs_operator() || ASPEN_MUTANT("job-failures-expire-early"))
    return tables_.push(state_.expiries, Table::expiry, expiry_from(object_.now(), job));
  if (job.is_revoked()) ASPEN_CHECK(object_.put(tables_.key(Table::revoked, sortable(job.id)), {}));
  ASPEN_TRY(const Configure settings, tables_.configured());
  const DurationNs usual = job.policy.states_retention() ? 0 : kFailedRetentionDefault;
  DurationNs kept = settings.failed_retention != 0 ? settings.failed_retention : usual;
  if (job.is_revoked()) kept = std::max(kept, kFailedRetentionDefault);  // it has never run
  if (kept > job.policy.retention) {
    ASPEN_CHECK(move_age(job, object_.now()));
    job.not_before += kept - job.policy.retention;
  }
  return tables_.push(state_.expiries, Table::expiry, expiry_from(job.not_before, job));
}

// An earlier release did not note when the retention began: with the job's end, or with a tick soon after.
Result<std::optional<Bytes>> Retention::find_expiry(const JobRow& job) {
  for (const WallNs began : {job.not_before, job.finished, job.finished + kSecond}) {
    Bytes expiry = expiry_from(began, job);
    ASPEN_TRY(const std::optional<Bytes> row, object_.get(tables_.key(Table::expiry, expiry)));
    if (row) return std::optional(std::move(expiry));
  }
  return std::optional<Bytes>();
}

Result<> Retention::keep_for(const JobRow& job, const JobRef& reader) {
  if (!tables_.keeps_by_space() || job.status != Status::succeeded || ASPEN_MUTANT("job-needed-result-goes"))
    return {};
  return object_.put(tables_.key(Table::needed, sortable(job.id) + reader.to_string()),
                     codec::encode(reader));
}

Result<Bytes> Retention::age_key(const JobRow& job) {
  ASPEN_TRY(const std::optional<Bytes> moved, object_.get(tables_.key(Table::put_off, sortable(job.id))));
  return tables_.key(Table::age, moved.value_or(timed(job.not_before, job.id)));
}

Result<bool> Retention::settle_reader(const JobRow& job, bool early) {
  if (!tables_.keeps_by_space()) return false;
  const Bytes prefix = tables_.key(Table::needed, sortable(job.id));
  ASPEN_TRY(const auto first, object_.scan(prefix, prefix_end(prefix), 1));
  if (first.empty()) return false;
  ASPEN_TRY(const auto name, codec::decode<JobRef>(first[0].record.value, "job row"));
  ASPEN_TRY(const std::optional<JobRow> reader,
            tables_.read<JobRow>(row_key(name.kind, Table::job, sortable(name.id))));
  if (!early || !reader || reader->ended()) {
    ASPEN_CHECK(object_.erase(first[0].key));
    return true;
  }
  ASPEN_CHECK(move_age(job, object_.now() + kPutOffTime));
  return true;
}

Result<> Retention::move_age(const JobRow& job, WallNs time) {
  ASPEN_TRY(const Bytes age, age_key(job));
  ASPEN_CHECK(object_.erase(age));
  ASPEN_CHECK(object_.put(tables_.key(Table::age, timed(time, job.id)), {}));
  return object_.put(tables_.key(Table::put_off, sortable(job.id)), timed(time, job.id));
}

Result<> Retention::stop_keeping(const JobRow& job, const Bytes& expiry) {
  ASPEN_TEST_ASSERT(state_.kept_bytes >= kept_size(job));
  state_.kept_bytes -= kept_size(job);
  if (tables_.keeps_work() && job.is_revoked())
    ASPEN_CHECK(object_.erase(tables_.key(Table::revoked, sortable(job.id))));
  if (tables_.keeps_by_space()) {
    ASPEN_TRY(const Bytes age, age_key(job));
    ASPEN_CHECK(object_.erase(age));
    ASPEN_CHECK(object_.erase(tables_.key(Table::put_off, sortable(job.id))));
    if (state_.expiries.size == 1) ASPEN_CHECK(object_.erase(tables_.key(Table::cut)));
  }
  return tables_.remove(state_.expiries, Table::expiry, expiry);
}

Result<> Retention::purge(const Bytes& expiry, bool early) {
  const Bytes id = expiry.substr(sizeof(uint64_t));
  ASPEN_TRY(std::optional<JobRow> found, tables_.find(from_sortable(id)));
  if (!found) return purge_remains(expiry);
  JobRow& job = *found;
  ASPEN_TEST_ASSERT(job.ended() && job.timer == 0 && job.notified == job.dependents);
  ASPEN_TRY(const bool had_reader, settle_reader(job, early));
  if (had_reader) return {};
  ASPEN_TRY(const bool erased, flows_.erase_flow(job));
  if (erased) {
    job.position = 1;  // JobRow::deleting
    return tables_.store(job);
  }
  if (job.steps > 0) {  // before cluster version 4
    const Bytes prefix = tables_.key(Table::step, id);
    ASPEN_TRY(const auto steps,
              object_.scan(prefix, prefix_end(prefix), std::min<uint32_t>(job.steps, kBatchJobsMax)));
    for (const kv::KeyRecord& step : steps) ASPEN_CHECK(object_.erase(step.key));
    job.steps = steps.empty() ? 0 : job.steps - static_cast<uint32_t>(steps.size());
    return tables_.store(job);
  }
  ASPEN_CHECK(details_.erase_details(job));
  if (tables_.keeps_by_space()) purged_bytes_ += kept_size(job);
  if (!job.dedup_id.empty() && (!early || ASPEN_MUTANT("job-dedup-id-goes-early")))
    ASPEN_CHECK(object_.erase(tables_.key(Table::dedup, job.dedup_id)));
  if (job.payload_bytes > 0) ASPEN_CHECK(object_.erase(tables_.key(Table::payload, id)));
  ASPEN_CHECK(object_.erase(tables_.key(Table::job, id)));
  --state_.counts[static_cast<size_t>(job.status)];
  ASPEN_CHECK(stop_keeping(job, expiry));
  if (!early)
    return job.blob.empty() || !tables_.keeps_by_space()
               ? Result<>()
               : object_.erase(tables_.key(Table::blob, timed(job.not_before, job.id)));
  const bool was_extended = tables_.keeps_work() && job.needs_operator() && job.blob.empty();
  if (was_extended) job.not_before = job.finished;  // its id has only the ordinary retention
  if (!job.dedup_id.empty() || !job.blob.empty())
    ASPEN_CHECK(tables_.push(state_.expiries, Table::expiry,
                             was_extended ? expiry_from(job.finished, job) : expiry, kept_row(job)));
  if (state_.expiries.size == 0) return {};
  return object_.put(
      tables_.key(Table::cut),
      codec::encode(CutRow{object_.now() - job.finished, static_cast<WallNs>(from_sortable(expiry))}));
}

Result<> Retention::purge_remains(const Bytes& expiry) {
  const uint64_t id = from_sortable(expiry.substr(sizeof(uint64_t)));
  ASPEN_TRY(const std::optional<KeptRow> kept, tables_.read<KeptRow>(tables_.key(Table::expiry, expiry)));
  if (!kept) return fail(Code::CORRUPT, "job {} is missing", tables_.name(id));
  ASPEN_CHECK(object_.erase(tables_.key(Table::dedup, kept->dedup_id)));
  ASPEN_CHECK(object_.erase(tables_.key(Table::blob, timed(kept->since, id))));
  if (state_.expiries.size == 1) ASPEN_CHECK(object_.erase(tables_.key(Table::cut)));
  return tables_.remove(state_.expiries, Table::expiry, expiry);
}

Result<bool> Retention::purge_first_remains(WallNs finished_by) {
  if (!tables_.keeps_by_space() || state_.expiries.size == 0) return false;
  ASPEN_TRY(const auto first, tables_.peek(state_.expiries, Table::expiry, 1));
  ASPEN_TRY(const std::optional<JobRow> job,
            tables_.find(from_sortable(first[0].key.substr(sizeof(uint64_t)))));
  if (job) return false;
  ASPEN_TRY(const std::optional<KeptRow> kept,
            tables_.read<KeptRow>(tables_.key(Table::expiry, first[0].key)));
  if (!kept || kept->since > finished_by) return false;
  ASPEN_CHECK(purge_remains(first[0].key));
  return true;
}

Result<bool> Retention::is_overfull() {
  if (!tables_.keeps_by_space())
    return state_.expiries.size > kKeptJobsMax || state_.kept_bytes > kKeptBytesMax;
  ASPEN_TRY(const std::optional<Object::Space> space, object_.space());
  if (!space || !keeps_too_much(state_, *space) || ASPEN_MUTANT("job-results-fill-the-store")) return false;
  const auto ended_by = [this](WallNs time) { return tables_.key(Table::age, timed(time + 1, 0)); };
  ASPEN_TRY(const auto first, object_.scan(tables_.key(Table::age), ended_by(object_.now()), 2));
  if (first.size() == 2 && exceeds_share(state_, *space)) return true;  // the newest one stays
  return !first.empty() && is_nearly_full(*space) && first[0].key < ended_by(object_.now() - kAssuredTime);
}

// Jobs that ended before cluster version 5 are not in Table::age. They have the lowest ids.
Result<> Retention::purge_oldest() {
  for (const Table table : {Table::job, Table::age}) {
    ASPEN_TRY(const auto first, object_.scan(tables_.key(table), prefix_end(tables_.key(table)), 1));
    if (first.empty()) break;
    const Bytes& row = first[0].key;
    ASPEN_TRY(const JobRow job, tables_.require(from_sortable(row.substr(row.size() - sizeof(uint64_t)))));
    ASPEN_TRY(const Bytes place, age_key(job));
    ASPEN_TRY(const std::optional<Bytes> age, object_.get(place));
    if (table == Table::job && (age || !job.ended()) && !ASPEN_MUTANT("job-first-submitted-goes-first"))
      continue;
    if (table == Table::age && tables_.keeps_work() && is_spared(job, state_))
      return move_age(job, object_.now() + kPutOffTime);
    ASPEN_TRY(const std::optional<Bytes> expiry, find_expiry(job));
    if (expiry) return purge(*expiry, true);
  }
  return fail(Code::CORRUPT, "an index of job kind {} has lost rows", tables_.kind);
}

WallNs Retention::first_expiry() const {
  return tables_.history.postponed(first_time(state_.expiries));
}

Result<> Retention::purge_due() {
  const auto has_expired = [this] { return first_expiry() <= object_.now(); };
  while (tables_.has_room() && purged_bytes_ < kPurgedBytesMax) {
    ASPEN_TRY(const bool overfull, is_overfull());
    if (!overfull && !has_expired()) break;
    if (tables_.keeps_by_space() && !has_expired()) {
      ASPEN_CHECK(purge_oldest());
      continue;
    }
    ASPEN_TRY(const auto first, tables_.peek(state_.expiries, Table::expiry, 1));
    if (has_expired() || (overfull && !tables_.keeps_by_space())) ASPEN_CHECK(purge(first[0].key));
  }
  return {};
}

Result<Outcome> Retention::run(const Purge& request) {
  Outcome outcome;
  // Without ids: what is left of jobs that were deleted early.
  for (bool more = request.ids.empty() && request.finished_by > 0 && tables_.keeps_by_space(); more;) {
    if (!tables_.has_room()) return Outcome{.changed = true};
    ASPEN_TRY(more, purge_first_remains(request.finished_by));
  }
  for (const uint64_t id : request.ids) {
    ASPEN_TRY(const std::optional<JobRow> job, tables_.find(id));
    if (!job || !job->ended() || job->finished > request.finished_by) continue;
    ASPEN_TRY(const std::optional<Bytes> expiry, find_expiry(*job));
    if (!expiry) continue;
    for (const uint64_t kept = state_.expiries.size; state_.expiries.size == kept;) {
      if (!tables_.has_room()) return Outcome{.first_id = outcome.first_id, .changed = true};
      ASPEN_CHECK(purge(*expiry));
    }
    ++outcome.first_id;
  }
  return outcome;
}

}  // namespace aspen::coord::board
