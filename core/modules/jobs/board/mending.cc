// Builds a damaged job kind's indexes and counts again from its jobs and schedules.
//
// A ready or running job becomes a delayed one that is due, so that its timer puts it into a lane. A job that
// has lost a part of what it runs with fails for good. One that waits for a notice that is lost fails too.
#include "core/module/steps/mending.h"

#include "core/kv/command.h"
#include "core/module/author.h"
#include "core/module/object_name.h"
#include "core/module/system_store.h"
#include "core/modules/jobs/board/board.h"
#include "core/modules/jobs/board/job_census.h"
#include "core/modules/jobs/board/retention.h"
#include "core/modules/jobs/board/rules.h"

namespace aspen::coord::board {
namespace {

constexpr Table kDerivedTables[] = {Table::age,    Table::blob,         Table::cut,      Table::put_off,
                                    Table::dedup,  Table::ready,        Table::diverged, Table::revoked,
                                    Table::active, Table::failed_branch};

// Its timer then tells its dependents and its children.
void fail_job(const kv::DamagedRows& rows, JobRow& job, std::string_view what) {
  job.status = Status::failed;
  job.error = fmt::format("a damaged disk has lost {}", what);
  job.finished = job.timer = std::max<WallNs>(rows.now(), 1);
  job.token = job.position = 0;
}

// For each job, the jobs that will tell it when they end.
std::map<JobRef, std::multiset<std::string>> find_notices(kv::DamagedRows& rows,
                                                          const std::vector<std::string>& kinds) {
  std::map<JobRef, std::multiset<std::string>> notices;
  for (const std::string& kind : kinds) {
    rows.scan(row_key(kind, Table::dependent), [&](const Bytes& rest, const Bytes& value) {
      const std::optional<Bytes> row = rows.get(row_key(kind, Table::job, sortable(from_sortable(rest))));
      const JobRow job = row ? decode_row<JobRow>(rows, *row) : JobRow();
      const uint64_t number = from_sortable(rest.substr(sizeof(uint64_t)));
      if (number < job.notified || number >= job.dependents)
        return rows.erase(row_key(kind, Table::dependent, rest));
      notices[decode_row<JobRef>(rows, value)].insert(JobRef{kind, job.id}.to_string());
    });
  }
  return notices;
}

void fail_stranded_jobs(kv::DamagedRows& rows) {
  const std::vector<std::string> kinds = names_in(rows, module::system_key(module::Area::job, {}));
  auto notices = find_notices(rows, kinds);
  for (const std::string& kind : kinds) {
    // A hold whose release is lost would keep an owner waiting for ever.
    for (const Table table : {Table::holds, Table::handler}) rows.erase_all(row_key(kind, table));
    std::set<uint64_t> bereft_parents;
    rows.scan(row_key(kind, Table::flow), [&](const Bytes& rest, const Bytes& /*value*/) {
      const uint64_t id = from_sortable(rest);
      if (rest.starts_with(child_prefix(id)) &&
          !notices[{kind, id}].contains(rest.substr(child_prefix(id).size())))
        bereft_parents.insert(id);
    });
    rows.scan(row_key(kind, Table::job), [&](const Bytes& id, const Bytes& value) {
      auto job = decode_row<JobRow>(rows, value);
      const bool is_stranded = job.status == Status::blocked
                                   ? notices[{kind, job.id}].size() != job.dependencies
                                   : !job.ended() && bereft_parents.contains(job.id);
      if (!is_stranded) return;
      fail_job(rows, job, "its link to a job that it waits for");
      rows.put(row_key(kind, Table::job, id), codec::encode(job));
      rows.add_hole(row_key(kind, Table::ready));
    });
  }
}

class KindMender {
 public:
  KindMender(kv::DamagedRows& rows, std::string kind) : rows_(rows), kind_(std::move(kind)) {}

