#include "core/modules/scope/job_keeper.h"

#include <nlohmann/json.hpp>

#include "core/base/hash.h"
#include "core/kv_service/replica.h"
#include "core/module/scope_work.h"
#include "core/modules/fleet/tree.h"
#include "core/modules/jobs/board/retried.h"
#include "core/modules/jobs/policy.h"

namespace aspen::scope {
namespace {

namespace board = jobs::board;
using daemon::Edit;
using daemon::ExitKind;
using daemon::Stored;
using daemon::Tie;

constexpr const char* kExitSignal = "exit";
// A new record gets its first link or monitor within this time.
constexpr DurationNs kUnwatchedTime = 5 * kSecond;
// Links and monitors have no shutdown time, but a handler that hangs must not keep an exit from them.
constexpr DurationNs kLinkPatience = module::kInnerTime;

kv::Op job_step(const std::string& kind, board::Operation operation, bool atomic) {
  board::Batch batch{.atomic = atomic};
  batch.operations.push_back(std::move(operation));
  return coord::to_op(board::make_step(kind, std::move(batch)));
}

// Members have every permission, so they act only for an author who could do the same.
Result<> check_author(const Stored& stored, const module::Authors& authors) {
  const auto found = stored.authorities.find("");
  if (found == stored.authorities.end() || found->second.principals.empty() ||
      found->second.is_revoked(authors))
    return fail(Code::PERMISSION_DENIED, "the ticket that made it was revoked");
  for (const daemon::Principal& principal : found->second.principals) {
    if (!ASPEN_MUTANT("job-child-borrows-rights"))
      ASPEN_CHECK(principal.ticket().require(crypto::Permission::job, stored.record.kind));
  }
  return {};
}

void end_record(daemon::Record& record, ExitKind kind, std::string_view message) {
  const bool is_final = daemon::is_adopted_job(record) || (record.forced && record.exit.is_final);
  mark_exited(record, kind, std::string(board::cut_text(message, daemon::kReasonBytesMax)));
  record.exit.is_final = is_final;
}

ExitKind exit_of(const board::JobRow& job) {
  if (job.status == board::Status::succeeded) return ExitKind::normal;
  if (job.status == board::Status::cancelled) return ExitKind::killed;
  return job.error == board::kWorkerLostCause ? ExitKind::lost : ExitKind::error;
}

std::string cause_of_end(const std::string& name, const Stored& stored, const Tie& tie) {
  const daemon::Exit& exit = stored.record.exit;
  if (!stored.exists() || stored.life != tie.life) return fmt::format("{:?} was stopped", name);
  if (exit.count > tie.run && exit.kind == ExitKind::linked) return "of its link to " + exit.message;
  if (exit.count > tie.run && exit.kind == ExitKind::killed) return "it was killed: " + exit.message;
  return fmt::format("its supervisor {:?} has shut it down", stored.record.policy.group);
}

// The row of the ended job, if it was retried after its record was made.
rt::Task<Result<std::optional<kv::Record>>> find_retry(rt::Cx& cx, module::SystemStore& store, Tie tie) {
  ASPEN_CO_TRY(kv::GetReply got, co_await store.get(cx, {board::retried_key(tie.kind, tie.job)}));
  if (got.record && got.record->mod_revision < tie.life) got.record.reset();
  co_return std::move(got.record);
}

}  // namespace

// One name.
class JobKeeper::Kept {
 public:
  Kept(JobKeeper& keeper, std::string name)
      : keeper_(keeper), store_(*keeper.services_.node.store), name_(std::move(name)) {}

  void wake() {
    dirty_ = true;
    changed_.notify_all();
  }

