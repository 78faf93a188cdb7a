#include "layers/ci/runner.hpp"

#include <set>

#include "layers/ci/executor.hpp"
#include "layers/ci/purge.hpp"
#include "layers/ci/verdict.hpp"
#include "layers/support/basics.hpp"

namespace ci {
namespace {

// Beyond this, pushes stay in the forge's queue.
constexpr size_t kWaitingWorkMax = 100'000;
constexpr Duration kTroublePauseMax = 10min;

// Why this runner leaves a step alone.
struct Hold {
  bool unable = false;
  string behind{};  // the work of an earlier run
  Clock::time_point until{};
  Duration pause{};  // the last one; it grows while the trouble lasts
  uint64_t bytes_needed = 0;
};

// A key under PREFIX.work/.
struct Work {
  string repo;
  uint64_t run = 0;
  string step;  // empty: report the run's state
  string executor;
  uint64_t revision = 0;
  bool noted = false;
  Hold hold{};
};

bool ends_the_runner(const Error& error) {
  const auto codes = {Code::kPermissionDenied, Code::kNotAMember, Code::kGrantExpired, Code::kTicketInvalid,
                      Code::kShutdown};
  return std::ranges::find(codes, error.code) != codes.end();
}

std::vector<Step> stored_steps(const Ledger& ledger, const Work& work) {
  const std::optional<aspen::Entry> entry = ledger.node.kv_get(ledger.pipeline_key(work.run)).get();
  if (!entry) throw Error(Code::kNotFound, "the run is being removed");
  const PipelineFile file{"the runner cannot read the stored pipeline", entry->value};
  Json document = parse_json_pipeline(file);
  if (document.contains(kPipelineFormat) && document.at(kPipelineFormat) == 2)
    document.erase(kPipelineFormat);
  std::vector<Step> steps = steps_of(document, file);
  if (std::ranges::count(steps, work.step, &Step::name) > 0) return steps;
  throw PipelineError("the stored pipeline lacks this step");
}

// Says why a step is still queued.
void explain(const Ledger& ledger, const Work& work, const string& cause) {
  ledger.update(work.run, [&](Run& run, aspen::Transaction&) {
    if (StepState& step = run.step(work.step); step.state == "queued") step.error = cause;
  });
}

class Runner {
 public:
  Runner(aspen::Node node, const RunnerOptions& options)
      : node_(std::move(node)), options_(options), checkouts_(node_, options.directory) {
    for (const char* executor : {"shell", "nix", "vm"}) {
      const bool named = std::ranges::count(options.executors, executor) > 0;
      if (!named && !options.executors.empty()) continue;
      const string remedy = lacking(executor, options.host);
      const string problem = string("the runner lacks the executor ") + executor + "; " + remedy;
      if (named && !remedy.empty()) throw Error(Code::kUnsupported, problem);
      remedy.empty() ? executors_.push_back(executor) : void(lacking_[executor] = problem);
    }
    if (executors_.empty()) throw Error(Code::kUnsupported, lacking_.at("shell"));
  }

  void run(const std::stop_token& stop, const std::function<void(const Strings&)>& ready) {
    const std::stop_callback follow(stop, [this] { closing_.request_stop(); });
    Strings prefixes;
    for (const string& repo : options_.repos)
      prefixes.push_back(work_prefix() + Ledger(node_, options_.prefix, repo).repo + "/");
    if (prefixes.empty()) prefixes.push_back(work_prefix());
    for (const string& prefix : prefixes)
      node_.kv_range({.prefix = prefix, .limit = 1}).get();  // checks the ticket

    std::vector<std::jthread> loops;
    for (const string& prefix : prefixes) loops.push_back(repeat([this, prefix] { mirror(prefix); }));
    if (options_.repos.empty()) loops.push_back(repeat([this] { take_push(); }));
    loops.push_back(repeat([this] { tend(); }));
    loops.push_back(repeat([this] { prepare_when_idle(); }));
    loops.push_back(repeat([this] {
      Folder::sweep(options_.directory);
      pause(10s);
    }));
    loops.push_back(repeat([this] {
      free_bytes_ = free_bytes(options_.directory);
      changed_.notify_all();  // holds end with time, and with free space
      pause(1s);
    }));
    std::vector<std::jthread> slots;
    for (uint64_t i = 0; i < options_.slots; ++i) slots.push_back(repeat([this] { take_step(); }));
    ready(executors_);

    pause(aspen::kForever);
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, failure_ ? 0s : options_.grace, [&] { return mine_.empty(); });
    lock.unlock();
    aborting_.request_stop();
    slots.clear();
    loops.clear();
    if (failure_) throw *failure_;
  }

