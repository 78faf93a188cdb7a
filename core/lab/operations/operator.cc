#include "core/lab/operations/operator.h"

#include "core/lab/operations/blow_step.h"
#include "core/lab/operations/disk_step.h"
#include "core/lab/operations/member_steps.h"

namespace aspen::lab::operations {

// Members leave in the order in which they joined, so in the end none of the first ones is left.
std::vector<Operator::Step> Operator::plan_member_steps() {
  Console& console = console_;
  const size_t size = console.cluster.size();
  const Step add = [&console] { return add_member(console); };
  const Step remove = [&console] { return remove_member(console, console.cluster.member(0)); };
  const Step remove_dead = [&console] { return remove_dead_member(console, console.cluster.member(0)); };
  const bool redundant = replicas_of(console.world) >= 3 && size >= 3;
  std::vector<Step> steps;
  if (console.random.chance(0.25)) {
    // Down to one member, which moves to a new machine.
    steps.assign(size - 1, remove);
    steps.insert(steps.end(), {add, remove});
    steps.insert(steps.end(), size - 1, add);
    return steps;
  }
  for (size_t i = 0; i < size; ++i) {
    const double way = console.random.unit();
    if (way < 0.6 || size == 1) {
      steps.insert(steps.end(), {add, remove});
    } else {
      steps.insert(steps.end(), {way < 0.8 && redundant ? remove_dead : remove, add});
    }
  }
  if (redundant && console.random.chance(0.3))
    steps.emplace_back([&console] { return lose_only_copy(console); });
  return steps;
}

void Operator::run(DurationNs faulty) {
  std::vector<Step> steps = plan_member_steps();
  const auto insert = [&](Step step) {
    steps.insert(steps.begin() + static_cast<ptrdiff_t>(1 + console_.random.below(steps.size())),
                 std::move(step));
  };
  insert([this] { return fill_and_free(console_); });
  for (int backups = console_.random.chance(0.25) ? 2 : 1; backups > 0; --backups) {
    insert([this] {
      std::optional<MadeBackup> backup = back_up(console_);
      if (!backup) return false;
      backups_.push_back(*std::move(backup));
      return true;
    });
  }
  console_.faults_mean = faulty / static_cast<DurationNs>(steps.size());

  if (!console_.open_application()) return;
  for (const Step& step : steps) {
    if (!console_.await_health() || !step() || !strike_when_healthy(console_)) return;
  }
  console_.close_application();
}

void Operator::restore_backups() {
  for (size_t i = 0; i < backups_.size() && !console_.world.violation(); ++i)
    check_restore(console_, backups_[i], i);
}

}  // namespace aspen::lab::operations
