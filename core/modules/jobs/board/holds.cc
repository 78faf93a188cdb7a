#include "core/modules/jobs/board/holds.h"

#include "core/base/mutant.h"

namespace aspen::coord::board {

Result<> Holds::hold_for_child(const JobRow& job, const JobRef& child) {
  if (!tables_.knows_descendants() || ASPEN_MUTANT("job-ends-before-children")) return {};
  const JobRef self{tables_.kind, job.id};
  ASPEN_TRY(const std::optional<HoldsRow> known, tables_.read<HoldsRow>(holds_key(child)));
  HoldsRow row = known.value_or(HoldsRow());
  if (!std::exchange(row.holds_itself, true)) ++row.holds;
  if (!row.parent) {
    row.parent = self;
    ASPEN_TRY(std::optional<HoldsRow> own, tables_.read<HoldsRow>(holds_key(self)));
    ++(own ? *own : own.emplace()).holds;
    ASPEN_CHECK(object_.sibling({}).put(holds_key(self), codec::encode(*own)));
  }
  return object_.sibling({}).put(holds_key(child), codec::encode(row));
}

Result<> Holds::hold_for_handler(const JobRow& job) {
  if (!tables_.knows_descendants() || ASPEN_MUTANT("job-ends-before-handler")) return {};
  const Bytes own_key = holds_key({tables_.kind, job.id});
  ASPEN_TRY(std::optional<HoldsRow> own, tables_.read<HoldsRow>(own_key));
  ++(own ? *own : own.emplace()).holds;
  ASPEN_CHECK(object_.sibling({}).put(own_key, codec::encode(*own)));
  return object_.sibling({}).put(tables_.key(Table::handler, sortable(job.token)), sortable(job.id));
}

Result<> Holds::on_handler_returned(uint64_t token) {
  if (!tables_.knows_descendants()) return {};
  const Bytes row = tables_.key(Table::handler, sortable(token));
  ASPEN_TRY(const std::optional<Bytes> id, object_.get(row));
  if (!id) return {};
  ASPEN_CHECK(object_.sibling({}).erase(row));
  return release_hold({tables_.kind, from_sortable(*id)});
}

// A child has its parent as a dependent.
Result<> Holds::release_own_hold(const JobRow& job) {
  if (job.dependents == 0 || !tables_.knows_descendants()) return {};
  const JobRef self{tables_.kind, job.id};
  ASPEN_TRY(std::optional<HoldsRow> own, tables_.read<HoldsRow>(holds_key(self)));
  if (!own || !std::exchange(own->holds_itself, false)) return {};
  ASPEN_CHECK(object_.sibling({}).put(holds_key(self), codec::encode(*own)));
  return release_hold(self);
}

Result<> Holds::release_hold(JobRef job) {
  for (;;) {
    const Bytes row = holds_key(job);
    ASPEN_TRY(std::optional<HoldsRow> held, tables_.read<HoldsRow>(row));
    if (!held) return {};  // a salvage has dropped it
    if (--held->holds > 0) return object_.sibling({}).put(row, codec::encode(*held));
    ASPEN_CHECK(object_.sibling({}).erase(row));
    object_.signal(row);
    if (!held->parent) return {};
    if (!tables_.has_room()) return release_later({.job = held->parent});
    job = *held->parent;
  }
}

Result<> Holds::release(Releases due) {
  if (due.job) ASPEN_CHECK(release_hold(*std::exchange(due.job, std::nullopt)));
  for (; !due.tokens.empty() && tables_.has_room(); due.tokens.pop_back())
    ASPEN_CHECK(on_handler_returned(due.tokens.back()));
  return due.tokens.empty() ? Result<>() : release_later(due);
}

Result<> Holds::release_later(const Releases& due) {
  return tables_.push(state_.timers, Table::timer,
                      timed(object_.now(), 0) + kScopeTimerMark + sortable(++state_.last_number),
                      codec::encode(due));
}

}  // namespace aspen::coord::board
