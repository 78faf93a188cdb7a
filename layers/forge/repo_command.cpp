// aspen repo
#include <iostream>

#include "layers/forge/browse.hpp"
#include "layers/forge/commands.hpp"
#include "layers/forge/repack.hpp"

namespace forge {
namespace {

// CI's keys are beside the forge's, as team/ci/ is beside team/forge/. Empty for other prefixes.
string ci_prefix(const Forge& forge) {
  return forge.prefix.ends_with("forge/") ? forge.prefix.substr(0, forge.prefix.size() - 6) + "ci/" : "";
}

// None if the issuer lacks one of them.
Strings ci_read_rights(const Repository& repository) {
  const string prefix = ci_prefix(repository.forge), runs = prefix + repository.name + "/";
  Strings rights;
  for (const auto& [permission, name] : {std::pair("kv-read", prefix + ".plugin"),
                                         {"kv-read", runs},
                                         {"kv-read", prefix + ".work/" + repository.name + "/"},
                                         {"blob-read", runs}}) {
    if (prefix.empty() || !covers(own_prefixes(repository.forge.node, permission), name)) return {};
    rights.push_back(permission + (":" + name));
  }
  return rights;
}

// Returns the secrets that it has deleted.
Strings purge_ci(const Repository& repository, const string& id, bool keeps_secrets) try {
  const Forge& forge = repository.forge;
  const string prefix = ci_prefix(forge);
  if (prefix.empty() || !forge.node.kv_get(prefix + ".plugin", {.timeout = forge.timeout}).get()) return {};
  forge.node.plugin_load("ci", {.timeout = forge.timeout, .settings = {{"prefix", prefix}}}).get();
  const Json request{{"repo", repository.name},
                     {"repo_id", id},
                     {"forge_prefix", forge.prefix},
                     {"keep_secrets", keeps_secrets}};
  const auto reply =
      forge.node.plugin_call("ci.purge", layers::json_text(request), true, {.timeout = kGitTimeMax});
  return field<Strings>(layers::parse_json(reply.get().data), "secrets");
} catch (const Error& error) {
  const string text = repository.name +
                      " is deleted, but CI's runs or secrets may be left; `aspen ci purge " +
                      repository.name + "` deletes them: " + error.what();
  if (error.code != Code::kPermissionDenied) throw Error(error.code, text);
  std::cerr << "warning: " << layers::safe_message(text) << '\n';
  return {};
}

class RepoCommand {
 public:
  explicit RepoCommand(aspen::PluginCommand& command)
      : command_(command),
        cli_(command, "manage git repositories",
             "Examples:\n  aspen repo create app\n  git push aspen://app main\n  git clone aspen://app") {}

  int run() {
    add("create", "make an empty repository", &RepoCommand::create)
        .option("--branch", "BRANCH", branch_, "the default branch (the first push sets it)")
        .option("--description", "TEXT", description_, "what it is for");
    cli_.command("list", "list the repositories", [this] { return list(); }).alias("ls");
    add("show", "describe a repository", &RepoCommand::show);
    add("edit", "change a repository's settings", &RepoCommand::edit)
        .option("--branch", "BRANCH", branch_, "the default branch")
        .option("--description", "TEXT", description_, "what it is for");
    add("log", "list commits with their results", &RepoCommand::log)
        .optional("REV", revision_, "a branch, tag or commit")
        .count("-n,--limit", limit_, "how many (20)");
    add("status", "list a commit's results; exits with 3 unless all are successes", &RepoCommand::status)
        .optional("REV", revision_, "a branch, tag or commit");
    add("protect", "let only maintainers' tickets move a branch forward, or make a tag",
        &RepoCommand::protect)
        .argument("BRANCH", branch_, "a name, or a beginning followed by *; for tags, such as refs/tags/v*")
        .flag("--require-ci", require_ci_, "merge only patches whose runs have passed");
    add("unprotect", "undo protect", &RepoCommand::unprotect).argument("BRANCH", branch_, "as it was given");
    add("ticket", "print a ticket for one repository", &RepoCommand::ticket)
        .option("--role", "ROLE", role_, "read (default), contribute, write or maintain")
        .option("--branch", "BRANCH", branches_, "with write: only this branch and BRANCH/*; may be repeated")
        .duration("--valid", valid_, "how long it lasts");
    cli_.command("serve", "check and commit the pushes of restricted tickets", [this] { return serve(); });
    add_maintainer_commands();
    add("gc", "repack a repository, and drop its unreachable objects", &RepoCommand::gc);
    add("delete", "delete a repository with its issues, patches, CI runs and CI secrets",
        &RepoCommand::remove)
        .flag("--keep-secrets", keeps_secrets_, "leave its secrets for the next repository of that name")
        .alias("remove")
        .alias("rm");
    return cli_.run();
  }

