// How much the keys of a prefix may take, and take.
//
// Everything is held twice, here for speed and in the store for good: the rows of what changed go into the
// batch of the commands that changed it. A key under several prefixes counts in all of their quotas.
//
// The keys that are there when a quota is set are counted in steps, which are commands too: the first belongs
// to the quota_set, the leader (Replica) asks for the others, one after the other. Meanwhile the usage is
// that of the keys below a cursor: a write changes it only if its key is below, for the steps have still to
// come to the others. A quota refuses nothing until all are counted. Its limits may be changed at any time,
// which counts nothing anew.
//
// A quota with `other` also counts the rows of the system keyspace, as the extension charges them (charge.h).
// They are counted after the keys, with a cursor of their own.
//
// Invariants: at most limits::kQuotasMax; the usage is what counting the records, below the cursor if there
// is one, would give. Thread safety: none.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "core/kv/layout.h"
#include "core/store/store.h"

namespace aspen::kv {

struct Quota {
  Bytes prefix = {};
  uint64_t bytes_max = 0;  // 0: any
  uint64_t keys_max = 0;
  uint64_t bytes = 0;  // of the keys and values there are
  uint64_t keys = 0;
  Bytes cursor = {};                   // the first key that is not counted yet; empty: all are
  std::optional<OtherUse> other = {};  // it covers all kinds of data

  bool bounded() const { return bytes_max != 0 || keys_max != 0; }
  bool counting() const { return !cursor.empty() || (other && !other->cursor.empty()); }
  // What bytes_max limits.
  uint64_t total_bytes() const;
  // Whether the total may grow by `more`. Errors: QUOTA_EXCEEDED.
  Result<> check_bytes(int64_t more, Refusal refusal = Refusal::at_limit) const;
  bool operator==(const Quota&) const = default;
};

class Quotas {
 public:
  // What a command adds to the usage of each prefix.
  struct Growth {
    int64_t bytes = 0;
    int64_t keys = 0;
    std::array<Use, kUseKindNames.size()> kinds = {};  // modulo 2^64
    std::array<int64_t, 3> by_refusal = {};            // their bytes
    Refusal refusal = Refusal::never;                  // at least this applies
  };
  using Growths = std::map<Bytes, Growth>;

  // Errors: CORRUPT, IO.
  static Result<Quotas> load(const store::Reader& reader, uint32_t generation);

  bool empty() const { return rows_.empty(); }
  size_t size() const { return rows_.size(); }
  bool contains(BytesView prefix) const { return rows_.contains(prefix); }
  std::vector<Quota> all() const;
  // Requires: contains(prefix).
  Quota find(BytesView prefix) const;

  // One that bounds nothing: there is none any more.
  void set(const Quota& quota);
  // Prefixes of those whose keys are being counted.
  const std::set<Bytes>& counting() const { return counting_; }

  // Counts a change of the key for every quota it is under.
  void count(BytesView key, Growth growth, Growths& growths) const;
  // Likewise for a row of the system keyspace, which comes (`sign` 1) or goes (-1).
  void count(BytesView key, const Charge& charge, int64_t sign, Growths& growths) const;
  // Whether one covers all kinds of data.
  bool cover_all() const { return covering_all_ > 0; }
  // Those of them that limit the bytes of the name now.
  std::vector<Quota> over(BytesView name) const;
  // Why one of them, the first by prefix, does not allow its growth; none: all do. Shrinking is always
  // allowed.
  std::optional<std::string> refusal(const Growths& growths) const;
  void grow(const Growths& growths);

  // Adds the rows of what changed since the last call.
  void write_changed(uint32_t generation, store::Batch& batch);

 private:
  std::map<Bytes, layout::QuotaRow, std::less<>> rows_;  // by prefix
  std::map<size_t, size_t> lengths_;                     // of prefixes, and how many have each
  std::set<Bytes> changed_;
  std::set<Bytes> counting_;
  size_t covering_all_ = 0;
};

}  // namespace aspen::kv
