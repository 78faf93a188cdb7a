#include "core/modules/fleet/supervisor.h"

#include <ranges>

#include "core/base/codes.h"
#include "core/modules/daemon/sender.h"

namespace aspen::daemon {
namespace {

using actor::Supervision;

Exit latest_exit(const Group& group, size_t index) {
  return group.has(index) ? group.members[index].record.exit : Exit{.kind = ExitKind::stopped};
}

std::pair<uint64_t, uint64_t> exit_identity(const Group& group, size_t index) {
  return {group.has(index) ? group.members[index].life : 0, latest_exit(group, index).count};
}

std::vector<size_t> succeeded_jobs(const Group& group, const Slot& slot) {
  std::vector<size_t> found;
  for (const size_t index : slot.members) {
    if (!group.has(index) || group.spec.members[index].restart != actor::Restart::transient) continue;
    const Stored& member = group.members[index];
    if (member.record.policy.is_job() && !is_alive(member) && member.record.exit.kind == ExitKind::normal)
      found.push_back(index);
  }
  return found;
}

}  // namespace

bool should_restart(const Group& group, size_t index) {
  const Exit exit = latest_exit(group, index);
  const actor::Restart restart = group.spec.members[index].restart;
  if (exit.is_final) return false;
  if (exit.kind == ExitKind::shutdown) return true;
  if (exit.kind == ExitKind::stopped && group.members[index].exists()) return false;  // its name is taken
  if (restart != actor::Restart::transient) return restart == actor::Restart::permanent;
  return exit.kind != ExitKind::normal && exit.kind != ExitKind::stopped;
}

Supervisor::Supervisor(const Group& group, uint64_t seed, TimeNs now, bool excuses_messages)
    : Supervisor(group.spec.options, 0, seed, now) {
  excuses_messages_ = excuses_messages;
  adopt(group, layout_of(group));
  failure_ = group.spec.failure;
  finished_ = !failure_.empty();
}

std::vector<Supervisor::Action> Supervisor::step(const Group& group, TimeNs now) {
  const Layout layout = layout_of(group);
  now_ = now;
  settle(group, layout);
  std::vector<Action> actions;
  if (!finished_) collect(group, layout, actions);
  for (size_t i = 0; finished_ && i < group.members.size(); ++i) {
    if (group.has(i) && !is_alive(group.members[i]) && !group.members[i].record.exit.is_final)
      actions.push_back({Action::Kind::retire, i});
  }
  return actions;
}

TimeNs Supervisor::next_due() const {
  if (finished_) return kNever;
  TimeNs due = core_.next_due();
  for (const auto& [key, child] : children_)
    due = std::min(due, child.nested ? child.nested->next_due() : kNever);
  return due;
}

void Supervisor::feed(const Supervision::Input& input) {
  for (const Supervision::Effect& effect : core_.step(input, now_)) {
    if (const auto* start = std::get_if<Supervision::Start>(&effect))
      children_.at(start->key).expect = Expect::start;
    if (const auto* ask = std::get_if<Supervision::Ask>(&effect)) children_.at(ask->key).expect = Expect::ask;
    if (const auto* kill = std::get_if<Supervision::Kill>(&effect))
      children_.at(kill->key).expect = Expect::stop;
    if (const auto* finished = std::get_if<Supervision::Finished>(&effect)) {
      finished_ = true;
      failure_ = finished->reason.text;
    }
  }
}

// The core sees every child as transient, and should_restart() decides what is a failure. So it never
// forgets a child, which a program may restart by hand.
void Supervisor::add(const Group& group, const Slot& slot, bool blocks_next) {
  const TreeNode& node = slot.node;
  Child& child = children_[node.key];
  child.name = slot.name;
  child.blocks_next = blocks_next;
  if (!node.nested) child.handled = exit_identity(group, slot.members[0]);
  const DurationNs shutdown = node.nested ? 0 : node.shutdown;
  feed(Supervision::Add{
      node.key, {.id = slot.name, .restart = actor::Restart::transient, .shutdown_timeout = shutdown}, 0});
}

void Supervisor::nest(const Slot& slot) {
  children_.at(slot.node.key).nested =
      std::make_unique<Supervisor>(Supervisor(slot.node.nested->options, slot.node.key, ++seed_, now_));
}

void Supervisor::mark_started(uint64_t key) {
  children_.at(key).expect = Expect::up;
  children_.at(key).has_started = true;
  children_.at(key).renews = false;
  feed(Supervision::Started{key});
}

void Supervisor::adopt(const Group& group, const Layout& layout) {
  has_children_ = true;
  for (const auto& [key, slot] : layout) {
    if (slot.node.parent != key_) continue;
    add(group, slot, group.spec.type == GroupKind::supervisor);
    mark_started(key);
  }
  for (auto& [key, child] : children_) {
    const Slot& slot = layout.at(key);
    if (any_alive(group, slot)) {
      if (!slot.node.nested) continue;
      nest(slot);
      child.nested->adopt(group, layout);
    } else if (slot.node.nested || (group.has(slot.members[0]) && child.handled.second == 0)) {
      // It starts in its turn, and that is no cause to restart its siblings.
      child.expect = Expect::down;
      feed(Supervision::Exited{key, {}});
    }
  }
}

void Supervisor::follow_spec(const Group& group, const Layout& layout) {
  for (auto it = children_.begin(); it != children_.end();) {
    const bool gone = !layout.contains(it->first);
    if (gone) {
      feed(Supervision::Terminate{it->second.name, 0});
      feed(Supervision::Exited{it->first, {}});
      feed(Supervision::Remove{it->second.name, 0});
    }
    it = gone ? children_.erase(it) : std::next(it);
  }
  const bool ordered = !std::exchange(has_children_, true);
  for (const auto& [key, slot] : layout) {
    if (slot.node.parent == key_ && !children_.contains(key)) add(group, slot, ordered);
  }
  for (auto& [key, child] : children_ | std::views::reverse) {
    if (layout.at(key).node.removing && !std::exchange(child.removing, true))
      feed(Supervision::Terminate{child.name, 0});
  }
}

void Supervisor::settle(const Group& group, const Layout& layout) {
  if (finished_) return;
  follow_spec(group, layout);
  feed(Supervision::Tick{});
  for (bool changed = true; std::exchange(changed, false);) {
    for (const auto& [key, child] : children_) {
      if (finished_) return;
      const Slot& slot = layout.at(key);
      const bool is_due = child.expect == Expect::start && !child.nested;
      if (is_due && child.renews && !succeeded_jobs(group, slot).empty()) continue;
      changed = (slot.node.nested ? compare_nested(group, layout, slot) : compare(group, slot)) || changed;
    }
  }
}

bool Supervisor::compare(const Group& group, const Slot& slot) {
  Child& child = children_.at(slot.node.key);
  const size_t index = slot.members[0];
  const bool alive = any_alive(group, slot);
  const bool awaits_start =
      !alive && child.handled == exit_identity(group, index) && should_restart(group, index);
  switch (child.expect) {
    case Expect::down:
      // A program may have restarted it, or freed its name. The core ignores this if a start is planned.
      if (child.removing || (!alive && !should_restart(group, index))) return false;
      feed(Supervision::StartAgain{child.name, 0});
      return child.expect != Expect::down;
    case Expect::start:
      if (awaits_start) return false;
      child.expect = Expect::starting;
      return true;
    case Expect::starting:
      if (alive && child.blocks_next && group.members[index].record.phase == Phase::recovering) return false;
      mark_started(slot.node.key);
      return true;
    case Expect::up:
    case Expect::ask:
    case Expect::asked:
    case Expect::stop:
      if (alive && !(child.expect == Expect::stop && ASPEN_MUTANT("fleet-spares-siblings"))) return false;
      exited(group, slot);
      return true;
  }
  return false;
}

bool Supervisor::compare_nested(const Group& group, const Layout& layout, const Slot& slot) {
  const uint64_t key = slot.node.key;
  Child& child = children_.at(key);
  if (child.expect == Expect::down) {
    if (!child.removing) feed(Supervision::StartAgain{child.name, 0});
    return child.expect != Expect::down;
  }
  if (!child.nested) nest(slot);
  Supervisor& nested = *child.nested;
  nested.now_ = now_;
  if (child.expect == Expect::stop) nested.feed(Supervision::Stop{actor::ExitReason::shutdown()});
  nested.settle(group, layout);
  const auto is_ready = [](const auto& entry) { return entry.second.has_started || entry.second.removing; };
  if (child.expect == Expect::start &&
      (nested.finished_ || !child.blocks_next || std::ranges::all_of(nested.children_, is_ready))) {
    mark_started(key);
    return true;
  }
  if (!nested.finished_) return false;
  const auto reason = actor::ExitReason::error({code::REMOTE_ERROR, nested.failure_});
  by_message_ = nested.by_message_;
  if (child.expect != Expect::stop && child.expect != Expect::ask) renew_with(key);
  child.nested.reset();
  child.expect = Expect::down;
  child.blocks_next = is_grouped();
  feed(Supervision::Exited{key, reason, !excuses_messages_ || !by_message_});
  return true;
}

// The loss of a host, and a restart that an earlier supervisor began, are not the child's fault. A job may
// have killed its worker.
void Supervisor::exited(const Group& group, const Slot& slot) {
  const size_t index = slot.members[0];
  const Exit exit = latest_exit(group, index);
  const bool supervises = group.spec.type == GroupKind::supervisor;
  const bool counts_losses =
      group.spec.terms_of(slot.node.id).counts_losses && !ASPEN_MUTANT("job-child-kills-workers-for-ever");
  const bool at_fault = (exit.kind != ExitKind::lost || counts_losses) && exit.kind != ExitKind::shutdown;
  Child& child = children_.at(slot.node.key);
  if (child.expect == Expect::up && exit.kind != ExitKind::shutdown && should_restart(group, index))
    renew_with(slot.node.key);
  child.expect = Expect::down;
  child.handled = exit_identity(group, index);
  child.blocks_next = supervises && (exit.kind == ExitKind::shutdown || is_grouped());
  actor::ExitReason reason;
  if (should_restart(group, index)) reason = actor::ExitReason::error({code::REMOTE_ERROR, exit_text(exit)});
  if (at_fault) by_message_ = exit.is_by_message();
  feed(Supervision::Exited{slot.node.key, reason,
                           supervises && at_fault && (!excuses_messages_ || !by_message_), at_fault});
}

void Supervisor::renew_with(uint64_t failed) {
  if (ASPEN_MUTANT("job-stage-not-renewed")) return;
  for (auto& [key, child] : children_) {
    const bool follows = strategy_ == actor::Strategy::rest_for_one && key > failed;
    child.renews = child.renews || key == failed || follows || strategy_ == actor::Strategy::one_for_all;
  }
}

void Supervisor::collect(const Group& group, const Layout& layout, std::vector<Action>& actions) {
  for (auto& [key, child] : children_) {
    const Slot& slot = layout.at(key);
    if (child.nested) child.nested->collect(group, layout, actions);
    const bool renews = child.renews && !child.nested;
    const std::vector<size_t> succeeded = renews ? succeeded_jobs(group, slot) : std::vector<size_t>();
    for (const size_t index : succeeded) actions.push_back({Action::Kind::renew, index});
    if (slot.node.nested || !succeeded.empty()) continue;
    const size_t index = slot.members[0];
    const Stored& member = group.members[index];
    const bool asks = child.expect == Expect::ask || child.expect == Expect::asked;
    if (child.expect == Expect::start) {
      actions.push_back({Action::Kind::start, index});
    } else if (child.expect == Expect::stop) {
      actions.push_back({slot.node.shutdown != 0 ? Action::Kind::force : Action::Kind::stop, index});
    } else if (asks && !member.owner && !member.record.policy.is_job()) {
      actions.push_back({Action::Kind::stop, index});
    } else if (child.expect == Expect::ask) {
      child.expect = Expect::asked;
      actions.push_back({Action::Kind::ask, index});
    } else if (group.has(index) && !is_alive(member) && !member.record.exit.is_final &&
               !should_restart(group, index)) {
      actions.push_back({Action::Kind::retire, index});
    }
  }
}

}  // namespace aspen::daemon