 private:
  layers::Cli::Command add(const char* name, const char* summary,
                           int (RepoCommand::*action)(const Repository&)) {
    return cli_.command(name, summary, [this, action] { return (this->*action)(repository()); })
        .argument("NAME", name_, "the repository");
  }

  Repository repository() { return open_url(command_, name_); }

  Repository named_or_cloned() {
    if (!name_.empty()) return repository();
    const Clone clone("origin");
    return open_url(command_, clone.url(), clone.store());
  }

  void add_maintainer_commands() {
    layers::Cli::Command group = cli_.command("maintainer", "manage the SSH keys whose approvals count");
    group.command("list", "list them", [this] { return list_maintainers(named_or_cloned()); })
        .option("--repo", "NAME", name_, "the repository (this clone's origin)");
    for (const bool adds : {true, false}) {
      layers::Cli::Command one = group.command(
          adds ? "add" : "remove", adds ? "add one; the first maintainer adds their own" : "remove one",
          [this, adds] { return set_maintainer(adds); });
      one.argument("KEY", key_, adds ? "a public key's file" : "a public key's file, or its fingerprint");
      one.option("--repo", "NAME", name_, "the repository (this clone's origin)");
      add_signer_options(one, signer_);
    }
  }

  int report(const Repository& repository, const string& text) const {
    if (cli_.json()) return show_json(repository_json(repository));
    std::cout << text << '\n';
    return 0;
  }

  static int show_json(const Json& reply) { return layers::print_json(reply), 0; }

  int create(const Repository& repository) {
    repository.create(branch_, description_ == kNotGiven ? "" : description_);
    return report(repository, url_of(repository));
  }

  int list() const {
    const Json reply = repositories_json(open_forge(command_), {});
    if (cli_.json()) return show_json(reply);
    std::vector<Strings> rows;
    for (const Json& one : reply.at("repos"))
      rows.push_back({cell(one, "name"), cell(one, "default_branch"), date_of(one, "updated"),
                      cell(one, "description")});
    layers::print_table({"NAME", "BRANCH", "UPDATED", "DESCRIPTION"}, rows);
    return 0;
  }

  int show(const Repository& repository) {
    const Json reply = repository_json(repository);
    if (cli_.json()) return show_json(reply);
    for (const char* name :
         {"name", "description", "default_branch", "protected", "require_ci", "refs", "packs", "bytes"})
      std::cout << name << ": " << layers::display(cell(reply, name)) << '\n';
    return 0;
  }

  int edit(const Repository& repository) {
    if (branch_.empty() && description_ == kNotGiven)
      throw aspen::UsageError("give --branch or --description");
    repository.configure([&](Meta& meta, Policy& policy) {
      const string ref = "refs/heads/" + branch_;
      if (!branch_.empty() && branch_ != meta.default_branch && is_named(policy.writers_branches, ref))
        policy.writers_ref = ref;
      if (!branch_.empty()) meta.default_branch = branch_, policy.branch_chosen = true;
      if (description_ != kNotGiven) meta.description = description_;
    });
    return report(repository, repository.name + " is changed");
  }

