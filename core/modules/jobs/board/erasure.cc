// Deletes a whole job kind, over as many entries as that takes. Between them the kind works as usual.
#include "core/base/assert.h"
#include "core/modules/jobs/board/board.h"
#include "core/modules/queue/deleted_ids.h"

namespace aspen::coord::board {
namespace {

constexpr uint32_t kErasedPerScan = 500;

// Under this name, which no object can have, a deleted kind's last token is kept as an id is.
Object tokens_of(const Object& kind) {
  return kind.sibling(kind.name() + " tokens");
}

}  // namespace

Result<> Board::continue_ids() {
  Object tokens = tokens_of(object_);
  ASPEN_TRY(const uint64_t last_id, queue::last_deleted_id(object_));
  ASPEN_TRY(const uint64_t last_number, queue::last_deleted_id(tokens));
  state_.last_id = std::max(state_.last_id, last_id);
  state_.last_number = std::max(state_.last_number, last_number);
  return {};
}

Result<> Board::erase_schedules() {
  if (state_.schedules == 0) return {};
  const Bytes prefix = schedule_key(kind_, {});
  ASPEN_TRY(const auto rows, object_.scan(prefix, prefix_end(prefix), kErasedPerScan));
  for (const kv::KeyRecord& row : rows) ASPEN_CHECK(run(RemoveSchedule{row.key.substr(prefix.size())}));
  return {};
}

// Ended jobs go first, so that a scan does not meet them again. No workflow is compensated.
Result<> Board::erase_jobs() {
  while (state_.expiries.size > 0) {
    if (!has_room()) return {};
    ASPEN_TRY(const auto first, peek(state_.expiries, Table::expiry, 1));
    const uint64_t before = state_.kept_bytes;
    ASPEN_CHECK(purge(first[0].key));
    bytes_ += before - state_.kept_bytes;
  }
  const Bytes prefix = key(Table::job);
  ASPEN_TRY(const auto rows, object_.scan(prefix, prefix_end(prefix), kErasedPerScan));
  for (const kv::KeyRecord& row : rows) {
    if (!has_room()) break;
    // Not the scanned row: ending an earlier job may have changed it.
    ASPEN_TRY(JobRow job, require(from_sortable(BytesView(row.key).substr(prefix.size()))));
    if (job.status == Status::running) {
      ASPEN_CHECK(revoke(job));
      ASPEN_CHECK(end_attempt(job));
    }
    if (!job.ended()) {
      ASPEN_CHECK(leave_lane(job));
      ASPEN_CHECK(set_timer(job, 0));
      job.error = "its kind was removed";
      ASPEN_CHECK(end(job, Status::cancelled));
    }
    if (job.timer != 0) ASPEN_CHECK(notify_dependents(job));
    ASPEN_CHECK(store(job));
  }
  return {};
}

Result<bool> Board::erase() {
  ASPEN_CHECK(erase_schedules());
  ASPEN_CHECK(erase_jobs());
  const bool has_jobs = std::ranges::any_of(state_.counts, [](uint64_t jobs) { return jobs > 0; });
  while (!has_jobs && state_.schedules == 0 && state_.timers.size > 0 && has_room()) {
    ASPEN_TRY(const auto first, peek(state_.timers, Table::timer, 1));
    ASPEN_CHECK(fire_owners_timer(first[0], true));
  }
  if (keeps_work()) ASPEN_CHECK(object_.erase(key(Table::configured)));
  ASPEN_CHECK(save());
  if (state_.schedules > 0 || state_.expiries.size > 0 || state_.timers.size > 0 || has_jobs) return false;
  if (object_.claims() > 0 || object_.state().empty()) return true;
  ASPEN_TEST_ASSERT(state_.timers.size == 0 && state_.kept_bytes == 0 && state_.unfinished_bytes == 0);
  object_.state().clear();
  if (keeps_by_space()) {
    Object tokens = tokens_of(object_);
    ASPEN_CHECK(queue::record_deleted_id(object_, state_.last_id));
    ASPEN_CHECK(queue::record_deleted_id(tokens, state_.last_number));
    return true;
  }
  // Not as one of the object's own rows, which would keep it in the lists.
  ASPEN_CHECK(
      object_.sibling({}).put(key(Table::erased), codec::encode(State{state_.last_id, state_.last_number})));
  return true;
}

}  // namespace aspen::coord::board
