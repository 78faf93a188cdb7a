// What a new node with a shared secret does before it joins: it removes the member that it was before it lost
// its directory. The removal is the ordinary one, which refuses to lose data. It comes first, because a new
// voter beside a dead one raises the quorum.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/peer_table.h"
#include "core/module/wiring.h"

namespace aspen::node::replacement {

struct Member {
  NodeId node;
  std::string address;
  bool voter = true;
  bool silent = false;  // neither the leader nor this node reaches it
  bool operator==(const Member&) const = default;
};

struct Newcomer {
  NodeId node;
  std::string address;
  bool voter = true;
  bool has_replaced = false;                    // it has found its predecessor
  std::vector<crypto::TicketPeer> listed = {};  // who answers at each listed address; zeros: nobody
};

enum class Action : uint8_t {
  join,
  remove,         // the member is its predecessor
  await_address,  // the member has its address, and still runs
  await_voter,    // the member is silent, and may or may not be its predecessor
};

struct Step {
  Action action = Action::join;
  Member member = {};
  bool operator==(const Step&) const = default;
};

// No I/O.
Step next_step(const Newcomer& self, const std::vector<Member>& members);

// Returns when the node may join, and logs what it waits for. Requires: the router knows members.
// Errors: the task's, with what it was waiting for.
rt::Task<Result<>> clear_place(rt::Cx& cx, module::Host& host, module::PeerTable& peers,
                               std::function<Newcomer()> self);

}  // namespace aspen::node::replacement
