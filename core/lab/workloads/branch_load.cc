#include "core/lab/workloads/branch_load.h"

#include "core/modules/daemon/actors/actors.h"
#include "core/modules/jobs/runs/run.h"

namespace aspen::lab {
namespace {

constexpr DurationNs kBranchQuietTime = 6 * kSecond;  // longer than any visit
constexpr DurationNs kBranchDrainTime = 240 * kSecond;
constexpr uint64_t kFirstThreadCommand = 1'000'000;  // above those of the program

jobs::Jobs& trees_at(const Visit& at) {
  return at.engine->modules().get<jobs::Jobs>();
}

rt::Task<Result<jobs::Value>> echo_payload(rt::Cx& cx, Bytes payload) {
  ASPEN_CO_CHECK(co_await cx.sleep(10 * kMillisecond));
  co_return jobs::Value{std::move(payload)};
}

rt::Task<Result<>> serve_echoes(rt::Cx& cx, Visit at) {
  if (at.dead()) co_return Result<>();
  co_return co_await jobs::run_worker(
      cx, trees_at(at), "echo", {.concurrency = 2, .lease = kSecond},
      [](rt::Cx& task, jobs::Assignment job) { return echo_payload(task, job.request.payload); });
}

// An actor's state lists the labels that it was called with.
rt::Task<Result<>> host_ledgers(rt::Cx& cx, Visit at) {
  if (at.dead()) co_return Result<>();
  auto& actors = at.engine->modules().get<daemon::Actors>();
  const Result<uint64_t> kind = co_await actors.register_kind(cx, "ledger", {});
  while (kind && !at.dead()) {
    const Result<std::vector<daemon::ActorWork>> batch = co_await actors.next_work(cx, *kind);
    if (at.dead()) break;
    if (!batch || batch->empty()) {
      actors.retire(*kind);
      break;
    }
    for (const daemon::ActorWork& work : *batch) {
      const Bytes mark = '<' + work.params + '>';
      actors.answer(*kind, work.id, work.state.contains(mark) ? "counted twice" : work.params,
                    work.state + mark);
    }
  }
  co_return Result<>();
}

}  // namespace

class BranchLoad::Attempt {
 public:
  Attempt(World& world, Run& run, Visit at, jobs::Assignment job)
      : world_(world),
        run_(run),
        at_(at),
        job_(std::move(job)),
        program_(std::bind_front(&Attempt::issue, this), [this](uint64_t command) {
          job_.jobs.change(job_.worker, token(), command, jobs::Change::withdraw, "");
        }) {
    program_.on_failure = [this](uint64_t cause) { end(fail(Code::IO, "a step failed"), cause); };
    program_.on_signal = [this](const std::string& label, int number) {
      if (number > 1 && run_.signalled.contains(label))
        violate("signals", label + " missed its first signal");
    };
  }

  rt::Task<Result<jobs::Value>> take_turns(rt::Cx& cx) {
    rt::Region steps(cx);
    for (uint64_t i = 0; i < run_.threads; ++i)
      steps.spawn("thread", [this, i](rt::Cx& task) { return run_thread(task, kFirstThreadCommand + i); });
    if (run_.threads == 0) run_program();
    for (bool stays = true; stays;) {
      Result<std::vector<jobs::Action>> actions = co_await job_.jobs.turn(job_.worker, token())(cx);
      stays = actions && !at_.dead();
      for (size_t i = 0; stays && i < actions->size(); ++i) stays = perform(steps, (*actions)[i]);
      if (!actions) outcome_ = forward_error(std::move(actions));
    }
    steps.cancel({rt::CancelKind::user, "the attempt has ended"});
    co_await steps.close();
    co_return outcome_.value_or(fail(Code::SHUTDOWN, "the workflow stops here"));
  }

 private:
  uint64_t token() const { return job_.request.token; }
  void violate(const char* oracle, const std::string& what) {
    world_.violate(oracle, job_.request.id + ": " + what);
  }

  void run_program() {
    program_.run(run_.program, [this](std::string value) {
      end(run_.doomed ? fail(code::BAD_REQUEST, "the run is doomed")
                      : Result<jobs::Value>({std::move(value)}),
          0);
    });
  }

  BranchProgram::Effect effect_of(uint64_t command) const {
    if (command < kFirstThreadCommand) return program_.effect_of(command);
    return {.label = fmt::format("thread-{}", command), .time = 5 * kMillisecond};
  }

  rt::Task<Result<>> run_thread(rt::Cx& cx, uint64_t command) {
    ASPEN_CO_CHECK(co_await cx.sleep(at_.random.exponential(5 * kMillisecond)));
    if (at_.dead()) co_return Result<>();
    issue({.number = command,
           .name = effect_of(command).label,
           .compensable = true,
           .timing = jobs::Timing::race});
    co_return Result<>();
  }