 private:
  string work_prefix() const { return options_.prefix + ".work/"; }
  void pause(Duration time) const { aspen::Cancellable(closing_.get_token()).wait_cancelled(time); }

  // Calls `action` on a thread until the runner closes, through errors that may pass.
  std::jthread repeat(std::function<void()> action) {
    return std::jthread([this, action = std::move(action)] {
      for (string last; !closing_.stop_requested();) {
        try {
          action();
          last.clear();
        } catch (const std::exception& exception) {
          if (closing_.stop_requested()) return;
          if (const auto* error = dynamic_cast<const Error*>(&exception);
              error != nullptr && ends_the_runner(*error)) {
            const std::lock_guard lock(mutex_);
            failure_ = *error;
          } else {
            if (std::exchange(last, exception.what()) != exception.what()) warn(last);
            pause(1s);
            continue;
          }
          closing_.request_stop();
        }
      }
    });
  }

  // Requires: the mutex is held.
  void apply(const aspen::Entry& entry, bool deleted) {
    const string rest = entry.key.substr(work_prefix().size());
    const size_t slash = rest.find('/'), step_at = slash + 22;
    if (slash == rest.npos || rest.size() < step_at || !is_name(rest.substr(0, slash), ".-", 100)) return;
    if (rest.find('/', step_at) != rest.npos) {
      const string key = entry.key.substr(0, entry.key.rfind('/'));
      deleted ? void(claimed_.erase(key)) : void(claimed_.insert(key));
    } else if (deleted) {
      work_.erase(entry.key);
    } else {
      const uint64_t run = std::strtoull(rest.c_str() + slash + 1, nullptr, 10);
      work_[entry.key] = {rest.substr(0, slash), run, rest.substr(step_at), entry.value, entry.mod_revision};
      newest_ = std::max(newest_, entry.mod_revision);
    }
  }

  void mirror(const string& prefix) {
    auto [scan, watch] = node_.kv_follow(prefix, closing_.get_token());
    std::vector<aspen::Entry> entries;
    for (aspen::Entry& entry : scan) entries.push_back(std::move(entry));
    std::unique_lock lock(mutex_);
    std::erase_if(work_, [&](const auto& each) { return each.first.starts_with(prefix); });
    std::erase_if(claimed_, [&](const string& key) { return key.starts_with(prefix); });
    for (const aspen::Entry& entry : entries) apply(entry, false);
    for (;;) {
      lock.unlock();
      changed_.notify_all();
      const aspen::WatchBatch batch = watch.next().get(closing_.get_token());
      lock.lock();
      for (const aspen::WatchEvent& event : batch.events) apply(event.entry, event.deleted);
    }
  }

