// The recent replies to calls with an idempotency key, so that a repeated call does not run again.
//
// A reply is kept for kReplyCacheTime. When the cache is full, the ticket that holds most loses its oldest.
//
// Thread safety: none.
#pragma once

#include <deque>

#include "core/base/hash.h"
#include "core/modules/rpc/protocol.h"

namespace aspen::rpc {

class ReplyCache {
 public:
  struct Reply {
    Body body;
    std::unique_ptr<const ReplyMetadata> metadata;  // may be null

    size_t cost() const;
  };

  // In bytes.
  static size_t capacity();
  // Covers the caller and the request too, so a key that is reused never returns another call's reply.
  // Of the headers it leaves out the trace context, which differs between repeats.
  static Hash fingerprint(const NodeId& caller, const frame::Call& call);

  // Null if there is none. Valid until the next change.
  const Reply* find(const Hash& fingerprint) const;
  void insert(const Hash& fingerprint, Share share, const BodyView& reply, TimeNs now,
              std::unique_ptr<const ReplyMetadata> metadata = nullptr);
  // Drops old replies, and returns when the next one expires.
  TimeNs expire(TimeNs now);

 private:
  void drop_oldest(Share share);

  std::map<Hash, Reply> replies_;
  std::map<Share, std::deque<std::pair<TimeNs, Hash>>> expiries_;
  ShareCounts cost_;
  TimeNs report_after_ = 0;
};

}  // namespace aspen::rpc