  int log(const Repository& repository) {
    const Json reply = log_json(View(repository), revision_, "", Paging(Json{{"limit", limit_}}));
    if (cli_.json()) return show_json(reply);
    std::vector<Strings> rows;
    for (const Json& one : reply.at("commits")) {
      rows.push_back({cell(one, "id").substr(0, 12), cell(one, "status"), date_of(one, "time"),
                      cell(one, "author"), cell(one, "subject")});
    }
    layers::print_table({"COMMIT", "STATUS", "DATE", "AUTHOR", "SUBJECT"}, rows);
    return 0;
  }

  int status(const Repository& repository) {
    const string commit = View(repository).resolve(revision_);
    Json reply = repository.statuses({commit})[0];
    reply["commit"] = commit;
    cli_.json() ? layers::print_json(reply) : print_statuses(reply.at("statuses"));
    return reply.at("state") == "success" ? 0 : layers::kExitNo;
  }

  int protect(const Repository& repository) {
    const string example = branch_.ends_with('*') ? branch_.substr(0, branch_.size() - 1) + "x" : branch_;
    const bool tags = branch_.starts_with("refs/tags/");
    if (!is_ref_name("refs/heads/" + example) || (branch_.starts_with("refs/") && !tags))
      throw aspen::UsageError(
          in_quotes(branch_) +
          " is neither a branch such as main nor a pattern such as release/* or refs/tags/v*");
    if (tags && require_ci_) throw aspen::UsageError("--require-ci is for branches");
    repository.configure([&](Meta& meta, Policy& policy) {
      if (std::ranges::count(meta.protected_branches, branch_) == 0)
        meta.protected_branches.push_back(branch_);
      if (require_ci_ && std::ranges::count(policy.require_ci, branch_) == 0)
        policy.require_ci.push_back(branch_);
    });
    return report(repository, layers::display(branch_) + " is protected");
  }

  int unprotect(const Repository& repository) {
    repository.configure([&](Meta& meta, Policy& policy) {
      if (std::erase(meta.protected_branches, branch_) + std::erase(policy.require_ci, branch_) == 0)
        throw Error(Code::kNotFound,
                    in_quotes(branch_) + " is not protected; `aspen repo show` lists what is");
    });
    return report(repository, layers::display(branch_) + " is not protected");
  }

  // Below write/.
  Strings writable_names() const {
    if (!branches_.empty() && role_ != "write") throw aspen::UsageError("--branch needs --role write");
    if (role_ == "read") return {};
    if (role_ == "maintain") return {""};
    if (role_ == "write" && branches_.empty()) return {"refs/"};
    if (role_ != "write" && role_ != "contribute")
      throw aspen::UsageError("--role is read, contribute, write or maintain");
    Strings names{kIssues, kPatches};
    for (const string& branch : branches_) {
      if (!is_ref_name("refs/heads/" + branch))
        throw aspen::UsageError(in_quotes(branch) + " is not a valid branch name");
      names.push_back("refs/heads/" + branch + "/");
    }
    return names;
  }

  int ticket(const Repository& repository) {
    const Forge& forge = repository.forge;
    Strings allow{"kv-read:" + forge.prefix + ".plugin", "kv-read:" + repository.key(""),
                  "blob-read:" + repository.key(""), "subscribe:" + repository.key("")};
    for (const string& name : writable_names())
      allow.push_back("kv-write:" + repository.key("write/" + name));
    for (const string& right : ci_read_rights(repository)) allow.push_back(right);
    for (string& entry : allow) entry = forge.node.name_in_store(entry);
    if (role_ != "read") allow.push_back("call:" + gate_name(forge));
    repository.read_meta();
    const string made =
        forge.node.ticket_new({.timeout = forge.timeout, .valid = valid_, .allow = allow}).get();
    if (cli_.json()) return show_json({{"ticket", made}, {"allow", allow}});
    std::cout << made << '\n';
    return 0;
  }

