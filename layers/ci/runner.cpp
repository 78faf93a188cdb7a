#include "layers/ci/runner.hpp"

#include <set>

#include "layers/ci/executor.hpp"
#include "layers/ci/forge.hpp"
#include "layers/support/basics.hpp"

namespace ci {
namespace {

// Beyond this, pushes stay in the forge's queue.
constexpr size_t kWaitingWorkMax = 100'000;

// A key under PREFIX.work/.
struct Work {
  string repo;
  uint64_t run = 0;
  string step;  // empty: report the run's state
  string executor;
  uint64_t revision = 0;
  bool noted = false;
};

bool ends_the_runner(const Error& error) {
  const auto codes = {Code::kPermissionDenied, Code::kNotAMember, Code::kGrantExpired, Code::kTicketInvalid,
                      Code::kShutdown};
  return std::ranges::find(codes, error.code) != codes.end();
}

void show_on_commit(const Ledger& ledger, const Run& run, const std::stop_token& stop) {
  for (const Run& other : ledger.list({.commit = run.commit}).runs) {
    if (other.ref == run.ref && other.run > run.run) return;
  }
  static const Headers kStates{{"queued", "pending"},
                               {"running", "running"},
                               {"passed", "success"},
                               {"failed", "failure"},
                               {"cancelled", "cancelled"}};
  string description = "run " + std::to_string(run.run) + " " + run.state;
  const auto failed = std::ranges::find(run.steps, "failed", &StepState::state);
  if (run.state == "failed")
    description += ": " + (failed == run.steps.end() ? run.error : failed->name + ": " + failed->error);
  string context = run.patch.empty() ? "ci:" + run.ref.substr(5) : "ci:patch:" + run.patch.substr(0, 10);
  std::ranges::replace(context, '/', ':');  // a context has no slash, and a ref no colon
  Forge(ledger.node, run, stop)
      .call("set_status", {{"commit", run.commit},
                           {"context", layers::display(context, 90).substr(0, 96)},
                           {"state", kStates.at(run.state)},
                           {"description", layers::display(description, 200)}});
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

  void take_step() {
    const auto wanted = [&](const Work& work) {
      return !work.step.empty() && std::ranges::count(executors_, work.executor) > 0;
    };
    with_work(wanted, [&](const Ledger& ledger, const Work& work) {
      // The mirror may lag behind another runner's claim.
      if (!attempt_step(ledger, work.run, work.step, options_, checkouts_, aborting_.get_token()))
        pause(20ms);
    });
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
        node_.queue_take(queue, {.timeout = aspen::kForever, .visibility = options_.lease})
            .get(closing_.get_token())
            .at(0);
    try {
      plan_push(node_, options_, push, closing_.get_token());
    } catch (const std::exception& exception) {
      const auto* error = dynamic_cast<const Error*>(&exception);
      if (error != nullptr && error->code == Code::kQuotaExceeded) {
        aspen::Batch postpone;  // other repositories' pushes go first
        postpone.enqueue(queue, push.data, {.delay = 5s}).ack(queue, push.receipt);
        if (node_.kv_apply(postpone).result()) return warn(string("a push waits: ") + error->what());
      }
      // Only a fault of the push itself may bring it nearer to the dead letters.
      const bool blameless = closing_.stop_requested() ||
                             (error != nullptr && (layers::is_transient(*error) || ends_the_runner(*error)));
      const auto action = blameless ? aspen::NackAction::kRelease : aspen::NackAction::kRetry;
      static_cast<void>(node_.queue_nack(queue, {push.receipt}, action, exception.what()).result());
      throw;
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
      ledger.update(work.run, [&](Run& run, aspen::Transaction&) {
        if (StepState& step = run.step(work.step); step.state == "queued")
          step.error = lacking_.at(work.executor);
      });
    });
  }

  // Runners may overtake one another, so each goes on until what it reported last is still true.
  void report(const Ledger& ledger, uint64_t number) const {
    const std::optional<aspen::Entry> marker = node_.kv_get(ledger.work(number)).get();
    if (!marker) return pause(20ms);
    Run run = ledger.get(number);
    for (string reported; reported != run.state; run = ledger.get(number)) {
      reported = run.state;
      try {
        show_on_commit(ledger, run, closing_.get_token());
      } catch (const Error& error) {
        if (layers::is_transient(error) || ends_the_runner(error) || closing_.stop_requested()) throw;
        if (error.code != Code::kNotFound) warn("cannot report " + run.title() + ": " + error.what());
      }
    }
    node_
        .kv_apply(
            aspen::Batch().check(marker->key, aspen::If::revision(marker->mod_revision)).erase(marker->key))
        .get();
    if (run.ended()) ledger.prune(options_.keep);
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
  std::optional<Error> failure_;
};

}  // namespace

void run_runner(const aspen::Node& node, const RunnerOptions& options, const std::stop_token& stop,
                const std::function<void(const Strings&)>& ready) {
  node.plugin_load("forge", {.settings = {{"prefix", options.forge_prefix}}}).get();
  if (!options.host.vault.empty())
    node.plugin_load("secrets", {.settings = {{"prefix", options.secrets_prefix}}}).get();
  Runner(node, options).run(stop, ready);
}

}  // namespace ci