  // Until nothing is left to do for the record as it is.
  rt::Task<Result<>> run(rt::Cx& cx) {
    for (rt::Backoff backoff = daemon::kRetries;;) {
      dirty_ = false;
      const Result<Next> next = co_await step(cx);
      ASPEN_CO_CHECK(cx.checkpoint());
      if (next == Next::rest && !dirty_) co_return Result<>();
      if (next == Next::again || next == Next::follow) backoff.reset();
      if (dirty_ || next == Next::again) continue;
      const DurationNs pause = next == Next::linger ? kUnwatchedTime / 2 : backoff.next();
      const auto woken = [&](rt::Cx& task) -> rt::Task<Result<>> {
        if (dirty_) co_return Result<>();
        if (next == Next::follow) co_return co_await changed_.wait(task);
        co_return co_await module::wait_until(task, changed_, task.after(pause));
      };
      const auto job_changed = [this](rt::Cx& task) {
        return module::await_change(task, store_, job_row_, read_);
      };
      const Result<> waited =
          co_await (next == Next::follow ? module::first_of(cx, woken, job_changed) : woken(cx));
      if (!waited) ASPEN_CO_CHECK(co_await cx.sleep(pause));
    }
  }

 private:
  enum class Next : uint8_t { again, poll, linger, follow, rest };

  Bytes tie_key() const { return module::system_key(daemon::kJobTieArea, name_); }
  std::string dedup_id(const Tie& tie) const {
    const Hash name = hash("aspen supervised job", {name_});
    return fmt::format("supervised-{:016x}-{}-{}", coord::from_sortable(hash_view(name)), tie.life, tie.run);
  }

  rt::Task<Result<Next>> commit(rt::Cx& cx, Edit edit) {
    ASPEN_CO_CHECK(co_await edit.expect(tie_key(), tie_revision_).commit(cx, store_));
    co_return Next::again;
  }

  rt::Task<Result<Next>> step(rt::Cx& cx) {
    ASPEN_CO_TRY(const kv::GetReply row, co_await store_.get(cx, {tie_key()}));
    ASPEN_CO_TRY(Stored stored, co_await keeper_.services_.storage(name_).read(cx));
    tie_revision_ = row.record ? row.record->mod_revision : 0;
    const bool is_job = stored.exists() && stored.record.policy.is_job();
    const bool is_alive = is_job && daemon::is_alive(stored);
    if (std::exchange(seen_, stored.revision) != stored.revision) seen_at_ = cx.now();
    if (!row.record && is_alive) co_return co_await begin(cx, std::move(stored));
    if (!row.record) co_return co_await tidy(cx, std::move(stored), is_job);

    ASPEN_CO_TRY(Tie tie, codec::decode<Tie>(row.record->value, "tie of a job"));
    if (tie.job == 0) {
      const Bytes key = board::row_key(tie.kind, board::Table::dedup, dedup_id(tie));
      ASPEN_CO_TRY(const kv::GetReply found, co_await store_.get(cx, {key}));
      tie.job = found.record ? coord::from_sortable(found.record->value) : 0;
    }
    const bool is_current = is_alive && stored.life == tie.life && stored.record.exit.count == tie.run;
    if (is_current && !stored.record.forced) co_return co_await follow(cx, std::move(stored), tie);

    const std::string id = board::JobRef{tie.kind, tie.job}.to_string();
    ASPEN_CO_TRY(const std::optional<kv::Record> retried, co_await find_retry(cx, store_, tie));
    if (!retried) {
      ASPEN_CO_TRY(const jobs::Stopping job,
                   co_await keeper_.jobs_.stop_job(cx, id, cause_of_end(name_, stored, tie)));
      bool waits = job.runs;
      if (waits) {
        ASPEN_CO_TRY(const bool is_patient, co_await has_patience(cx, stored, tie));
        // While the record is current, its supervisor keeps the time.
        waits = is_current || !job.has_ended || (is_patient && !daemon::is_adopted_job(stored.record));
      }
      if (waits && !ASPEN_MUTANT("job-child-overlaps")) co_return Next::poll;
    }
    Edit edit;
    if (is_current) {
      end_record(stored.record, ExitKind::shutdown, "");
      edit.update(name_, stored);
    }
    co_return co_await commit(cx, edit.erase(tie_key()));
  }

