// A stream that carries one request and its reply, each of any number of frames, for a task that waits for
// its frames.
//
// Both ends limit what they send ahead, so a peer that overfills the pipe has broken the protocol.
//
// Thread safety: none; the engine thread.
#pragma once

#include <deque>

#include "core/module/tasks.h"

namespace aspen::module {

class Pipe {
 public:
  struct Limits {
    size_t frames_ahead;         // received and not taken, besides the first
    size_t request_frame_bytes;  // at the end that accepted the stream
  };

  // The stream keeps the pipe alive until it closes. `arrived` is notified of each frame and of the end.
  static std::shared_ptr<Pipe> of(net::Stream& stream, Limits limits,
                                  std::shared_ptr<rt::Notify> arrived = nullptr);

  // A failure shows in the next take().
  void send(Bytes frame);
  // None yet, or a frame. Errors: CONNECTION_LOST; UNAVAILABLE and OVERLOADED if the peer refused the stream.
  Result<std::optional<Bytes>> take();
  // Errors: as take(); CONNECTION_LOST also after `patience` in which no transfer advanced.
  rt::Task<Result<Bytes>> next(rt::Cx& cx, DurationNs patience);
  // Whether much has been sent or received since the last call.
  bool has_advanced();
  // Whether the peer's ticket is short of buffers.
  bool congested() const { return stream_ != nullptr && stream_->connection().short_of_buffers(); }
  // As net::Stream's.
  void make_patient() {
    if (stream_ != nullptr) stream_->make_patient([] { return true; });
  }
  // Drops what still arrives. The end that opened the stream also closes it.
  void end();
  // What Stream::on_close said, once it has.
  const std::optional<std::string>& close_message() const { return close_message_; }

 private:
  net::Stream* stream_ = nullptr;
  uint64_t progress_ = 0;
  std::string peer_;
  std::shared_ptr<rt::Notify> arrived_;
  std::deque<Bytes> frames_;
  std::optional<Error> closed_;
  std::optional<std::string> close_message_;
};

struct EndPipe {
  std::shared_ptr<Pipe> pipe;
  void operator()(Pipe* /*same*/) const { pipe->end(); }
};
// Ends the pipe when it goes.
using OpenPipe = std::unique_ptr<Pipe, EndPipe>;

}  // namespace aspen::module
