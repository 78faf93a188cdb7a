// The three ways to run a step. Each returns if the step passed, and throws its cause otherwise.
#pragma once

#include "layers/ci/host.hpp"
#include "layers/ci/pipeline.hpp"
#include "layers/ci/sandbox.hpp"
#include "layers/ci/step_log.hpp"

namespace ci {

struct Execution {
  const Host& host;
  const Ledger& ledger;
  const Step& step;
  const bool trusted;
  const Folder& folder;  // its `work` holds the checkout
  const Headers env;
  StepLog& log;
  const std::stop_token stop;

  // One that writes to the log.
  Sandbox sandbox() const;
};

// Throws unless `status` is 0.
void require_success(std::optional<int> status);

void run_shell(const Execution& execution);
// Returns the store paths that it built.
Strings run_nix(const Execution& execution);
void run_vm(const Execution& execution);

// What to install so that this host has the executor; empty if it has.
string lacking(const string& executor, const Host& host);
string lacking_for_vm(const Host& host);

}  // namespace ci