  // With the job's handlers and descendants. The time counts from the first call for that job.
  rt::Task<Result<bool>> has_patience(rt::Cx& cx, const Stored& stored, const Tie& tie) {
    if (awaited_job_ == tie.job) co_return cx.now() < patient_until_;
    DurationNs time = kLinkPatience;
    if (!daemon::is_adopted_job(stored.record)) {
      const Result<daemon::Group> group = co_await daemon::read_group(cx, store_, stored.record.policy.group);
      if (!group && group.error().code != Code::NOT_FOUND) co_return std::unexpected(group.error());
      const std::optional<size_t> index = group ? job_index(*group) : std::nullopt;
      time = index ? daemon::shutdown_time(*group, *index) : daemon::kJobShutdownDefault;
    }
    awaited_job_ = tie.job;
    patient_until_ = cx.after(time);
    co_return time > 0;
  }

  std::optional<size_t> job_index(const daemon::Group& group) const {
    for (size_t i = 0; i < group.spec.members.size(); ++i) {
      if (group.spec.job_of(i) != nullptr && group.member_name(i) == name_) return i;
    }
    return std::nullopt;
  }

  rt::Task<Result<Next>> begin(rt::Cx& cx, Stored stored) {
    daemon::Record& record = stored.record;
    const Result<> allowed = check_author(stored, keeper_.services_.authors);
    Tie tie{record.kind, stored.life, record.exit.count,
            daemon::is_adopted_job(record) ? record.exit_position : 0};
    Edit edit;
    if (record.forced || !allowed) {
      end_record(record, allowed ? ExitKind::shutdown : ExitKind::error,
                 allowed ? "" : allowed.error().message);
      co_return co_await commit(cx, edit.update(name_, stored));
    }
    edit.expect(module::system_key(module::Area::daemon_record, name_), stored.revision)
        .put(tie_key(), codec::encode(tie));
    if (daemon::is_adopted_job(record)) co_return co_await commit(cx, edit);
    Result<board::Submit> submit = co_await submission(cx, stored);
    if (submit) submit->dedup_id = dedup_id(tie);
    Result<Next> sent = Next::rest;
    if (submit) {
      sent = co_await commit(cx, edit.add(job_step(tie.kind, *std::move(submit), true)));
    } else {
      sent = std::unexpected(submit.error());
    }
    if (sent || cx.cancelled() || sent.error().retryable() || sent.error().applied == Applied::MAYBE)
      co_return sent;
    end_record(record, ExitKind::error, "it cannot be submitted: " + sent.error().message);
    co_return co_await commit(cx, Edit().update(name_, stored));
  }

  // The leader has checked the rights against whoever wrote them (core/modules/fleet/attribution.h).
  rt::Task<Result<board::Submit>> submission(rt::Cx& cx, const Stored& stored) {
    ASPEN_CO_TRY(const daemon::Group group,
                 co_await daemon::read_group(cx, store_, stored.record.policy.group));
    const std::optional<size_t> index = job_index(group);
    if (!index) co_return fail(Code::NOT_FOUND, "its supervisor has no such child");
    const daemon::JobChild& job = *group.spec.job_of(*index);
    board::Submit submit{{job.payload}, job.json};
    ASPEN_CO_TRY(submit.policy, jobs::check_policy({.tags = group.spec.members[*index].placement.tags,
                                                    .attempts_max = job.attempts_max,
                                                    .attempt_timeout = job.attempt_timeout}));
    daemon::ChildTerms terms = group.spec.terms_of(job.id);
    if (!terms.rights || ASPEN_MUTANT("job-child-drops-rights")) co_return submit;
    if (!terms.inherits) ASPEN_CO_CHECK(jobs::require_confinement(submit.policy));
    submit.set_rights(*std::move(terms.rights));
    submit.submitter.emplace();
    for (const daemon::Principal& one : stored.authorities.at("").principals)
      submit.submitter->add(one.author);
    co_return submit;
  }

