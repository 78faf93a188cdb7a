#include "layers/ci/verdict.hpp"

namespace ci {
namespace {

// A queued push without steps, and a deleted ref, change no run.
constexpr Duration kVerdictPoll = 500ms;
constexpr Duration kReportPatience = 5s;

struct Verdict {
  std::optional<Run> run{};
  string delay{};  // why there is none yet
  bool hindered = false;
  bool unknown = false;  // no run or push names it
};

Verdict no_run_yet(const Ledger& ledger) {
  return {.delay = ledger.repo + " has no such run yet; a run needs a pipeline and `aspen ci runner`",
          .unknown = true};
}

// The commit of the annotated tag whose id begins with `id`, as `git rev-parse TAG` prints it; or else `id`.
string peeled(const Ledger& ledger, const string& id, const std::stop_token& stop) {
  const string forge = ledger.forge_prefix(), rows = forge + ledger.repo + "/";
  for (const aspen::Entry& tag : ledger.node.kv_scan({.prefix = rows + "refs/tags/"})) {
    if (!tag.value.starts_with(id)) continue;
    const auto loaded = ledger.node.plugin_load("forge", {.settings = {{"prefix", forge}}}).result();
    if (!loaded && loaded.error().code != Code::kAlreadyExists) throw Error(loaded.error());
    const Json request{{"repo", ledger.repo}, {"rev", tag.key.substr(rows.size())}, {"limit", 1}};
    const auto log = ledger.node.plugin_call("forge.log", layers::json_text(request), true, {.timeout = 1h});
    return Json::parse(log.get(stop).data).at("commits").at(0).at("id");
  }
  return id;
}

Verdict verdict_of(const Run& run) {
  if (run.ended()) return {run};
  Verdict verdict{.delay = run.title() + " has not ended"};
  for (const StepState& step : run.steps) {
    if (!step.active()) continue;
    verdict.delay += "; " + step.name + " is " + step.state + (step.error.empty() ? "" : ": " + step.error);
    verdict.hindered = verdict.hindered || !step.error.empty();
  }
  return verdict;
}

std::map<string, Run> newest_by_ref(const Ledger& ledger, const string& commit) {
  std::map<string, Run> runs;
  for (RunQuery query{commit, 0, 200};;) {
    const RunPage page = ledger.list(query);
    for (const Run& run : page.runs) {
      if (!runs.empty() && runs.begin()->second.commit != run.commit)
        throw Error(Code::kInvalidArgument, "several commits begin with " + commit + "; give more digits");
      runs.emplace(run.ref, run);
      query.before = run.run;
    }
    if (!page.more) return runs;
  }
}

// Leaves the runs that count. The status of a failed run outlives it, and still counts.
void keep_counting(std::map<string, Run>& runs, const layers::CommitResults& results) {
  const Run any = runs.begin()->second;
  for (const aspen::Entry& entry : results.read(results.results_key(any.commit) + "ci:").get().entries) {
    const Json row = layers::parse_json(entry.value);
    if (!row.contains("run") || (row.at("state") != "failure" && row.at("state") != "cancelled")) continue;
    const Run removed{.repo = any.repo,
                      .repo_id = any.repo_id,
                      .run = row.at("run"),
                      .ref = row.at("ref"),
                      .commit = any.commit,
                      .state = "failed",
                      .error = "it has been removed since"};
    if (Run& kept = runs[removed.ref]; kept.run < removed.run) kept = removed;
  }
  std::set<string> refs;
  for (const auto& each : runs) refs.insert(each.first);
  refs = results.counting(refs);
  std::erase_if(runs, [&](const auto& each) { return !refs.contains(each.first); });
}

// So that `aspen ci wait && aspen patch merge` finds the result in the forge.
void await_report(const Ledger& ledger, const Run& run) {
  const Clock::time_point deadline = Clock::now() + kReportPatience;
  while (run.state != "cancelled" && Clock::now() < deadline) {
    const auto marker = ledger.node.kv_get(ledger.work(run.run)).result();
    if (!marker || !*marker) return;
    std::this_thread::sleep_for(5ms);
  }
}

// Newest first. See the forge's repository.hpp.
Strings pushed_commits(const layers::CommitResults& results) {
  const std::optional<aspen::Entry> row = results.node.kv_get(results.key("pushed")).get();
  return row ? layers::field<Strings>(layers::parse_json(row->value), "commits") : Strings();
}

// Empty if there is none.
string newest_commit(const Ledger& ledger, const Strings& pushed) {
  const RunPage newest = ledger.list({.limit = 1});
  if (newest.runs.empty()) return pushed.empty() ? "" : pushed[0];
  // A forge of release 0.2 does not list its pushes.
  const string& built = newest.runs[0].commit;
  return std::ranges::count(pushed, built) > 0 || pushed.size() >= layers::kPushedCommitsMax ? pushed[0]
                                                                                             : built;
}

Verdict verdict_of(const Ledger& ledger, string commit, bool reads_forge) {
  const layers::CommitResults results{ledger.node, ledger.forge_prefix(), ledger.repo};
  // Read first: each of these pushes is then still queued, has its run, or gets none.
  const Strings pushed = reads_forge ? pushed_commits(results) : Strings();
  for (const layers::QueuedPush& push :
       reads_forge ? results.queued(commit) : std::vector<layers::QueuedPush>()) {
    if (!push.abandoned) return {.delay = push.description(), .hindered = !push.reason.empty()};
  }
  if (commit.empty()) commit = newest_commit(ledger, pushed);
  if (commit.empty()) return no_run_yet(ledger);
  std::map<string, Run> runs = newest_by_ref(ledger, commit);
  if (runs.empty() && std::ranges::any_of(pushed, [&](const string& id) { return id.starts_with(commit); })) {
    throw Error(Code::kNotFound, "the pushed commit " + commit.substr(0, 12) +
                                     " has no run; it needs .aspen/ci.json or .aspen/ci.ncl with a step for "
                                     "its ref, or a new push if its run was removed");
  }
  if (runs.empty()) return no_run_yet(ledger);
  if (reads_forge) keep_counting(runs, results);
  const auto weight = [](const auto& each) {
    const Run& run = each.second;
    return std::tuple(!run.ended(), run.state == "failed", run.state != "passed", run.run);
  };
  const Run& worst = std::ranges::max_element(runs, {}, weight)->second;
  if (!worst.ended()) return verdict_of(worst);
  for (const auto& each : runs) await_report(ledger, each.second);
  return {worst};
}

bool may_read_forge(const Ledger& ledger, const Awaited& awaited) {
  const string rows = ledger.forge_prefix() + ledger.repo + "/";
  const auto read = ledger.node.kv_get(rows).result();
  if (read || read.error().code != Code::kPermissionDenied) return true;
  awaited.notify("the ticket lacks kv-read:" + rows + ", so this does not cover pushes that have no run yet");
  return false;
}

}  // namespace

Run await_verdict(const Ledger& ledger, const Awaited& awaited, const std::stop_token& stop) {
  const Clock::time_point began = Clock::now();
  const Changes changes(ledger.node, ledger.base + "runs/");
  const bool reads_forge = awaited.run == 0 && may_read_forge(ledger, awaited);
  const string meta = ledger.forge_prefix() + ledger.repo + "/meta";
  // Under another prefix, only a run tells where the forge is.
  bool existed = ledger.root == "ci/" && ledger.newest() != 0;
  string commit = awaited.commit;
  uint64_t tags_revision = 0;  // of the repository's row, which each push writes
  for (string said;; changes.wait(Clock::now() + kVerdictPoll, stop)) {
    const Verdict verdict = awaited.run == 0                 ? verdict_of(ledger, commit, reads_forge)
                            : awaited.run <= ledger.newest() ? verdict_of(ledger.get(awaited.run))
                                                             : no_run_yet(ledger);
    if (verdict.run && awaited.run != 0) await_report(ledger, *verdict.run);
    if (verdict.run) return *verdict.run;
    if (reads_forge) {
      const std::optional<aspen::Entry> row = ledger.node.kv_get(meta).get();
      const bool exists = row.has_value();
      if (row && verdict.unknown && !commit.empty() &&
          std::exchange(tags_revision, row->mod_revision) != row->mod_revision)
        commit = peeled(ledger, commit, stop);
      if (existed && !exists && ledger.list({.limit = 1}).runs.empty())
        throw Error(Code::kNotFound, "the repository " + ledger.repo + " has been deleted");
      existed = existed || exists;
    }
    if (awaited.timeout != 0s && Clock::now() - began >= awaited.timeout)
      throw Error(Code::kDeadlineExceeded, verdict.delay);
    if (verdict.hindered && verdict.delay != said) awaited.notify(said = verdict.delay);
  }
}

bool show_on_commit(aspen::Transaction& txn, const layers::CommitResults& results, const Run& run) {
  static const Headers kStates{{"queued", "pending"},
                               {"running", "running"},
                               {"passed", "success"},
                               {"failed", "failure"},
                               {"cancelled", "cancelled"}};
  const std::optional<aspen::Entry> meta = txn.get(results.key("meta")).get();
  if (!meta || layers::parse_json(meta->value).at("id") != run.repo_id) return false;
  string description = "run " + std::to_string(run.run) + " " + run.state;
  const auto failed = std::ranges::find(run.steps, "failed", &StepState::state);
  if (run.state == "failed")
    description += ": " + (failed == run.steps.end() ? run.error : failed->name + ": " + failed->error);
  string context = run.patch.empty() ? "ci:" + run.ref.substr(5) : "ci:patch:" + run.patch.substr(0, 10);
  std::ranges::replace(context, '/', ':');  // a context has no slash, and a ref no colon
  const Json status{{"state", kStates.at(run.state)},
                    {"description", layers::display(description, 200)},
                    {"url", ""},
                    {"time", layers::unix_seconds()},
                    {"ref", run.ref},
                    {"run", run.run}};
  txn.put(results.results_key(run.commit) + context, layers::json_text(status));
  return true;
}

}  // namespace ci
