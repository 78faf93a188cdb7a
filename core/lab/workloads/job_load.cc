#include "core/lab/workloads/job_load.h"

namespace aspen::lab {
namespace {

using jobs::Jobs;

constexpr DurationNs kQuietTime = 6 * kSecond;  // longer than any visit
constexpr DurationNs kDrainTime = 120 * kSecond;
constexpr DurationNs kForEver = coord::board::kDurationMax;  // longer than all jumps of the clocks
constexpr const char* kHandlerStopped = "the handler was stopped";
constexpr const char* kSteps[] = {"a", "b", "c"};

const char* kind_of(bool workflow) {
  return workflow ? "flow" : "work";
}

Jobs& jobs_at(const Visit& at) {
  return at.engine->modules().get<Jobs>();
}

rt::Task<Result<std::vector<jobs::Info>>> all_jobs(rt::Cx& cx, Jobs& jobs, const char* kind) {
  for (std::vector<jobs::Info> all;;) {
    ASPEN_CO_TRY(const auto page, co_await jobs.list(cx, kind, "", all.empty() ? "" : all.back().id));
    if (page.empty()) co_return all;
    all.insert(all.end(), page.begin(), page.end());
  }
}

}  // namespace

void JobLoad::visit(Random& random) {
  lab::visit(world_, cluster_, random, "job user", [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    if (at.dead() || stopped_) co_return Result<>();
    constexpr std::array kActs{&JobLoad::submit, &JobLoad::submit,  &JobLoad::submit, &JobLoad::observe,
                               &JobLoad::work,   &JobLoad::trigger, &JobLoad::manage};
    const auto act = kActs.at(at.random.below(kActs.size()));
    const Result<> done = co_await (this->*act)(cx, at);
    if (done || at.dead() || is_circumstance(done.error())) co_return done;
    if (done.error().code != code::FENCED && done.error().code != Code::UNSUPPORTED)
      world_.violate("one result", done.error().to_string());
    co_return done;
  });
}

rt::Task<Result<>> JobLoad::submit(rt::Cx& cx, Visit at) {
  const size_t index = sent_.size();
  Sent& sent = sent_.emplace_back(Sent{.workflow = at.random.chance(0.3)});
  sent.doomed = sent.workflow && at.random.chance(0.3);
  jobs::SubmitOptions options{.priority = static_cast<int64_t>(at.random.below(3)),
                              .attempts_max = UINT32_MAX,
                              .backoff = 1,
                              .retention = kForEver};
  if (at.random.chance(0.2)) options.tags = {"gpu"};
  if (at.random.chance(0.4)) options.attempt_timeout = 150 * kMillisecond;
  if (at.random.chance(0.3)) options.headers = sent.headers = {{"index", std::to_string(index)}};
  if (const size_t earlier = index - at.random.below(std::min<size_t>(index, 3) + 1);
      !sent_[earlier].id.empty()) {
    sent.dependency = earlier;
    options.after = {sent_[earlier].id};
  }
  const auto jobs =
      co_await jobs_at(at).submit(kind_of(sent.workflow), {std::to_string(index)}, false, options)(cx);
  if (at.dead()) co_return Result<>();
  sent.refused = !jobs && jobs.error().applied == Applied::NO;
  if (!jobs) co_return std::unexpected(jobs.error());
  sent.id = jobs->at(0).id;
  if (!at.random.chance(0.1)) co_return Result<>();
  ASPEN_CO_CHECK(co_await cx.sleep(at.random.exponential(100 * kMillisecond)));
  if (at.dead()) co_return Result<>();
  sent.cancel_sent = true;
  ASPEN_CO_CHECK(co_await jobs_at(at).cancel(cx, sent.id));
  co_return Result<>();
}

rt::Task<Result<>> JobLoad::observe(rt::Cx& cx, Visit at) {
  const size_t index = at.random.below(sent_.size() + 1);
  if (index == sent_.size() || sent_[index].id.empty()) co_return Result<>();
  co_return co_await check_result(cx, at, index);
}

rt::Task<Result<>> JobLoad::check_result(rt::Cx& cx, Visit at, size_t index) {
  Sent& sent = sent_[index];
  const Result<jobs::Value> result = co_await jobs_at(at).result(cx, sent.id);
  if (at.dead()) co_return Result<>();
  if (!result && result.error().code != code::REMOTE_ERROR &&
      (cx.cancelled() || result.error().code != Code::CANCELLED))
    co_return std::unexpected(result.error());
  ASPEN_CO_TRY(const jobs::Info info, co_await jobs_at(at).info(cx, sent.id));
  if (at.dead()) co_return Result<>();
  ASPEN_CO_TRY(const std::vector<jobs::Failure> failures, co_await jobs_at(at).failures(cx, sent.id));
  if (at.dead()) co_return Result<>();
  for (const jobs::Failure& failure : failures) {
    if (failure.error == kHandlerStopped)
      world_.violate("orderly stop",
                     fmt::format("a stop cost job {} its attempt {}", sent.id, failure.attempt));
  }
  const Bytes outcome = result ? result->data : result.error().message;
  const bool may_fail = sent.doomed || sent.cancel_sent || (sent.dependency && info.attempt == 0);
  if (std::exchange(sent.result, outcome).value_or(outcome) != outcome ||
      (result ? outcome != fmt::format("{} {}", index, info.attempt) || sent.doomed : !may_fail))
    world_.violate("one result",
                   fmt::format("job {} ended in attempt {} with: {}", sent.id, info.attempt, outcome));
  for (const std::string step : kSteps) {
    if (result ? sent.ran.contains("undo " + step)
               : sent.recorded.contains(step) && !sent.ran.contains("undo " + step))
      world_.violate("steps once",
                     fmt::format("step {} of {} is wrongly compensated: {}", step, sent.id, outcome));
  }
  co_return Result<>();
}

rt::Task<Result<>> JobLoad::work(rt::Cx& cx, Visit at) {
  return serve(cx, at, at.random.chance(0.4));
}

// The kind "spare" has no worker.
rt::Task<Result<>> JobLoad::manage(rt::Cx& cx, Visit at) {
  Jobs& jobs = jobs_at(at);
  if (at.random.chance(0.3)) {
    ASPEN_CO_CHECK(co_await jobs.pause(cx, "work"));
    ASPEN_CO_CHECK(co_await cx.sleep(at.random.exponential(20 * kMillisecond)));
    if (!at.dead()) ASPEN_CO_CHECK(co_await jobs.resume(cx, "work"));
    co_return Result<>();
  }
  if (at.random.chance(0.5)) {
    ASPEN_CO_CHECK(co_await jobs.purge(cx, "spare", {}));
    co_return Result<>();
  }
  ASPEN_CO_TRY(const auto submitted,
               co_await jobs.submit("spare", {"p"}, false, {.retention = kForEver})(cx));
  const std::string id = submitted.at(0).id;
  if (!at.dead()) ASPEN_CO_CHECK(co_await jobs.cancel(cx, id));
  if (at.dead()) co_return Result<>();
  const Result<> retried = co_await jobs.retry(cx, id);
  if (at.dead() || (!retried && retried.error().code == Code::NOT_FOUND)) co_return Result<>();
  if (!retried) co_return retried;
  const Result<jobs::Cancelled> ended = co_await jobs.cancel(cx, id);
  if (!at.dead() && (ended ? !ended->changed : ended.error().code == Code::NOT_FOUND))
    world_.violate("management", fmt::format("job {} was retried, and is not waiting", id));
  co_return Result<>();
}

rt::Task<Result<>> JobLoad::serve(rt::Cx& cx, Visit at, bool workflow) {
  if (at.dead()) co_return Result<>();
  jobs::WorkerOptions options{.concurrency = static_cast<uint32_t>(1 + at.random.below(4)),
                              .lease = at.random.chance(0.5) ? 500 * kMillisecond : 5 * kSecond,
                              .workflow = workflow};
  if (stopped_ || at.random.chance(0.5)) options.tags = {"gpu"};
  co_return co_await jobs::run_worker(
      cx, jobs_at(at), kind_of(workflow), options, [&](rt::Cx& task, jobs::Assignment job) {
        Visit own = at;
        own.random = Random(at.random.next());
        return workflow ? run_workflow(task, own, std::move(job)) : run_job(task, own, std::move(job));
      });
}

size_t JobLoad::on_start(const jobs::Request& request) {
  const size_t index = std::stoul(request.payload);
  Sent& sent = sent_.at(index);
  sent.started = true;
  if (request.headers != sent.headers)
    world_.violate("headers", fmt::format("job {} has wrong headers", request.id));
  if (sent.dependency && !sent_[*sent.dependency].returned)
    world_.violate("dependencies", fmt::format("job {} started before {} had a result", request.id,
                                               sent_[*sent.dependency].id));
  return index;
}

// It sometimes ignores a cancellation, and answers after the next attempt has started.
rt::Task<Result<jobs::Value>> JobLoad::run_job(rt::Cx& cx, Visit at, jobs::Assignment job) {
  if (at.dead()) co_return jobs::Value();
  const size_t index = on_start(job.request);
  job.jobs.log(job.worker, job.request.token, "started");
  job.jobs.progress(job.worker, job.request.token, 50, "half");
  const DurationNs time = at.random.exponential(100 * kMillisecond);
  if (at.random.chance(0.5)) {
    const rt::Cx::Mask mask(cx);
    std::ignore = co_await cx.sleep(std::min(time, 500 * kMillisecond));
  } else if (!co_await cx.sleep(time)) {
    co_return fail(Code::IO, "{}", kHandlerStopped);
  }
  if (at.dead() || at.random.chance(0.2)) co_return fail(Code::IO, "the handler failed");
  sent_[index].returned = true;
  co_return jobs::Value{fmt::format("{} {}", index, job.request.attempt)};
}

rt::Task<Result<>> JobLoad::run_step(rt::Cx& cx, Visit at, const jobs::Assignment& job, std::string name,
                                     module::Ordered<> record) {
  Sent& sent = sent_[std::stoul(job.request.payload)];
  // An attempt that has been superseded may run a step until it learns that, but cannot record it.
  const bool repeated = sent.recorded.contains(name);
  sent.ran.insert(name);
  ASPEN_CO_CHECK(co_await cx.sleep(at.random.exponential(20 * kMillisecond)));
  if (at.dead() || at.random.chance(0.1)) co_return fail(Code::IO, "the step failed");
  ASPEN_CO_CHECK(co_await record(cx));
  if (at.dead()) co_return fail(Code::IO, "the node has ended");
  if (repeated)
    world_.violate("steps once",
                   fmt::format("step {} of {} ran after it was recorded", name, job.request.id));
  sent.recorded.insert(name);
  co_return Result<>();
}

rt::Task<Result<jobs::Value>> JobLoad::run_workflow(rt::Cx& cx, Visit at, jobs::Assignment job) {
  if (at.dead()) co_return jobs::Value();
  const size_t index = on_start(job.request);
  const uint64_t worker = job.worker, token = job.request.token;
  size_t passed = 0;
  for (const std::string name : kSteps) {
    if (name == "c") {
      ASPEN_CO_TRY(const jobs::StepState slept,
                   co_await job.jobs.sleep(worker, token, 50 * kMillisecond)(cx));
      if (slept.stop || at.dead()) break;
    }
    ASPEN_CO_TRY(const jobs::StepState step, co_await job.jobs.begin_step(worker, token, name, true)(cx));
    at.random = Random(at.random.next());
    if (step.stop || at.dead()) break;
    const auto record = [&](rt::Cx& task) -> rt::Task<Result<>> {
      co_return co_await job.jobs.record_step(worker, token, step.key, name, false)(task);
    };
    if (!step.recorded) ASPEN_CO_CHECK(co_await run_step(cx, at, job, name, record));
    ++passed;
  }
  if (at.dead()) co_return jobs::Value();
  if (!job.request.compensating) {
    if (sent_[index].doomed) co_return fail(code::BAD_REQUEST, "the workflow is doomed");
    sent_[index].returned |= passed == std::size(kSteps);
    co_return jobs::Value{passed == std::size(kSteps) ? fmt::format("{} {}", index, job.request.attempt)
                                                      : "stopped"};
  }
  jobs::Compensation next;  // a step's value is its name
  const auto unwind = [&](rt::Cx& task) -> rt::Task<Result<>> {
    ASPEN_CO_TRY(next, co_await job.jobs.unwind(worker, token, next.key)(task));
    co_return Result<>();
  };
  ASPEN_CO_CHECK(co_await unwind(cx));
  while (!at.dead() && !next.key.empty())
    ASPEN_CO_CHECK(co_await run_step(cx, at, job, "undo " + next.data, unwind));
  co_return jobs::Value();
}

rt::Task<Result<>> JobLoad::trigger(rt::Cx& cx, Visit at) {
  if (!triggers_set_) {
    ASPEN_CO_CHECK(
        co_await jobs_at(at).set_schedule(cx, "tick", "often", {}, false, {.every = 200 * kMillisecond}));
    if (at.dead()) co_return Result<>();
    ASPEN_CO_CHECK(
        co_await jobs_at(at).set_hook(cx, "changed", "keys", Bytes(kLoadPrefix) + "job/", false, {}));
    if (at.dead()) co_return Result<>();
    triggers_set_ = true;
  }
  const kv::Op put{.key = Bytes(kLoadPrefix) + "job/" + std::to_string(at.random.below(3)), .value = "v"};
  ASPEN_CO_TRY(const kv::WriteReply reply, co_await at.router().write(cx, {.transaction = {.then = {put}}}));
  if (!at.dead()) changes_.insert(reply.revision);
  co_return Result<>();
}

rt::Task<Result<>> JobLoad::check_triggers(rt::Cx& cx, Visit at) {
  Jobs& jobs = jobs_at(at);
  std::ignore = co_await jobs.remove_schedule(cx, "tick", "often");
  ASPEN_CO_TRY(const auto ticks, co_await all_jobs(cx, jobs, "tick"));
  if (at.dead()) co_return Result<>();
  if (triggers_set_ && ticks.empty()) world_.violate("triggers", "the schedule never fired");
  for (size_t i = 1; i < ticks.size(); ++i) {
    const int64_t gap_ms = ticks[i].tick_ms - ticks[i - 1].tick_ms;
    if (gap_ms <= 0 || gap_ms % 200 != 0)
      world_.violate("triggers", fmt::format("job {} is {} ms after the previous tick", ticks[i].id, gap_ms));
  }
  ASPEN_CO_TRY(const auto reports, co_await all_jobs(cx, jobs, "changed"));
  uint64_t last = 0;
  for (const jobs::Info& report : reports) {
    ASPEN_CO_TRY(const jobs::Info info, co_await jobs.info(cx, report.id));
    if (at.dead()) co_return Result<>();
    const uint64_t revision = std::stoul(info.payload.substr(info.payload.rfind(':') + 1));
    const bool overflow = info.payload.contains("overflow");
    if (revision + (overflow ? 1 : 0) <= last) world_.violate("triggers", "a hook repeated " + info.payload);
    changes_.erase(overflow ? changes_.begin() : changes_.lower_bound(revision),
                   changes_.upper_bound(revision));
    last = revision;
  }
  if (!at.dead() && !changes_.empty())
    world_.violate("triggers", fmt::format("a hook missed revision {}", *changes_.begin()));
  co_return Result<>();
}

rt::Task<Result<>> JobLoad::drain(rt::Cx& cx, Visit at) {
  if (at.dead()) co_return Result<>();
  const Result<jobs::Changed> resumed = co_await jobs_at(at).resume(cx, "work");
  if (at.dead()) co_return Result<>();
  if (!resumed && resumed.error().code != Code::UNSUPPORTED) co_return std::unexpected(resumed.error());
  rt::Region workers(cx);
  for (const bool workflow : {false, true, false, true})
    workers.spawn("job worker", [this, at, workflow](rt::Cx& task) { return serve(task, at, workflow); });
  Result<> result;
  for (size_t index = 0; result && !at.dead() && index < sent_.size(); ++index) {
    if (!sent_[index].id.empty()) result = co_await check_result(cx, at, index);
  }
  if (result && !at.dead()) result = co_await check_triggers(cx, at);
  workers.cancel({rt::CancelKind::user, "all jobs have ended"});
  co_await workers.close();
  co_return result;
}

void JobLoad::finish() {
  world_.run_for(kQuietTime);
  const auto body = [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    Result<> outcome = co_await drain(cx, at);
    if (!at.dead()) drained_ = std::move(outcome);
    co_return Result<>();
  };
  lab::visit(world_, cluster_, cluster_.member(0), Random(0), kDrainTime, "job drain", body);
  for (DurationNs waited = 0; !drained_ && !world_.violation() && waited < 2 * kDrainTime; waited += kSecond)
    world_.run_for(kSecond);
  if (const Result<> outcome = drained_.value_or(fail(Code::INTERNAL, "the drain did not end")); !outcome)
    world_.violate("one result", outcome.error().to_string());
  for (size_t index = 0; index < sent_.size(); ++index) {
    if (sent_[index].refused && sent_[index].started)
      world_.violate("one result", fmt::format("job {} was refused and ran", index));
  }
}

}  // namespace aspen::lab