  rt::Task<Result<Next>> follow(rt::Cx& cx, Stored stored, Tie tie) {
    const Bytes key = board::row_key(tie.kind, board::Table::job, coord::sortable(tie.job));
    ASPEN_CO_TRY(const kv::GetReply got, co_await store_.get(cx, {key}));
    board::JobRow job{.status = board::Status::failed, .error = "its job was deleted"};
    ASPEN_CO_TRY(const std::optional<kv::Record> retried, co_await find_retry(cx, store_, tie));
    if (const std::optional<kv::Record>& row = retried ? retried : got.record) {
      ASPEN_CO_TRY(job, codec::decode<board::JobRow>(row->value, "job"));
    }
    daemon::Record& record = stored.record;
    const bool is_new = std::exchange(record.exit_position, tie.job) != tie.job;
    if (job.ended()) {
      ASPEN_CO_TRY(const kv::GetReply held, co_await store_.get(cx, {board::holds_key({tie.kind, tie.job})}));
      if (held.record && !ASPEN_MUTANT("job-exit-precedes-descendants")) {
        ASPEN_CO_TRY(const bool is_patient, co_await has_patience(cx, stored, tie));
        if (is_patient) co_return Next::poll;
      }
      end_record(record, exit_of(job), job.status == board::Status::succeeded ? "" : job.error);
      co_return co_await commit(cx, Edit().update(name_, stored).erase(tie_key()));
    }
    const bool begins = job.attempt > 0 && record.phase == daemon::Phase::recovering;
    if (begins) record.phase = daemon::Phase::running;
    if (is_new || begins) co_return co_await commit(cx, Edit().update(name_, stored));
    if (is_unwatched(stored)) co_return co_await release(cx, stored);
    job_row_ = {key, key + '\0'};
    read_ = got.revision;
    co_return Next::follow;
  }

  bool is_unwatched(const Stored& stored) const {
    const bool watches = daemon::is_alive(stored) && !stored.record.policy.relations.empty();
    return daemon::is_adopted_job(stored.record) && !watches && !keeper_.watched_.contains(name_);
  }

  // Whoever adds a relation also rewrites the record, so the view has that relation if it has the revision.
  rt::Task<Result<Next>> release(rt::Cx& cx, const Stored& stored) {
    const bool is_viewed = keeper_.viewed_.contains(name_) && keeper_.viewed_.at(name_) == stored.revision;
    ASPEN_CO_TRY(const bool is_outdated, co_await keeper_.is_outdated(cx, stored));
    if ((cx.now() - seen_at_ < kUnwatchedTime && !is_outdated) || !is_viewed) co_return Next::linger;
    const Bytes key = module::system_key(module::Area::daemon_record, name_);
    co_return co_await commit(cx, Edit().expect(key, stored.revision).erase(key).erase(tie_key()));
  }

  rt::Task<Result<Next>> tidy(rt::Cx& cx, Stored stored, bool is_job) {
    if (is_job && is_unwatched(stored)) co_return co_await release(cx, stored);
    if (is_job) co_return Next::rest;
    if (stored.life != 0 && !stored.exists() && !stored.owner)
      ASPEN_CO_CHECK(co_await keeper_.services_.storage(name_).erase(cx, stored.revision));
    co_return Next::rest;
  }

