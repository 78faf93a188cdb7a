// Writes a run as the events that proofs/traces checks against the models: the engine's own (model_event.h),
// and the committed changes of the default store's rows, in the order in which they happened.
//
// Thread safety: none; one at a time in a process.
#pragma once

#include <fstream>

#include "core/lab/cluster.h"
#include "core/lab/oracles/committed_changes.h"

namespace aspen::lab {

class ModelEvents {
 public:
  // Requires: the cluster has not formed yet.
  ModelEvents(Cluster& cluster, const std::string& path);
  ~ModelEvents();
  ModelEvents(const ModelEvents&) = delete;
  ModelEvents& operator=(const ModelEvents&) = delete;

  // Errors: IO; UNSUPPORTED if it has missed a change.
  Result<> finish();

 private:
  void add(std::string_view line);
  void catch_up(const raft::Core& core);

  Cluster& cluster_;
  std::ofstream file_;
  CommittedChanges committed_{kv::Keyspace::system};
  size_t written_ = 0;  // of its sets
};

}  // namespace aspen::lab
