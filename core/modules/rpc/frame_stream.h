// RPC frames on a net::Stream. Answers pings, and queues frames while the stream is busy. They keep their
// order, except that other frames get past a large reply.
//
// Lifetime: until `closed` runs, which should destroy it.
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/rpc/protocol.h"
#include "core/net/frame_queue.h"

namespace aspen::rpc {

class FrameStream {
 public:
  struct Callbacks {
    std::function<Result<>(const Frame&)> received;  // an error closes the stream
    std::function<void()> writable;                  // the backlog has shrunk
    std::function<void(const Error&)> closed;
    std::function<bool()> has_calls;
  };

  // Unless it is `patient`, it closes as soon as the peer is unreachable.
  FrameStream(rt::Executor& executor, net::Stream& stream, Callbacks callbacks, bool patient);

  // False when the frame was not sent; `writable` or `closed` follows.
  bool try_send(const Frame& frame);
  void send(const Frame& frame);
  void send_reply(const frame::Reply& reply, TimeNs deadline);
  Result<> check_space(size_t bytes) const { return backlog_.check_space(bytes); }
  void close(const Error& why);
  void ping();
  // Whether the peer has all frames, and has answered ping().
  bool is_settled() const { return pings_ == 0 && undelivered() == 0; }

  size_t backlog() const { return backlog_.bytes(); }
  uint64_t progress() const { return stream_.progress(); }
  // Bytes that the peer has not acknowledged.
  size_t undelivered() const { return backlog() + stream_.buffered(); }
  net::Connection& connection() { return stream_.connection(); }

 private:
  struct Encoded {
    Bytes frame;
    net::SharedFrame body = {};  // if the frame is a Head
  };

  Encoded encode(const Frame& frame) const;
  void enqueue(const Frame& frame, const rt::QueueTerms& terms);
  Result<> receive(BytesView bytes);
  Result<> receive_body(Bytes data);
  void drain();

  net::Stream& stream_;
  Callbacks callbacks_;
  net::FrameQueue backlog_;
  std::optional<Bytes> head_;  // the frame whose body comes next
  size_t pings_ = 0;           // unanswered ones of ping()
  bool goodbye_due_ = false;   // after the backlog
};

}  // namespace aspen::rpc