  int serve() const {
    const aspen::Interrupt interrupt;
    const Forge forge = open_forge(command_);
    aspen::Server gate = serve_gate(forge);
    if (cli_.json()) {
      show_json({{"service", gate_name(forge)}});
    } else {
      std::cout << "serving " << gate_name(forge) << '\n' << std::flush;
    }
    const std::stop_callback closing(interrupt.stop_token(), [&gate] { gate.close(); });
    gate.wait();
    return 0;
  }

  int list_maintainers(const Repository& repository) const {
    const View view(repository);
    Threads threads(view.git, view.snapshot.refs, repository.forge.cache);
    const Json reply = maintainers_json(threads);
    if (cli_.json()) return show_json(reply);
    std::vector<Strings> rows;
    for (const Json& one : reply.at("maintainers")) rows.push_back({cell(one, "key"), cell(one, "name")});
    layers::print_table({"KEY", "NAME"}, rows);
    return 0;
  }

  int set_maintainer(bool adds) {
    const auto key = !adds && key_.starts_with("SHA256:") ? std::pair(key_, string()) : read_public_key(key_);
    const Signer signer = complete_signer(signer_);
    const Repository changed = named_or_cloned();
    change_cluster(changed, [&](Threads& threads) {
      return std::vector{
          change_maintainer(threads, signer, key.first, adds ? std::optional(key.second) : std::nullopt)};
    });
    return list_maintainers(changed);
  }

  int gc(const Repository& repository) {
    prune(repository);
    return report(repository,
                  repository.name + " has " + cell(repository_json(repository), "bytes") + " bytes");
  }

  int remove(const Repository& repository) {
    string id;
    try {
      id = repository.read_meta().meta.id;
    } catch (const Error& error) {
      if (error.code != Code::kNotFound && error.code != Code::kCorrupt) throw;  // those leave rows to remove
    }
    repository.remove();
    if (std::error_code ignored; !id.empty()) fs::remove_all(repository.forge.cache / "packs" / id, ignored);
    const Strings secrets = id.empty() ? Strings() : purge_ci(repository, id, keeps_secrets_);
    if (cli_.json()) return show_json({{"deleted", repository.name}, {"secrets", secrets}});
    std::cout << repository.name << " is deleted\n";
    for (const string& secret : secrets) std::cout << "its secret " << secret << " is deleted\n";
    return 0;
  }

  aspen::PluginCommand& command_;
  layers::Cli cli_;
  string name_, branch_, revision_, key_, role_ = "read", description_{kNotGiven};
  Strings branches_;
  Signer signer_;
  bool require_ci_ = false, keeps_secrets_ = false;
  uint64_t limit_ = 20;
  aspen::Duration valid_{};
};

}  // namespace

int repo_command(aspen::PluginCommand& command) {
  return RepoCommand(command).run();
}

string cell(const Json& object, const char* name) {
  const auto found = object.find(name);
  if (found == object.end() || found->is_null()) return "";
  return found->is_string() ? found->get<string>() : layers::json_text(*found);
}

string date_of(const Json& object, const char* name) {
  const auto seconds = field<time_t>(object, name);
  tm parts = {};
  string text(32, '\0');
  text.resize(gmtime_r(&seconds, &parts) == nullptr ? 0
                                                    : strftime(text.data(), text.size(), "%FT%RZ", &parts));
  return text;
}

void print_statuses(const Json& statuses) {
  std::vector<Strings> rows;
  for (const Json& one : statuses)
    rows.push_back({cell(one, "context"), cell(one, "state"), cell(one, "description"), cell(one, "url")});
  layers::print_table({"CHECK", "STATE", "DESCRIPTION", "URL"}, rows);
}

}  // namespace forge
