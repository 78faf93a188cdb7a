// One attempt of a step. Its claim is a key under a lease: every write compares it, and the attempt stops
// when it disappears. That covers a cancelled run, a dead runner and a partition alike.
#include <filesystem>

#include "layers/ci/artifacts.hpp"
#include "layers/ci/executor.hpp"
#include "layers/ci/forge.hpp"
#include "layers/ci/runner.hpp"
#include "layers/support/basics.hpp"

namespace ci {
namespace {

constexpr size_t kRunArtifactsMax = 4000;
constexpr size_t kNotedProblemsMax = 20;
constexpr size_t kSecretBytesMax = 64 << 10;
constexpr size_t kStepErrorBytesMax = 1024;
// Then the attempt is lost, so that a repository at its quota does not hold a slot for ever.
constexpr Duration kRecordPatience = 10min;
constexpr Duration kReportsTimeout = 10min;
constexpr uint64_t kFullDiskBytes = 1 << 20;
// Compilers delete their partial output. So below this, the log decides whether the disk was full.
constexpr uint64_t kLowDiskBytes = 256 << 20;

void warn_once_of_unprotected(const Run& run) {
  static std::mutex mutex;
  static std::set<string> repos;
  const std::lock_guard lock(mutex);
  if (!repos.insert(run.repo).second) return;
  warn(run.title() + " gets secrets although " + run.ref +
       " is not protected; a writer's first push to it will end that. Use `aspen repo protect`, or refuse "
       "such runs with --protected-only");
}

class Attempt {
 public:
  Attempt(const Ledger& ledger, Run run, const std::vector<Step>& pipeline, const string& step,
          uint64_t lease, const RunnerOptions& options, std::stop_token runner_stop)
      : ledger_(ledger),
        pipeline_(pipeline),
        options_(options),
        lease_(lease),
        runner_stop_(std::move(runner_stop)),
        run_(std::move(run)),
        state_(run_.step(step)),
        log_(ledger, run_.run, state_, lease) {}

  // `kept` renews the lease.
  Attempted run(const Step& step, const aspen::Op<>& kept, Checkouts& checkouts) {
    Attempted attempted{.claimed = true};
    Ending ending = Ending::kHandedBack;
    string cause;
    const uint64_t free_before = free_least_;
    try {
      const std::jthread guard = supervised(kept, step.timeout, stop_);
      execute(step, checkouts);
      ending = Ending::kPassed;
    } catch (const std::exception& error) {
      cause = log_.masked(error.what()).substr(0, kStepErrorBytesMax);
      if (runner_stop_.stop_requested()) {
        cause = "its runner was stopped";
      } else if (kept.done()) {
        ending = Ending::kLost, cause = "its runner lost the cluster";
      } else if (timed_out_) {
        ending = Ending::kFailed, cause = "it exceeded its timeout";
      } else if (is_runners_fault(error)) {
        attempted.troubled = true, cause = "a runner could not run it: " + cause;
      } else if (started_ && disk_was_full()) {
        attempted = {true, true, free_before + free_before / 8 + kFullDiskBytes};
        cause = "a runner's disk filled up; it needs more than " +
                std::to_string(attempted.bytes_needed >> 20U) + " MiB free in " + options_.directory +
                ", or another runner";
      } else {
        ending = Ending::kFailed;
      }
      if (attempted.troubled) warn(run_.title() + ": " + step.name + ": " + cause);
      log_.note(cause);
    }
    if (ending == Ending::kFailed && started_ && keeps_all_artifacts(ledger_.node)) keep_reports(step, kept);
    patiently(runner_stop_, warn, [&, deadline = Clock::now() + kRecordPatience] {
      if (Clock::now() > deadline) throw std::runtime_error("cannot store a result of " + run_.title());
      record(ending, cause);
    });
    log_.drop_chunks();
    return attempted;
  }

 private:
  template <class Action>
  std::invoke_result_t<Action> patient(Action action) {
    return patient(action, stop_.get_token());
  }

