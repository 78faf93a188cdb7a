#include "core/modules/fleet/supervisor.h"

#include "core/base/codes.h"
#include "core/modules/daemon/sender.h"

namespace aspen::daemon {
namespace {

using actor::Supervision;

// The core sees every child as transient, and should_restart() decides what is a failure. So it never
// forgets a child, which a program may restart by hand.
std::vector<actor::ChildPolicy> child_policies(const Group& group) {
  std::vector<actor::ChildPolicy> policies;
  for (size_t i = 0; i < group.spec.members.size(); ++i)
    policies.push_back(
        {.id = group.member_name(i), .restart = actor::Restart::transient, .shutdown_timeout = 0});
  return policies;
}

Exit latest_exit(const Group& group, size_t index) {
  return group.has(index) ? group.members[index].record.exit : Exit{.kind = ExitKind::stopped};
}

std::pair<uint64_t, uint64_t> exit_identity(const Group& group, size_t index) {
  return {group.has(index) ? group.members[index].life : 0, latest_exit(group, index).count};
}

bool should_restart(const Group& group, size_t index) {
  const Exit exit = latest_exit(group, index);
  const actor::Restart restart = group.spec.members[index].restart;
  if (exit.is_final) return false;
  if (exit.kind == ExitKind::shutdown) return true;
  if (exit.kind == ExitKind::stopped && group.members[index].exists()) return false;  // its name is taken
  if (restart != actor::Restart::transient) return restart == actor::Restart::permanent;
  return exit.kind != ExitKind::normal && exit.kind != ExitKind::stopped;
}

}  // namespace

Supervisor::Supervisor(const Group& group, uint64_t seed, TimeNs now)
    : core_(group.spec.options, child_policies(group), seed),
      children_(group.spec.members.size()),
      failure_(group.spec.failure),
      now_(now) {
  feed(Supervision::Tick{});
  for (size_t i = 0; i < children_.size(); ++i) {
    feed(Supervision::Started{i});
    children_[i].expect = Expect::up;
  }
}

std::vector<Supervisor::Action> Supervisor::step(const Group& group, TimeNs now) {
  now_ = now;
  feed(Supervision::Tick{});
  for (bool changed = failure_.empty(); std::exchange(changed, false);) {
    for (size_t i = 0; i < children_.size() && failure_.empty(); ++i) changed = compare(group, i) || changed;
  }
  std::vector<Action> actions;
  for (size_t i = 0; i < children_.size(); ++i) {
    const Stored& member = group.members[i];
    if (failure_.empty() && children_[i].expect == Expect::start) {
      actions.push_back({Action::Kind::start, i});
    } else if (failure_.empty() && children_[i].expect == Expect::stop) {
      actions.push_back({Action::Kind::stop, i});
    } else if (group.has(i) && !is_alive(member) && !member.record.exit.is_final &&
               (!failure_.empty() || !should_restart(group, i))) {
      actions.push_back({Action::Kind::retire, i});
    }
  }
  return actions;
}

void Supervisor::feed(const Supervision::Input& input) {
  for (const Supervision::Effect& effect : core_.step(input, now_)) {
    if (const auto* start = std::get_if<Supervision::Start>(&effect))
      children_[start->key].expect = Expect::start;
    if (const auto* kill = std::get_if<Supervision::Kill>(&effect))
      children_[kill->key].expect = Expect::stop;
    if (const auto* finished = std::get_if<Supervision::Finished>(&effect)) failure_ = finished->reason.text;
  }
}

bool Supervisor::compare(const Group& group, size_t index) {
  Child& child = children_[index];
  const bool alive = group.has(index) && is_alive(group.members[index]);
  const bool awaits_start =
      !alive && child.handled == exit_identity(group, index) && should_restart(group, index);
  switch (child.expect) {
    case Expect::down:
      // A program may have restarted it, or freed its name. The core ignores this if a start is planned.
      if (!alive && !should_restart(group, index)) return false;
      feed(Supervision::StartAgain{group.member_name(index), 0});
      return child.expect != Expect::down;
    case Expect::start:
      if (awaits_start) return false;
      child.expect = Expect::starting;
      return true;
    case Expect::starting:
      if (alive && child.blocks_next && group.members[index].record.phase == Phase::recovering) return false;
      child.expect = Expect::up;
      feed(Supervision::Started{index});
      return true;
    case Expect::up:
    case Expect::stop:
      if (alive && !(child.expect == Expect::stop && ASPEN_MUTANT("fleet-spares-siblings"))) return false;
      exited(group, index);
      return true;
  }
  return false;
}

// The loss of a host, and a restart that an earlier supervisor began, are not the child's fault.
void Supervisor::exited(const Group& group, size_t index) {
  const Exit exit = latest_exit(group, index);
  const bool supervises = group.spec.type == GroupKind::supervisor;
  const bool at_fault = exit.kind != ExitKind::lost && exit.kind != ExitKind::shutdown;
  const bool ordered =
      exit.kind == ExitKind::shutdown || group.spec.options.strategy != actor::Strategy::one_for_one;
  children_[index] = {Expect::down, exit_identity(group, index), supervises && ordered};
  actor::ExitReason reason;
  if (should_restart(group, index)) reason = actor::ExitReason::error({code::REMOTE_ERROR, exit_text(exit)});
  feed(Supervision::Exited{index, reason, supervises && at_fault, at_fault});
}

}  // namespace aspen::daemon
