#include "core/raft/apply_pool.h"

#include <atomic>
#include <latch>

#include "core/base/buggify.h"

namespace aspen::raft {
namespace {

constexpr size_t kSharedEntriesMin = 8;  // fewer take less time than waking a thread
constexpr DurationNs kSharedTime = 20 * kMillisecond;

// A worker that wakes late finds no step left, so nobody waits for it.
struct ApplyRound {
  explicit ApplyRound(std::vector<ApplyPool::Step> given)
      : steps(std::move(given)), count(steps.size()), panics(count), unfinished(std::ssize(steps)) {}

  void work() {
    for (size_t step = next++; step < count; step = next++) {
      try {
        steps[step].work();
      } catch (...) {
        panics[step] = std::current_exception();
      }
      unfinished.count_down();
    }
  }

  std::vector<ApplyPool::Step> steps;
  const size_t count;
  std::vector<std::exception_ptr> panics;
  std::atomic<size_t> next = 0;
  std::latch unfinished;
};

}  // namespace

bool ApplyPool::enlist(Applier& applier, size_t entries) {
  if (applier.linked()) return true;
  if (!ASPEN_BUGGIFY("raft-apply-in-pool")) {
    if (workers_ == 0 || entries < kSharedEntriesMin) return false;
    if (std::exchange(last_busy_, &applier) != &applier) shared_until_ = executor_.now() + kSharedTime;
    if (executor_.now() >= shared_until_) return false;
  }
  enlisted_.push_back(applier);
  executor_.schedule(round_);
  return true;
}

void ApplyPool::run_round() {
  std::vector<Step> steps;
  while (const Applier* applier = enlisted_.pop_front()) {
    if (Step step = applier->next(); step.work) steps.push_back(std::move(step));
  }
  const auto round = std::make_shared<ApplyRound>(std::move(steps));
  for (size_t worker = 0; worker < workers_ && worker + 1 < round->count; ++worker)
    std::ignore = threads_->submit([round] { round->work(); }, [] {});
  round->work();
  round->unfinished.wait();
  steps = std::move(round->steps);
  const std::vector<std::exception_ptr> panics = std::move(round->panics);
  for (size_t step = 0; step < steps.size(); ++step) {
    executor_.contained([&] { panics[step] ? std::rethrow_exception(panics[step]) : steps[step].done(); });
  }
}

}  // namespace aspen::raft