  // Waits for the oldest free work that is `wanted`, and does it while no other thread of this runner can.
  void with_work(const std::function<bool(const Work&)>& wanted,
                 const std::function<void(const Ledger&, const Work&)>& action) {
    std::unique_lock lock(mutex_);
    auto oldest = work_.end();
    changed_.wait(lock, closing_.get_token(), [&] {
      oldest = work_.end();
      for (auto at = work_.begin(); at != work_.end(); ++at) {
        if (!wanted(at->second) || claimed_.contains(at->first) || mine_.contains(at->first)) continue;
        if (oldest == work_.end() || at->second.revision < oldest->second.revision) oldest = at;
      }
      return oldest != work_.end();
    });
    if (closing_.stop_requested()) return;
    oldest->second.noted = true;
    const auto [key, work] = *oldest;
    oldest->second.revision = ++newest_;  // if it fails, the other work comes first
    mine_.insert(key);
    lock.unlock();
    const std::shared_ptr<void> release(nullptr, [&, key = key](void*) {
      const std::lock_guard again(mutex_);
      mine_.erase(key);
      changed_.notify_all();
    });
    try {
      action(Ledger(node_, options_.prefix, work.repo), work);
    } catch (const Error& error) {
      if (error.code != Code::kNotFound) throw;
      forget_if_orphaned(key, work);
    }
  }

  void forget_if_orphaned(const string& key, const Work& work) const {
    aspen::Batch batch;
    batch.check(Ledger(node_, options_.prefix, work.repo).pipeline_key(work.run), aspen::If::absent())
        .erase(key);
    node_.kv_apply(batch).get();
    pause(100ms);
  }

  // Requires: the mutex is held.
  bool is_held(const Hold& hold) const {
    if (hold.unable || free_bytes_ < hold.bytes_needed || Clock::now() < hold.until) return true;
    if (hold.behind.empty()) return false;
    const auto step = work_.upper_bound(hold.behind);
    const auto claim = claimed_.upper_bound(hold.behind);
    return (step != work_.end() && step->first.starts_with(hold.behind)) ||
           (claim != claimed_.end() && claim->starts_with(hold.behind));
  }

  void take_step() {
    const auto wanted = [&](const Work& work) {
      return !work.step.empty() && std::ranges::count(executors_, work.executor) > 0 && !is_held(work.hold);
    };
    with_work(wanted, [&](const Ledger& ledger, const Work& work) {
      const Hold hold = try_step(ledger, work);
      const std::lock_guard lock(mutex_);
      if (const auto found = work_.find(ledger.work(work.run, work.step)); found != work_.end())
        found->second.hold = hold;
    });
  }

  Hold try_step(const Ledger& ledger, const Work& work) {
    const auto unable = [&](const string& cause) {
      explain(ledger, work, cause);
      return Hold{.unable = true};
    };
    std::vector<Step> pipeline;
    try {
      pipeline = stored_steps(ledger, work);
    } catch (const PipelineError& error) {
      return unable(error.what());
    }
    const Step& step = *std::ranges::find(pipeline, work.step, &Step::name);
    if (step.network && !options_.host.network) return unable("it waits for a runner with --network");
    if (!step.secrets.empty() && options_.host.vault.empty() && ledger.get(work.run).trusted)
      return unable("it has secrets, and waits for a runner with --vault");
    // An earlier run cannot be retried any more, so none gets ahead between this and the claim.
    if (const uint64_t ahead = step.ordered ? ledger.run_ahead_of(ledger.get(work.run)) : 0; ahead != 0) {
      explain(ledger, work, "it is ordered after run " + std::to_string(ahead));
      return {.behind = ledger.work(ahead)};
    }
    const Attempted attempted =
        attempt_step(ledger, work.run, pipeline, step, options_, checkouts_, aborting_.get_token());
    if (!attempted.claimed) pause(20ms);  // the mirror may lag behind another runner's claim
    if (!attempted.troubled) return {.pause = work.hold.pause};
    const Duration longer = std::clamp<Duration>(work.hold.pause * 5 / 4, 1s, kTroublePauseMax);
    return {.until = Clock::now() + longer, .pause = longer, .bytes_needed = attempted.bytes_needed};
  }

