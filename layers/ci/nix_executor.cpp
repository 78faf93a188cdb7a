// Builds a flake into an empty store, with the repository's cache as the only substituter. Nix's own sandbox
// nests in bubblewrap's. The upload is a second sandbox, so that a build never sees the signing key.
#include <unistd.h>

#include <filesystem>

#include "layers/ci/executor.hpp"
#include "layers/ci/nix_gateway.hpp"

namespace ci {
namespace {

constexpr const char* kNixSettings = R"(experimental-features = nix-command flakes
store = /tmp/nix
sandbox = true
sandbox-fallback = false
build-users-group =
flake-registry = /etc/nix/registry.json
substituters =
)";

// Without the option `substitute`, Nix turns substituters off when it finds only a loopback.
// Nix's links point into a store that only it sees. So the outputs are copied, under the links' names.
constexpr const char* kNixBuild = R"sh(
find . -exec touch -h -d "@$4" {} +  # Nix compares these times with lastModified
nix build --print-build-logs --no-write-lock-file --json --out-link /tmp/result --option substitute true \
  --option substituters "$CI_LINK" --option trusted-public-keys "$2" "$1" >/tmp/built.json
[ -n "$3" ] || exit 0
copy() { rm -rf "$2" && cp -r "/tmp/nix$(readlink "$1")" "$2"; }
set -- /tmp/result*
for link; do copy "$link" "${link#/tmp/}"; done
[ -L /tmp/result ] || copy "$1" result)sh";

constexpr const char* kNixUpload =
    R"(exec nix copy --to "$CI_LINK?compression=zstd&secret-key=/etc/nix/key" "$@")";

// The checkout with what Nix would learn from a clone. A git flake would lack the artifacts of earlier steps.
Json flake_source(const Execution& execution) {
  const string& commit = execution.env.at("CI_COMMIT");
  const string clone = execution.folder.path() + "/clone";
  const Json request{
      {"repo", execution.env.at("CI_REPO")}, {"rev", commit}, {"directory", clone}, {"history", true}};
  patiently(execution.stop, warn, [&] {
    std::filesystem::remove_all(clone);
    execution.ledger.node.plugin_call("forge.checkout", layers::json_text(request), true, {.timeout = 1h})
        .get(execution.stop);
  });
  const layers::Finished listed = layers::run({.arguments = {"git", "rev-list", "--timestamp", commit, "--"},
                                               .directory = clone,
                                               .clear_environment = true},
                                              {.stop = execution.stop});
  if (listed.status != 0) throw Error(Code::kIo, "cannot read the commit's history: " + listed.errors);
  std::filesystem::remove_all(clone);
  const string& flake = execution.step.flake;
  const string folder = flake.substr(0, flake.find('#'));
  return {{"type", "path"},
          {"path", "/work"},
          {"dir", folder == "." ? "" : folder.substr(2)},
          {"rev", commit},
          {"revCount", std::ranges::count(listed.output, '\n')},
          {"lastModified", std::stoull(listed.output)}};
}

// Runs the sandbox with a gateway to the cache on its own loopback.
void run_with_cache(const Execution& execution, Sandbox box, bool writable) {
  box.files["/etc/nix/nix.conf"] = kNixSettings;
  box.files.emplace("/etc/nix/registry.json", R"({"version": 2, "flakes": []})");
  box.as_nobody = geteuid() == 0;
  box.memory_bytes = execution.host.memory_bytes;
  std::optional<NixGateway> gateway;
  box.on_start = [&](pid_t inside) {
    if (execution.host.nix_key.empty()) return string();
    gateway.emplace(execution.ledger, "127.0.0.1:0", writable,
                    box.network ? layers::Fd() : socket_inside(inside));
    return writable ? gateway->upload_url() : gateway->url();
  };
  require_success(box.run(execution.stop));
}

}  // namespace

Strings run_nix(const Execution& execution) {
  const Json source = flake_source(execution);
  const string& flake = execution.step.flake;
  // For root, bubblewrap covers parts of /proc, and then the kernel lets Nix mount no /proc of its own.
  if (geteuid() == 0)
    require_success(
        layers::run({.arguments = {"chown", "-hR", "65534:65534", execution.folder.path()}}).status);
  const string& key = execution.host.nix_key;
  Sandbox build = execution.sandbox();
  build.network = execution.step.network;
  // A URL of a path cannot name a subfolder, but the registry can.
  const Json entry{{"from", {{"type", "indirect"}, {"id", "checkout"}}}, {"to", source}, {"exact", true}};
  build.files["/etc/nix/registry.json"] = Json{{"version", 2}, {"flakes", Json::array({entry})}}.dump();
  build.command = {"/bin/sh",
                   "-ec",
                   kNixBuild,
                   "nix",
                   "flake:checkout" + flake.substr(std::min(flake.find('#'), flake.size())),
                   key.empty() ? "" : nix_public_key(key),
                   execution.step.artifacts.empty() ? "" : "copy",
                   source.at("lastModified").dump()};
  run_with_cache(execution, build, false);

  Strings outputs;
  for (const Json& built : layers::parse_json(execution.folder.read("tmp/built.json", 16 << 10))) {
    const Json paths = built.value("outputs", Json::object());
    for (const Json& path : paths) outputs.push_back(path);
  }
  if (key.empty() || outputs.empty()) return outputs;
  if (!execution.trusted) {
    execution.log.note("the cache is not written, because this run is not trusted");
    return outputs;
  }
  Sandbox upload = execution.sandbox();
  upload.files["/etc/nix/key"] = key;
  upload.command = {"/bin/sh", "-ec", kNixUpload, "nix", "--"};
  upload.command.insert(upload.command.end(), outputs.begin(), outputs.end());
  run_with_cache(execution, upload, true);
  return outputs;
}

}  // namespace ci
