// Reads one blob, a verified chunk at a time.
//
// Consecutive chunks come from different holders, and are fetched ahead of a sequential reader. A chunk that
// is damaged or does not arrive is taken from the next holder, so a read continues when a holder fails.
// Without a full copy, a chunk of a coded blob is joined from the pieces of k shards, data shards first.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/blob/parts.h"
#include "core/rt/event.h"

namespace aspen::blob {

class Reader {
 public:
  // Asks a member for the entry.
  static rt::Task<Result<std::shared_ptr<Reader>>> open(rt::Cx& cx, Parts& parts, std::string digest);
  // A `bulk` reader copies the blob for the engine, and bypasses the cache.
  Reader(Parts& parts, Entry entry, Layout layout, bool bulk);

  const Entry& entry() const { return *entry_; }
  // One attempt at each source. Errors: CORRUPT if all that have a copy sent a damaged one; UNAVAILABLE.
  rt::Task<Result<Chunk>> chunk(rt::Cx& cx, size_t number, size_t last_wanted);
  // Retries, also with holders that are new. Errors: as chunk(); NOT_FOUND.
  rt::Task<Result<Chunk>> insist(rt::Cx& cx, size_t number, size_t last_wanted);
  // Errors: as insist(); LIMIT_EXCEEDED.
  rt::Task<Result<Bytes>> read(rt::Cx& cx, uint64_t offset, uint64_t length, bool fetch_beyond);

 private:
  // Cancelled when nobody wants it any more.
  struct Fetch {
    ~Fetch();
    rt::Join<Chunk> task;
    rt::Event done;
    Result<Chunk> result;
  };
  std::shared_ptr<Fetch> begin(size_t number, bool cached);

  Parts& parts_;
  std::shared_ptr<void> counted_ = parts_.transfers;
  std::shared_ptr<const Entry> entry_;
  std::shared_ptr<const Layout> layout_;
  bool bulk_;
  std::map<size_t, std::shared_ptr<Fetch>> window_;
  uint64_t position_ = 0;  // where the last read ended
};

}  // namespace aspen::blob