  JobKeeper& keeper_;
  module::SystemStore& store_;
  const std::string name_;
  uint64_t tie_revision_ = 0;
  uint64_t seen_ = 0;  // the record's revision
  TimeNs seen_at_ = 0;
  module::Span job_row_;
  uint64_t read_ = 0;  // the revision at which that was read
  std::optional<uint64_t> awaited_job_;
  TimeNs patient_until_ = 0;
  bool dirty_ = false;
  rt::Notify changed_;
};

JobKeeper::JobKeeper(module::Host& node, jobs::Jobs& jobs, daemon::Services& services, daemon::Fleet& fleet)
    : node_(node),
      jobs_(jobs),
      services_(services),
      fleet_(fleet),
      marker_(*services.node.store, module::Span::key(daemon::kJobTieArea, {}),
              {.local = true, .on_revision = [this] { marked_.notify_all(); }}),
      tasks_(services.node.background, "the node is closing") {
  fleet_.set_job_side(*this);
}

JobKeeper::~JobKeeper() = default;

void JobKeeper::start() {
  if (node_.replica() == nullptr) return;
  tasks_.spawn("job records' marker", [this](rt::Cx& cx) { return marker_.run(cx); });
  tasks_.spawn("job keeper", [this](rt::Cx& cx) { return await_lead(cx); });
}

rt::Task<Result<>> JobKeeper::await_lead(rt::Cx& cx) {
  while (marker_.rows().empty()) ASPEN_CO_CHECK(co_await marked_.wait(cx));
  while (!node_.replica()->group().leads()) ASPEN_CO_CHECK(co_await cx.sleep(daemon::kRecheckPeriod));
  fleet_.keep_jobs();
  // A tie may have outlasted its record, which the view then never shows.
  module::Mirror ties(*services_.node.store, module::Span::prefix(daemon::kJobTieArea, {}),
                      {.on_row = [this](const Bytes& name, const kv::Record* row) {
                        if (row != nullptr && !name.empty()) wake(name);
                      }});
  co_return co_await ties.run(cx);
}

void JobKeeper::on_record(const std::string& name, const Stored& stored) {
  std::vector<std::string> changed = std::exchange(targets_[name], {});
  for (const std::string& target : changed) watched_.erase(watched_.find(target));
  for (const daemon::Relation& relation : stored.record.policy.relations) {
    const bool counts = daemon::is_alive(stored) || !daemon::is_adopted_job(stored.record);
    if (!counts || !relation.target.ends_with(daemon::kJobSuffix)) continue;
    targets_[name].push_back(relation.target);
    watched_.insert(relation.target);
  }
  if (targets_[name].empty()) targets_.erase(name);
  viewed_.erase(name);
  if (stored.record.policy.is_job()) viewed_[name] = stored.revision;
  if (stored.record.policy.is_job() || kept_.contains(name)) changed.push_back(name);
  for (const std::string& one : changed) wake(one);
}

void JobKeeper::wake(const std::string& name) {
  if (tasks_.cancelled()) return;
  if (kept_.contains(name)) return kept_.at(name)->wake();
  kept_[name] = std::make_unique<Kept>(*this, name);
  tasks_.spawn("job record", [this, name](rt::Cx& cx) -> rt::Task<Result<>> {
    Result<> outcome = co_await kept_.at(name)->run(cx);
    kept_.erase(name);
    co_return outcome;
  });
}

Result<> JobKeeper::check_kind(const std::string& kind) const {
  return services_.node.identity.membership.require(crypto::Permission::job, kind);
}

rt::Task<Result<daemon::Record>> JobKeeper::record_for(rt::Cx& cx, std::string id) {
  ASPEN_CO_TRY(const board::JobRef job, board::JobRef::parse(id));
  ASPEN_CO_CHECK(check_kind(job.kind));
  ASPEN_CO_CHECK(co_await jobs_.info(cx, id));
  // No job has this number. The step is refused while a member could not keep the record.
  if (!has_version_) ASPEN_CO_CHECK(co_await jobs_.stop_job(cx, job.kind + "/0", ""));
  has_version_ = true;
  // From that version on, an exit waits for the job's handlers and descendants.
  ASPEN_CO_CHECK(co_await services_.node.store->has_version(cx, kv::kClusterVersionDescendants));
  daemon::Record record{.kind = job.kind, .exit_position = job.id};
  record.policy.placement.tags.emplace_back(daemon::kJobTag);
  co_return record;
}

rt::Task<Result<bool>> JobKeeper::is_outdated(rt::Cx& cx, Stored stored) {
  const Tie tie{.kind = stored.record.kind, .life = stored.life, .job = stored.record.exit_position};
  ASPEN_CO_CHECK(check_kind(tie.kind));
  ASPEN_CO_TRY(const std::optional<kv::Record> retried, co_await find_retry(cx, *services_.node.store, tie));
  co_return retried.has_value();
}

Result<kv::Op> JobKeeper::exit_signal(const Stored& watcher, const std::string& name,
                                      const daemon::Exit& exit) const {
  ASPEN_CHECK(check_author(watcher, services_.authors));
  const nlohmann::ordered_json value{
      {"name", name}, {"reason", to_string(exit.kind)}, {"message", exit.message}};
  const Bytes text = value.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
  return job_step(watcher.record.kind, board::Signal{watcher.record.exit_position, kExitSignal, text, true},
                  false);
}

}  // namespace aspen::scope
