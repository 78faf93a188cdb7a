// A stream of the blob subprotocol, for a task that waits for its frames.
//
// Both ends limit what they send ahead, so a peer that overfills the pipe has broken the protocol.
//
// Thread safety: none; the engine thread.
#pragma once

#include <deque>

#include "core/net/stream.h"
#include "core/rt/notify.h"

namespace aspen::blob {

// Waits for a notification, at the latest until `until`.
rt::Task<Result<>> wait_until(rt::Cx& cx, rt::Notify& notify, TimeNs until);

class Pipe {
 public:
  // The stream keeps the pipe alive until it closes. `arrived` is notified of each frame and of the end.
  static std::shared_ptr<Pipe> of(net::Stream& stream, std::shared_ptr<rt::Notify> arrived = nullptr);

  // A failure shows in the next take().
  void send(Bytes frame);
  // None yet, or a frame. Errors: CONNECTION_LOST; UNAVAILABLE and OVERLOADED if the peer refused the stream.
  Result<std::optional<Bytes>> take();
  // Errors: as take(); CONNECTION_LOST also after `patience`.
  rt::Task<Result<Bytes>> next(rt::Cx& cx, DurationNs patience);
  // Drops what still arrives. The end that opened the stream also closes it.
  void end();

 private:
  net::Stream* stream_ = nullptr;
  std::string peer_;
  std::shared_ptr<rt::Notify> arrived_;
  std::deque<Bytes> frames_;
  std::optional<Error> closed_;
};

struct EndPipe {
  std::shared_ptr<Pipe> pipe;
  void operator()(Pipe* /*same*/) const { pipe->end(); }
};
// Ends the pipe when it goes.
using OpenPipe = std::unique_ptr<Pipe, EndPipe>;

}  // namespace aspen::blob
