// What a busy leader sends a little later, so that it sends less.
//
// A commit, or a read, waits for the quickest majority only. Every message to the other followers costs the
// leader as much, and them a sync, and nobody is answered sooner for it. So a follower whose last answer was
// not needed, a spare, is sent something once in Options::linger: all there is by then. That is the thrifty
// mode of Moraru et al., "There is more consensus in egalitarian parliaments", 2013, but that nobody is left
// out. Likewise a new commit index waits for the next entries while proposals follow each other closely.
//
//   needed --a majority has answered before it--> spare --it answers before a majority has--> needed
//
// Failure: when a needed follower stalls or dies, a spare has everything a linger later at most, answers
// first, and is needed from then on.
//
// Invariants: it decides when messages leave, never what counts as a majority; nothing waits longer than
// Options::linger, and what comes after a pause of that length does not wait.
#include <algorithm>

#include "core/base/buggify.h"
#include "core/base/mutant.h"
#include "core/raft/core.h"
#include "core/raft/quorum.h"

namespace aspen::raft {
namespace {

// Proposals in quick succession before appends linger. Who waits to see each of its writes at a follower ends
// the streak with the first that does.
constexpr uint64_t kBusyStreak = 8;

}  // namespace

// Requires: the reply is not counted yet.
void Core::rank(FollowerProgress& follower, const Message& reply) {
  const bool append = reply.kind == MessageKind::append_reply;
  auto reached = [append](const FollowerProgress& one) { return append ? one.match() : one.round; };
  const uint64_t answered = append ? reply.index : reply.round;
  if (answered <= reached(follower)) return;
  const uint64_t without = quorum_reached(config(), [&](PeerId peer) -> uint64_t {
    if (peer == options_.self) return answered;  // the leader waits for its own disk in any case
    auto it = followers_.find(peer);
    return it == followers_.end() ? 0 : reached(it->second);
  });
  (append ? follower.appends : follower.rounds).spare = without >= answered;
}

bool Core::append_lingers(const FollowerProgress& follower) {
  const bool reads_wait = follower.awaited > std::min(follower.commit_sent, follower.next() - 1);
  const bool in_step = follower.state() == FollowerProgress::State::replicate && !follower.ping;
  const bool busy = streak_ >= kBusyStreak || ASPEN_BUGGIFY("raft-lingers-though-idle");
  if (!busy || !in_step || reads_wait || transfer_) return false;
  const bool entries = follower.next() <= log_.last_index();
  return (entries ? follower.appends.spare : follower.commit_sent < commit_) && lingers(follower.appends);
}

// Whether it is too early for the next message; then there is a tick for it.
bool Core::lingers(const FollowerProgress::Pace& pace) {
  if (now_ >= pace.quiet_until) return false;
  if (!ASPEN_MUTANT("raft-lingers-until-the-heartbeat"))
    linger_due_ = std::min(linger_due_, pace.quiet_until);
  return true;
}

}  // namespace aspen::raft
