// A member's work on the shards of coded blobs: making, verifying and dropping its own, and having the others
// make theirs. The keeper decides when (plan.h).
//
// A member computes its shard from verified chunks, which it reads like any reader. So the same steps convert
// full copies, repair a shard and move one.
//
// Invariants: a member is listed for one shard of a blob at most, and only after its file is durable. A full
// copy is dropped only after all shards were verified, and only while exactly those are listed.
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/blob/parts.h"
#include "core/modules/blob/plan.h"

namespace aspen::blob {

class Shards {
 public:
  explicit Shards(Parts& parts) : parts_(parts) {}
  uint64_t received_bytes() const { return received_bytes_; }

  // Makes this member's file complete and correct, and lists it. Errors: QUOTA_EXCEEDED, CORRUPT;
  // UNAVAILABLE, also if the entry has changed.
  rt::Task<Result<>> hold(rt::Cx& cx, HoldShard request);
  // Does what untidy_shard() has found.
  rt::Task<Result<>> tidy(rt::Cx& cx, const Entry& entry, const View& view);
  // Gives the missing shards to spare members. Once none is missing, has the full copies dropped.
  rt::Task<Result<>> encode(rt::Cx& cx, Entry entry, const View& view);
  rt::Task<Result<>> drop_copy(rt::Cx& cx, DropCopy request);
  // Ends a code that is no longer wanted, after the full copies were verified.
  rt::Task<Result<>> retire(rt::Cx& cx, const Entry& entry, const View& view);
  // Deletes this member's files that belong to no entry, or to no code of it.
  rt::Task<Result<>> discard(rt::Cx& cx, std::string digest);

 private:
  rt::Task<Result<size_t>> build(rt::Cx& cx, Entry entry, Shard shard, double capacity_share);

  Parts& parts_;
  uint64_t received_bytes_ = 0;
};

}  // namespace aspen::blob
