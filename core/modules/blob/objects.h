// Blobs that the members have moved to outside storage (docs/guides/blobs.md). Unlike a linked file, such an
// object is the cluster's own: members read it for their callers, check it and delete it.
//
//   copies --(row, write, read back)--> Entry::object --(each holder)--> no copies
//
// The object's row is written before its first byte, and erased after its last one. So the sweep finds every
// object that no entry names: of a move that broke off, or of a blob that was collected or came back. Each
// move has a new name, so a late delete never meets a later move.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/custodian.h"
#include "core/modules/blob/keeper.h"

namespace aspen::blob {

// Its key is Area::blob_object and the object's location.
struct ObjectRow {
  static constexpr uint64_t kKind = 37;
  std::string digest;
  uint64_t size = 0;
  uint64_t chunk_bytes = kChunkBytes;
  NodeId network = {};    // a cluster that was restored with another id leaves the object to that one
  WallNs used_until = 0;  // in the future during the move; 0 while an entry names it

  static void fields(auto& self, auto& field) {
    field("digest", self.digest, {.max = kDigestSize, .text = true});
    field("size", self.size, {.max = kBlobBytesMax});
    field("chunk_bytes", self.chunk_bytes, {.min = 1, .max = kChunkBytes});
    field("network", self.network);
    field("used_until", self.used_until, {.max = INT64_MAX / 2});
  }
};

// The entry as a reader needs it, with some members in the place of holders.
Entry read_through_members(Parts& parts, Entry entry);
// Unverified, and not beyond the end of a chunk. Requires: entry.object.
rt::Task<Result<Bytes>> read_object(rt::Cx& cx, rpc::Rpc& rpc, const Entry& entry, uint64_t offset,
                                    size_t length);

rt::Task<Result<Entry>> move_outside(rt::Cx& cx, Parts& parts, MoveOutside request);
// Gives this member a copy, if the blob is outside.
rt::Task<Result<>> bring_back(rt::Cx& cx, Parts& parts, Keeper& keeper, std::string digest);
// Step::vacate.
rt::Task<Result<>> vacate(rt::Cx& cx, Parts& parts, Keeper& keeper, std::string digest);

// Of the members that are up, the first by id does the work.
class ObjectSweeper {
 public:
  ObjectSweeper(Parts& parts, Keeper& keeper) : parts_(parts), keeper_(keeper) {}

  rt::Task<Result<>> run(rt::Cx& cx);
  // Of the last pass.
  const module::Shortfall& troubles() const { return troubles_; }

 private:
  struct Pass;
  rt::Task<Result<>> sweep(rt::Cx& cx, Pass& pass);
  rt::Task<Result<>> check(rt::Cx& cx, Pass& pass, const Entry& entry);
  rt::Task<Result<>> release(rt::Cx& cx, const kv::KeyRecord& stored, ObjectRow row);

  Parts& parts_;
  Keeper& keeper_;
  module::Shortfall troubles_;
};

}  // namespace aspen::blob
