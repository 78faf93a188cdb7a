#include "core/group/group_links.h"

#include <algorithm>

#include "core/base/assert.h"
#include "core/base/buggify.h"
#include "core/base/mutant.h"
#include "core/group/protocol.h"
#include "core/group/raft_transport.h"
#include "core/net/frame_queue.h"
#include "core/net/limits.h"
#include "core/raft/limits.h"

namespace aspen::node {
namespace {

constexpr uint32_t kQuietVersion = 4;  // of kRaft
constexpr raft::GroupId kPulseGroup = 0;

// The user_data of a stream to a node. On a slow link, one large entry can take longer than an election
// timeout. So while the stream is busy, heartbeats and votes take a second one.
struct RaftSender : std::enable_shared_from_this<RaftSender> {
  RaftSender(rt::Executor& executor, net::Stream& stream)
      : queue(executor, stream, limits::kStreamSendBufferBytesMax) {}

  void adopt_bypass(net::Stream* stream) {
    bypass = stream;
    if (stream != nullptr)
      stream->on_close([self = shared_from_this()](const Error&) { self->bypass = nullptr; });
  }

  net::FrameQueue queue;
  net::Stream* bypass = nullptr;
};

bool may_bypass(uint64_t kind) {
  using enum raft::MessageKind;
  constexpr std::array kKinds{pre_vote, pre_vote_reply, vote, vote_reply, heartbeat, heartbeat_reply};
  return std::ranges::count(kKinds, static_cast<raft::MessageKind>(kind)) > 0;
}

}  // namespace

void GroupLinks::limit_moves(uint64_t bytes_per_second) {
  move_bytes_per_second_ = bytes_per_second > 0 ? bytes_per_second : kMoveBytesPerSecond;
}

// A chunk is paid for afterwards, so it may be of any size, and a cancelled transfer leaves no debt.
rt::Task<Result<>> GroupLinks::pace_move(rt::Cx& cx, size_t bytes) {
  constexpr DurationNs kBurst = 100 * kMillisecond;
  while (cx.now() < move_at_) ASPEN_CO_CHECK(co_await cx.sleep_until(move_at_));
  move_at_ = std::max(move_at_, cx.now() - kBurst) +
             static_cast<DurationNs>(bytes * kSecond / move_bytes_per_second_);
  co_return Result<>();
}

void GroupLinks::add(raft::GroupId group, RaftTransport& transport) {
  ASPEN_ASSERT(find(group) == nullptr);
  groups_.emplace(std::ranges::lower_bound(groups_, group, {}, &Place::first), group, &transport);
}

void GroupLinks::remove(raft::GroupId group) {
  std::erase_if(groups_, [group](const Place& place) { return place.first == group; });
}

RaftTransport* GroupLinks::find(raft::GroupId group) const {
  auto it = std::ranges::lower_bound(groups_, group, {}, &Place::first);
  return it != groups_.end() && it->first == group ? it->second : nullptr;
}

net::Stream* GroupLinks::stream_to(const NodeId& node, const std::string& address) {
  if (auto it = streams_.find(node); it != streams_.end()) return it->second;
  net::Connection* connection = endpoint_->find(node);
  if (connection == nullptr) {
    if (!address.empty()) (void)endpoint_->connect(node, address);
    return nullptr;
  }
  auto stream = open_stream(*connection, kRaft);
  if (!stream) return nullptr;
  const auto sender = std::make_shared<RaftSender>(region_.executor(), **stream);
  (*stream)->user_data = sender.get();
  (*stream)->on_drain([sender] { sender->queue.flush(); });
  (*stream)->on_close([this, node, sender](const Error& why) {
    if (sender->bypass != nullptr) sender->bypass->reset(Code::CANCELLED, why.message);
    streams_.erase(node);
    note_break(node);
    for (auto& [id, group] : groups_) group->unreachable(node);
  });
  streams_.emplace(node, *stream);
  return *stream;
}

bool GroupLinks::send(const NodeId& node, const std::string& address, Bytes frame, Kind kind) {
  net::Stream* stream = stream_to(node, address);
  if (stream == nullptr || (kind == Kind::quiet && stream->version() < kQuietVersion)) return false;
  auto& sender = *static_cast<RaftSender*>(stream->user_data);
  net::FrameQueue& queue = sender.queue;
  wire::Reader head(frame);
  const raft::GroupId group = head.u64();
  const bool busy = stream->buffered() > limits::kSmallFrameBytes || ASPEN_BUGGIFY("node-raft-stream-busy");
  if (busy && may_bypass(head.u64())) {
    if (sender.bypass == nullptr)
      sender.adopt_bypass(open_stream(stream->connection(), kRaft).value_or(nullptr));
    if (sender.bypass != nullptr) return sender.bypass->send(std::move(frame)).has_value();
  }
  const bool bulk = kind == Kind::bulk && !ASPEN_MUTANT("node-bulk-fills-links");
  if (stream->buffered() + queue.bytes() > limits::kStreamSendBufferBytesMax / (bulk ? 2 : 1)) return false;
  if (ASPEN_BUGGIFY("node-raft-stream-reset")) stream->reset(Code::CANCELLED);
  // Groups take turns, so that one's backlog does not delay another's entries.
  return queue.force(std::move(frame), {.flow = group}).has_value();
}

void GroupLinks::pulse_to(const NodeId& node, const std::string& address) {
  Pulsed& peer = pulsed_[node];
  peer.address = address;
  peer.until = region_.executor().now() + kPulseTime;
}

TimeNs GroupLinks::heard(const NodeId& node, TimeNs since) const {
  const auto peer = pulsed_.find(node);
  return peer != pulsed_.end() && peer->second.broken_at < since ? peer->second.heard_at : 0;
}

void GroupLinks::note_break(const NodeId& node) {
  const auto peer = pulsed_.find(node);
  if (peer == pulsed_.end()) return;
  peer->second.broken_at = region_.executor().now();
  broken_ |= std::exchange(peer->second.there, false);
}

rt::Task<Result<>> GroupLinks::pulse(rt::Cx& cx, DurationNs period, DurationNs timeout,
                                     std::function<void()> changed) {
  const Bytes frame = raft::encode(kPulseGroup, {.kind = raft::MessageKind::wake, .from = 1, .to = 1});
  for (TimeNs repeat_at = kNever;;) {
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), period)));
    std::erase_if(pulsed_, [&](const auto& one) { return one.second.until <= cx.now(); });
    bool news = std::exchange(broken_, false);
    for (auto& [node, peer] : pulsed_) {
      if (endpoint_ != nullptr) send(node, peer.address, frame, Kind::quiet);
      const bool there = peer.heard_at != 0 && cx.now() - peer.heard_at < timeout;
      news |= std::exchange(peer.there, there) != there;
    }
    if (!news && cx.now() < repeat_at) continue;
    // Once more for the groups that had heard from the node after its last pulse.
    repeat_at = news ? cx.now() + timeout : kNever;
    changed();
  }
}