  template <class Action>
  std::invoke_result_t<Action> patient(Action action, const std::stop_token& stop) {
    const auto report = [&](const string& text) {
      log_.note(text);
      warn(run_.title() + ": " + text);  // the log may be what cannot be stored
    };
    return patiently(stop, report, action);
  }

  bool is_runners_fault(const std::exception& exception) const {
    const auto* error = dynamic_cast<const Error*>(&exception);
    if (error == nullptr || error->code == Code::kRemoteError) return !started_;
    return error->code == Code::kIo || error->code == Code::kUnsupported ||
           error->code == Code::kPermissionDenied || layers::is_transient(*error);
  }

  bool disk_was_full() {
    const uint64_t least = std::min(free_least_, free_bytes(options_.directory));
    return least < kFullDiskBytes || (least < kLowDiskBytes && log_.mentions("space left on device"));
  }

  // Until the thread is destroyed, it requests `stop` after the timeout or the loss of the claim.
  std::jthread supervised(const aspen::Op<>& kept, Duration timeout, std::stop_source& stop) {
    return std::jthread([&, timeout](const std::stop_token& done) { supervise(kept, timeout, stop, done); });
  }

  void supervise(const aspen::Op<>& kept, Duration timeout, std::stop_source& stop,
                 const std::stop_token& done) {
    const Clock::time_point deadline = Clock::now() + timeout;
    const string claim = ledger_.claim(run_.run, state_.name);
    Clock::time_point confirmed = Clock::now();
    for (int tick = 1; !aspen::Cancellable(done).wait_cancelled(100ms); ++tick) {
      log_.flush();
      free_least_ = std::min(free_least_, free_bytes(options_.directory));
      timed_out_ = Clock::now() > deadline;
      bool gone = kept.done();
      if (tick % 5 == 0) {
        const auto entry = ledger_.node.kv_get(claim, {.timeout = 1s}).result();
        if (entry) confirmed = Clock::now();
        // While the store is out of reach, another runner may take the step.
        gone = gone ||
               (entry ? !*entry || (*entry)->lease != lease_ : Clock::now() - confirmed > options_.lease);
      }
      if (gone || timed_out_) stop.request_stop();
    }
  }

  // A missing secret is the pipeline's fault, and a missing vault the runner's. Both have the same code.
  string read_secret(const string& path) const try {
    return ledger_.node.plugin_call("secrets.read", path).get(stop_.get_token()).data;
  } catch (const Error& error) {
    if (error.reason() != "no_vault") throw;
    const string missing = "the vault `" + options_.host.vault + "` does not exist";
    throw Error(Code::kUnsupported, missing + "; correct the runner's --vault, or run `aspen secret init`");
  }

  Headers environment(const Step& step) {
    Headers env = options_.host.env;
    for (const auto& [name, value] : step.env) env[name] = value;
    env["CI"] = "true", env["CI_REPO"] = run_.repo, env["CI_RUN"] = std::to_string(run_.run);
    env["CI_STEP"] = step.name, env["CI_ATTEMPT"] = std::to_string(state_.attempt);
    env["CI_REF"] = run_.ref, env["CI_COMMIT"] = run_.commit;
    if (step.secrets.empty()) return env;
    if (!run_.trusted) {
      log_.note(
          "secrets are withheld; they go to reviewed patches, and to refs that only maintainers push: see "
          "`aspen repo protect`");
      return env;
    }
    for (const string& name : step.secrets) {
      const string path = options_.host.vault + "/" + run_.repo + "/" + name;
      const string value = patient([&] { return read_secret(path); });
      if (value.size() > kSecretBytesMax || value.find('\0') != value.npos)
        throw Error(Code::kInvalidArgument,
                    "the secret " + path + " must be at most 64 KiB, without NUL characters");
      log_.hide(value);
      env[name] = value;
    }
    return env;
  }

  void execute(const Step& step, Checkouts& checkouts) {
    const std::stop_token stop = stop_.get_token();
    folder_ = patient(
        [&] { return step.history ? checkouts.take_with_history(run_, stop) : checkouts.take(run_, stop); });
    if (run_.trusted)
      run_.trusted = patient([&] { return run_.patch.empty() ? is_ref_trusted(step) : is_still_reviewed(); });
    place_needed_artifacts(stop);
    const Execution execution{options_.host, ledger_,           step, run_.trusted,
                              *folder_,      environment(step), log_, stop};
    started_ = true;
    if (step.executor == "shell") run_shell(execution);
    if (step.executor == "nix") outputs_ = run_nix(execution);
    if (step.executor == "vm") run_vm(execution);
    keep_artifacts(step, true, stop);
  }

