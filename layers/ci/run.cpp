#include "layers/ci/run.hpp"

namespace ci {

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Artifact, path, digest, size, executable)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(StepState, name, executor, stage, needs, retries, state, attempt, failures,
                                   losses, runner, started_ms, finished_ms, error, artifacts, outputs)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Run, repo, repo_id, run, ref, commit, subject, patch, trusted, state,
                                   error, created_ms, finished_ms, steps)

Json json_of(const Run& run) {
  return run;
}

Run run_from(string_view text) {
  try {
    return layers::parse_json(text);
  } catch (const std::exception& error) {
    throw Error(Code::kCorrupt, string("a run's key holds something else: ") + error.what());
  }
}

void StepState::begin_attempt(const string& by, int64_t time_ms) {
  state = "running";
  ++attempt;
  runner = by;
  started_ms = time_ms;
  error.clear();
}

void StepState::end_attempt(Ending ending, const string& cause, int64_t time_ms) {
  error = cause;
  const bool failed = (ending == Ending::kFailed && ++failures > retries) ||
                      (ending == Ending::kLost && ++losses >= kLossesMax);
  state = ending == Ending::kPassed ? "passed" : failed ? "failed" : "queued";
  if (ended()) finished_ms = time_ms;
}

StepState& Run::step(const string& name) {
  const auto found = std::ranges::find(steps, name, &StepState::name);
  if (found == steps.end()) throw Error(Code::kNotFound, title() + " has no step " + backquoted(name));
  return *found;
}

void Run::advance(int64_t time_ms) {
  for (StepState& each : steps) {
    if (each.state != "waiting") continue;
    each.state = "queued";
    for (const string& name : each.needs) {
      const StepState& needed = step(name);
      if (needed.state == "passed") continue;
      each.state = needed.ended() ? "skipped" : "waiting";
      if (needed.ended()) break;
    }
  }
  const auto any = [&](const char* wanted) {
    return std::ranges::count(steps, wanted, &StepState::state) > 0;
  };
  if (!std::ranges::all_of(steps, &StepState::ended)) {
    state = std::ranges::any_of(steps, &StepState::attempt) ? "running" : "queued";
    finished_ms = 0;
    return;
  }
  state = any("cancelled") ? "cancelled" : any("failed") || !error.empty() ? "failed" : "passed";
  if (finished_ms == 0) finished_ms = time_ms;
}

void Run::cancel(int64_t time_ms) {
  for (StepState& each : steps) {
    if (each.ended()) continue;
    each.state = "cancelled";
    each.finished_ms = time_ms;
  }
}

void Run::retry() {
  const char* problem = !ended()            ? " has not ended; wait for it, or cancel it"
                        : steps.empty()     ? " has no steps, because its pipeline was refused; push again"
                        : state == "passed" ? " has passed"
                                            : nullptr;
  if (problem != nullptr) throw Error(Code::kInvalidArgument, title() + problem);
  for (StepState& each : steps) {
    if (each.state == "passed") continue;
    each.state = "waiting";
    each.failures = each.losses = 0;
    each.finished_ms = 0;
    each.error.clear();
  }
}

}  // namespace ci