  Bytes run(BytesView stored) {
    const Bytes erased = rows_.get(key(Table::erased)).value_or("");
    rows_.erase(key(Table::erased));
    const State old = rows_.check(State::decode(stored.empty() ? erased : stored));
    state_ = {.last_id = old.last_id, .last_number = old.last_number, .totals = old.totals};
    state_.counts.resize(kStatusCount);
    for (const Table table : kDerivedTables) rows_.erase_all(key(table));
    rows_.scan(key(Table::timer), [this](const Bytes& rest, const Bytes& value) {
      value.empty() ? rows_.erase(key(Table::timer, rest)) : push(state_.timers, Table::timer, rest, value);
    });
    rows_.scan(key(Table::expiry),
               [this](const Bytes& rest, const Bytes& value) { keep_remains(rest, value); });
    parts_ = count_parts(rows_, kind_);
    rows_.scan(key(Table::job),
               [this](const Bytes& /*id*/, const Bytes& value) { mend(decode_row<JobRow>(rows_, value)); });
    if (!parts_.empty()) state_.last_id = std::max(state_.last_id, parts_.rbegin()->first);
    rows_.scan(schedule_key(kind_, {}), [this](const Bytes& name, const Bytes& value) {
      const Bytes rights = key(Table::schedule_rights, name);
      if (rows_.is_hit(rights) && !rows_.get(rights) && knows_descendants()) {  // its jobs might get too much
        rows_.report(fmt::format("schedule {} of job kind {}", name, kind_));
        return rows_.erase(schedule_key(kind_, name));
      }
      ++state_.schedules;
      if (const WallNs next = decode_row<ScheduleRow>(rows_, value).next; next != 0)
        push(state_.timers, Table::timer, timed(next, 0) + name);
    });
    drop_holds();
    erase_unless_in(key(Table::serial), schedule_key(kind_, {}));
    erase_unless_in(key(Table::schedule_rights), schedule_key(kind_, {}));
    for (const Bytes& work : {key(Table::job), schedule_key(kind_, {})})
      erase_unless_in(module::author_key(work), work);
    return codec::encode(state_);
  }

 private:
  Bytes key(Table table, BytesView rest = {}) const { return row_key(kind_, table, rest); }

  // The kind's workers are dropped, so nothing would release their handlers.
  void drop_holds() {
    std::vector<JobRef> held;
    rows_.scan(key(Table::holds),
               [&](const Bytes& id, const Bytes& /*value*/) { held.push_back({kind_, from_sortable(id)}); });
    while (!held.empty()) {
      const Bytes row = holds_key(held.back());
      held.pop_back();
      const std::optional<Bytes> value = rows_.get(row);
      if (!value) continue;
      if (const auto parent = decode_row<HoldsRow>(rows_, *value).parent) held.push_back(*parent);
      rows_.erase(row);
    }
    rows_.erase_all(key(Table::handler));
  }

  bool knows_descendants() const { return rows_.cluster_version() >= kv::kClusterVersionDescendants; }

  void push(Line& line, Table table, const Bytes& rest, BytesView value = {}) {
    line.add(rest);
    rows_.put(key(table, rest), value);
  }

  void erase_unless_in(const Bytes& prefix, const Bytes& owners) {
    rows_.scan(prefix, [&](const Bytes& rest, const Bytes& /*value*/) {
      if (!rows_.get(owners + rest)) rows_.erase(prefix + rest);
    });
  }

  // Of a job that was deleted early.
  void keep_remains(const Bytes& expiry, const Bytes& value) {
    const uint64_t id = from_sortable(expiry.substr(sizeof(uint64_t)));
    state_.last_id = std::max(state_.last_id, id);
    if (value.empty() || rows_.get(key(Table::job, sortable(id))))
      return rows_.erase(key(Table::expiry, expiry));
    const auto kept = decode_row<KeptRow>(rows_, value);
    state_.expiries.add(expiry);
    if (!kept.dedup_id.empty()) rows_.put(key(Table::dedup, kept.dedup_id), sortable(id));
    if (!kept.blob.empty()) rows_.put(key(Table::blob, timed(kept.since, id)), value);
  }