  // In the run's order, so that a step's file replaces that of a step which it waited for.
  void place_needed_artifacts(const std::stop_token& stop) {
    for (const StepState& earlier : run_.steps) {
      if (std::ranges::count(state_.needs, earlier.name) == 0) continue;
      const auto outdated = [&](const string& path) {
        return keeps_all_artifacts(ledger_.node) && is_superseded(earlier.name, path);
      };
      for (const Artifact& artifact : earlier.artifacts)
        patient([&] { place_artifact(ledger_, run_.run, artifact, *folder_, stop, outdated); });
    }
  }

  // Whether another needed step has received this path from `keeper`, and has kept its own version of it. If
  // that step has deleted the file, it stays deleted.
  bool is_superseded(const string& keeper, const string& path) const {
    Strings keepers{keeper};
    for (const StepState& later : run_.steps) {
      if (later.state != "passed" || std::ranges::find_first_of(later.needs, keepers) == later.needs.end())
        continue;
      const auto planned = std::ranges::find(pipeline_, later.name, &Step::name);
      if (planned == pipeline_.end() || !patterns_cover(planned->artifacts, path)) continue;
      if (std::ranges::count(state_.needs, later.name) > 0) return true;
      keepers.push_back(later.name);
    }
    return false;
  }

  void keep_artifacts(const Step& step, bool strict, const std::stop_token& stop) {
    const string work = folder_->path() + "/work";
    // A pattern such as `.` does not mean the history, which would replace that of later steps.
    if (std::error_code ignored; step.history)
      std::filesystem::rename(work + "/.git", folder_->path() + "/git", ignored);
    FoundArtifacts found = find_artifacts(work, step.artifacts, strict, keeps_all_artifacts(ledger_.node));
    // Until an upgrade is finished, the dotfiles must not fail a step that has passed without them.
    if (!found.archives.empty() && !patient([&] { return can_store_archives(ledger_.node, stop); }, stop)) {
      found = find_artifacts(work, step.artifacts, strict, /*whole_folders=*/false);
      if (found.archives.empty())
        log_.note("`**/*` leaves out a folder's dotfiles, which need cluster version 6 here");
    }
    size_t noted = 0;
    for (const string& problem : found.problems) {
      if (++noted <= kNotedProblemsMax) log_.note("not kept: " + problem);
    }
    if (noted > kNotedProblemsMax)
      log_.note("not kept: " + std::to_string(noted - kNotedProblemsMax) + " more");
    artifacts_.clear();
    for (const string& path : found.files)
      artifacts_.push_back(
          patient([&] { return upload_file(ledger_, run_.run, *folder_, path, stop); }, stop));
    for (const auto& archive : found.archives) {
      const auto upload = [&] {
        return upload_archive(ledger_, run_.run, *folder_, archive.first, archive.second, stop);
      };
      artifacts_.push_back(patient(upload, stop));
    }
  }

  // After a failure, the artifacts that exist. This has its own time, because the step's may be over.
  void keep_reports(const Step& step, const aspen::Op<>& kept) try {
    if (step.artifacts.empty()) return;
    std::stop_source stop;
    const std::stop_callback follow(runner_stop_, [&] { stop.request_stop(); });
    const std::jthread guard = supervised(kept, kReportsTimeout, stop);
    keep_artifacts(step, false, stop.get_token());
  } catch (const std::exception& error) {
    log_.note(string("not all artifacts are kept: ") + error.what());
  }

