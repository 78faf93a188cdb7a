#include "core/net/tunnel/websocket.h"

#include <wslay/wslay.h>

#include <algorithm>
#include <cstring>

#include "core/base/assert.h"
#include "core/net/tunnel/tunnels.h"

namespace aspen::net {
namespace {

constexpr uint8_t kFinalBinaryFrame = 0x80 | WSLAY_BINARY_FRAME;
constexpr uint8_t kMaskedBit = 0x80;
constexpr uint8_t kLengthFollows = 126;  // in two bytes
static_assert(kTunnelPacketBytesMax == UINT16_MAX);

void append_masked(Bytes& out, BytesView payload, const uint8_t* mask) {
  const size_t start = out.size();
  out.resize_and_overwrite(start + payload.size(), [=](char* data, size_t /*capacity*/) {
    uint32_t key = 0;
    std::memcpy(&key, mask, sizeof key);
    size_t at = 0;
    for (uint32_t word = 0; at + sizeof word <= payload.size(); at += sizeof word) {
      std::memcpy(&word, payload.data() + at, sizeof word);
      word ^= key;
      std::memcpy(data + start + at, &word, sizeof word);
    }
    for (; at < payload.size(); ++at)
      data[start + at] = static_cast<char>(payload[at] ^ mask[at % sizeof key]);
    return start + payload.size();
  });
}

}  // namespace

struct WebSocket::Callbacks {
  static WebSocket& of(void* user) { return *static_cast<WebSocket*>(user); }

  static ssize_t read(wslay_event_context* context, uint8_t* out, size_t size, int /*flags*/, void* user) {
    BytesView& input = of(user).input_;
    size = input.copy(reinterpret_cast<char*>(out), size);
    input.remove_prefix(size);
    if (size > 0) return static_cast<ssize_t>(size);
    wslay_event_set_error(context, WSLAY_ERR_WOULDBLOCK);
    return -1;
  }

  static ssize_t write(wslay_event_context* /*context*/, const uint8_t* data, size_t size, int /*flags*/,
                       void* user) {
    of(user).output_.append(as_bytes(data, size));
    return static_cast<ssize_t>(size);
  }

  static int mask(wslay_event_context* /*context*/, uint8_t* out, size_t size, void* user) {
    std::copy_n(of(user).next_mask().data(), size, out);
    return 0;
  }

  static void frame(wslay_event_context* /*context*/, const wslay_event_on_frame_recv_start_arg* header,
                    void* user) {
    WebSocket& self = of(user);
    self.in_control_frame_ = header->opcode >= WSLAY_CONNECTION_CLOSE;
    self.payload_left_ = header->payload_length;
    if (self.in_control_frame_) return;
    self.in_message_ = header->fin == 0;
    self.refused_ |= header->opcode == WSLAY_TEXT_FRAME ||
                     header->payload_length > kTunnelPacketBytesMax - self.message_.size();
  }

  static void chunk(wslay_event_context* /*context*/, const wslay_event_on_frame_recv_chunk_arg* part,
                    void* user) {
    WebSocket& self = of(user);
    self.payload_left_ -= part->data_length;
    self.in_frame_ = self.payload_left_ > 0;
    if (!self.in_control_frame_ && !self.refused_)
      self.message_.append(as_bytes(part->data, part->data_length));
  }

