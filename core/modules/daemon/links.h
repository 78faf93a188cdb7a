// The daemon subprotocol on a link (core/module/link.h).
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/link.h"
#include "core/modules/daemon/protocol.h"
#include "core/modules/mesh/mesh.h"

namespace aspen::daemon {

// The request may have reached a node that is now gone.
bool is_lost_connection(const Retry& retry);

class Links {
 public:
  using Handler = std::function<void(const net::Connection& from, Request request, Respond respond)>;

  Links(rt::Executor& executor, module::PeerTable& peers, mesh::Mesh& mesh);

  // Serves a stream that a peer opened.
  void accept(net::Stream& stream, Handler handler);
  // The bytes of answers that wait to be sent to the node.
  size_t unsent_answers(const NodeId& node) const;

  // Gives up after kRecheckPeriod, while the dial continues.
  rt::Task<Result<>> connect(rt::Cx& cx, NodeId node);
  // Returns the request's id. `respond` runs once, never inside this call; if the stream closes, with a
  // Retry. Errors: there is no connection or the queue is full, and nothing was sent.
  // Unless `life` is 0, a host refuses the command for a daemon with another life.
  Result<uint64_t> send(const NodeId& node, const std::string& name, Command command, Respond respond,
                        uint64_t life = 0);
  // Whether the node is connected and reads Event::timeout.
  bool takes_timeouts(const NodeId& node) const;
  // Whether the node has answered any request since then.
  bool has_answered(const NodeId& node, TimeNs since) const;
  // False if the node is connected and runs a release from before that version of the subprotocol.
  bool takes(const NodeId& node, uint32_t version);
  // Takes back and forgets a request that has not left this node. False for any other.
  bool withdraw(uint64_t request) { return calls_.withdraw(request); }
  void forget(uint64_t request) { std::ignore = withdraw(request) || calls_.forget(request); }
  // Forgets an actor's call, and asks its host not to start it. True if it had not left this node.
  bool cancel(const NodeId& node, uint64_t request, const std::string& name, ActorCancel call);
  // Connects, sends and waits. Errors: the one in a Reply, or the cancel reason.
  rt::Task<Result<Answer>> ask(rt::Cx& cx, NodeId node, std::string name, Command command, uint64_t life = 0);
  // Ends the requests to a node that has failed, before the connection times out.
  void drop(const NodeId& node);

 private:
  rt::Executor& executor_;
  module::PeerTable& peers_;
  mesh::Mesh& mesh_;
  module::Calls<Answer> calls_;
  std::map<NodeId, std::weak_ptr<module::Link>> incoming_;  // the latest of each node
};

}  // namespace aspen::daemon
