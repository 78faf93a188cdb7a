// Cuts a checkpoint, which arrives in parts of any size, into the chunks that are stored.
//
// Thread safety: none.
#pragma once

#include <list>

#include "core/base/bytes.h"
#include "core/modules/daemon/limits.h"

namespace aspen::daemon {

class Chunker {
 public:
  void add(Bytes part) {
    added_ += part.size();
    if (!parts_.empty() && parts_.back().size() + part.size() <= kStateChunkBytes) {
      parts_.back() += part;
    } else {
      parts_.push_back(std::move(part));
    }
  }

  // kStateChunkBytes, or what is left.
  Bytes take() {
    Bytes chunk;
    while (!parts_.empty() && chunk.size() < kStateChunkBytes) {
      const BytesView piece = BytesView(parts_.front()).substr(offset_, kStateChunkBytes - chunk.size());
      chunk += piece;
      offset_ += piece.size();
      if (offset_ < parts_.front().size()) break;
      parts_.pop_front();
      offset_ = 0;
    }
    taken_ += chunk.size();
    return chunk;
  }

  size_t added() const { return added_; }
  size_t taken() const { return taken_; }
  size_t buffered() const { return added_ - taken_; }

 private:
  std::list<Bytes> parts_;
  size_t offset_ = 0;  // in the first part
  size_t added_ = 0;
  size_t taken_ = 0;
};

}  // namespace aspen::daemon