  void join_thread(const jobs::Action& action) {
    if (action.kind == jobs::ActionKind::value) {
      if (action.data != effect_of(action.command).label) violate("branches", "a thread got " + action.data);
    } else if (action.kind != jobs::ActionKind::skipped) {
      return end(fail(Code::IO, "a step failed"), action.command);
    }
    if (++joined_ == run_.threads) run_program();
  }

  void issue(jobs::Command command) {
    const std::shared_ptr<jobs::Run> run = job_.jobs.find_run(job_.worker, token());
    if (run == nullptr || outcome_) return;
    if (command.compensable) compensable_.insert(command.number);
    if (command.kind == jobs::CommandKind::step) steps_.insert(command.number);
    run->issue(std::move(command));
  }

  void end(Result<jobs::Value> outcome, uint64_t cause) {
    if (outcome_) return;
    job_.jobs.end(job_.worker, token(), !outcome, cause);
    outcome_ = std::move(outcome);
  }

  // Returns whether the attempt goes on.
  bool perform(rt::Region& steps, const jobs::Action& action) {
    if (action.is_outcome()) {
      if (action.kind == jobs::ActionKind::value && steps_.contains(action.command)) {
        uint64_t& first = run_.steps[effect_of(action.command).label].delivered_in;
        first = std::min(first, token());
      }
      action.command < kFirstThreadCommand ? program_.deliver(action) : join_thread(action);
      if (!program_.mistake().empty()) violate("branches", program_.mistake());
    } else if (action.kind == jobs::ActionKind::run) {
      note_effect(action);
      steps.spawn("step", [this, action](rt::Cx& cx) { return run_step(cx, action); });
    } else if (action.kind == jobs::ActionKind::compensate) {
      const std::string& label = effect_of(action.command).label;
      if (action.data != label)
        violate("compensation", fmt::format("{} is undone with {}", label, action.data));
      run_.steps[label].undone = true;
      outcome_.reset();
      end(jobs::Value(), 0);
    }
    return action.kind != jobs::ActionKind::leave;
  }

  // An attempt that has been superseded may run a step until it learns that, but cannot record it.
  void note_effect(const jobs::Action& action) {
    const std::string& label = effect_of(action.command).label;
    Step& step = run_.steps[label];
    step.compensable = compensable_.contains(action.command);
    if (step.delivered_in <= token()) violate("effects once", label + " ran again");
    if (!step.key.empty() && step.key != action.key) violate("effects once", label + " has another key");
    step.key = action.key;
    const size_t mark = label.find('=');
    if (mark != std::string::npos &&
        run_.winners.try_emplace(label.substr(0, mark), label).first->second != label)
      violate("races", label + " is a second winner");
  }

  rt::Task<Result<>> run_step(rt::Cx& cx, jobs::Action action) {
    const BranchProgram::Effect effect = effect_of(action.command);
    ASPEN_CO_CHECK(co_await cx.sleep(at_.random.exponential(effect.time + 1)));
    if (at_.dead()) co_return Result<>();
    const jobs::TryEnd end = at_.random.chance(0.1) ? jobs::TryEnd::failed : jobs::TryEnd::returned;
    job_.jobs.complete(job_.worker, token(), action.command, action.number, end, effect.label, false, "");
    co_return Result<>();
  }

