// A runner turns pushes into runs, runs their steps, and reports their results to the forge. Any number of
// them share the work through the store, and hold nothing that another could not take over.
#pragma once

#include "layers/ci/checkouts.hpp"
#include "layers/ci/host.hpp"
#include "layers/ci/ledger.hpp"
#include "layers/ci/pipeline.hpp"

namespace ci {

struct RunnerOptions {
  string prefix;
  string forge_prefix = kForgePrefix;
  string secrets_prefix = "secrets/";
  Strings repos;      // none: all, and it takes the pushes too
  Strings executors;  // none: all that the host has
  Strings trusted_refs;
  bool protected_only = false;
  string directory;
  uint64_t slots = 2;
  uint64_t keep = 100;
  Duration lease = 10s;
  Duration grace = 10s;
  Host host;
};

// Calls `ready` with its executors, and works until `stop`. Throws if its ticket no longer allows that.
void run_runner(const aspen::Node& node, const RunnerOptions& options, const std::stop_token& stop,
                const std::function<void(const Strings&)>& ready);

// Adds the run for a push, if it has a pipeline, and acknowledges the push in the same transaction.
// Throws aspen::BadRequest if the item is no event of the forge.
void plan_push(const aspen::Node& node, const RunnerOptions& options, const aspen::QueueItem& push,
               const std::stop_token& stop);

struct Attempted {
  bool claimed = false;
  bool troubled = false;      // it was handed back for a fault of this runner
  uint64_t bytes_needed = 0;  // it filled the disk, and is not worth starting with less free space
};

// Claims a step, runs it and records the result. After `stop` it is handed back.
Attempted attempt_step(const Ledger& ledger, uint64_t number, const std::vector<Step>& pipeline,
                       const Step& step, const RunnerOptions& options, Checkouts& checkouts,
                       const std::stop_token& stop);

}  // namespace ci
