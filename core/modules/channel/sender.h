// Carries one Outbox to its node: dials, keeps a stream open, sends batches and passes acknowledgements back.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/module.h"
#include "core/modules/channel/router.h"
#include "core/rt/backoff.h"

namespace aspen::channel {

class Sender {
 public:
  Sender(const module::Context& context, Router& router, NodeId node, std::function<void()> on_change);
  ~Sender() { disconnect(Error(Code::CANCELLED, "the publisher has no more messages for this node")); }
  Sender(const Sender&) = delete;
  Sender& operator=(const Sender&) = delete;

  // Sends what can be sent now, and arranges for the rest.
  void pump();
  void on_connected();

 private:
  void connect(Outbox& outbox);
  void disconnect(const Error& why);
  void detach();
  void note_liveness(Outbox& outbox);
  void send(Bytes frame);
  void send_lossy(Outbox& outbox);
  void receive(const Bytes& frame);

  module::Context context_;
  Router& router_;
  NodeId node_;
  std::function<void()> on_change_;
  net::Stream* stream_ = nullptr;
  // A refused frame resets the stream, which discards the frames before it. So the backlog then goes one
  // frame at a time, or it might never get through.
  bool refused_ = false;
  bool accepted_ = false;  // the subscriber has answered on this stream
  size_t buffered_ = 0;    // in the stream, after the last pump
  TimeNs connect_at_ = 0;
  rt::Backoff redial_{kProgressInterval, kRedialDelayMax};
  rt::Timer timer_;
};

}  // namespace aspen::channel
