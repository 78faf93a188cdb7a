// From a push to a run: finds the pipeline, checks it, and decides whether the run is trusted.
#include "layers/ci/forge.hpp"
#include "layers/ci/nickel.hpp"
#include "layers/ci/purge.hpp"
#include "layers/ci/verdict.hpp"
#include "layers/support/basics.hpp"

namespace ci {
namespace {

constexpr size_t kRunErrorBytesMax = 4096;
// Then a push that no runner can evaluate gives way to the later pushes of its ref, which may not need
// Nickel.
constexpr uint32_t kNickelAttemptsMax = 600;

struct PushEvent {
  string queued_key;           // empty if the push has no such row
  bool maintained = false;     // the repository's row says that a maintainer pushed
  bool was_protected = false;  // what a forge of release 0.2 says instead
  bool shared = false;         // writers had pushed to the branch, which may be the default by now
  uint32_t attempt = 0;
};

std::optional<PipelineFile> find_pipeline(const Forge& forge, const Run& run) {
  for (const char* name : layers::kPipelineFiles) {
    Json file;
    try {
      file = forge.call("file", {{"rev", run.commit}, {"path", name}});
    } catch (const Error& error) {
      if (error.code == Code::kNotFound) continue;
      throw;
    }
    if (file.at("size") > kPipelineBytesMax) throw PipelineError(string(name) + ": it is larger than 1 MiB");
    const string bytes = file.contains("base64") && file["base64"].is_string()
                             ? layers::from_base64(file["base64"].get<string>()).value()
                             : file.at("text").get<string>();
    try {
      return PipelineFile{name, layers::decode_text_file(bytes)};
    } catch (const aspen::UsageError& error) {
      throw PipelineError(string(name) + ": " + error.what());
    }
  }
  return std::nullopt;
}

Json document_of(const PipelineFile& file, const Run& run, const Forge& forge, const RunnerOptions& options,
                 const std::stop_token& stop) {
  if (file.name.ends_with(".json")) return parse_json_pipeline(file);
  const Folder folder(options.directory);
  forge.call("checkout", {{"rev", run.commit}, {"directory", folder.path() + "/work"}});
  if (!layers::write_all(folder.create("work/" + file.name, false).get(), file.text))  // as UTF-8
    fail_with_errno("cannot write " + file.name);
  return evaluate_nickel(Sandbox(folder), folder, file.name, options.host, stop);
}

// Whether the ref's history has the commit's files. `refs` is the first of those that start with its name.
bool is_on_its_ref(const Run& run, const Json& refs, const Forge& forge) {
  if (refs.empty() || refs[0].at("name") != run.ref) return false;
  const Json& tip = refs[0].at("id");
  return tip == run.commit || forge.call("diff", {{"base", tip}, {"rev", run.commit}}).at("files").empty();
}

// The repository decides, not the event: all repositories share the queue, so other teams can write to it.
bool is_trusted(const Run& run, const PushEvent& push, const Json& repo, const Json& refs, const Forge& forge,
                const RunnerOptions& options) {
  if (!run.patch.empty()) return run.ref == "refs/patches/" + run.patch && forge.is_reviewed();
  if (!push.maintained && !push.was_protected) return false;
  Strings patterns = push.maintained ? options.trusted_refs : Strings();
  if (push.maintained && !push.shared)
    patterns.push_back("refs/heads/" + repo.at("default_branch").get<string>());
  for (const string& pattern : Forge::protected_refs(repo)) {
    if (push.maintained || !pattern.starts_with("refs/tags/")) patterns.push_back(pattern);
  }
  return ref_matches(patterns, run.ref) && is_on_its_ref(run, refs.at("refs"), forge);
}

bool has_submodules(const Forge& forge, const aspen::Op<aspen::PluginBody>& gitmodules) try {
  return layers::field<string>(forge.reply(gitmodules), "text", "[submodule").find("[submodule") !=
         string::npos;
} catch (const Error& error) {
  if (error.code != Code::kNotFound) throw;
  return false;
}

// Fills in the run. False if there is nothing to run. Throws if the fault may be the runner's.
bool plan(Run& run, Json& document, const PushEvent& push, const RunnerOptions& options, const Forge& forge,
          const std::stop_token& stop) {
  const auto repo = forge.start("repo"), log = forge.start("log", {{"rev", run.commit}, {"limit", 1}}),
             refs = forge.start("refs", {{"prefix", run.ref}, {"limit", 1}}),
             gitmodules = forge.start("file", {{"rev", run.commit}, {"path", ".gitmodules"}});
  try {
    const std::optional<PipelineFile> file = find_pipeline(forge, run);
    if (!file) return false;
    document = document_of(*file, run, forge, options, stop);
    for (const Step& step : steps_for(steps_of(document, *file), run.ref))
      run.steps.push_back({.name = step.name,
                           .executor = step.executor,
                           .stage = step.stage,
                           .needs = step.needs,
                           .retries = step.retries});
    if (run.steps.empty()) return false;
    if (!document.contains("submodules") && has_submodules(forge, gitmodules)) {
      throw PipelineError(
          file->name +
          ": the commit has submodules, which CI cannot check out; add "
          "\"submodules\": false to run without them, or commit their files with `git subtree`");
    }
    run.trusted = is_trusted(run, push, forge.reply(repo), forge.reply(refs), forge, options);
  } catch (const NickelMissing& error) {
    const Json tips = forge.reply(refs).at("refs");
    const bool moved = tips.empty() || tips[0].at("id") != run.commit;
    if (push.attempt < kNickelAttemptsMax || !moved || !run.ref.starts_with("refs/heads/")) throw;
    run.error = error.what();
  } catch (const PipelineError& error) {
    run.error = error.what();
  } catch (const Error& error) {
    if (error.code != Code::kInvalidArgument && error.code != Code::kLimitExceeded) throw;
    run.error = string("cannot read the pipeline: ") + error.what();
  }
  if (!run.error.empty()) run.steps.clear();
  run.error.resize(std::min(run.error.size(), kRunErrorBytesMax));
  if (log.result())
    run.subject = forge.reply(log).at("commits").at(0).at("subject").get<string>().substr(0, 200);
  return true;
}

Run run_for(const Json& event) {
  Run run{.repo = layers::field<string>(event, "repo"),
          .repo_id = layers::field<string>(event, "repo_id"),
          .ref = layers::field<string>(event, "ref"),
          .commit = layers::field<string>(event, "commit", ""),
          .patch = layers::field<string>(event, "patch", ""),
          .created_ms = layers::unix_ms()};
  const bool is_id =
      run.commit.size() == 40 && run.commit.find_first_not_of("0123456789abcdef") == string::npos;
  if (!is_name(run.repo, ".-", 100) || run.repo_id.empty() || !run.ref.starts_with("refs/") ||
      run.ref.size() > 512 || !(is_id || run.commit.empty()))
    throw aspen::BadRequest("it is no event of the forge", aspen::Applied::kNo);
  return run;
}

PushEvent verified(const aspen::QueueItem& item, const Json& event, const Run& run,
                   const layers::CommitResults& results) {
  PushEvent push{.attempt = item.attempt};
  push.was_protected = !event.contains("maintained") && layers::field<bool>(event, "protected", false);
  const string id = layers::field<string>(event, "push", "");
  if (!is_name(id, "", 64)) return push;
  if (const auto row = results.node.kv_get(results.queued_key(run.commit, id)).get();
      row && row->value == item.data) {
    push.queued_key = row->key;
    push.maintained = layers::field<bool>(event, "maintained", false);
    push.shared = layers::field<bool>(event, "shared", false);
  }
  return push;
}

}  // namespace

void plan_push(const aspen::Node& node, const RunnerOptions& options, const aspen::QueueItem& item,
               const std::stop_token& stop) {
  const Json event = layers::parse_json(item.data);
  Run run = run_for(event);
  const Ledger ledger(node, options.prefix, run.repo);
  const layers::CommitResults results{node, options.forge_prefix, run.repo};
  const PushEvent push = verified(item, event, run, results);
  Json document;
  bool wanted = false;
  try {
    wanted = !run.commit.empty() && plan(run, document, push, options, Forge(node, run, stop), stop);
  } catch (const Error& error) {
    if (error.code != Code::kNotFound) throw;  // the repository, the patch or the commit is gone
  }
  if (const string before = wanted ? ledger.repo_id() : ""; !before.empty() && before != run.repo_id)
    purge_runs(ledger, run.repo_id);
  node.transact([&](aspen::Transaction& txn) {
    if (wanted && !show_on_commit(txn, results, ledger.add(txn, run, document, options.forge_prefix)))
      txn.reset();
    if (!push.queued_key.empty()) txn.erase(push.queued_key);
    txn.ack(options.forge_prefix + ".pushes", item.receipt);
  });
  if (push.queued_key.empty()) return;
  for (const layers::QueuedPush& other : results.queued("")) {
    if (other.abandoned) node.kv_delete(other.key).get();
  }
}

}  // namespace ci
