// The receiving end of a stream of parts: buffers them, and decides when the sender gets credit.
//
// Thread safety: none.
#pragma once

#include "core/modules/rpc/protocol.h"

namespace aspen::rpc {

// The cost of unread parts from which a sender waits. The `calls` of a stream share what the path takes.
inline size_t call_window(size_t path_bytes, size_t calls) {
  return std::clamp(path_bytes / calls, kWindowBytes, kWindowBytesMax);
}

class PartQueue {
 public:
  PartQueue() = default;
  ~PartQueue() { take(); }
  PartQueue(const PartQueue&) = delete;
  PartQueue& operator=(const PartQueue&) = delete;

  // Keeps its cost in a sum that it shares with other queues. Requires: it is empty.
  void count_in(std::shared_ptr<size_t> total) { total_ = std::move(total); }
  // Errors: PROTOCOL.
  Result<> push(const BodyView& part) {
    if (read_ + unread_ + part_cost(part.data) > kUnreadBytesMax) {
      return fail(Code::PROTOCOL, "the sender of a stream exceeded its credit");
    }
    unread_ += part_cost(part.data);
    if (total_) *total_ += part_cost(part.data);
    parts_.push_back(part.take());
    return {};
  }
  std::vector<Body> take() {
    if (total_) *total_ -= unread_;
    read_ += std::exchange(unread_, 0);
    return std::exchange(parts_, {});
  }
  // The credit to send now; 0 until it is worth a frame.
  size_t take_credit(size_t window_min) { return read_ >= window_min / 4 ? std::exchange(read_, 0) : 0; }

  bool empty() const { return parts_.empty(); }
  size_t cost() const { return unread_; }

 private:
  std::vector<Body> parts_;
  std::shared_ptr<size_t> total_;
  size_t unread_ = 0;
  size_t read_ = 0;  // since the last credit
};

}  // namespace aspen::rpc
