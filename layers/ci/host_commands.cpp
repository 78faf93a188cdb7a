// The commands that work on this machine: the runner, the check of a pipeline, and the Nix cache.
#include <filesystem>
#include <iostream>

#include "layers/ci/commands.hpp"
#include "layers/ci/nickel.hpp"
#include "layers/ci/nix_gateway.hpp"
#include "layers/ci/runner.hpp"
#include "layers/support/basics.hpp"

namespace ci {
namespace {

string existing_path(const string& option, const string& path) {
  std::error_code error;
  const string absolute = std::filesystem::canonical(path, error);
  if (error) throw aspen::UsageError(option + " " + backquoted(path) + ": " + error.message());
  return absolute;
}

string joined(const Strings& words) {
  string text;
  for (const string& word : words) text += (text.empty() ? "" : ", ") + word;
  return text;
}

class HostCommands {
 public:
  HostCommands(layers::Cli& cli, aspen::PluginCommand& command) : cli_(cli), command_(command) {
    Host& host = options_.host;
    const string nickel_help = "a folder made by `pip install --target DIR py-nickel`";
    cli.command("runner", "run pipelines, until it is signalled", [this] { return runner(); })
        .rest("REPO", options_.repos,
              "only run the steps of these; without any it also turns pushes into runs")
        .count("--slots", options_.slots, "steps at once, up to 256 (2)")
        .option("--executor", "NAME", options_.executors,
                "shell, nix or vm; may be repeated (all that this machine has)")
        .option("--dir", "DIR", options_.directory, "for checkouts (/var/tmp/aspen-ci-UID)")
        .option("--read", "PATH[:INSIDE]", readable_, "let steps read this path; may be repeated")
        .option("--env", "NAME=VALUE", variables_, "a variable for all steps; may be repeated")
        .flag("--network", host.network, "give the host's network to the steps that ask for it")
        .size("--memory", host.memory_bytes,
              "memory that a step's processes use together; 0 is no limit (4GiB)")
        .option("--vault", "NAME", host.vault, "the vault that holds the secrets, as REPO/NAME")
        .option("--trust", "REF", options_.trusted_refs,
                "also trust maintainers' pushes to these refs, such as refs/tags/*; may be repeated")
        .flag("--protected-only", options_.protected_only,
              "do not trust the default branch unless it is protected")
        .option("--nickel", "DIR", host.nickel, nickel_help)
        .option("--nix-key", "FILE", nix_key_,
                "the secret key that signs the Nix cache; without it none is used")
        .option("--kernel", "DIR", host.kernel, "where the guest's boot/ and lib/modules/ are (/)")
        .size("--vm-memory", host.vm_memory_bytes, "of a guest (1GiB)")
        .duration("--boot-timeout", host.boot_timeout, "until a guest must have started (2m)")
        .flag("--emulate", host.emulate, "do not use KVM")
        .count("--keep", options_.keep, "runs to keep of each repository, up to 400 (100)")
        .duration("--lease", options_.lease, "until a dead runner's steps run elsewhere (10s)")
        .duration("--grace", options_.grace,
                  "for running steps after a signal, before they are handed back (10s)")
        .option("--forge-prefix", "PREFIX", options_.forge_prefix, "of the forge's keys (forge/)")
        .option("--secrets-prefix", "PREFIX", options_.secrets_prefix, "of the vaults' keys (secrets/)");
    cli.command("check", "check a pipeline, without a cluster", [this] { return check(); })
        .optional("FILE", file_, "its file (.aspen/ci.json, or else .aspen/ci.ncl)")
        .option("--nickel", "DIR", host.nickel, nickel_help);
    cli.command("cache", "serve a repository's Nix cache over HTTP, until it is signalled",
                [this] { return cache(); })
        .argument("REPO", repo_, "the repository")
        .option("--listen", "HOST:PORT", listen_, "the address (127.0.0.1 and a free port)")
        .flag("--write", write_, "accept uploads, at a URL with a random part");
    cli.command("evict", "remove paths from a repository's Nix cache", [this] { return evict(); })
        .argument("REPO", repo_, "the repository")
        .rest("PATH", paths_, "store paths")
        .duration("--older-than", age_, "also all that were added longer ago than this");
  }

 private:
  void check_ranges() const {
    const auto require = [](bool holds, const char* rule) {
      if (!holds) throw aspen::UsageError(rule);
    };
    const Host& host = options_.host;
    require(options_.slots >= 1 && options_.slots <= 256, "--slots must be from 1 to 256");
    require(options_.keep >= 1 && options_.keep <= 400, "--keep must be from 1 to 400");
    require(options_.lease >= 1s && options_.lease <= 1h, "--lease must be from 1s to 1h");
    require(options_.grace <= 24h && host.boot_timeout <= 24h,
            "--grace and --boot-timeout must be at most 24h");
    require(options_.repos.size() <= 256, "name at most 256 repositories, or none for all");
    require(host.memory_bytes == 0 || host.memory_bytes >= 16 << 20, "--memory must be 0, or at least 16MiB");
    require(host.vm_memory_bytes >= 128 << 20, "--vm-memory must be at least 128MiB");
    for (const string& name : options_.executors)
      require(name == "shell" || name == "nix" || name == "vm", "--executor must be shell, nix or vm");
    for (const string& ref : options_.trusted_refs)
      require(ref.starts_with("refs/"), "--trust takes a full ref, such as refs/tags/*");
    for (const string& each : variables_)
      require(each.find('=') != each.npos && is_name(each.substr(0, each.find('=')), "", 128),
              "--env takes NAME=VALUE");
  }

