#include "core/kv/leases.h"

#include <algorithm>

#include "core/base/mutant.h"
#include "core/kv/limits.h"

namespace aspen::kv {
namespace {

constexpr size_t kErasedEndsMax = 32'768;  // that due_leases() passes over

Result<std::vector<Bytes>> attached_keys(const store::Reader& rows, layout::Generation generation, LeaseId id,
                                         const layout::LeaseRow& lease, const KeyPage& page) {
  std::vector<Bytes> keys;
  size_t bytes = 0;
  const auto add = [&](BytesView key) {
    bytes += key.size();
    if (keys.size() == page.keys_max || (bytes > page.bytes_max && !keys.empty())) return false;
    keys.emplace_back(key);
    return true;
  };
  BytesView own = lease.own_key && *lease.own_key >= page.start ? BytesView(*lease.own_key) : BytesView();
  if (own.empty() || lease.keys > 1) {
    const Bytes prefix = layout::attachment_key(generation, id, {});
    std::unique_ptr<store::Iterator> it = rows.iterate_prefix(prefix);
    for (it->seek(prefix + page.start); it->valid() && it->key().starts_with(prefix); it->next()) {
      BytesView key = it->key().substr(prefix.size());
      if (!own.empty() && own < key && !add(std::exchange(own, {}))) return keys;
      if (!add(key)) return keys;
    }
    ASPEN_CHECK(it->status());
  }
  if (!own.empty()) add(own);
  return keys;
}

Result<uint64_t> end_lease(Revision& revision, LeaseId id, const layout::LeaseRow& lease) {
  ASPEN_TRY(std::vector<Bytes> keys, attached_keys(revision.rows(), revision.generation(), id, lease, {}));
  if (ASPEN_MUTANT("kv-expired-lease-keeps-a-key") && !keys.empty()) keys.pop_back();
  for (const Bytes& key : keys) {
    ASPEN_TRY(Found found, revision.find_head(key));
    if (found.lease != id) return fail(Code::CORRUPT, "lease {} has a key that is not its own", id);
    ASPEN_CHECK(revision.erase(key, std::move(found)));
  }
  revision.end_lease(id, lease);
  return keys.size();
}

// As read_lease, but most leases that expire are those of puts.
Result<std::optional<layout::LeaseRow>> read_due_lease(const Revision& revision, LeaseId id) {
  ASPEN_TRY(const store::RowPtr row, revision.rows().find(layout::put_lease_key(revision.generation(), id)));
  if (row) return layout::decode_lease(row->value(), layout::RowKind::put_lease);
  return read_lease(revision.rows(), revision.generation(), id);
}

Lease lease_of_row(LeaseId id, layout::LeaseRow row) {
  return {id,        row.ttl, row.granted, row.keys, std::move(row.prefix), std::move(row.prefixes),
          row.share, row.ends};
}

}  // namespace

Result<std::optional<layout::LeaseRow>> read_lease(const store::Reader& rows, layout::Generation generation,
                                                   LeaseId id) {
  ASPEN_TRY(store::RowPtr row, rows.find(layout::lease_key(generation, id)));
  if (row) return layout::decode_lease(row->value());
  if (generation.keyspace == Keyspace::system) return std::nullopt;
  ASPEN_TRY(row, rows.find(layout::put_lease_key(generation, id)));
  if (row) return layout::decode_lease(row->value(), layout::RowKind::put_lease);
  return std::nullopt;
}

Bytes key_of_lease(layout::Generation generation, LeaseId id, const layout::LeaseRow& lease) {
  return lease.own_key ? layout::put_lease_key(generation, id) : layout::lease_key(generation, id);
}

Result<Lease> find_lease(const store::Reader& rows, layout::Generation generation, LeaseId id) {
  ASPEN_TRY(std::optional<layout::LeaseRow> row, read_lease(rows, generation, id));
  if (!row) return fail(Code::NOT_FOUND, "lease {} does not exist", id);
  return lease_of_row(id, *std::move(row));
}

Result<std::vector<Lease>> list_leases(const store::Reader& rows, layout::Generation generation,
                                       layout::RowKind kind, LeaseId after, size_t limit) {
  std::vector<Lease> leases;
  const Bytes prefix = layout::rows_prefix(generation, kind);
  const auto key_of = kind == layout::RowKind::lease ? layout::lease_key : layout::put_lease_key;
  std::unique_ptr<store::Iterator> it = rows.iterate_prefix(prefix);
  it->seek(key_of(generation, after) + '\0');
  for (; it->valid() && it->key().starts_with(prefix) && leases.size() < limit; it->next()) {
    ASPEN_TRY(layout::RowName name, layout::parse_row_name(it->key().substr(layout::kGenerationBytes)));
    ASPEN_TRY(layout::LeaseRow lease, layout::decode_lease(it->value(), kind));
    leases.push_back(lease_of_row(name.number, std::move(lease)));
  }
  ASPEN_CHECK(it->status());
  return leases;
}

Result<std::vector<Lease>> list_leases(const store::Reader& rows, layout::Generation generation,
                                       LeaseId after, size_t limit) {
  ASPEN_TRY(const auto granted, list_leases(rows, generation, layout::RowKind::lease, after, limit));
  ASPEN_TRY(const auto of_puts, list_leases(rows, generation, layout::RowKind::put_lease, after, limit));
  std::vector<Lease> leases;
  std::ranges::merge(granted, of_puts, std::back_inserter(leases), {}, &Lease::id, &Lease::id);
  if (leases.size() > limit) leases.resize(limit);
  return leases;
}

Result<DueLeases> due_leases(const store::Reader& rows, layout::Generation generation, LeaseEnd from,
                             DurationNs time, size_t limit) {
  const store::KeyRange range{layout::lease_end_key(generation, from),
                              prefix_end(layout::rows_prefix(generation, layout::RowKind::lease_end))};
  const std::unique_ptr<store::Iterator> it = rows.scan(range, kErasedEndsMax);
  DueLeases due;
  for (it->seek(range.start); it->valid() && it->key() < range.end && due.ids.size() < limit; it->next()) {
    ASPEN_TRY(const layout::RowName name, layout::parse_row_name(it->key().substr(layout::kGenerationBytes)));
    if (!due.first) due.first = {name.number, name.ends};
    if (name.ends > time) break;
    due.ids.push_back(name.number);
  }
  ASPEN_CHECK(it->status());
  if (std::optional<Bytes> stop = it->stopped_at(); !due.first && stop && *stop < range.end) {
    stop->resize(range.start.size());
    const auto name = layout::parse_row_name(BytesView(*stop).substr(layout::kGenerationBytes));
    due.first = name ? LeaseEnd{name->number, name->ends} : from;
  }
  return due;
}

Result<std::vector<Bytes>> keys_of_lease(const store::Reader& rows, layout::Generation generation, LeaseId id,
                                         const KeyPage& page) {
  ASPEN_TRY(const std::optional<layout::LeaseRow> lease, read_lease(rows, generation, id));
  return attached_keys(rows, generation, id, lease.value_or(layout::LeaseRow()), page);
}

Result<ShareCounts> count_leases(const store::Reader& rows, layout::Generation generation) {
  ShareCounts count;
  const Bytes prefix = layout::rows_prefix(generation, layout::RowKind::lease);
  std::unique_ptr<store::Iterator> it = rows.iterate_prefix(prefix);
  for (it->seek(prefix); it->valid() && it->key().starts_with(prefix); it->next()) {
    ASPEN_TRY(layout::LeaseRow lease, layout::decode_lease(it->value()));
    count.add(lease.share);
  }
  ASPEN_CHECK(it->status());
  return count;
}

Result<uint64_t> revoke_lease(Revision& revision, LeaseId id, BytesView prefix) {
  ASPEN_TRY(const auto lease, read_lease(revision.rows(), revision.generation(), id));
  bool in_reach = lease && (lease->prefix.starts_with(prefix) || ASPEN_MUTANT("kv-lease-revoked-by-anybody"));
  const Keyspace keyspace = revision.generation().keyspace;
  in_reach = in_reach && is_step_lease(lease->prefix, keyspace) == is_step_lease(prefix, keyspace);
  if (!in_reach) return revision.refuse(Code::NOT_FOUND, "lease {} does not exist", id);
  return end_lease(revision, id, *lease);
}

Result<uint64_t> expire_leases(Revision& revision, const std::vector<LeaseId>& ids) {
  uint64_t keys = 0, key_bytes = 0, value_bytes = 0, gone = 0;
  for (LeaseId id : ids) {
    ASPEN_TRY(const auto row, read_due_lease(revision, id));
    if (row) {
      const layout::LeaseRow& lease = *row;
      // Extension::lease_ended may write one short key.
      constexpr uint64_t kStepKeyBytes = 64;
      const bool for_steps = is_step_lease(lease.prefix, revision.generation().keyspace);
      keys += for_steps ? 1 : lease.keys;
      key_bytes += for_steps ? kStepKeyBytes : lease.key_bytes;
      value_bytes += lease.value_bytes;
      const bool large = value_bytes > limits::kLeaseValueBytesMax;
      if (keys > limits::kRevisionKeysMax || key_bytes > limits::kRevisionKeyBytesMax || large) break;
      ASPEN_CHECK(end_lease(revision, id, lease));
    }
    ++gone;
  }
  return gone;
}

Result<> store_checkpoint(Revision& revision, const LeaseCheckpoint& checkpoint) {
  Overlay& rows = revision.rows();
  const layout::Generation generation = revision.generation();
  for (const LeaseEnd& end : checkpoint.leases) {
    ASPEN_TRY(std::optional<layout::LeaseRow> lease, read_lease(rows, generation, end.id));
    if (!lease) continue;
    if (lease->own_key) {
      if (end.ends <= lease->ends) continue;
      rows.erase(layout::lease_end_key(generation, {end.id, lease->ends}));
      rows.put(layout::lease_end_key(generation, end), {});
    }
    lease->ends = end.ends;
    rows.put(key_of_lease(generation, end.id, *lease), encode(*lease));
  }
  return raise_lease_time(rows, generation, checkpoint.time);
}

Result<> raise_lease_time(Overlay& rows, layout::Generation generation, DurationNs time) {
  ASPEN_TRY(const DurationNs stored, stored_lease_time(rows, generation));
  wire::Writer row;
  row.u64(static_cast<uint64_t>(std::max(stored, time)));
  rows.put(layout::rows_prefix(generation, layout::RowKind::lease_time), row.take());
  return {};
}

Result<DurationNs> stored_lease_time(const store::Reader& rows, layout::Generation generation) {
  ASPEN_TRY(const std::optional<Bytes> row,
            rows.get(layout::rows_prefix(generation, layout::RowKind::lease_time)));
  return row ? layout::decode_lease_time(*row) : DurationNs{0};
}

}  // namespace aspen::kv
