// A set of actors that can hear and link to each other.
//
// Every actor has a region of its own below the system's, so it ends as regions do: its body returns, what it
// spawned is cancelled and drained. Only then is its end told, once to each link.
// Nothing of an actor runs after anybody heard of its end.
//
// Exits travel as cancel requests through the run queue, one actor after the other: no chain or cycle of
// links can recurse. kill() cannot be trapped, but is a cancel too: the body drains. Its masks end
// with the cleanup budget of the cancel (core/rt/cancel_node.h); a body that ignores its cancel never ends.
//
// Failure cases: a full mailbox refuses; an actor that is gone is NOT_FOUND to a sender, `noproc` to a link.
// A cancel of the region around the system reaches all actors at once, in no order; close() ends them in
// order.
//
// Invariants: an id is in the table from its spawn until its end was told; links join only actors of the
// table.
// Lifetime: the system is closed before it goes, and goes after whoever calls it.
// Thread safety: none; one executor's thread.
#pragma once

#include <unordered_map>

#include "core/actor/cell.h"
#include "core/actor/limits.h"

namespace aspen::actor {

class Self;

// What an actor runs. It is over when this returns: `normal` without an error, else `error`.
using Body = std::move_only_function<rt::Task<Result<>>(Self&)>;

struct SpawnOptions {
  MailboxOptions mailbox;
  // It starts with its exits trapped: no exit can come before it says so itself.
  bool trap_exits = false;
};

class System {
 public:
  explicit System(rt::Region& parent)
      : region_(parent, {.name = "actors", .children_max = limits::kActorsMax}),
        kill_timer_(parent.executor(), [this] { kill_all(); }) {}
  System(const System&) = delete;
  System& operator=(const System&) = delete;

  // Runs `body` from the next turn. `label` is for people. Errors: LIMIT_EXCEEDED (limits::kActorsMax),
  // SHUTDOWN.
  Result<ActorId> spawn(std::string_view label, Body body, SpawnOptions options = {});

  // Errors: NOT_FOUND, LIMIT_EXCEEDED, OVERLOADED when the mailbox is full.
  Result<> send(ActorId to, Payload payload, ActorId from = {});

  // One that traps exits gets a message. Another ends with `reason`, or ignores `normal`. `killed` is kill().
  // Errors: NOT_FOUND, OVERLOADED when it has many exits that it did not receive.
  Result<> exit(ActorId to, ExitReason reason, ActorId from = {});
  // Ends it, whether it traps exits or not. Nothing happens when it is gone.
  void kill(ActorId actor);

  // True until its end is told.
  bool alive(ActorId actor) const { return cells_.contains(actor.value); }
  size_t size() const { return cells_.size(); }
  // Waits for its end. Errors: NOT_FOUND when it is gone, the cancel reason.
  rt::Task<Result<ExitReason>> wait(rt::Cx& cx, ActorId actor);
  // The same for who waits later: the event is set at its end. Errors: NOT_FOUND.
  Result<std::shared_ptr<End>> end_of(ActorId actor);

  // Spawns nothing more. Asks every actor to shut down; what is left after `grace` is killed.
  void close(std::move_only_function<void()> closed, DurationNs grace = limits::kActorsCloseGrace);
  // The same: co_await.
  rt::Region::Close close(DurationNs grace = limits::kActorsCloseGrace);

 private:
  friend class Self;
  Cell* find(ActorId actor);
  Result<Cell*> get(ActorId actor);
  Result<ActorId> start(std::string_view label, Body body, SpawnOptions options, ActorId link);
  void body_ended(Cell& cell, rt::Outcome<> outcome);
  void ended(ActorId actor);

  Result<> link(Cell& self, ActorId other);
  Result<> check_room(const Cell& cell) const;
  void take_link_exit(Cell& to, ActorId from, const ExitReason& reason);
  void take(Cell& cell, const ExitReason& reason, rt::CancelKind kind);
  void begin_close(DurationNs grace);
  std::vector<ActorId> in_order() const;
  void kill_all();

  rt::Region region_;
  bool closing_ = false;
  uint64_t last_id_ = 0;
  std::unordered_map<uint64_t, std::unique_ptr<Cell>> cells_;  // by id; in_order() to iterate
  rt::Timer kill_timer_;
};

}  // namespace aspen::actor
