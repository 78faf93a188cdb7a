// Leases: keys that go together when their time has run out, or when somebody says so.
//
// A lease is of a prefix: only keys that begin with it can be attached. It is that of who granted it, so that
// nobody's lease is in the way of those who may not touch the same keys.
//
// A lease is a row with its time and how much is attached to it; each of its keys has a row of its own. Here
// is only what the log decided: whether the time has run out is the leader's to say (Command::leases_expire).
//
// A put lease is granted by the put of a key with a TTL. Its end is always stored, and a row sorts it by that
// end. No member keeps it in memory, so only the disk and the quotas limit how many there are.
#pragma once

#include "core/kv/layout.h"
#include "core/kv/revision.h"
#include "core/store/store.h"

namespace aspen::kv {

struct Lease {
  LeaseId id = 0;
  DurationNs ttl = 0;
  WallNs granted = 0;                // log time
  uint64_t keys = 0;                 // attached
  Bytes prefix = {};                 // of the keys that can be
  std::vector<Bytes> prefixes = {};  // as Command::prefixes
  Share share = kMembersShare;
  DurationNs ends = 0;  // as LeaseEnd::ends

  bool operator==(const Lease&) const = default;
};

// Of either kind.
Result<std::optional<layout::LeaseRow>> read_lease(const store::Reader& rows, layout::Generation generation,
                                                   LeaseId id);
Bytes key_of_lease(layout::Generation generation, LeaseId id, const layout::LeaseRow& lease);

// Errors: NOT_FOUND.
Result<Lease> find_lease(const store::Reader& rows, layout::Generation generation, LeaseId id);
// Those with a higher id than `after`, by id, at most `limit`.
Result<std::vector<Lease>> list_leases(const store::Reader& rows, layout::Generation generation,
                                       LeaseId after, size_t limit);
// The same for one kind of row.
Result<std::vector<Lease>> list_leases(const store::Reader& rows, layout::Generation generation,
                                       layout::RowKind kind, LeaseId after, size_t limit);

struct DueLeases {
  std::vector<LeaseId> ids = {};
  std::optional<LeaseEnd> first = {};  // no put lease ends earlier; nothing: there is none
};
// The put leases from `from` on that end by `time`, at most `limit`. It stops early after many erased rows.
Result<DueLeases> due_leases(const store::Reader& rows, layout::Generation generation, LeaseEnd from,
                             DurationNs time, size_t limit);

// Those of a lease from `start` on, in order: as many as these allow, at least one if there is any.
struct KeyPage {
  Bytes start = {};
  size_t keys_max = SIZE_MAX;
  size_t bytes_max = SIZE_MAX;
};
Result<std::vector<Bytes>> keys_of_lease(const store::Reader& rows, layout::Generation generation, LeaseId id,
                                         const KeyPage& page);
// All but the put leases.
Result<ShareCounts> count_leases(const store::Reader& rows, layout::Generation generation);

// Erases the lease's keys, and the lease. Says how many keys. Errors: NOT_FOUND, as a refusal, also of one
// that is not of such a prefix.
Result<uint64_t> revoke_lease(Revision& revision, LeaseId id, BytesView prefix);
// The same for each, and those that do not exist count as gone; as many as one revision may change. Says how
// many, from the first on.
Result<uint64_t> expire_leases(Revision& revision, const std::vector<LeaseId>& ids);

// Leases that no longer exist are left out. The end of a put lease only moves later.
Result<> store_checkpoint(Revision& revision, const LeaseCheckpoint& checkpoint);
Result<> raise_lease_time(Overlay& rows, layout::Generation generation, DurationNs time);
// Of the last checkpoint; 0 before the first.
Result<DurationNs> stored_lease_time(const store::Reader& rows, layout::Generation generation);

}  // namespace aspen::kv
