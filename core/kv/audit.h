// What a copy of the state knows about itself, apart from the store's own checksums.
//
// A store that silently omits rows passes those. So each copy keeps a digest: the sum of a hash of each
// record's key and revision. A command adds the difference that it makes. Whatever reads all records adds
// them up again, and fails if the sums differ. The digest depends only on the state, so copies can compare
// theirs.
//
// The row is no part of a snapshot. Release 0.4 leaves it alone, so it counts only at the index that it
// names. Without it, the digest is unknown until a scan has made one.
//
// Thread safety: none.
#pragma once

#include <deque>
#include <optional>
#include <vector>

#include "core/kv/types.h"
#include "core/raft/types.h"
#include "core/store/store.h"

namespace aspen::kv {

uint64_t record_digest(Keyspace keyspace, BytesView key, uint64_t mod_revision);
// Errors: CORRUPT if a scan has found another digest than the one that is expected.
Result<> check_digest(std::optional<uint64_t> expected, uint64_t found);

// The digest after each of some entries.
struct DigestMark {
  raft::Index first = 0;
  raft::Index last = 0;
  uint64_t digest = 0;

  bool operator==(const DigestMark&) const = default;
};
// In ascending order.
struct DigestMarks {
  static constexpr size_t kMax = 16;
  std::vector<DigestMark> all = {};

  // The other's digest less this one's, at the latest entry that both have; nothing if there is none.
  std::optional<uint64_t> difference_to(const DigestMarks& other) const;
  bool operator==(const DigestMarks&) const = default;
};
Bytes encode(const DigestMarks& marks);
Result<DigestMarks> decode_digest_marks(BytesView bytes);

class Audit {
 public:
  static BytesView row_key() { return {"\0\0", 2}; }

  // Of a state after that entry.
  explicit Audit(raft::Index applied = 0, std::optional<uint64_t> digest = {})
      : current_{applied, applied, digest.value_or(0)}, is_known_(digest.has_value()) {}
  // Errors: CORRUPT, IO.
  static Result<Audit> load(const store::Reader& rows, raft::Index applied);
  void store(store::Batch& batch) const;

  // What the entry has added to the digest.
  void apply(raft::Index index, uint64_t difference);
  std::optional<uint64_t> digest() const { return is_known_ ? std::optional(current_.digest) : std::nullopt; }
  // A scan has found that digest, in the state of which `then` is the audit. Requires: it was unknown.
  void learn(const Audit& then, uint64_t found);
  // None while the digest is unknown.
  DigestMarks marks() const;

  // The latest entry that this copy has refused because of its damage; 0: none. Another copy would carry it
  // out.
  raft::Index refused() const { return refused_; }
  void refuse(raft::Index index) { refused_ = index; }

 private:
  DigestMark current_;
  std::deque<DigestMark> earlier_;
  bool is_known_;
  raft::Index refused_ = 0;
};

}  // namespace aspen::kv
