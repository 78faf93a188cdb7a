// Deletes what CI keeps for a repository that is gone.
//
//   PREFIX .vaults/REPO/VAULT    a runner takes the repository's secrets from there; * is all repositories
#pragma once

#include "layers/ci/runner.hpp"

namespace ci {

// Records the runner's vault, if its ticket allows that.
void record_vault(const aspen::Node& node, const RunnerOptions& options);

// Deletes the Nix cache, and the runs that belong to another repository than `kept_id`.
void purge_runs(const Ledger& ledger, const string& kept_id);
// Also deletes the secrets, and returns their names. Throws if the repository exists.
Strings purge(const Ledger& ledger, const string& forge_prefix, bool keeps_secrets = false);

}  // namespace ci
