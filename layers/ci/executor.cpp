#include "layers/ci/executor.hpp"

namespace ci {

Sandbox Execution::sandbox() const {
  Sandbox box(folder);
  box.output = [this](string_view bytes) { log.write(bytes); };
  return box;
}

void require_success(std::optional<int> status) {
  if (!status) throw Error(Code::kCancelled, "it was stopped");
  if (*status != 0) throw Error(Code::kRemoteError, "exit status " + std::to_string(*status));
}

void run_shell(const Execution& execution) {
  Sandbox box = execution.sandbox();
  box.mount_readable(execution.host.readable);
  for (const auto& [name, value] : execution.env) box.env[name] = value;
  box.network = execution.step.network;
  box.memory_bytes = execution.host.memory_bytes;
  box.command = {"/bin/sh", "-ec", "--", execution.step.run, execution.step.name};
  require_success(box.run(execution.stop));
}

string lacking(const string& executor, const Host& host) {
  if (layers::find_program("bwrap").empty()) return "install the package bubblewrap";
  if (executor == "nix" && sandbox_program("nix").empty()) return "install the package nix-bin";
  return executor == "vm" ? lacking_for_vm(host) : "";
}

}  // namespace ci