  void mend(JobRow job) {
    const Bytes id = sortable(job.id);
    const JobParts& parts = parts_[job.id];
    state_.last_number = std::max({state_.last_number, job.token, job.position});
    if (!is_whole(rows_, kind_, job, parts)) {
      if (!job.ended()) fail_job(rows_, job, "its payload, its input or its steps");
      if (job.status != Status::succeeded) job.position = 1;  // JobRow::deleting: it cannot be retried
    }
    fit_to_parts(job, parts);
    if (job.status > Status::delayed) rows_.erase(module::author_key(key(Table::job, id)));
    if (!job.ended()) {
      resume(job);
    } else if (job.timer == 0) {
      retain(job);
    }
    ++state_.counts[static_cast<size_t>(job.status)];
    if (job.timer != 0) push(state_.timers, Table::timer, timed(job.timer, job.id));
    if (!job.dedup_id.empty()) rows_.put(key(Table::dedup, job.dedup_id), id);
    rows_.put(key(Table::job, id), codec::encode(job));
  }

  // So that deleting the job finds all its rows.
  void fit_to_parts(JobRow& job, const JobParts& parts) {
    job.payload_bytes = parts.payload_bytes;
    job.extra_bytes = parts.extra_bytes;
    job.steps = std::max(job.steps, parts.steps);
    job.log_lines = std::max(job.log_lines, parts.last_line);
    job.attempt = std::max(job.attempt, parts.last_attempt);
    if (!parts.has_flow_rows) return;
    FlowRow flow = parts.flow;
    flow.mails = parts.mails;
    flow.children = parts.children;
    if (job.status != Status::delayed) flow.awaited.clear();
    flow.diverged = flow.diverged && job.status == Status::delayed;
    if (flow.diverged) rows_.put(key(Table::diverged, sortable(job.id)), {});
    rows_.put(key(Table::flow, sortable(job.id)), codec::encode(flow));
  }

  void resume(JobRow& job) {
    if (job.status == Status::ready || job.status == Status::running) {
      job.status = Status::delayed;
      job.timer = std::max<WallNs>(job.not_before, 1);
      job.token = job.position = 0;
    }
    state_.join_lane(job.policy, 1);
    state_.unfinished_bytes += job.payload_bytes;
    if (const std::optional<Bytes> active_id = rows_.get(key(Table::active_id, sortable(job.id))))
      rows_.put(key(Table::active, *active_id), sortable(job.id));
  }

  void retain(JobRow& job) {
    job.not_before = std::max(job.not_before, job.finished);
    state_.kept_bytes += kept_size(job);
    push(state_.expiries, Table::expiry, expiry_from(job.not_before, job));
    if (rows_.cluster_version() < kv::kClusterVersionAgeing) return;
    rows_.put(key(Table::age, timed(job.not_before, job.id)), {});
    if (!job.blob.empty()) rows_.put(key(Table::blob, timed(job.not_before, job.id)), kept_row(job));
    if (job.is_revoked() && rows_.cluster_version() >= kv::kClusterVersionKeptWork)
      rows_.put(key(Table::revoked, sortable(job.id)), {});
  }

  kv::DamagedRows& rows_;
  const std::string kind_;
  State state_;
  std::map<uint64_t, JobParts> parts_;
};

std::vector<Bytes> areas() {
  const Bytes jobs = module::system_key(module::Area::job, {});
  const Bytes schedules = module::system_key(module::Area::job_schedule, {});
  return {jobs, schedules, module::author_key(jobs), module::author_key(schedules)};
}

// Its job ends with it.
bool is_owner(const Claim& claim) {
  return codec::decode<ScopedJob>(claim.data, "claim") || codec::decode<JobRef>(claim.data, "claim");
}

}  // namespace

const Mending kMending{
    .areas = areas,
    .owner = [](const std::string& kind,
                BytesView /*rest*/) { return ObjectId{Kind::job_board, object_name(kind)}; },
    .mend =
        [](kv::DamagedRows& rows, const ObjectId& object, BytesView state) {
          return KindMender(rows, std::string(module::ObjectName(object.name).name)).run(state);
        },
    .prepare = fail_stranded_jobs,
    .keeps = is_owner};

}  // namespace aspen::coord::board
