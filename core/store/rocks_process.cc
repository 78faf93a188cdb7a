#include "core/store/rocks_process.h"

#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <iostream>

#include "core/base/fork.h"
#include "core/store/rocks_compat.h"

namespace aspen::store {
namespace {

constexpr int64_t kUnclaimed = -1;
std::atomic<int64_t> claimed_in = kUnclaimed;  // a fork generation
int exit_status = 0;

bool claimed_by_ancestor() {
  return claimed_in != kUnclaimed && claimed_in != fork_generation();
}

// Constructed at load, just after RocksDB's objects. It is therefore destroyed just before them, and after
// the program's own exit handlers have run.
const struct ChildExit {
  ChildExit() { create_rocksdb_singletons(); }
  ~ChildExit() {
    if (!claimed_by_ancestor()) return;
    std::cout.flush();
    (void)std::fflush(nullptr);
    ::_exit(exit_status);
  }
} kChildExit;

}  // namespace

Result<> claim_rocksdb() {
  if (claimed_by_ancestor()) {
    return fail(Code::UNSUPPORTED,
                "this process was forked from one that had opened a data directory, so it cannot open one; "
                "call exec, fork before the first open, or connect as a client");
  }
  if (claimed_in.exchange(fork_generation()) == kUnclaimed) {
    ::on_exit([](int status, void*) { exit_status = status; }, nullptr);
  }
  return {};
}

}  // namespace aspen::store
