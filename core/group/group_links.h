// What the groups of a node have in common on the network: to every node that has a part in any of them one
// kRaft stream in each direction, opened by its sender, whatever the number of groups. Each frame names its
// group; what several groups say to a node in one turn leaves together.
//
// A message for a node that is not connected starts a dial and is dropped, as is one for a group that this
// node has no part in: Raft sends again. Snapshots travel on streams of their own, so that their bulk never
// delays a heartbeat.
//
// Nodes that share a group which may go quiet (core/raft/core_quiet.cc) send each other a pulse in each
// heartbeat period, which stands for the heartbeats of all such groups.
//
// Thread safety: none; the engine thread.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "core/group/frame_inbox.h"
#include "core/net/endpoint.h"
#include "core/raft/types.h"
#include "core/rt/region.h"

namespace aspen::node {

class RaftTransport;

class GroupLinks {
 public:
  // `region` outlives the links and is closed before they go.
  explicit GroupLinks(rt::Region& region) : region_(region) {}

  // Before the first message. Without an endpoint (an embedded node, or one that closes) messages go nowhere.
  void attach(net::Endpoint* endpoint) { endpoint_ = endpoint; }
  net::Endpoint* endpoint() { return endpoint_; }

  // Of the snapshots that this node sends for groups other than the default store's. 0: the default.
  static constexpr uint64_t kMoveBytesPerSecond = 128u << 20;
  void limit_moves(uint64_t bytes_per_second);
  // Waits until that rate allows a chunk of this size.
  rt::Task<Result<>> pace_move(rt::Cx& cx, size_t bytes);

  // Requires: the group is not there. It outlives its place here.
  void add(raft::GroupId group, RaftTransport& transport);
  void remove(raft::GroupId group);

  // False when the frame cannot be on its way. Bulk may fill half of a stream: there is always room for the
  // heartbeats of all groups. Requires: an endpoint.
  // What is about quiet groups is not sent to a node that does not know them.
  enum class Kind : uint8_t { word, bulk, quiet };
  bool send(const NodeId& node, const std::string& address, Bytes frame, Kind kind);

  // Set for a group that is not only for members: opens what stands for a stream of kRaft or kSnapshot. Its
  // owner then also checks the streams that it passes to accept_raft() and accept_snapshot().
  std::function<Result<net::Stream*>(net::Connection&, uint64_t subprotocol)> open_guarded;
  Result<net::Stream*> open_stream(net::Connection& connection, uint64_t subprotocol) {
    return open_guarded ? open_guarded(connection, subprotocol) : connection.open_stream(subprotocol);
  }

  // The node gets pulses for the next kPulseTime.
  static constexpr DurationNs kPulseTime = 120 * kSecond;
  void pulse_to(const NodeId& node, const std::string& address);
  // Sends them every `period`, until cancelled. `changed` is called when a node has been silent for
  // `timeout`, is heard again, or a stream to or from it has ended.
  rt::Task<Result<>> pulse(rt::Cx& cx, DurationNs period, DurationNs timeout, std::function<void()> changed);
  // As raft::Options::node_heard.
  TimeNs heard(const NodeId& node, TimeNs since) const;

  // The endpoint's callbacks for kRaft and kSnapshot.
  void accept_raft(net::Stream& stream);
  void accept_snapshot(net::Stream& stream);

 private:
  RaftTransport* find(raft::GroupId group) const;
  net::Stream* stream_to(const NodeId& node, const std::string& address);
  // Else the stream is reset.
  bool may_take_part(net::Stream& stream);
  rt::Task<Result<>> hand_over(rt::Cx& cx, std::shared_ptr<FrameInbox> inbox);

  void note_break(const NodeId& node);

  struct Pulsed {
    std::string address;
    TimeNs until = 0;
    TimeNs heard_at = 0;
    TimeNs broken_at = 0;
    bool there = false;  // at the last pulse, and no stream has ended since
  };
  using Place = std::pair<raft::GroupId, RaftTransport*>;
  rt::Region& region_;
  uint64_t move_bytes_per_second_ = kMoveBytesPerSecond;
  TimeNs move_at_ = 0;  // when the chunks so far are paid for
  net::Endpoint* endpoint_ = nullptr;
  std::vector<Place> groups_;  // by id
  std::unordered_map<NodeId, net::Stream*> streams_;
  std::map<NodeId, Pulsed> pulsed_;
  bool broken_ = false;  // a stream of a node that was there, since the last pulse
};

}  // namespace aspen::node