  int runner() {
    check_ranges();
    Host& host = options_.host;
    for (const string& each : variables_)
      host.env[each.substr(0, each.find('='))] = each.substr(each.find('=') + 1);
    for (const string& each : readable_) {
      const size_t colon = each.rfind(":/");
      const string outside = existing_path("--read", each.substr(0, colon));
      const string inside =
          std::filesystem::absolute(colon == each.npos ? each : each.substr(colon + 1)).lexically_normal();
      if (inside == "/" || (inside + "/").starts_with("/work/"))
        throw aspen::UsageError("--read: /work is the checkout; name another place with --read PATH:INSIDE");
      host.readable[inside] = outside;
    }
    if (!host.nickel.empty()) host.nickel = existing_path("--nickel", host.nickel);
    host.kernel = existing_path("--kernel", host.kernel);
    if (!nix_key_.empty()) {
      host.nix_key = layers::decode_text_file(layers::read_file(nix_key_, 4096));
      std::erase_if(host.nix_key, [](unsigned char c) { return std::isspace(c) != 0; });
      nix_public_key(host.nix_key);
    }
    options_.directory = Folder::prepare(options_.directory);
    options_.prefix = prefix_of(command_);
    const aspen::Node node = command_.load();
    const aspen::Interrupt interrupt;
    run_runner(node, options_, interrupt.stop_token(), [&](const Strings& executors) {
      cli_.json() ? layers::print_json({{"runner", node.id()}, {"executors", executors}})
                  : print_lines("the runner is ready, with " + joined(executors));
    });
    return 0;
  }

  // Nickel sees the folder that holds .aspen, as on a runner.
  Json evaluate(const PipelineFile& file) {
    namespace fs = std::filesystem;
    const fs::path path = existing_path("the pipeline", file.name), parent = path.parent_path();
    const fs::path root = parent.filename() == ".aspen" ? parent.parent_path() : parent;
    if (!options_.host.nickel.empty()) options_.host.nickel = existing_path("--nickel", options_.host.nickel);
    const Folder folder(Folder::prepare(""));
    Sandbox box(folder);
    const string name = path.lexically_relative(root);
    layers::write_all(folder.create("source", false).get(), file.text);  // as UTF-8
    box.mount_readable({{"/work", root}, {"/work/" + name, folder.path() + "/source"}});
    return evaluate_nickel(box, folder, name, options_.host, {});
  }

  int check() {
    if (file_.empty()) file_ = std::filesystem::exists(".aspen/ci.json") ? ".aspen/ci.json" : ".aspen/ci.ncl";
    const PipelineFile file{file_, layers::decode_text_file(layers::read_file(file_, kPipelineBytesMax))};
    Strings names;
    try {
      const Json document = file_.ends_with(".ncl") ? evaluate(file) : parse_json_pipeline(file);
      for (const Step& step : steps_of(document, file)) names.push_back(step.name);
      cli_.json() ? layers::print_json(document) : print_lines(file_ + " has the steps " + joined(names));
      return 0;
    } catch (const PipelineError& error) {
      cli_.json() ? layers::print_json({{"error", error.what()}}) : print_lines(error.what());
      return layers::kExitNo;
    }
  }

  int cache() {
    const Ledger ledger(command_.load(), prefix_of(command_), repo_);
    NixCache(ledger).find(string(32, '0'));  // checks the ticket
    const aspen::Interrupt interrupt;
    const NixGateway gateway(ledger, listen_, write_);
    const string url = write_ ? gateway.upload_url() : gateway.url();
    cli_.json() ? layers::print_json({{"url", url}}) : print_lines(url);
    interrupt.wait_cancelled();
    return 0;
  }

  int evict() {
    if (paths_.empty() && age_ < 0s) throw aspen::UsageError("name store paths, or give --older-than");
    const NixCache cache(Ledger(command_.load(), prefix_of(command_), repo_));
    const Strings evicted = cache.evict([&](const CachedPath& cached) {
      return std::ranges::count(paths_, cached.path) > 0 ||
             (age_ >= 0s && layers::unix_ms() - cached.added_ms >= age_ / 1ms);
    });
    cli_.json() ? layers::print_json({{"evicted", evicted}})
                : print_lines(std::to_string(evicted.size()) + " evicted");
    return 0;
  }

  layers::Cli& cli_;
  aspen::PluginCommand& command_;
  RunnerOptions options_;
  Strings readable_, variables_, paths_;
  string nix_key_, file_, repo_, listen_ = "127.0.0.1:0";
  bool write_ = false;
  Duration age_ = -1s;
};

}  // namespace

std::shared_ptr<void> add_host_commands(layers::Cli& cli, aspen::PluginCommand& command) {
  return std::make_shared<HostCommands>(cli, command);
}

}  // namespace ci
