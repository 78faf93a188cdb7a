#include "layers/ci/purge.hpp"

#include "layers/ci/nix_cache.hpp"

namespace ci {
namespace {

// Only those that a step could name.
void purge_secrets(const Ledger& ledger, const string& vault, Strings& deleted) {
  const auto call = [&](const string& method, Json request) {
    request["vault"] = vault;
    return Json::parse(
        ledger.node.plugin_call("secrets." + method, layers::json_text(request), true).get().data);
  };
  for (string after;;) {
    const Json page = call("list", {{"prefix", ledger.repo + "/"}, {"after", after}});
    for (const string& name : layers::field<Strings>(page, "names")) {
      after = name;
      if (!is_name(name.substr(ledger.repo.size() + 1), "", 128)) continue;
      call("remove", {{"name", name}});
      deleted.push_back(string(vault).append("/").append(name));
    }
    if (page.at("more") == false) return;
  }
}

}  // namespace

void record_vault(const aspen::Node& node, const RunnerOptions& options) {
  const Json row{{"vault", options.host.vault},
                 {"secrets_prefix", options.secrets_prefix},
                 {"forge_prefix", options.forge_prefix}};
  for (const string& repo : options.repos.empty() ? Strings{"*"} : options.repos) {
    const auto put =
        node.kv_put(options.prefix + ".vaults/" + repo + "/" + options.host.vault, layers::json_text(row))
            .result();
    if (!put)
      return warn(string("`aspen repo delete` may leave secrets in the vault: ") + put.error().what());
  }
}

void purge_runs(const Ledger& ledger, const string& kept_id) {
  NixCache(ledger).evict([](const CachedPath&) { return true; });
  ledger.remove_others(kept_id);
}

Strings purge(const Ledger& ledger, const string& forge_prefix, bool keeps_secrets) {
  const aspen::Node& node = ledger.node;
  if (node.kv_get(forge_prefix + ledger.repo + "/meta").get())
    throw Error(Code::kInvalidArgument,
                "the repository " + ledger.repo + " exists; `aspen repo delete` deletes it with its runs");
  purge_runs(ledger, "");
  if (keeps_secrets) return {};
  Strings deleted;
  for (const string& served : {ledger.repo, string("*")}) {
    for (const aspen::Entry& entry : node.kv_scan({.prefix = ledger.root + ".vaults/" + served + "/"})) {
      const Json row = layers::parse_json(entry.value);
      const string vault = row.at("vault"), prefix = row.at("secrets_prefix");
      if (row.at("forge_prefix") != forge_prefix || !node.kv_get(prefix + vault + "/vault").get()) continue;
      node.plugin_load("secrets", {.settings = {{"prefix", prefix}}}).get();
      purge_secrets(ledger, vault, deleted);
    }
  }
  return deleted;
}

}  // namespace ci
