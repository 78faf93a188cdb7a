// Binary WebSocket messages (RFC 6455, section 5), without I/O. It answers pings.
//
// wslay masks one byte at a time, which takes longer than encryption. So a message that is one whole, valid
// frame passes it by. It gets all other input: control frames, fragments, headers that a read has split, and
// errors.
//
// Thread safety: none.
#pragma once

#include <array>
#include <functional>

#include "core/base/bytes.h"
#include "core/base/error.h"
#include "core/rt/env.h"

struct wslay_event_context;

namespace aspen::net {

class WebSocket {
 public:
  enum class Side : uint8_t { client, server };
  using Deliver = std::function<void(BytesView message)>;

  // Frames are appended to `output`.
  WebSocket(Side side, rt::Env& env, Bytes& output);
  ~WebSocket();
  WebSocket(const WebSocket&) = delete;
  WebSocket& operator=(const WebSocket&) = delete;

  void send(BytesView message);
  // `deliver` may call send(). Errors: PROTOCOL, also for text and for a message over kTunnelPacketBytesMax;
  // CONNECTION_LOST after a close frame.
  Result<> receive(BytesView input, const Deliver& deliver);

 private:
  struct Callbacks;
  using Mask = std::array<uint8_t, 4>;

  Mask next_mask();
  // False if `input` does not begin with the header of a whole binary message.
  bool take_message(BytesView& input, const Deliver& deliver);
  void continue_message(BytesView& input, const Deliver& deliver);

  const Side side_;
  rt::Env& env_;
  Bytes& output_;
  wslay_event_context* context_ = nullptr;
  std::array<uint8_t, 256> masks_{};
  size_t masks_left_ = 0;

  // Of receive().
  BytesView input_;
  const Deliver* deliver_ = nullptr;
  Bytes message_;
  size_t message_left_ = 0;  // of one that passes the library by
  Mask message_mask_{};      // turned to its next byte
  uint64_t payload_left_ = 0;
  bool in_frame_ = false;  // the library has a part of one
  bool in_message_ = false;
  bool in_control_frame_ = false;
  bool refused_ = false;
};

}  // namespace aspen::net