  World& world_;
  Run& run_;
  Visit at_;
  const jobs::Assignment job_;
  BranchProgram program_;
  uint64_t joined_ = 0;
  std::set<uint64_t> steps_;
  std::set<uint64_t> compensable_;
  std::optional<Result<jobs::Value>> outcome_;
};

void BranchLoad::visit(Random& random) {
  lab::visit(world_, cluster_, random, "branch user", [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    if (at.dead() || stopped_) co_return Result<>();
    const uint64_t act = at.random.below(7);
    Result<> done;
    if (act < 2) {
      done = co_await submit(cx, at);
    } else if (act < 4) {
      done = co_await (act == 2 ? serve_echoes(cx, at) : host_ledgers(cx, at));
    } else {
      done = co_await serve(cx, at);
    }
    if (done || at.dead() || is_circumstance(done.error())) co_return done;
    if (done.error().code != code::FENCED && done.error().code != Code::UNSUPPORTED)
      world_.violate("runs end", done.error().to_string());
    co_return done;
  });
}

rt::Task<Result<>> BranchLoad::submit(rt::Cx& cx, Visit at) {
  const Bytes payload = std::to_string(runs_.size());
  Run& run = runs_.emplace_back(Run{Branch::generate(at.random, payload), at.random.chance(0.25)});
  run.threads = at.random.chance(0.3) ? 3 : 0;
  const jobs::SubmitOptions options{
      .attempts_max = UINT32_MAX, .backoff = 1, .retention = coord::board::kDurationMax};
  ASPEN_CO_TRY(const auto submitted, co_await trees_at(at).submit("tree", {payload}, false, options)(cx));
  if (at.dead()) co_return Result<>();
  run.id = submitted.at(0).id;
  std::vector<std::string> labels;
  run.program.list_signals(labels);
  for (const std::string& label : labels) {
    for (const char* number : {"1", "2"}) {
      ASPEN_CO_CHECK(co_await cx.sleep(at.random.exponential(100 * kMillisecond)));
      if (at.dead()) co_return Result<>();
      const Result<> sent = co_await trees_at(at).signal(run.id, label, number, false)(cx);
      if (!sent || at.dead()) co_return Result<>();  // it may have ended
      run.signalled.insert(label);
    }
  }
  if (!at.random.chance(0.2)) co_return Result<>();
  ASPEN_CO_CHECK(co_await cx.sleep(at.random.exponential(100 * kMillisecond)));
  if (at.dead()) co_return Result<>();
  run.cancel_sent = true;
  ASPEN_CO_CHECK(co_await trees_at(at).cancel(cx, run.id));
  co_return Result<>();
}

rt::Task<Result<>> BranchLoad::serve(rt::Cx& cx, Visit at) {
  if (at.dead()) co_return Result<>();
  const jobs::WorkerOptions options{.concurrency = static_cast<uint32_t>(1 + at.random.below(4)),
                                    .lease = at.random.chance(0.5) ? 500 * kMillisecond : 5 * kSecond,
                                    .workflow = true,
                                    .strict = true,
                                    .turns = true,
                                    .replay_always = at.random.chance(0.3)};
  const auto handle = [&](rt::Cx& task, jobs::Assignment job) -> rt::Task<Result<jobs::Value>> {
    // Before the cluster has the version, a run would have no order.
    if (at.dead() || !job.request.ordered) co_return fail(Code::UNAVAILABLE, "the run is not ordered");
    Visit own = at;
    own.random = Random(at.random.next());
    Run& run = runs_.at(std::stoul(job.request.payload));
    Attempt attempt(world_, run, own, std::move(job));
    co_return co_await attempt.take_turns(task);
  };
  co_return co_await jobs::run_worker(cx, trees_at(at), "tree", options, handle);
}

rt::Task<Result<>> BranchLoad::check_run(rt::Cx& cx, Visit at, const Run& run) {
  std::vector<std::string> labels;
  run.program.list_signals(labels);
  for (const std::string& label : labels) {
    for (const char* late : {"3", "4"}) {
      if (!at.dead()) std::ignore = co_await trees_at(at).signal(run.id, label, late, false)(cx);
    }
  }
  if (at.dead()) co_return Result<>();
  const Result<jobs::Value> result = co_await trees_at(at).result(cx, run.id);
  if (at.dead()) co_return Result<>();
  if (!result && (cx.cancelled() || (!run.doomed && !run.cancel_sent)))
    co_return std::unexpected(result.error());
  const bool admits = !result && result.error().message.contains(coord::board::kCaveatMark);
  for (const auto& [label, step] : run.steps) {
    if (result ? step.undone
               : step.compensable && !step.undone && (!admits || step.delivered_in != UINT64_MAX))
      world_.violate("compensation", fmt::format("{} of {} is wrongly compensated", label, run.id));
  }
  ASPEN_CO_TRY(const std::vector<jobs::LogLine> lines, co_await trees_at(at).logs(cx, run.id, 0));
  for (const jobs::LogLine& line : lines) {
    if (!at.dead() && line.text.starts_with("paused"))
      world_.violate("branches", run.id + " was " + line.text);
  }
  co_return Result<>();
}

rt::Task<Result<>> BranchLoad::drain(rt::Cx& cx, Visit at) {
  rt::Region workers(cx);
  workers.spawn("tree worker", [this, at](rt::Cx& task) { return serve(task, at); });
  workers.spawn("echo worker", [at](rt::Cx& task) { return serve_echoes(task, at); });
  workers.spawn("ledger host", [at](rt::Cx& task) { return host_ledgers(task, at); });
  Result<> result;
  for (size_t index = 0; result && !at.dead() && index < runs_.size(); ++index) {
    if (!runs_[index].id.empty()) result = co_await check_run(cx, at, runs_[index]);
  }
  workers.cancel({rt::CancelKind::user, "all runs have ended"});
  co_await workers.close();
  co_return result;
}

void BranchLoad::finish() {
  world_.run_for(kBranchQuietTime);
  const auto body = [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    Result<> outcome = co_await drain(cx, at);
    if (!at.dead()) drained_ = std::move(outcome);
    co_return Result<>();
  };
  lab::visit(world_, cluster_, cluster_.member(0), Random(0), kBranchDrainTime, "branch drain", body);
  for (DurationNs waited = 0; !drained_ && !world_.violation() && waited < 2 * kBranchDrainTime;
       waited += kSecond)
    world_.run_for(kSecond);
  if (const Result<> outcome = drained_.value_or(fail(Code::INTERNAL, "the drain did not end")); !outcome)
    world_.violate("runs end", outcome.error().to_string());
}

}  // namespace aspen::lab
