// What one command changes: records, as they are now and as they were before it.
//
// A command may change a key several times. Its changes have one revision, so only what a key was before the
// command and is after it counts for others. All goes through an Overlay, and nothing of a command that is
// refused stays.
//
//   Revision revision(overlay, quotas, indexes, generation, index, cluster_version);
//   ASPEN_TRY(Found found, revision.find("k"));
//   ASPEN_CHECK(revision.put("k", found, "value", 0));
//   ASPEN_TRY(ChangeSet changes, revision.finish(true));
//
// Errors are of two kinds. After one that is a refusal, refused() is true: it is the command's reply, the
// same on every replica, and the overlay is to be rolled back. Any other is of the store. Thread safety:
// none.
#pragma once

#include <map>
#include <set>

#include "core/kv/audit.h"
#include "core/kv/change.h"
#include "core/kv/indexes.h"
#include "core/kv/key_ranges.h"
#include "core/kv/layout.h"
#include "core/kv/overlay.h"
#include "core/kv/quotas.h"
#include "core/kv/types.h"

namespace aspen::kv {

class Extension;

// A record, and where its row is.
struct Found {
  Bytes row_key = {};
  store::RowPtr row = {};  // null when it does not exist
  uint64_t create_revision = 0;
  uint64_t mod_revision = 0;  // 0 when it does not exist
  uint64_t version = 0;
  LeaseId lease = 0;
  size_t value_size = 0;

  bool exists() const { return static_cast<bool>(row); }
  BytesView value() const { return row->value().substr(row->value().size() - value_size); }  // its last field
  Record copy() const { return {Bytes(value()), create_revision, mod_revision, version, lease}; }
};

class Revision {
 public:
  Revision(Overlay& rows, Quotas& quotas, const Indexes& indexes, layout::Generation generation,
           uint64_t index, uint32_t cluster_version)
      : rows_(rows),
        quotas_(quotas),
        indexes_(indexes),
        generation_(generation),
        index_(index),
        cluster_version_(cluster_version) {}

  uint64_t index() const { return index_; }
  layout::Generation generation() const { return generation_; }
  const Overlay& rows() const { return rows_; }
  Overlay& rows() { return rows_; }

  Result<Found> find(BytesView key) const;
  // The same, but a large value may stay unread. Then Found::value() and copy() must not be used.
  Result<Found> find_head(BytesView key) const;
  // Requires: `found` is what one of those says now. Erasing what does not exist changes nothing.
  Result<> put(BytesView key, Found found, BytesView value, LeaseId lease);
  Result<> erase(BytesView key, Found found);
  // Whether the key, or one in the range (an empty end: no end), is not as it was before the command.
  bool changes(BytesView key) const;
  bool changes(BytesView start, BytesView end) const;

  // Calls `see` for keys of the range that the command touched, with whether they are not as they were before
  // it, until it returns false.
  template <typename See>
  void each_change(BytesView start, BytesView end, See see) const {
    for (auto change = changes_.lower_bound(start);
         change != changes_.end() && before_end(change->first, end); ++change) {
      if (!see(BytesView(change->first), change->second.net())) return;
    }
  }
  // How many those are.
  size_t count_changes(BytesView start, BytesView end) const;
  size_t count_changes() const { return changes_.size(); }

  // A lease with no key yet, whose id is the index.
  void grant_lease(const layout::LeaseRow& lease);
  // A put lease, which counts the command's one put already.
  void grant_put_lease(const layout::LeaseRow& lease);
  // Requires: all keys of the lease are erased.
  void end_lease(LeaseId id, const layout::LeaseRow& lease);
  // A put lease counts against no share.
  using EndedLeases = std::map<LeaseId, std::optional<Share>>;
  const EndedLeases& ended_leases() const { return ended_leases_; }

  // What its keys were before is not kept: nobody can ask for an earlier revision any more.
  void forget() { forgets_ = true; }
  // Requires: finish() has succeeded. Whether it has left out anything for that.
  bool forgot() const { return forgot_; }

  const Quotas& quotas() const { return quotas_; }
  // Of the system keyspace: at least this applies to whatever the command's rows add to quotas.
  void refuse_growth(Refusal refusal) { refusal_ = std::max(refusal_, refusal); }
  // Has finish() count what `system` has changed, which may be this revision.
  Result<> charge(const Revision& system, const Extension& extension);

  // Writes what is to be known of the changes: history, leases, quotas, index entries, the row of the
  // revision. They are returned `with_records`; else there are no events. Refuses what a lease or quota does
  // not allow.
  Result<ChangeSet> finish(bool with_records);

  // Requires: finish() has succeeded. What it adds to the Audit's digest, and to the history's bytes.
  uint64_t digest() const { return digest_; }
  uint64_t superseded_bytes() const { return superseded_bytes_; }

  template <typename... Args>
  std::unexpected<Error> refuse(Code code, fmt::format_string<Args...> format, Args&&... args) {
    return refuse(Error(code, fmt::format(format, std::forward<Args>(args)...)));
  }
  std::unexpected<Error> refuse(Error error) {
    refused_ = true;
    return std::unexpected(std::move(error));
  }
  bool refused() const { return refused_; }

 private:
  struct Change {
    store::RowPtr before;  // null: there was none; it may be an outline
    bool exists = false;   // now
    size_t value_size = 0;
    LeaseId lease = 0;
    bool net() const { return before || exists; }
  };
  // What it adds to leases and quotas.
  struct LeaseGrowth {
    int64_t keys = 0;
    int64_t key_bytes = 0;
    int64_t value_bytes = 0;
    bool own_key_changed = false;
  };
  struct Totals {
    std::map<LeaseId, LeaseGrowth> leases;
    Quotas::Growths quotas;
  };

  Result<Found> find(BytesView key, bool with_value) const;
  // Notes that the key changes, as what it was when it is the first time.
  Result<Change*> note(BytesView key, Found& found);
  Result<> check_lease(LeaseId lease, BytesView key);
  Result<> finish(BytesView key, const Change& change, layout::ChangeRow& row, Totals& totals);
  Result<> finish_indexes(BytesView key, const Change& change);
  void finish_attachment(BytesView key, const Change& change, const layout::RecordHead& before,
                         Totals& totals);
  Result<> finish_leases(const Totals& totals);
  Result<> finish_quotas(const Totals& totals);
  Result<ChangeSet> events() const;

  Overlay& rows_;
  Quotas& quotas_;
  const Indexes& indexes_;
  const layout::Generation generation_;
  const uint64_t index_;
  const uint32_t cluster_version_;
  std::map<Bytes, Change, std::less<>> changes_;
  size_t key_bytes_ = 0;
  LeaseId known_lease_ = 0;  // exists
  std::vector<Bytes> known_prefixes_;
  Bytes known_prefix_;  // its
  EndedLeases ended_leases_;
  bool has_put_lease_ = false;
  size_t index_changes_ = 0;
  uint64_t digest_ = 0;
  uint64_t superseded_bytes_ = 0;
  Quotas::Growths charged_;
  Refusal refusal_ = Refusal::never;
  bool refused_ = false;
  bool forgets_ = false;
  bool forgot_ = false;
};

}  // namespace aspen::kv
