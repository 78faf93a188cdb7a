// When a job has ended for its scope, its supervisor and its links: once it has no HoldsRow either.
//
// A job has a hold for each handler that was told to stop and has not returned, and for each child that has a
// HoldsRow. An unfinished child holds itself. So a row is there until all handlers and descendants have
// ended.
//
// These rows are not a kind's own, because a child changes its parent's. None exists before cluster
// version 7.
#include "core/base/mutant.h"
#include "core/modules/jobs/board/board.h"

namespace aspen::coord::board {

bool Board::knows_descendants() const {
  return object_.cluster_version() >= kv::kClusterVersionDescendants;
}

Result<> Board::hold_for_child(const JobRow& job, const JobRef& child) {
  if (!knows_descendants() || ASPEN_MUTANT("job-ends-before-children")) return {};
  const JobRef self{kind_, job.id};
  ASPEN_TRY(const std::optional<HoldsRow> known, read<HoldsRow>(holds_key(child)));
  HoldsRow row = known.value_or(HoldsRow());
  if (!std::exchange(row.holds_itself, true)) ++row.holds;
  if (!row.parent) {
    row.parent = self;
    ASPEN_TRY(std::optional<HoldsRow> own, read<HoldsRow>(holds_key(self)));
    ++(own ? *own : own.emplace()).holds;
    ASPEN_CHECK(object_.sibling({}).put(holds_key(self), codec::encode(*own)));
  }
  return object_.sibling({}).put(holds_key(child), codec::encode(row));
}

Result<> Board::hold_for_handler(const JobRow& job) {
  if (!knows_descendants() || ASPEN_MUTANT("job-ends-before-handler")) return {};
  const Bytes own_key = holds_key({kind_, job.id});
  ASPEN_TRY(std::optional<HoldsRow> own, read<HoldsRow>(own_key));
  ++(own ? *own : own.emplace()).holds;
  ASPEN_CHECK(object_.sibling({}).put(own_key, codec::encode(*own)));
  return object_.sibling({}).put(key(Table::handler, sortable(job.token)), sortable(job.id));
}

Result<> Board::on_handler_returned(uint64_t token) {
  if (!knows_descendants()) return {};
  const Bytes row = key(Table::handler, sortable(token));
  ASPEN_TRY(const std::optional<Bytes> id, object_.get(row));
  if (!id) return {};
  ASPEN_CHECK(object_.sibling({}).erase(row));
  return release_hold({kind_, from_sortable(*id)});
}

// A child has its parent as a dependent.
Result<> Board::release_own_hold(const JobRow& job) {
  if (job.dependents == 0 || !knows_descendants()) return {};
  const JobRef self{kind_, job.id};
  ASPEN_TRY(std::optional<HoldsRow> own, read<HoldsRow>(holds_key(self)));
  if (!own || !std::exchange(own->holds_itself, false)) return {};
  ASPEN_CHECK(object_.sibling({}).put(holds_key(self), codec::encode(*own)));
  return release_hold(self);
}

Result<> Board::release_hold(JobRef job) {
  for (;;) {
    const Bytes row = holds_key(job);
    ASPEN_TRY(std::optional<HoldsRow> held, read<HoldsRow>(row));
    if (!held) return {};  // a salvage has dropped it
    if (--held->holds > 0) return object_.sibling({}).put(row, codec::encode(*held));
    ASPEN_CHECK(object_.sibling({}).erase(row));
    object_.signal(row);
    if (!held->parent) return {};
    if (!has_room()) return release_later({.job = held->parent});
    job = *held->parent;
  }
}

Result<> Board::release(Releases due) {
  if (due.job) ASPEN_CHECK(release_hold(*std::exchange(due.job, std::nullopt)));
  for (; !due.tokens.empty() && has_room(); due.tokens.pop_back())
    ASPEN_CHECK(on_handler_returned(due.tokens.back()));
  return due.tokens.empty() ? Result<>() : release_later(due);
}

Result<> Board::release_later(const Releases& due) {
  return push(state_.timers, Table::timer,
              timed(object_.now(), 0) + kScopeTimerMark + sortable(++state_.last_number), codec::encode(due));
}

}  // namespace aspen::coord::board
