// The reads of one handle. The handle owns its stream: a read that the program has abandoned before it saw
// the result takes nothing, because the next read gets that result.
//
// The module never learns of this. The next read waits until the abandoned one has finished, and asks the
// module only if that one has nothing to pass on. So it neither overtakes the items nor acknowledges them.
//
// Some streams advance only while a read runs, such as a log's, or a watch that must reconnect. A loop of
// reads that are shorter than a round trip would never get an item. So when a short read times out, the
// handle makes one of its own, which counts as abandoned from the start.
//
// Thread safety: admit() and wrap() on any thread, and the rest on the engine thread.
#pragma once

#include <map>

#include "capi/op.h"
#include "core/node/operation.h"
#include "core/rt/notify.h"

namespace aspen::capi {

class Reads {
 public:
  // The handle's own read, which is submitted only if the program's has timed out.
  struct FollowUp {
    static bool is_needed(DurationNs timeout) { return timeout > 0 && timeout < kSecond; }

    std::shared_ptr<OpState> read = std::make_shared<OpState>(nullptr, 0);
    std::unique_ptr<node::Operation> fetch = nullptr;
    node::Node* node = nullptr;
  };

  // Makes `read` the handle's one pending read, which abandons the one before. False if that one is pending
  // and was not cancelled.
  bool admit(const std::shared_ptr<OpState>& read);
  // `fetch` asks the module and completes `read`. Only a service has several streams: one for each call.
  static std::unique_ptr<node::Operation> wrap(std::shared_ptr<Reads> reads, uint64_t stream,
                                               std::shared_ptr<OpState> read,
                                               std::unique_ptr<node::Operation> fetch,
                                               std::unique_ptr<FollowUp> follow_up = nullptr);
  // Whether the module has given out a batch that the program has not seen.
  bool holds_unseen() const;
  // Forgets the streams that are over, each time that their number has doubled.
  void sweep(const std::function<bool(uint64_t stream)>& is_over);

 private:
  class Read;
  struct Last {
    std::shared_ptr<OpState> read;
    bool fetched = false;
  };

  std::mutex mutex_;
  std::weak_ptr<OpState> admitted_;  // guarded by mutex_
  std::map<uint64_t, Last> last_;    // by stream: the read that asked the module last, or took over from it
  size_t swept_size_ = 0;
  rt::Notify finished_;
};

}  // namespace aspen::capi
