#include "core/kv/stopped_state.h"

#include <ranges>

#include "core/base/mutant.h"
#include "core/kv/generations.h"
#include "core/kv/leases.h"
#include "core/kv/overlay.h"
#include "core/store/scratch.h"

namespace aspen::kv {
namespace {

using layout::RowKind;

// Without the head, it is the last generation that is no unfinished restore.
Result<uint32_t> find_generation(const store::Reader& rows) {
  ASPEN_TRY(const std::optional<Bytes> stored, rows.get(layout::head_key()));
  if (stored) {
    ASPEN_TRY(const layout::Head head, layout::decode_head(*stored));
    return head.generation;
  }
  uint32_t found = 1;
  ASPEN_TRY(const std::vector<uint32_t> generations, generations_after(rows, 0));
  for (const uint32_t generation : generations) {
    ASPEN_TRY(const store::RowPtr unfinished, rows.find(unfinished_restore_key(generation)));
    if (!unfinished) found = generation;
  }
  return found;
}

// What the rows prove about a state whose own records may be lost or older.
struct Evidence {
  raft::Index applied = 0;
  DurationNs lease_time = 0;

  Result<> take(const layout::RowName& name, store::Iterator& row) {
    if (name.kind == RowKind::record) {
      ASPEN_TRY(const layout::RecordHead head, layout::decode_record_head(row.value()));
      applied = std::max(applied, head.mod_revision);
    } else if (name.kind == RowKind::changes) {
      applied = std::max(applied, name.number);
    } else if (name.kind == RowKind::lease || name.kind == RowKind::put_lease) {
      ASPEN_TRY(const BytesView stored, row.load());
      ASPEN_TRY(const layout::LeaseRow lease, layout::decode_lease(stored, name.kind));
      applied = std::max(applied, name.number);
      lease_time = std::max(lease_time, lease.ends - lease.ttl);
    }
    return {};
  }
};

Result<Evidence> read_evidence(const store::Reader& rows, uint32_t generation) {
  Evidence evidence;
  const Bytes prefix = layout::generation_prefix(generation);
  const std::unique_ptr<store::Iterator> row = rows.iterate();
  row->skip_values();
  for (row->seek(prefix); row->valid() && row->key().starts_with(prefix); row->next()) {
    ASPEN_TRY(const layout::RowName name, layout::parse_row_name(row->key().substr(prefix.size())));
    ASPEN_CHECK(evidence.take(name, *row));
  }
  ASPEN_CHECK(row->status());
  return evidence;
}

void erase_rows(store::Batch& batch, layout::Generation generation, RowKind kind) {
  const Bytes prefix = layout::rows_prefix(generation, kind);
  batch.erase_range(prefix, prefix_end(prefix));
}

// Lets a StateMachine open the rows. Salvage makes the erased ones again.
Result<> mend_own_rows(store::Store& rows, uint32_t generation, const store::Holes& holes) {
  ASPEN_TRY(const Evidence evidence, read_evidence(rows, generation));
  ASPEN_TRY(const std::optional<Bytes> stored, rows.get(layout::progress_key(generation)));
  ASPEN_TRY(layout::Progress progress, stored ? layout::decode_progress(*stored) : layout::Progress());
  if (evidence.applied > progress.applied && !ASPEN_MUTANT("salvage-trusts-old-position")) {
    progress.applied = evidence.applied;
    progress.cluster_version = kClusterVersionMax;
  }
  store::Batch batch;
  batch.put(layout::head_key(), encode(layout::Head{.generation = generation, .restored = {}}));
  batch.put(layout::progress_key(generation), encode(progress));
  if (!SessionTable::load(rows, generation)) erase_rows(batch, generation, RowKind::session);
  if (!holes.ranges.empty()) {
    for (const Keyspace keyspace : kKeyspaces) erase_rows(batch, {generation, keyspace}, RowKind::attachment);
    erase_rows(batch, generation, RowKind::index_entry);
    erase_rows(batch, generation, RowKind::lease_end);
  }
  Overlay time(rows);
  if (evidence.lease_time > 0) ASPEN_CHECK(raise_lease_time(time, generation, evidence.lease_time));
  time.move_into(batch);
  return rows.write(std::move(batch), store::Sync::no);
}

bool may_lack_definitions(const store::Holes& holes, uint32_t generation) {
  return std::ranges::any_of(holes.ranges, [generation](const auto& hole) {
    return hole.first < layout::rows_prefix(generation, RowKind::index_entry) &&
           hole.second > layout::rows_prefix(generation, RowKind::quota);
  });
}

uint32_t version_needed_by(const std::map<raft::Index, raft::EntryPtr>& entries) {
  uint32_t version = kClusterVersionFirst;
  for (const raft::EntryPtr& entry : entries | std::views::values) {
    if (entry->kind != raft::EntryKind::command) continue;
    if (const Result<Command> command = decode_command(entry->data))
      version = std::max(version, version_needed(*command));
  }
  return version;
}

}  // namespace

Result<Salvage::Lost> StoppedState::copy(std::unique_ptr<store::Reader> rows, const store::Holes& holes) {
  std::unique_ptr<store::Store> mended = store::open_scratch(std::move(rows));
  ASPEN_TRY(const uint32_t generation, find_generation(*mended));
  ASPEN_CHECK(mend_own_rows(*mended, generation, holes));
  ASPEN_TRY(const auto damaged, StateMachine::open(std::move(mended), extension_));
  Salvage salvage(*damaged, holes, damaged->applied());
  ASPEN_TRY(Salvage::Lost lost, salvage.mend());
  lost.has_definitions = may_lack_definitions(holes, generation);
  may_lack_sessions_ = !holes.ranges.empty();
  doubtful_leases_ = salvage.doubtful_leases();

  ASPEN_CHECK(open_machine(open_()));
  const std::unique_ptr<raft::SnapshotSource> source = salvage.snapshot();
  ASPEN_TRY(const auto sink, machine_->restore({.index = damaged->applied(), .term = 1}));
  for (;;) {
    ASPEN_TRY(const Bytes chunk, source->next());
    ASPEN_CHECK(chunk.empty() ? sink->finish() : sink->write(chunk));
    if (chunk.empty()) return lost;
  }
}

Result<> StoppedState::replay(const std::map<raft::Index, raft::EntryPtr>& entries) {
  for (const auto& [index, entry] : entries) {
    if (index <= machine_->applied()) continue;
    if (index > machine_->applied() + 1) {
      if (ASPEN_MUTANT("salvage-stops-at-gap")) break;
      may_lack_sessions_ = true;
      ASPEN_CHECK(skip_to(index - 1, version_needed_by(entries), std::nullopt));
    }
    const raft::EntryPtr next = may_lack_sessions_ ? without_lost_session(entry) : entry;
    ASPEN_CHECK(machine_->apply({&next, 1}));
  }
  return {};
}

Result<> StoppedState::begin_with(const raft::SnapshotMeta& meta) {
  return skip_to(meta.index, kClusterVersionFirst, meta);
}

Result<> StoppedState::end_doubtful_leases() {
  std::vector<Command> ends;
  for (const LeaseId lease : doubtful_leases_)
    ends.push_back({.kind = Command::Kind::leases_expire, .leases = {lease}, .keyspace = Keyspace::system});
  return machine_->amend(ends);
}

raft::EntryPtr StoppedState::without_lost_session(const raft::EntryPtr& entry) {
  if (entry->kind != raft::EntryKind::command || ASPEN_MUTANT("salvage-needs-sessions")) return entry;
  Result<Command> command = decode_command(entry->data);
  if (!command || command->session == 0 || command->kind == Command::Kind::close_session ||
      machine_->session_owner(command->session))
    return entry;
  // A repeat keeps its session, and so is refused.
  if (!sessionless_.emplace(command->session, command->sequence).second) return entry;
  command->session = command->sequence = command->acknowledged_below = 0;
  return std::make_shared<raft::Entry>(entry->index, entry->term, entry->kind, entry->time, encode(*command));
}

// The history before `index` is compacted.
Result<> StoppedState::skip_to(raft::Index index, uint32_t cluster_version,
                               const std::optional<raft::SnapshotMeta>& meta) {
  const uint32_t generation = machine_->generation(Keyspace::user).number;
  const layout::Progress progress{index, meta ? meta->time : machine_->last_time(), index,
                                  std::max(cluster_version, machine_->cluster_version())};
  store::Batch batch;
  batch.put(layout::head_key(), encode(layout::Head{.generation = generation, .restored = meta}));
  batch.put(layout::progress_key(generation), encode(progress));
  Audit(index, machine_->audit().digest()).store(batch);
  if (meta) erase_rows(batch, generation, RowKind::session);
  ASPEN_CHECK(machine_->flush());
  machine_.reset();
  ASPEN_TRY(std::unique_ptr<store::Store> store, open_());
  ASPEN_CHECK(store->write(std::move(batch), store::Sync::yes));
  return open_machine(std::move(store));
}

Result<> StoppedState::open_machine(Result<std::unique_ptr<store::Store>> store) {
  if (!store) return forward_error(std::move(store));
  ASPEN_TRY(machine_, StateMachine::open(*std::move(store), extension_));
  return {};
}

}  // namespace aspen::kv
