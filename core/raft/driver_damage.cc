// A member whose state is damaged, and whose log is not.
#include <algorithm>

#include "core/base/mutant.h"
#include "core/raft/driver.h"

namespace aspen::raft {

bool Driver::survives(const Error& error, bool halts) const {
  return error.code == Code::CORRUPT && survives_damage && survives_damage(error, halts);
}

void Driver::read_failed(const Error& error) {
  if (!survives(error, false)) fail_stop(error);
}

void Driver::set_damage(std::string damage) {
  if (std::exchange(damage_, std::move(damage)) == damage_) return;
  unfinished_.drop_copies();
  if (core_.quiet()) end_quiet();
  wake();
}

void Driver::pause(bool paused) {
  paused_ = paused;
  wake();
}

// A newcomer could get no snapshot, or would make another state of the log.
Result<> Driver::check_may_add(const std::vector<Member>& members) const {
  const auto is_new = [this](const Member& one) {
    return takes_part(one) && core_.config().find(one.peer) == nullptr;
  };
  if (core_.role() != Role::leader || std::ranges::none_of(members, is_new)) return {};
  if (!damage_.empty()) return fail(Code::UNAVAILABLE, "the leader takes no new member while {}", damage_);
  if (machine_.unrepeatable() >= core_.first_index() && !ASPEN_MUTANT("raft-newcomer-repeats-refused-entry"))
    return fail(Code::UNAVAILABLE, "the leader is compacting its log after damage; try again");
  return {};
}

// The new state has what was committed, but not its replies.
void Driver::skip_applied() {
  const Index applied = machine_.applied();
  for (; !committed_.empty() && committed_.front()->index <= applied; committed_.pop_front())
    committed_bytes_ -= committed_.front()->size_bytes();
  prefetched_ = 0;
  halted_ = false;
  const Error in_doubt = not_leader(Applied::MAYBE);
  while (!waiting_.empty() && waiting_.begin()->first <= applied)
    waiting_.extract(waiting_.begin()).mapped()(std::unexpected(in_doubt));
  while (!changes_.empty() && changes_.begin()->first <= applied)
    changes_.extract(changes_.begin()).mapped()(std::unexpected(in_doubt));
}

void Driver::state_replaced() {
  core_.applied(machine_.applied());
  skip_applied();
  serve_reads();
  wake();
}

}  // namespace aspen::raft
