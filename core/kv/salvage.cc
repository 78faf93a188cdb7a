#include "core/kv/salvage.h"

#include "core/kv/damaged_rows.h"
#include "core/kv/extension.h"
#include "core/kv/leases.h"
#include "core/kv/lost_keys.h"
#include "core/kv/snapshot.h"
#include "core/raft/limits.h"
#include "core/store/scratch.h"

namespace aspen::kv {

using layout::RowKind;
using layout::RowName;

Salvage::Salvage(const StateMachine& machine, store::Holes holes, uint64_t revision)
    : damaged_(machine.shared_store()),
      holes_(std::move(holes)),
      rows_(store::open_scratch(store::salvage(*damaged_, holes_))),
      extension_(machine.extension()),
      generation_(machine.generation(Keyspace::user).number),
      progress_{revision, machine.last_time(), revision, machine.cluster_version()},
      keeps_sessions_(revision == machine.applied()),
      expected_digest_(machine.audit().digest()),
      indexes_(machine.indexes()) {
  for (Quota quota : machine.quotas()) {
    quota.bytes = quota.keys = 0;
    quotas_.set(quota);
  }
}

Result<Salvage::Lost> Salvage::mend() {
  ASPEN_CHECK(stored_lease_time(*damaged_, generation_));
  for (const Keyspace keyspace : kKeyspaces) {
    ASPEN_CHECK(for_each_row(keyspace, RowKind::record, [&](const RowName& name, store::Iterator& row) {
      return keep_or_lose(keyspace, name.record, row);
    }));
    ASPEN_CHECK(mend_leases(keyspace));
  }
  ASPEN_CHECK(erase_orphans());
  if (expected_digest_ != digest_) ASPEN_CHECK(add_holes());
  quotas_.grow(usage_);
  ASPEN_CHECK(mend_objects());

  quotas_.write_changed(generation_, batch_);
  for (const Index& index : all_indexes_) batch_.put(layout::index_key(generation_, index.id), encode(index));
  const Bytes sessions = layout::sessions_prefix(generation_);
  if (!keeps_sessions_) batch_.erase_range(sessions, prefix_end(sessions));
  batch_.put(layout::progress_key(generation_), encode(progress_));
  batch_.erase(Audit::row_key());
  ASPEN_CHECK(rows_->write(std::exchange(batch_, {}), store::Sync::no));
  return lost_;
}

Result<> Salvage::put_system_key(BytesView key, BytesView value) {
  layout::Progress raised = progress_;  // a sole member may never have needed that keyspace
  raised.cluster_version = std::max(raised.cluster_version, version_needed(Keyspace::system));
  batch_.put(layout::progress_key(generation_), encode(raised));
  batch_.add(layout::record_row(layout::record_key({generation_, Keyspace::system}, key),
                                {value, revision(), revision(), 1}));
  return rows_->write(std::exchange(batch_, {}), store::Sync::no);
}

std::unique_ptr<raft::SnapshotSource> Salvage::snapshot() const {
  return std::make_unique<SnapshotSource>(rows_->snapshot(), generation_, limits::kSnapshotChunkBytes);
}

Result<> Salvage::for_each_row(Keyspace keyspace, RowKind kind, const Visit& visit) {
  const Bytes prefix = layout::rows_prefix({generation_, keyspace}, kind);
  const std::unique_ptr<store::Iterator> row = rows_->iterate();
  row->skip_values();
  for (row->seek(prefix); row->valid() && row->key().starts_with(prefix); row->next()) {
    ASPEN_TRY(const RowName name, layout::parse_row_name(row->key().substr(layout::kGenerationBytes)));
    ASPEN_CHECK(visit(name, *row));
  }
  ASPEN_CHECK(row->status());
  return rows_->write(std::exchange(batch_, {}), store::Sync::no);
}

Result<> Salvage::keep_or_lose(Keyspace keyspace, BytesView key, store::Iterator& row) {
  ASPEN_TRY(const layout::RecordHead head, layout::decode_record_head(row.value()));
  digest_ += record_digest(keyspace, key, head.mod_revision);
  const Result<BytesView> value = row.load();
  if (!value && value.error().code != Code::CORRUPT) return std::unexpected(value.error());
  bool is_intact = value.has_value();
  if (is_intact && head.lease != 0) {
    ASPEN_TRY(const auto lease, read_lease(*rows_, {generation_, keyspace}, head.lease));
    is_intact = lease.has_value();
  }
  if (is_intact) {
    ASPEN_TRY(const RecordView record, layout::decode_record(*value));
    return keep(keyspace, key, record);
  }
  lose(keyspace, key);
  batch_.erase(row.key());
  return {};
}

Result<> Salvage::keep(Keyspace keyspace, BytesView key, const RecordView& record) {
  if (record.lease != 0) {
    Attached& attached = attached_[record.lease];
    ++attached.keys;
    attached.key_bytes += key.size();
    const bool is_own_key = record.lease == record.mod_revision;
    attached.has_own_key |= is_own_key;
    if (!is_own_key) ASPEN_CHECK(ensure(layout::attachment_key({generation_, keyspace}, record.lease, key)));
  }
  if (keyspace == Keyspace::system) return {};
  quotas_.count(key, {static_cast<int64_t>(key.size() + record.value.size()), 1}, usage_);
  for (const Index& index : all_indexes_) {
    const bool is_in =
        index.state == Index::State::ready || (index.state == Index::State::building && key < index.cursor);
    if (!is_in || !key.starts_with(index.prefix)) continue;
    for (const Bytes& value : indexes_.stored(index.id, key, record.value).values)
      ASPEN_CHECK(ensure(layout::index_entry_key(generation_, index.id, index_entry(value, key))));
  }
  return {};
}

Result<> Salvage::ensure(const Bytes& row_key) {
  ASPEN_TRY(const store::RowPtr row, rows_->find(row_key));
  if (!row) batch_.put(row_key, {});
  return {};
}

Result<> Salvage::mend_leases(Keyspace keyspace) {
  const layout::Generation generation(generation_, keyspace);
  const Visit recount = [&](const RowName& name, store::Iterator& row) -> Result<> {
    ASPEN_TRY(const BytesView stored, row.load());
    ASPEN_TRY(layout::LeaseRow lease, layout::decode_lease(stored, name.kind));
    if (lease.own_key) ASPEN_CHECK(ensure(layout::lease_end_key(generation, {name.number, lease.ends})));
    const Attached& attached = attached_[name.number];
    if (lease.keys == attached.keys && lease.key_bytes == attached.key_bytes) return {};
    lease.keys = attached.keys;
    lease.key_bytes = attached.key_bytes;
    if (lease.own_key && !attached.has_own_key) lease.own_key->clear();
    batch_.put(row.key(), encode(lease));
    return {};
  };
  ASPEN_CHECK(for_each_row(keyspace, RowKind::lease, recount));
  return keyspace == Keyspace::user ? for_each_row(keyspace, RowKind::put_lease, recount) : Result<>();
}

// The rows that refer to a record or a lease that is lost.
Result<> Salvage::erase_orphans() {
  const auto erase_without = [this](const Bytes& owner_key, const store::Iterator& row) -> Result<> {
    ASPEN_TRY(const store::RowPtr owner, rows_->find_outline(owner_key));
    if (!owner) batch_.erase(row.key());
    return {};
  };
  for (const Keyspace keyspace : kKeyspaces) {
    ASPEN_CHECK(for_each_row(keyspace, RowKind::attachment, [&](const RowName& name, store::Iterator& row) {
      return erase_without(layout::record_key({generation_, keyspace}, name.key), row);
    }));
  }
  ASPEN_CHECK(
      for_each_row(Keyspace::user, RowKind::lease_end, [&](const RowName& name, store::Iterator& row) {
        return erase_without(layout::put_lease_key(generation_, name.number), row);
      }));
  return for_each_row(Keyspace::user, RowKind::index_entry,
                      [&](const RowName& name, store::Iterator& row) -> Result<> {
                        ASPEN_TRY(const IndexEntryView entry, parse_index_entry(name.key));
                        return erase_without(layout::record_key(generation_, entry.key), row);
                      });
}

void Salvage::lose(Keyspace keyspace, BytesView key) {
  if (keyspace == Keyspace::user) {
    if (lost_.keys.size() < Losses::kKeysMax) lost_.keys.emplace_back(key);
  } else if (lost_.system_ranges.size() < Losses::kKeysMax) {
    lost_.system_ranges.push_back({Bytes(key), Bytes(key) + '\0'});
  }
}

Result<> Salvage::add_holes() {
  bool is_explained = false;
  for (const Keyspace keyspace : kKeyspaces) {
    const Bytes first = layout::records_prefix({generation_, keyspace});
    const Bytes last = prefix_end(first);
    for (const Bytes& key : holes_.keys) {
      ASPEN_TRY(const store::RowPtr written_since, rows_->find_outline(key));
      if (!written_since && key.starts_with(first)) lose(keyspace, key.substr(first.size()));
    }
    for (const auto& [start, end] : holes_.ranges) {
      if (start >= last || end <= first) continue;
      is_explained = true;
      (keyspace == Keyspace::system ? lost_.system_ranges : lost_.ranges)
          .push_back({start > first ? start.substr(first.size()) : Bytes(),
                      end < last ? end.substr(first.size()) : Bytes()});
    }
  }
  lost_.has_others = expected_digest_ && !is_explained;
  return {};
}

Result<> Salvage::mend_objects() {
  if (extension_ == nullptr || (lost_.system_ranges.empty() && !lost_.has_others)) return {};
  DamagedRows rows(*rows_, generation_, progress_, lost_.system_ranges);
  if (lost_.has_others) rows.add_hole({});
  extension_->mend(rows);
  ASPEN_CHECK(rows.status());
  lost_.objects = rows.reported();
  for (Quota quota : quotas_.all()) {
    if (quota.other) quota.other = OtherUse{.cursor = Bytes(1, '\0')};  // the leader counts again
    quotas_.set(quota);
  }
  return for_each_row(Keyspace::system, RowKind::lease,
                      [this](const RowName& name, store::Iterator& row) -> Result<> {
                        ASPEN_TRY(const layout::LeaseRow lease, layout::decode_lease(row.value()));
                        if (is_step_lease(lease.prefix, Keyspace::system))
                          doubtful_leases_.push_back(name.number);
                        return {};
                      });
}

}  // namespace aspen::kv
