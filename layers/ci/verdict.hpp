// What the runs of a commit come to: the result of a wait, and the statuses that the forge shows.
#pragma once

#include "layers/ci/ledger.hpp"
#include "layers/support/commit_results.hpp"

namespace ci {

struct Awaited {
  uint64_t run = 0;
  string commit{};  // without either: the last pushed commit, once no push is queued
  Duration timeout{};
  std::function<void(const string&)> notify = [](const string&) {};  // of causes that a person must remove
};

// Waits until the run has ended. For a commit, waits for its queued pushes and for the newest run of each ref
// that counts, and returns the worst of them. Throws kNotFound if its push has started none.
Run await_verdict(const Ledger& ledger, const Awaited& awaited, const std::stop_token& stop);

// Stores the run's state as a status of its commit. False if its repository has been deleted.
bool show_on_commit(aspen::Transaction& txn, const layers::CommitResults& results, const Run& run);

}  // namespace ci