  static void message(wslay_event_context* /*context*/, const wslay_event_on_msg_recv_arg* whole,
                      void* user) {
    WebSocket& self = of(user);
    if (whole->opcode != WSLAY_BINARY_FRAME || self.refused_) return;
    (*self.deliver_)(self.message_);
    self.message_.clear();
  }
};

WebSocket::WebSocket(Side side, rt::Env& env, Bytes& output) : side_(side), env_(env), output_(output) {
  const wslay_event_callbacks callbacks{.recv_callback = Callbacks::read,
                                        .send_callback = Callbacks::write,
                                        .genmask_callback = Callbacks::mask,
                                        .on_frame_recv_start_callback = Callbacks::frame,
                                        .on_frame_recv_chunk_callback = Callbacks::chunk,
                                        .on_msg_recv_callback = Callbacks::message};
  const auto init = side == Side::client ? wslay_event_context_client_init : wslay_event_context_server_init;
  const int status = init(&context_, &callbacks, this);
  ASPEN_ASSERT(status == 0);
  // The library would make an allocation for each fragment, however small.
  wslay_event_config_set_no_buffering(context_, 1);
}

WebSocket::~WebSocket() {
  wslay_event_context_free(context_);
}

WebSocket::Mask WebSocket::next_mask() {
  Mask mask{};
  if (masks_left_ < mask.size()) {
    masks_left_ = masks_.size();
    env_.random(masks_.data(), masks_.size());
  }
  masks_left_ -= mask.size();
  std::copy_n(masks_.data() + masks_left_, mask.size(), mask.data());
  return mask;
}

void WebSocket::send(BytesView message) {
  const size_t size = message.size();
  if (size > kTunnelPacketBytesMax || wslay_event_get_close_sent(context_) != 0) return;
  const bool masks = side_ == Side::client;
  output_ += static_cast<char>(kFinalBinaryFrame);
  output_ += static_cast<char>(std::min<size_t>(size, kLengthFollows) | (masks ? kMaskedBit : 0));
  if (size >= kLengthFollows) output_ += {static_cast<char>(size >> 8U), static_cast<char>(size)};
  if (masks) {
    const Mask mask = next_mask();
    output_ += as_bytes(mask.data(), mask.size());
    append_masked(output_, message, mask.data());
  } else {
    output_ += message;
  }
}

bool WebSocket::take_message(BytesView& input, const Deliver& deliver) {
  const uint8_t* head = byte_data(input);
  if (in_frame_ || in_message_ || input.size() < 4 || head[0] != kFinalBinaryFrame) return false;
  const bool masked = side_ == Side::server;
  const size_t length = head[1] ^ (masked ? kMaskedBit : 0);
  const bool is_long = length == kLengthFollows;
  const size_t size = is_long ? (size_t{head[2]} << 8U) | head[3] : length;
  const size_t head_size = (is_long ? 4 : 2) + (masked ? sizeof(Mask) : 0);
  if (length > kLengthFollows || size < length || input.size() < head_size) return false;
  if (masked) std::copy_n(head + head_size - sizeof(Mask), sizeof(Mask), message_mask_.begin());
  input.remove_prefix(head_size);
  message_left_ = size;
  continue_message(input, deliver);
  return true;
}

void WebSocket::continue_message(BytesView& input, const Deliver& deliver) {
  const BytesView payload = input.substr(0, message_left_);
  input.remove_prefix(payload.size());
  message_left_ -= payload.size();
  if (side_ == Side::client && message_left_ == 0 && message_.empty()) return deliver(payload);
  append_masked(message_, payload, message_mask_.data());
  std::ranges::rotate(message_mask_, message_mask_.begin() + (payload.size() % sizeof(Mask)));
  if (message_left_ > 0) return;
  deliver(message_);
  message_.clear();
}

Result<> WebSocket::receive(BytesView input, const Deliver& deliver) {
  deliver_ = &deliver;
  bool valid = wslay_event_want_read(context_) != 0;
  if (message_left_ > 0) continue_message(input, deliver);
  while (valid && !refused_ && !input.empty()) {
    if (take_message(input, deliver)) continue;
    // The library must not read ahead into the next frame, so it gets a header byte by byte.
    input_ = input.substr(0, std::max<uint64_t>(payload_left_, 1));
    const size_t offered = input_.size();
    in_frame_ = true;
    valid = wslay_event_recv(context_) == 0 && wslay_event_want_read(context_) != 0;
    input.remove_prefix(offered - input_.size());
  }
  wslay_event_send(context_);
  if (refused_)
    return fail(Code::PROTOCOL, "a WebSocket message is text, or over {} bytes", kTunnelPacketBytesMax);
  if (valid) return {};
  if (wslay_event_get_close_received(context_) != 0)
    return fail(Code::CONNECTION_LOST, "closed by the other end");
  return fail(Code::PROTOCOL, "a WebSocket frame is malformed");
}

}  // namespace aspen::net
