// Frames that wait for a stream. They enter it only when they can leave soon, so until then small ones get
// past large ones (rt/fair_queue.h), and one whose caller has given up can be withdrawn.
//
// A slow reader is never reset. A full queue refuses large frames. If small ones pile up too, the queue
// stops reading the peer's requests.
//
// Requires: the owner calls flush() from Stream::on_drain, and close() or the destructor from on_close.
// Thread safety: none; the engine thread.
#pragma once

#include "core/net/stream.h"
#include "core/rt/executor.h"
#include "core/rt/fair_queue.h"

namespace aspen::net {

class FrameQueue {
 public:
  FrameQueue(rt::Executor& executor, Stream& stream, size_t bytes_max)
      : executor_(executor), stream_(&stream), bytes_max_(bytes_max) {}

  // Errors, none applied: those of check_space(); LIMIT_EXCEEDED; CONNECTION_LOST.
  Result<> send(Bytes frame, const rt::QueueTerms& terms = {});
  // The same without check_space(). `body` is a second frame, which directly follows the first.
  Result<> force(Bytes frame, const rt::QueueTerms& terms = {}, SharedFrame body = nullptr);
  // For a first frame that the owner has just put into the stream itself. Requires: empty().
  void follow_with(SharedFrame body);
  // Errors: OVERLOADED for a large frame, at the limit or when the peer's ticket is short of memory.
  Result<> check_space(size_t frame_bytes) const;
  // True if the frame had not entered the stream.
  bool withdraw(uint64_t key);
  void flush();
  // Stream::pause and resume, for a reason of the owner's.
  void hold_input(bool held);
  void close();

  Stream* stream() const { return stream_; }  // null once it has closed
  bool empty() const { return waiting_.empty() && !refused_; }
  size_t bytes() const { return waiting_.bytes() + (refused_ ? refused_->size() : 0); }

 private:
  struct Item {
    std::optional<Bytes> frame;  // until it is in the stream
    SharedFrame body;
    size_t size() const { return (frame ? frame->size() : 0) + (body ? body->size() : 0); }
  };

  Result<> offer(Item& item);
  void account();

  rt::Executor& executor_;
  Stream* stream_;
  size_t bytes_max_;
  rt::FairQueue<Item> waiting_;
  std::optional<Item> refused_;  // by the stream; it is next
  bool held_ = false;
  bool paused_ = false;
};

}  // namespace aspen::net
