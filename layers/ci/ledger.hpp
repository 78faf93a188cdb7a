// The runs of one repository in the store.
//
//   PREFIX REPO/last                          the last run's number, and the repository's id
//   PREFIX REPO/forge                         the forge's prefix, unless it is the usual one
//   PREFIX REPO/order/REF                     the number of the ref's newest ordered run
//   PREFIX REPO/runs/N                        a Run
//   PREFIX REPO/pipelines/N                   its pipeline, as JSON
//   PREFIX REPO/commits/COMMIT/N              an index
//   PREFIX REPO/logs/N/                       written with the run, to wake the followers of its logs
//   PREFIX REPO/logs/N/STEP/ATTEMPT/END       the bytes of a log up to the offset END
//   PREFIX REPO/logs/N/STEP/ATTEMPT/blob      the digest of a long log that has ended
//   PREFIX REPO/logs/N/STEP/ATTEMPT/kept/I/blob   the digest of an artifact of a failed attempt
//   PREFIX .work/REPO/N/STEP                  a queued or running step; the value is its executor
//   PREFIX .work/REPO/N/STEP/claim            under the lease of the attempt
//   PREFIX .work/REPO/N/.LEASE/busy           likewise in an ordered run; cancelling does not delete it
//   PREFIX .work/REPO/N/                      the forge has yet to learn the run's state
//
// Steps are keys rather than jobs so that a result, its artifacts' pins and the steps that follow commit
// together. Invariant: the keys under .work/ change only in the transaction that changes their run.
#pragma once

#include "layers/ci/run.hpp"

namespace ci {

inline constexpr const char* kForgePrefix = "forge/";
// A field of a stored pipeline, with the value 2. Runners that cannot unpack archives do not know the field,
// so they leave the run's steps to others.
inline constexpr const char* kPipelineFormat = "format";

struct RunQuery {
  string commit{};      // at least 7 digits of its id
  uint64_t before = 0;  // only lower numbers
  uint64_t limit = 20;
};

struct RunPage {
  std::vector<Run> runs;  // newest first
  bool more = false;
};

struct LogPart {
  string bytes;
  uint32_t attempt = 0;
  bool done = false;
};

// Reports changes of the keys with a prefix.
class Changes {
 public:
  Changes(const aspen::Node& node, const string& prefix)
      : watch_(node.watch_open({.prefix = prefix}).get()) {}
  // False after `deadline`. Throws kCancelled after `stop`.
  bool wait(Clock::time_point deadline, const std::stop_token& stop) const;

 private:
  aspen::Watch watch_;
};

class Ledger {
 public:
  // Throws kInvalidArgument if `name` cannot name a repository.
  Ledger(aspen::Node of, const string& prefix, string name);

  const aspen::Node node;
  const string root;  // the prefix of all repositories
  const string repo;
  const string base;  // of its keys and pins

  // These show a step whose runner has vanished as queued. The number 0 is the newest run.
  Run get(uint64_t number) const;
  RunPage list(const RunQuery& query) const;
  // The last number that a run was given.
  uint64_t newest() const;
  // The latest earlier run of the same ref that has not ended, or whose processes are still stopping; or 0.
  uint64_t run_ahead_of(const Run& run) const;
  // Attempt 0 is the latest.
  LogPart log(uint64_t number, const string& step, uint32_t attempt, uint64_t offset) const;
  void read_artifact(const Artifact& artifact, uint64_t number, const std::function<void(string_view)>& sink,
                     const std::stop_token& stop) const;

  // Numbers the run and stores it.
  Run add(aspen::Transaction& txn, Run run, const Json& pipeline, const string& forge = kForgePrefix) const;
  // Changes a run, and its work, atomically. `change` may run repeatedly.
  Run update(uint64_t number, const std::function<void(Run&, aspen::Transaction&)>& change) const;
  // Pins the artifacts of the attempt that has just ended, until the run is removed.
  void pin_artifacts(aspen::Transaction& txn, uint64_t number, const StepState& step) const;
  Run cancel(uint64_t number) const;
  Run retry(uint64_t number) const;
  // Deletes an ended run with its logs and artifacts. After an interruption, call it again.
  void remove(uint64_t number) const;
  // Removes the ended runs but for the newest `keep`.
  void prune(uint64_t keep) const;
  // Removes the runs of all other repositories that had this name, whether or not they have ended.
  void remove_others(const string& kept_id) const;
  // The id of the repository that the runs belong to; empty before the first.
  string repo_id() const;
  string forge_prefix() const;
  // The run, unless its commit has a later one on the same ref.
  std::optional<Run> unless_repeated(aspen::Transaction& txn, uint64_t number) const;

  // Throws kNotFound unless the blob has this pin, so that a forged key gives no access to other blobs.
  aspen::BlobReader open_blob(const string& digest, const string& pin) const;
  string pin(uint64_t number) const { return node.name_in_store(base + std::to_string(number)); }
  string pipeline_key(uint64_t number) const { return base + "pipelines/" + padded(number); }
  string logs(uint64_t number) const { return base + "logs/" + padded(number) + "/"; }
  string logs(uint64_t number, const string& step, uint32_t attempt) const {
    return logs(number) + step + "/" + std::to_string(attempt) + "/";
  }
  string work(uint64_t number, const string& step = {}) const { return work_ + padded(number) + "/" + step; }
  string claim(uint64_t number, const string& step) const { return work(number, step) + "/claim"; }

 private:
  string run_key(uint64_t number) const { return base + "runs/" + padded(number); }
  string order_key(const Run& run) const { return base + "order/" + run.ref; }
  void erase(const Run& run) const;
  void forget_order(const Run& run) const;
  Run decode(uint64_t number, const std::optional<aspen::Entry>& entry) const;
  Run view(const aspen::Entry& entry, uint64_t revision) const;
  void store(aspen::Transaction& txn, const Run* before, Run& run) const;

  const string work_;
};

// The number that ends a key.
uint64_t last_number(const string& key);

}  // namespace ci