  // The run was trusted when its push was taken, maybe only because no writer had pushed to the branch.
  bool is_ref_trusted(const Step& step) const {
    if (ref_matches(options_.trusted_refs, run_.ref) || (step.secrets.empty() && !options_.protected_only))
      return true;
    const Json repo = Forge(ledger_.node, run_, stop_.get_token()).call("repo", Json::object());
    if (ref_matches(Forge::protected_refs(repo), run_.ref)) return true;
    if (options_.protected_only) return false;
    if (run_.ref == "refs/heads/" + repo.at("default_branch").get<string>()) warn_once_of_unprotected(run_);
    return true;
  }

  bool is_still_reviewed() const {
    try {
      return Forge(ledger_.node, run_, stop_.get_token()).is_reviewed();
    } catch (const Error& error) {
      if (error.code != Code::kNotFound) throw;
      return false;  // the patch has been deleted
    }
  }

  void record(Ending ending, const string& cause) {
    log_.seal();
    ledger_.update(run_.run, [&](Run& run, aspen::Transaction& txn) {
      const std::optional<aspen::Entry> claim = txn.get(ledger_.claim(run.run, state_.name)).get();
      if (!claim || claim->lease != lease_) return log_.disown();
      log_.commit(txn);
      run.trusted = run.trusted && run_.trusted;
      StepState& step = run.step(state_.name);
      if (ending != Ending::kPassed && ending != Ending::kFailed)
        return step.end_attempt(ending, cause, layers::unix_ms());
      step.artifacts.clear();
      size_t count = artifacts_.size();
      for (const StepState& other : run.steps) count += other.artifacts.size();
      if (count > kRunArtifactsMax) {
        const string excess = "the run has more than 4,000 artifacts; pack them with tar";
        return step.end_attempt(Ending::kFailed, ending == Ending::kFailed ? cause : excess,
                                layers::unix_ms());
      }
      step.end_attempt(ending, cause, layers::unix_ms());
      step.artifacts = artifacts_;
      if (ending == Ending::kPassed) step.outputs = outputs_;
      ledger_.pin_artifacts(txn, run.run, step);
    });
  }

  const Ledger& ledger_;
  const std::vector<Step>& pipeline_;
  const RunnerOptions& options_;
  const uint64_t lease_;
  const std::stop_token runner_stop_;
  std::stop_source stop_;
  const std::stop_callback<std::function<void()>> follow_runner_{runner_stop_,
                                                                 [this] { stop_.request_stop(); }};
  Run run_;
  const StepState& state_;
  StepLog log_;
  bool timed_out_ = false;
  bool started_ = false;
  uint64_t free_least_ = free_bytes(options_.directory);
  std::unique_ptr<Folder> folder_;  // deleted last, so that the result does not wait for that
  std::vector<Artifact> artifacts_;
  Strings outputs_;
};

}  // namespace

Attempted attempt_step(const Ledger& ledger, uint64_t number, const std::vector<Step>& pipeline,
                       const Step& planned, const RunnerOptions& options, Checkouts& checkouts,
                       const std::stop_token& stop) {
  const string& name = planned.name;
  const uint64_t lease = ledger.node.lease_grant(options.lease).get(stop).id;
  const aspen::Op<> kept = ledger.node.lease_keep(lease);
  bool claimed = false;
  Run run = ledger.update(number, [&](Run& found, aspen::Transaction& txn) {
    claimed = false;
    StepState& step = found.step(name);
    if (!step.active()) return txn.erase(ledger.work(number, name));
    if (txn.get(ledger.claim(number, name)).get() || !txn.get(ledger.work(number, name)).get()) return;
    if (step.state == "running")
      step.end_attempt(Ending::kLost, "its runner was lost 3 times", layers::unix_ms());
    if (step.ended()) return;
    step.begin_attempt(ledger.node.id(), layers::unix_ms());
    txn.put(ledger.claim(number, name), "", lease);
    if (planned.ordered) txn.put(ledger.work(number, "." + std::to_string(lease) + "/busy"), "", lease);
    claimed = true;
  });
  const Attempted attempted = claimed ? Attempt(ledger, std::move(run), pipeline, name, lease, options, stop)
                                            .run(planned, kept, checkouts)
                                      : Attempted();
  static_cast<void>(ledger.node.lease_revoke(lease, {.timeout = 1s}).result());
  return attempted;
}

}  // namespace ci
