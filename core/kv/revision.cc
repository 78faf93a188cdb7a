#include "core/kv/revision.h"

#include <algorithm>

#include "core/base/mutant.h"
#include "core/kv/cluster_versions.h"
#include "core/kv/extension.h"
#include "core/kv/index_limits.h"
#include "core/kv/leases.h"
#include "core/kv/limits.h"
#include "core/kv/lost_keys.h"

namespace aspen::kv {

Result<Found> Revision::find(BytesView key) const {
  return find(key, true);
}

// The values of the system keyspace say what quotas count.
Result<Found> Revision::find_head(BytesView key) const {
  return find(key, generation_.keyspace == Keyspace::system);
}

Result<Found> Revision::find(BytesView key, bool with_value) const {
  Found found;
  found.row_key = layout::record_key(generation_, key);
  ASPEN_TRY(found.row,
            naming(key, with_value ? rows_.find(found.row_key) : rows_.find_outline(found.row_key)));
  if (!found.exists()) return found;
  if (with_value) ASPEN_CHECK(layout::decode_record(found.row->value()));
  ASPEN_TRY(const layout::RecordHead record, layout::decode_record_head(found.row->value()));
  found.create_revision = record.create_revision;
  found.mod_revision = record.mod_revision;
  found.version = record.version;
  found.lease = record.lease;
  found.value_size = record.value_size;
  return found;
}

Result<Revision::Change*> Revision::note(BytesView key, Found& found) {
  auto change = changes_.lower_bound(key);
  if (change == changes_.end() || change->first != key) {
    key_bytes_ += key.size();
    if (changes_.size() == limits::kRevisionKeysMax || key_bytes_ > limits::kRevisionKeyBytesMax) {
      return refuse(Code::LIMIT_EXCEEDED, "one command changes more than {} keys, or {} bytes of keys",
                    limits::kRevisionKeysMax, limits::kRevisionKeyBytesMax);
    }
    change = changes_.emplace_hint(change, Bytes(key), Change{});
    change->second.before = std::move(found.row);
  }
  return &change->second;
}

Result<> Revision::check_lease(LeaseId lease, BytesView key) {
  if (lease == 0) return {};
  if (lease != known_lease_) {
    ASPEN_TRY(auto row, read_lease(rows_, generation_, lease));
    if (!row) return refuse(Code::NOT_FOUND, "lease {} does not exist", lease);
    layout::LeaseRow& found = *row;
    if (is_step_lease(found.prefix, generation_.keyspace)) {
      return refuse(Code::INVALID_ARGUMENT, "lease {} takes no keys", lease);
    }
    known_lease_ = lease;
    known_prefixes_ = std::move(found.prefixes);
    known_prefix_ = std::move(found.prefix);
  }
  const BytesView name = scoped_part(key, generation_.keyspace);
  // A ticket's prefix for exactly one daemon is its name and a zero byte.
  const bool has_names =
      generation_.keyspace == Keyspace::system && cluster_version_ >= kClusterVersionDescendants;
  auto covers = [name, has_names](const Bytes& prefix) {
    return name.starts_with(prefix) || (has_names && prefix == Bytes(name) + '\0');
  };
  if (!known_prefixes_.empty() && std::ranges::none_of(known_prefixes_, covers)) {
    return refuse(Code::INVALID_ARGUMENT,
                  "lease {} takes only keys that the ticket that granted it may write", lease);
  }
  if (covers(known_prefix_) || ASPEN_MUTANT("kv-lease-takes-any-key")) return {};
  return refuse(Code::INVALID_ARGUMENT, "lease {} takes only keys that start with its prefix of {} bytes",
                lease, known_prefix_.size());
}

Result<> Revision::put(BytesView key, Found found, BytesView value, LeaseId lease) {
  ASPEN_CHECK(check_lease(lease, key));
  if (has_put_lease_) lease = index_;
  const uint64_t created = found.exists() ? found.create_revision : index_;
  ASPEN_TRY(Change * change, note(key, found));
  change->exists = true;
  change->value_size = value.size();
  change->lease = lease;
  store::RowPtr row = layout::record_row(found.row_key, {value, created, index_, found.version + 1, lease});
  row->want();  // by the next write to the key, at least
  rows_.change(std::move(row));
  return {};
}

Result<> Revision::erase(BytesView key, Found found) {
  if (!found.exists()) return {};
  ASPEN_TRY(Change * change, note(key, found));
  change->exists = false;
  rows_.erase(found.row_key);
  return {};
}

void Revision::grant_lease(const layout::LeaseRow& lease) {
  rows_.put(layout::lease_key(generation_, index_), encode(lease));
}

void Revision::grant_put_lease(const layout::LeaseRow& lease) {
  has_put_lease_ = true;
  rows_.put(layout::put_lease_key(generation_, index_), encode(lease));
  rows_.put(layout::lease_end_key(generation_, {index_, lease.ends}), {});
}

void Revision::end_lease(LeaseId id, const layout::LeaseRow& lease) {
  ended_leases_.emplace(id, lease.own_key ? std::nullopt : std::optional(lease.share));
  if (lease.own_key) rows_.erase(layout::lease_end_key(generation_, {id, lease.ends}));
}

bool Revision::changes(BytesView key) const {
  auto change = changes_.find(key);
  return change != changes_.end() && change->second.net();
}

bool Revision::changes(BytesView start, BytesView end) const {
  bool changes = false;
  each_change(start, end, [&](BytesView, bool net) { return !(changes = net); });
  return changes;
}

size_t Revision::count_changes(BytesView start, BytesView end) const {
  if (!end.empty() && end <= start) return 0;
  const auto last = end.empty() ? changes_.end() : changes_.lower_bound(end);
  size_t count = 0;
  for (auto change = changes_.lower_bound(start); change != last; ++change) ++count;
  return count;
}

Result<> Revision::charge(const Revision& system, const Extension& extension) {
  const auto count = [&](BytesView key, BytesView value, int64_t sign) {
    for (const Charge& one : extension.charges(key, value)) quotas_.count(key, one, sign, charged_);
  };
  for (const auto& [key, change] : system.changes_) {
    if (change.before) {
      ASPEN_TRY(const RecordView before, layout::decode_record(change.before->value()));
      count(key, before.value, -1);
    }
    if (!change.exists) continue;
    ASPEN_TRY(const Found now, system.find(key));
    count(key, now.value(), 1);
  }
  for (auto& [prefix, growth] : charged_) growth.refusal = system.refusal_;
  return {};
}

Result<ChangeSet> Revision::finish(bool with_records) {
  layout::ChangeRow row;
  Totals totals{{}, std::move(charged_)};
  for (const auto& [key, change] : changes_) {
    if (change.net()) ASPEN_CHECK(finish(key, change, row, totals));
  }
  ASPEN_CHECK(finish_leases(totals));
  ASPEN_CHECK(finish_quotas(totals));
  if (!row.items.empty()) rows_.put(layout::changes_key(generation_, index_), encode(row));
  if (with_records) return events();
  return ChangeSet{index_, {}};
}

Result<> Revision::finish(BytesView key, const Change& change, layout::ChangeRow& row, Totals& totals) {
  layout::RecordHead before;
  if (change.exists) digest_ += record_digest(generation_.keyspace, key, index_);
  if (change.before) {
    ASPEN_TRY(before, layout::decode_record_head(change.before->value()));
    digest_ -= record_digest(generation_.keyspace, key, before.mod_revision);
    superseded_bytes_ += key.size() + before.value_size;
    forgot_ |= forgets_;
    if (!forgets_ && (change.exists || !ASPEN_MUTANT("kv-history-misses-erased"))) {
      rows_.change(layout::history_row(layout::history_key(generation_, key, before.mod_revision), index_,
                                       change.before->value()));
    }
  }
  row.items.push_back({change.exists ? Event::Kind::put : Event::Kind::erase, key, before.mod_revision});

  finish_attachment(key, change, before, totals);
  if (generation_.keyspace == Keyspace::system && !ASPEN_MUTANT("kv-system-keys-in-quotas")) return {};
  if (indexes_.have_entries_of(key)) ASPEN_CHECK(finish_indexes(key, change));
  if (quotas_.empty()) return {};
  const auto key_size = static_cast<int64_t>(key.size());
  Quotas::Growth growth;
  if (change.exists) growth = {key_size + static_cast<int64_t>(change.value_size), 1};
  if (change.before) {
    growth.bytes -= key_size + static_cast<int64_t>(before.value_size);
    --growth.keys;
  }
  if (change.exists && change.before && ASPEN_MUTANT("kv-quota-misses-overwrites")) return {};
  quotas_.count(key, growth, totals.quotas);
  return {};
}

void Revision::finish_attachment(BytesView key, const Change& change, const layout::RecordHead& before,
                                 Totals& totals) {
  const LeaseId lease = change.exists ? change.lease : 0;
  const auto key_size = static_cast<int64_t>(key.size());
  const auto old_size = static_cast<int64_t>(before.value_size);
  const auto new_size = static_cast<int64_t>(change.value_size);
  // Only a put lease is granted by the revision that puts its key.
  const bool was_own_key = before.lease != 0 && before.lease == before.mod_revision;
  if (lease == before.lease && !was_own_key) {
    if (lease != 0 && new_size != old_size) totals.leases[lease].value_bytes += new_size - old_size;
    return;
  }
  if (before.lease != 0) {
    bool stays = !change.exists && ASPEN_MUTANT("kv-erased-key-stays-attached");
    if (!stays && !was_own_key) rows_.erase(layout::attachment_key(generation_, before.lease, key));
    LeaseGrowth& growth = totals.leases[before.lease];
    growth.own_key_changed |= was_own_key;
    --growth.keys;
    growth.key_bytes -= key_size;
    growth.value_bytes -= old_size;
  }
  if (lease != 0 && !has_put_lease_) {
    rows_.put(layout::attachment_key(generation_, lease, key), Bytes());
    LeaseGrowth& growth = totals.leases[lease];
    ++growth.keys;
    growth.key_bytes += key_size;
    growth.value_bytes += new_size;
  }
}

Result<> Revision::finish_indexes(BytesView key, const Change& change) {
  // One key can always change, and a lease can always end.
  const bool is_unlimited = changes_.size() == 1 || !ended_leases_.empty();
  std::optional<BytesView> old, now;
  const Result<store::RowPtr> before = naming(key, rows_.fill(change.before));
  if (!before) {
    // This erases the same entries as a replica that has the value, but it cannot count them alike.
    if (before.error().code != Code::CORRUPT || !is_unlimited) return std::unexpected(before.error());
    ASPEN_CHECK(indexes_.erase_entries_of(key, generation_.number, rows_));
  } else if (*before) {
    ASPEN_TRY(const RecordView record, layout::decode_record((*before)->value()));
    old = record.value;
  }
  Found found;
  if (change.exists) {
    ASPEN_TRY(found, find(key));
    now = found.value();
  }
  const size_t changed = indexes_.maintain(key, old, now, generation_.number, rows_);
  index_changes_ += changed - std::min(changed, limits::kIndexChangesFree);
  if (index_changes_ <= limits::kIndexChangesMax || is_unlimited) return {};
  return refuse(Code::LIMIT_EXCEEDED, "the transaction changes more than {} index entries; do it in several",
                limits::kIndexChangesMax);
}

Result<> Revision::finish_leases(const Totals& totals) {
  for (const auto& [id, growth] : totals.leases) {
    if (ended_leases_.contains(id)) continue;
    ASPEN_TRY(auto row, read_lease(rows_, generation_, id));
    if (!row) return fail(Code::CORRUPT, "a record has lease {}, which does not exist", id);
    layout::LeaseRow& lease = *row;
    if (lease.own_key && growth.own_key_changed) lease.own_key->clear();
    lease.keys += static_cast<uint64_t>(growth.keys);
    lease.key_bytes += static_cast<uint64_t>(growth.key_bytes);
    // Not of values that were put before they were counted.
    lease.value_bytes = static_cast<uint64_t>(
        std::max<int64_t>(0, static_cast<int64_t>(lease.value_bytes) + growth.value_bytes));
    const bool large = lease.value_bytes > limits::kLeaseValueBytesMax && growth.value_bytes > 0 &&
                       !ASPEN_MUTANT("kv-lease-values-without-end");
    if (lease.keys > limits::kLeaseKeysMax || lease.key_bytes > limits::kLeaseKeyBytesMax || large) {
      return refuse(
          Code::LIMIT_EXCEEDED,
          "lease {} would have more than {} keys, {} bytes of keys, or {} bytes of values; use several "
          "leases",
          id, limits::kLeaseKeysMax, limits::kLeaseKeyBytesMax, limits::kLeaseValueBytesMax);
    }
    if (lease.for_put && lease.keys == 0 && !ASPEN_MUTANT("kv-replaced-lease-stays")) {
      end_lease(id, lease);
    } else {
      rows_.put(key_of_lease(generation_, id, lease), encode(lease));
    }
  }
  for (const auto& [id, share] : ended_leases_)
    rows_.erase(share ? layout::lease_key(generation_, id) : layout::put_lease_key(generation_, id));
  return {};
}

Result<> Revision::finish_quotas(const Totals& totals) {
  if (auto refusal = quotas_.refusal(totals.quotas)) {
    return refuse(Error(Code::QUOTA_EXCEEDED, *std::move(refusal)));
  }
  quotas_.grow(totals.quotas);
  return {};
}

Result<ChangeSet> Revision::events() const {
  ChangeSet set{index_, {}};
  for (const auto& [key, change] : changes_) {
    if (!change.net()) continue;
    Event& event = set.events.emplace_back();
    event.kind = change.exists ? Event::Kind::put : Event::Kind::erase;
    event.key = key;
    if (change.before) {
      // A watcher can read a large value from the history, if there is one.
      const store::RowPtr row = forgets_ ? rows_.fill(change.before).value_or(change.before) : change.before;
      const Result<RecordView> before = layout::decode_record(row->value());
      if (before) event.previous = before->copy();
      set.lacks_previous |= !before;
    }
    if (change.exists) {
      ASPEN_TRY(Found now, find(key));
      event.record = now.copy();
    }
  }
  return set;
}

}  // namespace aspen::kv
