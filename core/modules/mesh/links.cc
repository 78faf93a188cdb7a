#include "core/modules/mesh/links.h"

#include "core/net/limits.h"

namespace aspen::mesh {

void Links::send(const NodeId& node, Bytes frame) {
  if (net::Connection* connection = peers_.find_open(node); connection != nullptr && !frame.empty()) {
    if (!send_on(*connection, std::exchange(frame, {}))) return lost_(node, false);
  }
  if (peers_.find(node) != nullptr) return;
  const bool is_new = !dialing_.contains(node);
  if (is_new && !may_dial(node)) return lost_(node, false);
  Waiting& waiting = dialing_[node];
  if (waiting.bytes > kQueuedBytesMax) return lost_(node, false);
  waiting.bytes += frame.size();
  if (!frame.empty()) waiting.frames.push_back(std::move(frame));
  dials_ += is_new ? 1 : 0;
  if (is_new && !gossip_.is_member(node) && !undamped() && !ASPEN_MUTANT("mesh-dials-unbounded")) {
    waiting.queued_at = now_;
    queue_.push_back(node);
    dial_queued();
  } else if (!waiting.queued_at) {
    dial(node);  // a dial under way gets the addresses that have become known
  }
}

// A node without any member keeps trying: after a restart of all, publishers wait only briefly for it.
bool Links::may_dial(const NodeId& node) const {
  const auto failed = failures_.find(node);
  if (failed == failures_.end() || now_ >= failed->second.retry_at || undamped() ||
      ASPEN_MUTANT("mesh-redials-at-once"))
    return true;
  return gossip_.is_member(node) && std::ranges::none_of(gossip_.members(), [this](const NodeId& one) {
           return peers_.find(one) != nullptr;
         });
}

void Links::dial(const NodeId& node) {
  if (peers_.dial(node)) return;
  dialing_.erase(node);
  slots_.erase(node);
  lost_(node, false);
}

void Links::dial_queued() {
  const LocalHealth& health = gossip_.health();
  std::erase_if(slots_, [&](const auto& one) { return now_ - one.second >= health.stretch(kDialSlotTime); });
  while (!queue_.empty() && slots_.size() < kDialsMax) {
    const NodeId node = queue_.front();
    queue_.pop_front();
    if (std::exchange(dialing_.at(node).queued_at, {}) < now_ - health.stretch(kExchangeTime)) {
      dialing_.erase(node);
      lost_(node, false);
    } else {
      slots_[node] = now_;
      dial(node);
    }
  }
}

Gossip::Link Links::describe(const NodeId& node) const {
  using enum Gossip::Link::State;
  const net::Connection* connection = peers_.find_open(node);
  if (connection == nullptr) return {dialing_.contains(node) && dialing_.at(node).queued_at ? queued : none};
  const uint32_t version = connection->version(module::kMesh).value_or(0);
  if (connection->liveness() == net::Liveness::answering) return {answering, version};
  return {connection->liveness() == net::Liveness::silent ? silent : unreachable, version};
}

Result<> Links::send_on(net::Connection& connection, Bytes frame) {
  const NodeId node = connection.peer();
  auto link = streams_.find(node);
  if (link == streams_.end() || &link->second.stream->connection() != &connection) {
    ASPEN_TRY(net::Stream * stream, connection.open_stream(module::kMesh));
    stream->make_patient();
    stream->background = true;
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

void Links::tick(TimeNs now) {
  now_ = now;
  dial_queued();
  if (now < expire_at_) return;
  expire_at_ = now + kRepairPeriod;
  std::erase_if(failures_, [now](const auto& one) { return now - one.second.retry_at > kDialPauseMax; });
  std::erase_if(streams_, [&](const auto& link) {
    if (now - link.second.used_at < kUnusedTime || std::ranges::count(gossip_.neighbours(), link.first) > 0)
      return false;
    link.second.stream->finish();
    return true;
  });
}

void Links::dial_ended(const NodeId& node) {
  const bool connected = peers_.find(node) != nullptr;
  if (connected) forgive(node);
  auto waiting = dialing_.extract(node);
  if (!waiting) return;
  std::erase(queue_, node);
  slots_.erase(node);
  if (connected) {
    for (Bytes& frame : waiting.mapped().frames) send(node, std::move(frame));
  } else {
    Failures& failed = failures_.try_emplace(node, Failures{now_}).first->second;
    failed.retry_at = now_ + std::min((now_ - failed.since) / 2, kDialPauseMax);
    lost_(node, false);
  }
  dial_queued();
}

}  // namespace aspen::mesh
