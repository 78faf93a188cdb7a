// The actor as its own body sees it. It lives as long as the body; only the body's own task uses it, not the
// tasks it spawns (those use System).
//
// Thread safety: none; one executor's thread.
#pragma once

#include "core/actor/limits.h"
#include "core/actor/system.h"

namespace aspen::actor {

class Self {
 public:
  Self(System& system, Cell& cell, rt::Cx& cx) : system_(system), cell_(cell), cx_(cx) {}
  Self(const Self&) = delete;
  Self& operator=(const Self&) = delete;

  ActorId id() const { return cell_.id; }
  // Tasks that are spawned in its region end with the actor.
  rt::Cx& cx() { return cx_; }

  // co_await -> Result<Message>: the oldest message that matches. Errors: the exit or cancel the actor was
  // given; nothing is taken then.
  Mailbox::ReceiveAlways receive(Match match = {}) { return cell_.mailbox->receive(cx_, std::move(match)); }
  // co_await -> Result<std::optional<Message>>: empty when none came in time. 0 asks without waiting.
  Mailbox::Receive receive_until(Match match, TimeNs until) {
    return cell_.mailbox->receive(cx_, std::move(match), until);
  }

  // See System. send() refuses when the mailbox is full.
  Result<> send(ActorId to, Payload payload) { return system_.send(to, std::move(payload), id()); }

  Result<ActorId> spawn(std::string_view label, Body body, SpawnOptions options = {});
  // Linked before it runs.
  Result<ActorId> spawn_link(std::string_view label, Body body, SpawnOptions options = {});

  // From now on the abnormal end of either ends the other too, unless it traps exits. One that is gone counts
  // as one that ends now, with `noproc`. Errors: INVALID_ARGUMENT for itself, LIMIT_EXCEEDED when this or the
  // other has too many (limits::kActorSignalsMax).
  Result<> link(ActorId other) { return system_.link(cell_, other); }
  // Exits of others become messages. Only kill() does not.
  void trap_exits(bool trap) { cell_.traps_exits = trap; }

  // `co_return self.exit(reason)`: the body ends with another reason than its result would give.
  Result<> exit(ExitReason reason) {
    cell_.chosen = std::move(reason);
    return {};
  }

 private:
  System& system_;
  Cell& cell_;
  rt::Cx& cx_;
};

}  // namespace aspen::actor
