// From a push to a run: finds the pipeline, checks it, and decides whether the run is trusted.
#include "layers/ci/forge.hpp"
#include "layers/ci/nickel.hpp"
#include "layers/ci/nix_cache.hpp"
#include "layers/ci/runner.hpp"
#include "layers/support/basics.hpp"

namespace ci {
namespace {

constexpr size_t kRunErrorBytesMax = 4096;

std::optional<PipelineFile> find_pipeline(const Forge& forge, const Run& run) {
  for (const char* name : {".aspen/ci.json", ".aspen/ci.ncl"}) {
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
  layers::write_all(folder.create("work/" + file.name, false).get(), file.text);  // as UTF-8
  return evaluate_nickel(Sandbox(folder), folder, file.name, options.host, stop);
}

// Whether the ref's history has the commit's files. `refs` is the first of those that start with its name.
bool is_on_its_ref(const Run& run, const Json& refs, const Forge& forge) {
  if (refs.empty() || refs[0].at("name") != run.ref) return false;
  const Json& tip = refs[0].at("id");
  return tip == run.commit || forge.call("diff", {{"base", tip}, {"rev", run.commit}}).at("files").empty();
}

// Whoever can open a patch can also push a branch, so an ordinary branch earns no more trust than a patch.
// The repository decides, not the event: all repositories share the queue, so other teams can write to it.
bool is_trusted(const Run& run, const Json& repo, const Json& refs, const Forge& forge,
                const RunnerOptions& options) {
  if (!run.patch.empty()) return run.ref == "refs/patches/" + run.patch && forge.is_reviewed();
  Strings patterns = options.trusted_refs;
  for (const Json& branch : repo.at("protected")) patterns.push_back("refs/heads/" + branch.get<string>());
  patterns.push_back("refs/heads/" + repo.at("default_branch").get<string>());
  return ref_matches(patterns, run.ref) && is_on_its_ref(run, refs.at("refs"), forge);
}

// Fills in the run. False if there is nothing to run.
bool plan(Run& run, Json& document, const Forge& forge, const RunnerOptions& options,
          const std::stop_token& stop) {
  const auto repo = forge.start("repo"), log = forge.start("log", {{"rev", run.commit}, {"limit", 1}}),
             refs = forge.start("refs", {{"prefix", run.ref}, {"limit", 1}});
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
    run.trusted = is_trusted(run, forge.reply(repo), forge.reply(refs), forge, options);
  } catch (const PipelineError& error) {
    run.error = error.what();
  } catch (const Error& error) {
    if (layers::is_transient(error) || stop.stop_requested() || error.code == Code::kPermissionDenied) throw;
    run.error = string("cannot read the pipeline: ") + error.what();
  }
  if (!run.error.empty()) run.steps.clear();
  run.error.resize(std::min(run.error.size(), kRunErrorBytesMax));
  run.subject = forge.reply(log).at("commits").at(0).at("subject").get<string>().substr(0, 200);
  return true;
}

}  // namespace

void plan_push(const aspen::Node& node, const RunnerOptions& options, const aspen::QueueItem& item,
               const std::stop_token& stop) {
  const string queue = options.forge_prefix + ".pushes";
  const Json push = layers::parse_json(item.data);
  Run run{.repo = layers::field<string>(push, "repo"),
          .repo_id = layers::field<string>(push, "repo_id"),
          .ref = layers::field<string>(push, "ref"),
          .commit = layers::field<string>(push, "commit", ""),
          .patch = layers::field<string>(push, "patch", ""),
          .created_ms = layers::unix_ms()};
  const Ledger ledger(node, options.prefix, run.repo);
  Json document;
  bool wanted = false;
  try {
    wanted = !run.commit.empty() && plan(run, document, Forge(node, run, stop), options, stop);
  } catch (const Error& error) {
    if (error.code != Code::kNotFound) throw;  // the repository or the commit is gone
  }
  if (!wanted) return node.queue_ack(queue, {item.receipt}).get();
  if (const string before = ledger.repo_id(); !before.empty() && before != run.repo_id) {
    ledger.prune(0);
    NixCache(ledger).evict([](const CachedPath&) { return true; });
  }
  node.transact([&](aspen::Transaction& txn) {
    ledger.add(txn, run, document);
    txn.ack(queue, item.receipt);
  });
}

}  // namespace ci
