#include "core/modules/mesh/links.h"

#include "core/modules/mesh/limits.h"
#include "core/net/limits.h"

namespace aspen::mesh {

void Links::send(const NodeId& node, Bytes frame) {
  if (net::Connection* connection = peers_.find(node)) {
    if (!send_on(*connection, std::move(frame))) lost_(node, false);
    return;
  }
  if (!peers_.dial(node)) return lost_(node, false);
  Waiting& waiting = dialing_[node];
  if (waiting.bytes > kQueuedBytesMax) return lost_(node, false);
  waiting.bytes += frame.size();
  waiting.frames.push_back(std::move(frame));
}

Result<> Links::send_on(net::Connection& connection, Bytes frame) {
  const NodeId node = connection.peer();
  auto link = streams_.find(node);
  if (link == streams_.end() || &link->second.stream->connection() != &connection) {
    ASPEN_TRY(net::Stream * stream, connection.open_stream(module::kMesh));
    stream->make_patient();
    stream->on_frame(
        [stream](const Bytes&) { stream->reset(Code::PROTOCOL, "a mesh stream has one direction"); });
    stream->on_close([this, node, stream](const Error&) {
      const auto current = streams_.find(node);
      if (current == streams_.end() || current->second.stream != stream) return;
      streams_.erase(current);
      lost_(node, true);
    });
    link = streams_.insert_or_assign(node, Link{stream}).first;
  }
  link->second.used_at = now_;
  if (link->second.stream->buffered() > kQueuedBytesMax)
    return fail(Code::OVERLOADED, "the peer does not read");
  if (frame.size() > limits::kSmallFrameBytes && connection.short_of_buffers())
    return fail(Code::OVERLOADED, "the peer's ticket is short of buffers");
  return link->second.stream->send(std::move(frame));
}

void Links::expire(TimeNs now) {
  now_ = now;
  if (now < expire_at_) return;
  expire_at_ = now + kRepairPeriod;
  std::erase_if(streams_, [now](const auto& link) {
    if (now - link.second.used_at < kUnusedTime) return false;
    link.second.stream->finish();
    return true;
  });
}

void Links::dial_ended(const NodeId& node) {
  auto waiting = dialing_.extract(node);
  if (!waiting) return;
  if (peers_.find(node) == nullptr) return lost_(node, false);
  for (Bytes& frame : waiting.mapped().frames) send(node, std::move(frame));
}

}  // namespace aspen::mesh
