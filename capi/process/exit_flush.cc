#include "capi/process/exit_flush.h"

#include <pthread.h>

#include <condition_variable>
#include <future>

#include "capi/process/simulated.h"
#include "core/base/blocked_signals.h"
#include "core/base/loss.h"
#include "core/modules/bus/buses.h"
#include "core/modules/channel/channels.h"

namespace aspen::capi {
namespace {

constexpr DurationNs kExitFlushTime = 10 * kSecond;

struct ExitState {
  std::mutex mutex;
  std::vector<std::weak_ptr<NodeHandle>> nodes;
  size_t frees = 0;  // in progress
  std::condition_variable freed;
  std::atomic<bool> armed = false;  // from the first node until a flush has run out of time
};

ExitState* exit_state = new ExitState;

[[maybe_unused]] const int kExitStateOfChild =
    pthread_atfork(nullptr, nullptr, [] { std::construct_at(exit_state); });

std::future<void> begin_flush(NodeHandle& handle, const char* what, node::Node::Begin<void> flush) {
  std::promise<void> done;
  std::future<void> ended = done.get_future();
  handle.node->call<void>("flush at exit", kExitFlushTime, true, std::move(flush),
                          [what, done = std::move(done)](const Result<>& flushed) mutable {
                            // Other errors mean that the node or the store has ended, and has reported its
                            // own losses.
                            const bool late = !flushed && flushed.error().code == Code::DEADLINE_EXCEEDED;
                            if (late || (!flushed && flushed.error().code == Code::UNAVAILABLE)) {
                              report_loss("exiting with undelivered {}: {}", what, flushed.error().message);
                              exit_state->armed = false;
                            }
                            done.set_value();
                          });
  return ended;
}

void flush_open_nodes() {
  const auto channels = [](module::ModuleSet& all) {
    return all.get<channel::Channels>().flush_with(false, "");
  };
  const auto buses = [](module::ModuleSet& all) { return all.get<bus::Buses>().flush_all(); };
  std::vector<std::future<void>> flushes;
  std::unique_lock lock(exit_state->mutex);
  for (const std::weak_ptr<NodeHandle>& weak : exit_state->nodes) {
    const std::shared_ptr<NodeHandle> node = weak.lock();
    if (node == nullptr) continue;
    flushes.push_back(begin_flush(*node, "messages", channels));
    flushes.push_back(begin_flush(*node, "events", buses));
  }
  lock.unlock();
  for (const std::future<void>& flush : flushes) flush.wait();
  lock.lock();
  exit_state->freed.wait(lock, [] { return exit_state->frees == 0; });
}

// On another thread, because exit() may be called by a signal handler whose thread holds one of the locks.
void flush_before_exit() {
  if (!exit_state->armed) return;
  std::packaged_task<void()> task(flush_open_nodes);
  const std::future<void> ended = task.get_future();
  std::thread thread;
  try {
    const BlockedSignals blocked;
    thread = std::thread(std::move(task));
  } catch (const std::system_error&) {
    return flush_open_nodes();
  }
  if (ended.wait_for(std::chrono::nanoseconds(kExitFlushTime + kSecond)) == std::future_status::ready)
    return thread.join();
  exit_state->armed = false;
  thread.detach();
}

// Handlers run in reverse order, so this one sends what the program's own handlers publish.
[[maybe_unused]] const int kLastFlush = std::atexit(flush_before_exit);
// Bun ends with quick_exit(), and does not stop its workers first.
[[maybe_unused]] const int kQuickFlush = std::at_quick_exit(flush_before_exit);

}  // namespace

void flush_at_exit(const std::shared_ptr<NodeHandle>& node) {
  if (simulated != nullptr) return;
  const std::lock_guard lock(exit_state->mutex);
  std::erase_if(exit_state->nodes, [](const std::weak_ptr<NodeHandle>& one) { return one.expired(); });
  exit_state->nodes.push_back(node);
  // This one runs before the static objects of RocksDB are destroyed.
  if (!exit_state->armed.exchange(true)) (void)std::atexit(flush_before_exit);
}

ExitDelay::ExitDelay() {
  const std::lock_guard lock(exit_state->mutex);
  ++exit_state->frees;
}

ExitDelay::~ExitDelay() {
  const std::lock_guard lock(exit_state->mutex);
  if (--exit_state->frees == 0) exit_state->freed.notify_all();
}

}  // namespace aspen::capi
