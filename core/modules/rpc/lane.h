// The driver of one Caller: a stream to each of its providers.
//
// A node has three lanes, so that small unary calls wait neither behind large ones, nor behind the parts of
// streaming calls, nor for the repair of their lost packets.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/peer_table.h"
#include "core/modules/rpc/alarm.h"
#include "core/modules/rpc/caller.h"
#include "core/modules/rpc/frame_stream.h"
#include "core/rt/notify.h"

namespace aspen::rpc {

struct AwaitedCall : OutgoingCall {
  rt::Notify changed;
};

// Its program and host if it has announced them, and its id.
std::string describe_provider(const mesh::Mesh& mesh, const NodeId& node);

class Lane final : private Caller::Io {
 public:
  Lane(const module::Context& context, const mesh::Mesh& mesh, Directory& directory, bool patient);

  // Takes only AwaitedCalls.
  Caller& caller() { return caller_; }
  const Caller& caller() const { return caller_; }

  void on_change(const mesh::Peer& peer);
  void on_connected(net::Connection& connection);
  void on_disconnected(const NodeId& node, const Error& why);
  void stop();

 private:
  Result<> attach(net::Connection& connection);

  TimeNs now() const override { return context_.executor.now(); }
  void wake_at(TimeNs at) override { alarm_.request(at); }
  Result<> open(const NodeId& node) override;
  void changed(OutgoingCall& call) override { static_cast<AwaitedCall&>(call).changed.notify_all(); }
  bool try_send(const NodeId& node, const Frame& frame) override { return links_.at(node).try_send(frame); }
  void send(const NodeId& node, const Frame& frame) override { links_.at(node).send(frame); }
  DurationNs round_trip(const NodeId& node) override;
  net::Liveness liveness(const NodeId& node) override { return context_.peers.liveness(node); }
  bool confirm(const NodeId& node, bool after_idling) override {
    return links_.at(node).connection().confirm(after_idling);
  }
  std::string describe(const NodeId& node) override { return describe_provider(mesh_, node); }
  size_t window_bytes(const NodeId& node) override { return links_.at(node).connection().window_bytes(); }
  const crypto::Membership& membership(const NodeId& node) override {
    return links_.at(node).connection().membership();
  }

  module::Context context_;
  const mesh::Mesh& mesh_;
  const bool patient_;  // as in FrameStream
  Caller caller_;
  Alarm alarm_;
  std::set<NodeId> dialing_;
  std::map<NodeId, FrameStream> links_;
};

}  // namespace aspen::rpc