bool GroupLinks::may_take_part(net::Stream& stream) {
  if (endpoint_ == nullptr) {
    stream.reset(Code::SHUTDOWN);
  } else if (!open_guarded && !stream.connection().membership().is_member()) {
    // A replica holds all keys.
    stream.reset(Code::PERMISSION_DENIED, "a grant for some keys does not allow to hold replicas");
  } else {
    return true;
  }
  return false;
}

void GroupLinks::accept_raft(net::Stream& stream) {
  if (!may_take_part(stream)) return;
  stream.on_close([this, node = stream.connection().peer()](const Error&) { note_break(node); });
  stream.on_frame([this, &stream](Bytes frame) {
    auto message = raft::decode_group_message(frame);
    if (!message) return stream.reset(Code::PROTOCOL, message.error().message);
    if (message->group == kPulseGroup && stream.version() >= kQuietVersion) {
      const auto peer = pulsed_.find(stream.connection().peer());
      if (peer != pulsed_.end()) peer->second.heard_at = region_.executor().now();
      return;
    }
    RaftTransport* group = find(ASPEN_MUTANT("node-group-messages-mixed-up") ? kStoreGroup : message->group);
    if (group == nullptr) return;
    auto taken = group->receive(stream.connection().peer(), std::move(message->message));
    if (!taken) stream.reset(taken.error().code, taken.error().message);
  });
}

void GroupLinks::accept_snapshot(net::Stream& stream) {
  if (!may_take_part(stream)) return;
  if (region_.state() != rt::Region::State::open) return stream.reset(Code::SHUTDOWN);
  auto inbox = FrameInbox::of(region_, stream);
  region_
      .spawn(
          "snapshot offer", [this, inbox](rt::Cx& cx) { return hand_over(cx, inbox); },
          region_.executor().now() + limits::kSnapshotTransferTimeout)
      .then([inbox](rt::Outcome<> outcome) {
        Result<> handed_over = std::move(outcome).result();
        if (!handed_over) RaftTransport::answer(*inbox, std::move(handed_over));
      });
}

rt::Task<Result<>> GroupLinks::hand_over(rt::Cx& cx, std::shared_ptr<FrameInbox> inbox) {
  ASPEN_CO_TRY(auto first, co_await inbox->next(cx));
  if (!first || inbox->stream() == nullptr) {
    co_return fail(Code::CONNECTION_LOST, "the snapshot stream ended before its offer");
  }
  ASPEN_CO_TRY(raft::GroupMessage offer, raft::decode_group_message(*first));
  RaftTransport* group = find(offer.group);
  if (group == nullptr) {
    co_return fail(Code::NOT_FOUND, "this node has no part in group {}", offer.group);
  }
  NodeId sender = inbox->stream()->connection().peer();
  co_return group->receive_snapshot(std::move(inbox), sender, std::move(offer.message));
}

}  // namespace aspen::node
