#include "core/store/rocks_process.h"

#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <mutex>
#include <system_error>

#include "core/base/blocked_signals.h"
#include "core/base/fork.h"
#include "core/base/no_thread.h"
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

// RocksDB starts its timer's thread with the first open database, and joins it with the last. If that start
// fails, the database stays locked, and a later close aborts. So an empty one in memory stays open until
// exit.
Result<> hold_timer() {
  static std::mutex mutex;
  static rocksdb::DB* held = nullptr;
  static int attempts = 0;  // a failed one keeps its lock
  static rocksdb::Env* const memory = rocksdb::NewMemEnv(rocksdb::Env::Default());
  const std::lock_guard lock(mutex);
  if (held != nullptr) return {};
  rocksdb::Options options;
  options.env = memory;
  options.create_if_missing = true;
  options.max_file_opening_threads = 1;
  options.stats_dump_period_sec = options.stats_persist_period_sec = 0;
  std::unique_ptr<rocksdb::DB> db;
  const rocksdb::Status status = open_db(options, fmt::format("/timer-{}", ++attempts), false, db);
  if (!status.ok()) return fail(Code::INTERNAL, "RocksDB does not start: {}", status.ToString());
  held = db.release();
  (void)std::atexit([] {  // or Valgrind reports a leak
    if (!claimed_by_ancestor()) delete held;
  });
  return {};
}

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

Result<> start_rocksdb_threads() {
  const BlockedSignals blocked;
  try {
    for (const auto pool : {rocksdb::Env::LOW, rocksdb::Env::HIGH}) {
      rocksdb::Env::Default()->IncBackgroundThreadsIfNeeded(1, pool);
      rocksdb::Env::Default()->Schedule([](void*) {}, nullptr, pool);  // starts one that failed earlier
    }
    return hold_timer();
  } catch (const std::system_error& error) {
    return no_thread(error);
  }
}

}  // namespace aspen::store