  void prepare_when_idle() {
    std::unique_lock lock(mutex_);
    if (!changed_.wait(lock, closing_.get_token(),
                       [&] { return mine_.empty() && checkouts_.lacks_a_spare(); }))
      return;
    lock.unlock();
    checkouts_.make_spare(closing_.get_token());
  }

  void take_push() {
    const string queue = options_.forge_prefix + ".pushes";
    if (std::unique_lock lock(mutex_);
        !changed_.wait(lock, closing_.get_token(), [&] { return work_.size() < kWaitingWorkMax; }))
      return;
    const aspen::QueueItem push =
        node_
            .queue_take(queue,
                        {.timeout = aspen::kForever, .visibility = options_.lease, .attempts_max = INT32_MAX})
            .get(closing_.get_token())
            .at(0);
    try {
      plan_push(node_, options_, push, closing_.get_token());
    } catch (const std::exception& exception) {
      // It keeps its place among the pushes of its ref. Those of other refs go first.
      const auto action = closing_.stop_requested() ? aspen::NackAction::kRelease
                          : dynamic_cast<const aspen::BadRequest*>(&exception) != nullptr
                              ? aspen::NackAction::kReject
                              : aspen::NackAction::kRetry;
      const string cause = layers::safe_message(exception.what());
      // Uneven delays, so that it does not always come back to the same runner.
      const Duration delay = 500ms + 4ms * static_cast<uint8_t>(layers::random_bytes(1)[0]);
      static_cast<void>(node_.queue_nack(queue, {push.receipt}, action, cause, {.delay = delay}).result());
      const auto* error = dynamic_cast<const Error*>(&exception);
      if (action != aspen::NackAction::kRetry || (error != nullptr && ends_the_runner(*error))) throw;
      if (push.attempt <= 2 || std::has_single_bit(push.attempt)) warn("a push waits: " + cause);
      pause(200ms);
    }
  }

  // Reports runs to the forge, and explains the steps that wait for a missing program.
  void tend() {
    const auto wanted = [&](const Work& work) {
      return work.step.empty() || (!work.noted && lacking_.contains(work.executor));
    };
    with_work(wanted, [&](const Ledger& ledger, const Work& work) {
      if (work.step.empty()) return report(ledger, work.run);
      warn(lacking_.at(work.executor));
      explain(ledger, work, lacking_.at(work.executor));
    });
  }

  void report(const Ledger& ledger, uint64_t number) const {
    const bool reported = node_.transact([&](aspen::Transaction& txn) {
      if (!txn.get(ledger.work(number)).get()) return false;
      if (const std::optional<Run> run = ledger.unless_repeated(txn, number))
        show_on_commit(txn, {node_, options_.forge_prefix, ledger.repo}, *run);
      txn.erase(ledger.work(number));
      return true;
    });
    reported ? ledger.prune(options_.keep) : pause(20ms);
  }

  const aspen::Node node_;
  const RunnerOptions& options_;
  Checkouts checkouts_;
  Strings executors_;
  Headers lacking_;            // what to say, by executor
  std::stop_source closing_;   // it takes no more work
  std::stop_source aborting_;  // it hands back its steps
  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::map<string, Work> work_;  // by key, as are the next two
  std::set<string> claimed_;
  std::set<string> mine_;
  uint64_t newest_ = 0;  // the highest revision in work_
  std::atomic<uint64_t> free_bytes_ = 0;
  std::optional<Error> failure_;
};

}  // namespace

void run_runner(const aspen::Node& node, const RunnerOptions& options, const std::stop_token& stop,
                const std::function<void(const Strings&)>& ready) {
  node.plugin_load("forge", {.settings = {{"prefix", options.forge_prefix}}}).get();
  if (!options.host.vault.empty()) {
    node.plugin_load("secrets", {.settings = {{"prefix", options.secrets_prefix}}}).get();
    record_vault(node, options);
  }
  Runner(node, options).run(stop, ready);
}

}  // namespace ci
