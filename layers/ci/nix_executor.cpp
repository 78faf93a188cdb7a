// Builds a flake into an empty store, with the repository's cache as the only substituter. Nix's own sandbox
// nests in bubblewrap's. The upload is a second sandbox, so that a build never sees the signing key.
#include <unistd.h>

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
constexpr const char* kNixBuild = R"sh(
nix build --print-build-logs --json --out-link /tmp/result --option substitute true \
  --option substituters "$CI_LINK" --option trusted-public-keys "$2" "$1" >/tmp/built.json
[ -z "$3" ] || { rm -rf result && cp -r "/tmp/nix$(readlink /tmp/result)" result; })sh";

constexpr const char* kNixUpload =
    R"(exec nix copy --to "$CI_LINK?compression=zstd&secret-key=/etc/nix/key" "$@")";

// Runs the sandbox with a gateway to the cache on its own loopback.
void run_with_cache(const Execution& execution, Sandbox box, bool writable) {
  box.files["/etc/nix/nix.conf"] = kNixSettings;
  box.files["/etc/nix/registry.json"] = R"({"version": 2, "flakes": []})";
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
  // For root, bubblewrap covers parts of /proc, and then the kernel lets Nix mount no /proc of its own.
  if (geteuid() == 0)
    require_success(
        layers::run({.arguments = {"chown", "-hR", "65534:65534", execution.folder.path()}}).status);
  const string& key = execution.host.nix_key;
  Sandbox build = execution.sandbox();
  build.network = execution.step.network;
  build.command = {"/bin/sh",
                   "-ec",
                   kNixBuild,
                   "nix",
                   "path:/work" + execution.step.flake.substr(1),
                   key.empty() ? "" : nix_public_key(key),
                   execution.step.artifacts.empty() ? "" : "copy"};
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
