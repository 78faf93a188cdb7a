// An idle group stops its heartbeats and election timers, so that a node can have thousands of groups.
//
// What heartbeats prove is mostly that a node is there, and its links prove that once for all groups
// (Options::node_heard). While a group is quiet, a sign of life from a member's node counts as one from the
// member, as long as no message between the two can have been lost.
//
//   awake --unused for quiet_after, followers in contact have everything--> settling: `quiet` for heartbeats
//   settling --all followers in contact, a majority, have answered that round--> quiet
//   settling, quiet --a proposal, a read, a change, any other message--> awake
//   quiet --check_quiet() finds the leader's node, or a majority's, silent--> awake
//
// A member that wakes tells the others: a leader by a heartbeat, a follower by `wake`. A follower that is
// away keeps nobody awake. When it returns it campaigns, or answers check_quiet()'s heartbeat, which wakes
// the leader.
//
// Invariants: only timers stop. A quiet leader confirms each read with a majority, its lease ends when it
// would have, and promises are kept. So a lost message or a wrong sign of life costs time, never safety.
#include <algorithm>

#include "core/base/buggify.h"
#include "core/base/mutant.h"
#include "core/raft/core.h"

namespace aspen::raft {

bool Core::node_is_there(PeerId peer) const {
  const TimeNs heard = options_.node_heard(peer, kNever);
  return heard != 0 && now_ - heard < options_.election;
}

TimeNs Core::last_contact(PeerId peer, const FollowerProgress& follower) const {
  if (!quiet_ || follower.round < quiet_round_) return follower.contact;
  return std::max(follower.contact, options_.node_heard(peer, follower.contact));
}

bool Core::in_contact(PeerId peer, const FollowerProgress& follower) const {
  return now_ - last_contact(peer, follower) < options_.election;
}

// A disk in trouble needs heartbeats: they say when it is well again.
bool Core::is_at_rest() const {
  return commit_ == log_.last_index() && disk_.index() == commit_ && !reluctant_ && !room_;
}

bool Core::may_go_quiet() const {
  if (options_.quiet_after == 0 || !is_at_rest() || applied_ != commit_) return false;
  if (!reads_.empty() || transfer_ || !sending_.empty() || config().joint()) return false;
  const bool idle = quiet_round_ != 0 || now_ - used_at_ >= options_.quiet_after;
  if (!idle && !ASPEN_BUGGIFY("raft-quiet-early") && !ASPEN_BUGGIFY("raft-quiet-between-commands"))
    return false;
  return std::ranges::all_of(followers_, [this](const auto& item) {
    const auto& [peer, follower] = item;
    return !in_contact(peer, follower) ||
           (follower.match() == commit_ && !follower.reluctant && !follower.room && node_is_there(peer));
  });
}

// Instead of a round of heartbeats. False when that is due after all.
bool Core::settle() {
  if (!may_go_quiet()) {
    quiet_round_ = 0;
    return false;
  }
  if (quiet_round_ == 0) quiet_round_ = ++round_;
  for (auto& [peer, follower] : followers_) {
    if (in_contact(peer, follower)) {
      follower.commit_sent = commit_;
      send({.kind = MessageKind::quiet, .to = peer, .commit = commit_, .round = quiet_round_});
    } else {
      follower.probe(true);
      send_heartbeat(peer, follower);
    }
  }
  finish_settling();
  return true;
}

void Core::finish_settling() {
  if (quiet_round_ == 0 || quiet_) return;
  const auto agrees = [this](const auto& item) {
    return item.second.round >= quiet_round_ || !in_contact(item.first, item.second);
  };
  quiet_ = std::ranges::all_of(followers_, agrees) && quorum_is_active() && may_go_quiet();
}

// A heartbeat, whose round is answered only by a follower that agrees.
void Core::on_quiet(Message message) {
  const bool complete = message.commit == log_.last_index();
  const uint64_t round = std::exchange(message.round, 0);
  if (!heard_from_leader(message)) return;
  commit_to(std::min(message.commit, log_.last_index()));
  const bool agrees = options_.quiet_after > 0 && complete && is_at_rest() && asked_.empty() && !catch_up_ &&
                      node_is_there(leader_);
  if (quiet_ && !agrees) ++wakes_;
  quiet_ = agrees;
  if (agrees) message.round = round;
  on_heartbeat(message);
}

// Before any message is handled.
void Core::wake_for(const Message& message) {
  if (options_.quiet_after == 0) return;
  if (role_ == Role::leader && message.kind == MessageKind::heartbeat_reply) {
    const auto follower = followers_.find(message.from);
    if (follower != followers_.end() && in_contact(message.from, follower->second)) return;
    if (ASPEN_MUTANT("raft-quiet-ignores-who-returns")) return;
  }
  const bool from_leader = role_ == Role::follower && message.from == leader_ && message.term == hard_.term;
  if (message.kind == MessageKind::read_index) used_at_ = now_;
  if (!from_leader) return start_timers();
  if (!quiet_ || message.kind == MessageKind::quiet) return;
  quiet_ = false;
  ++wakes_;
  timer_from_ = now_;
}

void Core::wake(TimeNs now) {
  advance(now);
  used_at_ = now_;
  start_timers();
}

void Core::start_timers() {
  if (quiet_ && role_ == Role::leader) {
    for (auto& [peer, follower] : followers_) follower.contact = last_contact(peer, follower);
    heartbeat_due_ = now_;
    patient_until_ = now_ + 2 * options_.heartbeat;  // it may be this process that was silent
  } else if (quiet_) {
    // The random part of the timeout is left in any case, or all followers would campaign at once.
    timer_from_ =
        std::max({timer_from_, options_.node_heard(leader_, timer_from_), now_ - options_.election});
    send({.kind = MessageKind::wake, .to = leader_});
  }
  if (std::exchange(quiet_, false)) ++wakes_;
  quiet_round_ = 0;
}

void Core::check_quiet(TimeNs now) {
  advance(now);
  if (!quiet_) return;
  if (role_ != Role::leader) {
    const TimeNs heard = std::max(timer_from_, options_.node_heard(leader_, timer_from_));
    if (now_ - heard >= options_.election && !ASPEN_MUTANT("raft-quiet-outlives-the-leader")) start_timers();
    return;
  }
  if (!quorum_is_active()) return start_timers();
  for (auto& [peer, follower] : followers_) {
    if (!in_contact(peer, follower) && node_is_there(peer)) send_heartbeat(peer, follower);
  }
}

std::vector<Message> Core::farewells() const {
  std::vector<Message> messages;
  const auto tell = [&](PeerId peer) {
    messages.push_back({.kind = MessageKind::wake, .from = options_.self, .to = peer, .term = hard_.term});
  };
  if (options_.quiet_after == 0) return messages;
  for (const auto& [peer, follower] : followers_) tell(peer);
  if (role_ != Role::leader && leader_ != kNobody) tell(leader_);
  return messages;
}

}  // namespace aspen::raft
