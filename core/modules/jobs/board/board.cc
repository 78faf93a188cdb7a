#include "core/modules/jobs/board/board.h"

#include "core/base/assert.h"
#include "core/kv_service/named_store.h"
#include "core/modules/queue/deleted_ids.h"

namespace aspen::coord::board {
namespace {

constexpr uint32_t kErasedPerScan = 500;

bool lanes_match_counts(const State& state) {
  uint64_t jobs = 0, ready = 0;
  for (const Lane& lane : state.lanes) {
    jobs += lane.jobs;
    ready += lane.ready.size;
  }
  return ready == state.count(Status::ready) && jobs == ready + state.count(Status::blocked) +
                                                            state.count(Status::delayed) +
                                                            state.count(Status::running);
}

// Under this name, which no object can have, a deleted kind's last token is kept as an id is.
Object tokens_of(const Object& kind) {
  return kind.sibling(kind.name() + " tokens");
}

// In the part that has a method for it.
Result<Outcome> run_in(const auto& operation, auto& part, auto&... others) {
  if constexpr (requires { part.run(operation); }) {
    return part.run(operation);
  } else {
    return run_in(operation, others...);
  }
}

}  // namespace

struct Board::Sibling {
  explicit Sibling(Object of) : object(std::move(of)) {}
  Object object;
  Board board{object};
};

Board::Board(Object& object) : tables(object) {}
Board::~Board() = default;

Result<> Board::load() {
  std::optional<Bytes> erased;
  if (object_.state().empty()) {
    ASPEN_TRY(erased, object_.get(tables.key(Table::erased)));
  }
  ASPEN_TRY(state_, State::decode(erased ? *erased : object_.state()));
  // A named store numbers its jobs within its range of revisions, so no two stores have a job of the same id.
  if (state_.last_id == 0 && object_.index() >= node::kNamedRevisionsBegin)
    state_.last_id = object_.index() - (object_.index() % node::kNamedRevisionsApart);
  if (object_.state().empty() && tables.keeps_by_space()) ASPEN_CHECK(continue_ids());
  ASPEN_TRY(tables.history, module::history_of(object_));
  state_.last_number = std::max(state_.last_number, tables.history.first_revision);
  return {};
}

Result<> Board::save() {
  ASPEN_TEST_ASSERT(lanes_match_counts(state_));
  for (const auto& [kind, sibling] : siblings_) {
    ASPEN_CHECK(sibling->board.save());
    ASPEN_CHECK(sibling->object.save());
  }
  ASPEN_CHECK(workers.save());
  if (object_.waiters() == 0 || state_.count(Status::ready) == 0) state_.unserved = false;
  ASPEN_TRY(const bool overfull, retention.is_overfull());
  const WallNs due = std::min(first_time(state_.timers), retention.first_expiry());
  object_.set_due(state_.unserved || overfull ? object_.now() : (due == kNever ? 0 : due));
  // Ids are never used twice, so the state of a kind that had a job stays.
  const bool had_job = state_.last_id % node::kNamedRevisionsApart > 0;
  bool needed = had_job || state_.workers > 0 || state_.schedules > 0 || state_.paused() ||
                (state_.timers.size > 0 && tables.knows_descendants());
  if (!needed) {
    ASPEN_TRY(const std::optional<Bytes> settings, object_.get(tables.key(Table::configured)));
    needed = settings.has_value();
  }
  object_.state() = needed ? codec::encode(state_) : Bytes();
  return {};
}

// A sibling never reaches back: what it has to tell other kinds waits for its own timer.
Result<Board*> Board::board_of(const std::string& kind) {
  if (kind == tables.kind) return this;
  std::unique_ptr<Sibling>& sibling = siblings_[kind];
  if (sibling == nullptr) {
    ++tables.siblings;
    sibling = std::make_unique<Sibling>(object_.sibling(object_name(kind)));
    ASPEN_CHECK(sibling->object.load(Kind::job_board));
    ASPEN_CHECK(sibling->board.load());
  }
  return &sibling->board;
}

Result<Outcome> Board::run(const Operation& operation) {
  return std::visit(
      [this](const auto& one) {
        return run_in(one, retention, lifecycle, workers, workflows, children, answers, runs, schedules,
                      owners, management, submissions);
      },
      operation);
}

Result<> Board::maintain() {
  while (tables.has_room() && first_time(state_.timers) <= object_.now()) {
    ASPEN_TRY(const auto first, tables.peek(state_.timers, Table::timer, 1));
    if (first_time(state_.timers) > object_.now()) break;
    const uint64_t id = from_sortable(BytesView(first[0].key).substr(sizeof(uint64_t)));
    const std::string schedule = first[0].key.substr(2 * sizeof(uint64_t));
    if (schedule.starts_with(kScopeTimerMark)) {
      ASPEN_CHECK(owners.fire_owners_timer(first[0], false));
    } else {
      ASPEN_CHECK(id != 0 ? lifecycle.fire(id) : schedules.fire_schedule(schedule));
    }
  }
  ASPEN_CHECK(workers.serve_waiters());
  return retention.purge_due();
}

Result<> Board::continue_ids() {
  Object tokens = tokens_of(object_);
  ASPEN_TRY(const uint64_t last_id, queue::last_deleted_id(object_));
  ASPEN_TRY(const uint64_t last_number, queue::last_deleted_id(tokens));
  state_.last_id = std::max(state_.last_id, last_id);
  state_.last_number = std::max(state_.last_number, last_number);
  return {};
}

// Ended jobs go first, so that a scan does not meet them again. No workflow is compensated.
Result<> Board::erase_jobs() {
  while (state_.expiries.size > 0) {
    if (!tables.has_room()) return {};
    ASPEN_TRY(const auto first, tables.peek(state_.expiries, Table::expiry, 1));
    const uint64_t before = state_.kept_bytes;
    ASPEN_CHECK(retention.purge(first[0].key));
    tables.bytes += before - state_.kept_bytes;
  }
  const Bytes prefix = tables.key(Table::job);
  ASPEN_TRY(const auto rows, object_.scan(prefix, prefix_end(prefix), kErasedPerScan));
  for (const kv::KeyRecord& row : rows) {
    if (!tables.has_room()) break;
    // Not the scanned row: ending an earlier job may have changed it.
    ASPEN_TRY(JobRow job, tables.require(from_sortable(BytesView(row.key).substr(prefix.size()))));
    if (job.status == Status::running) {
      ASPEN_CHECK(workers.revoke(job));
      ASPEN_CHECK(workers.end_attempt(job));
    }
    if (!job.ended()) {
      ASPEN_CHECK(lifecycle.leave_lane(job));
      ASPEN_CHECK(lifecycle.set_timer(job, 0));
      job.error = "its kind was removed";
      ASPEN_CHECK(lifecycle.end(job, Status::cancelled));
    }
    if (job.timer != 0) ASPEN_CHECK(lifecycle.notify_dependents(job));
    ASPEN_CHECK(tables.store(job));
  }
  return {};
}

Result<bool> Board::erase() {
  ASPEN_CHECK(schedules.erase_schedules());
  ASPEN_CHECK(erase_jobs());
  const bool has_jobs = std::ranges::any_of(state_.counts, [](uint64_t jobs) { return jobs > 0; });
  while (!has_jobs && state_.schedules == 0 && state_.timers.size > 0 && tables.has_room()) {
    ASPEN_TRY(const auto first, tables.peek(state_.timers, Table::timer, 1));
    ASPEN_CHECK(owners.fire_owners_timer(first[0], true));
  }
  if (tables.keeps_work()) ASPEN_CHECK(object_.erase(tables.key(Table::configured)));
  ASPEN_CHECK(save());
  if (state_.schedules > 0 || state_.expiries.size > 0 || state_.timers.size > 0 || has_jobs) return false;
  if (object_.claims() > 0 || object_.state().empty()) return true;
  ASPEN_TEST_ASSERT(state_.timers.size == 0 && state_.kept_bytes == 0 && state_.unfinished_bytes == 0);
  object_.state().clear();
  if (tables.keeps_by_space()) {
    Object tokens = tokens_of(object_);
    ASPEN_CHECK(queue::record_deleted_id(object_, state_.last_id));
    ASPEN_CHECK(queue::record_deleted_id(tokens, state_.last_number));
    return true;
  }
  // Not as one of the object's own rows, which would keep it in the lists.
  ASPEN_CHECK(object_.sibling({}).put(tables.key(Table::erased),
                                      codec::encode(State{state_.last_id, state_.last_number})));
  return true;
}

}  // namespace aspen::coord::board
