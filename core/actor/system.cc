#include "core/actor/system.h"

#include <algorithm>

#include "core/actor/limits.h"
#include "core/actor/self.h"
#include "core/base/mutant.h"

namespace aspen::actor {
namespace {

// How a body that was not told to exit ended.
ExitReason reason_of(rt::Outcome<> outcome) {
  if (outcome.ok()) return ExitReason::normal();
  rt::Severity severity = outcome.severity();
  Error error = std::move(outcome).result().error();
  if (severity == rt::Severity::panicked) return ExitReason::panic(std::move(error.message));
  if (severity == rt::Severity::cancelled && error.code == Code::SHUTDOWN) return ExitReason::shutdown();
  return ExitReason::error(std::move(error));
}

void join(Cell& a, Cell& b) {
  a.links.insert(b.id);
  b.links.insert(a.id);
}

}  // namespace

Cell* System::find(ActorId actor) {
  auto it = cells_.find(actor.value);
  return it == cells_.end() ? nullptr : it->second.get();
}

Result<Cell*> System::get(ActorId actor) {
  Cell* cell = find(actor);
  if (cell == nullptr) return fail(Code::NOT_FOUND, "there is no actor {} (any more)", actor.value);
  return cell;
}

// ---- life

Result<ActorId> System::spawn(std::string_view label, Body body, SpawnOptions options) {
  return start(label, std::move(body), options, {});
}

Result<ActorId> System::start(std::string_view label, Body body, SpawnOptions options, ActorId link) {
  if (closing_) return fail(Code::SHUTDOWN, "{} is not started: the actor system is closing", label);
  if (cells_.size() >= limits::kActorsMax) {
    return fail(Code::LIMIT_EXCEEDED, "there are {} actors; at most {}", cells_.size(), limits::kActorsMax);
  }
  if (link) ASPEN_CHECK(check_room(*find(link)));
  ActorId id{++last_id_};
  auto owned = std::make_unique<Cell>(region_, id, label, options.mailbox);
  Cell& cell = *owned;
  cells_.emplace(id.value, std::move(owned));
  cell.traps_exits = options.trap_exits;
  if (link) join(*find(link), cell);
  cell.task = cell.region.spawn(
      cell.label.c_str(), [this, &cell, body = std::move(body)](rt::Cx& cx) mutable -> rt::Task<Result<>> {
        Self self(*this, cell, cx);
        co_return co_await body(self);
      });
  cell.task.then([this, &cell](rt::Outcome<> outcome) { body_ended(cell, std::move(outcome)); });
  return id;
}

void System::body_ended(Cell& cell, rt::Outcome<> outcome) {
  cell.ending = true;
  bool panicked = outcome.severity() == rt::Severity::panicked;
  if (cell.taken) {
    cell.reason = *cell.taken;
  } else if (cell.chosen && !panicked) {
    cell.reason = *cell.chosen;
  } else {
    cell.reason = reason_of(std::move(outcome));
  }
  cell.mailbox->refuse();
  cell.region.cancel({rt::CancelKind::shutdown, fmt::format("actor {} has ended", cell.id.value)});
  cell.region.close([this, id = cell.id] { ended(id); });
}

void System::ended(ActorId id) {
  auto node = cells_.extract(id.value);
  Cell& cell = *node.mapped();  // its region, which calls this, goes with it
  cell.mailbox->end(cell.reason);
  for (ActorId other : cell.links) {
    find(other)->links.erase(id);
    take_link_exit(*find(other), id, cell.reason);
  }
  cell.end->reason = cell.reason;
  cell.end->event.set();
  if (cells_.empty()) kill_timer_.disarm();
}

Result<std::shared_ptr<End>> System::end_of(ActorId actor) {
  ASPEN_TRY(Cell * cell, get(actor));
  return cell->end;
}

rt::Task<Result<ExitReason>> System::wait(rt::Cx& cx, ActorId actor) {
  ASPEN_CO_TRY(auto end, end_of(actor));
  ASPEN_CO_CHECK(co_await end->event.wait(cx));
  co_return end->reason;
}

void System::begin_close(DurationNs grace) {
  if (std::exchange(closing_, true)) return;
  auto ids = in_order();
  if (!ASPEN_MUTANT("actor-close-oldest-first")) std::ranges::reverse(ids);
  for (ActorId id : ids) {
    // One that traps and receives nothing is killed after the grace.
    (void)exit(id, ExitReason::shutdown());
  }
  TimeNs now = region_.executor().now();
  if (!cells_.empty()) kill_timer_.arm(grace > kNever - now ? kNever : now + grace);
}

void System::close(std::move_only_function<void()> closed, DurationNs grace) {
  begin_close(grace);
  region_.close(std::move(closed));
}

rt::Region::Close System::close(DurationNs grace) {
  begin_close(grace);
  return region_.close();
}

void System::kill_all() {
  for (ActorId id : in_order()) kill(id);
}

std::vector<ActorId> System::in_order() const {
  std::vector<ActorId> ids;
  ids.reserve(cells_.size());
  for (const auto& [id, cell] : cells_) ids.push_back({id});
  std::ranges::sort(ids);
  return ids;
}

// ---- messages

Result<> System::send(ActorId to, Payload payload, ActorId from) {
  ASPEN_TRY(Cell * cell, get(to));
  return cell->mailbox->post({.from = from,
                              .tag = payload.tag,
                              .body = std::move(payload.body),
                              .attachment = std::move(payload.attachment)});
}

// ---- exits, links

Result<> System::exit(ActorId to, ExitReason reason, ActorId from) {
  ASPEN_TRY(Cell * cell, get(to));
  if (reason.kind == ExitKind::killed) {
    kill(to);
  } else if (cell->traps_exits) {
    return cell->mailbox->post_exit({.kind = Message::Kind::exit, .from = from, .reason = std::move(reason)});
  } else if (reason.cascades()) {
    take(*cell, reason, reason.kind == ExitKind::shutdown ? rt::CancelKind::shutdown : rt::CancelKind::user);
  }
  return {};
}

void System::kill(ActorId actor) {
  if (Cell* cell = find(actor)) take(*cell, ExitReason::killed(), rt::CancelKind::user);
}

// The first exit decides the reason, but that it had to be killed is worth knowing.
void System::take(Cell& cell, const ExitReason& reason, rt::CancelKind kind) {
  if (cell.ending) return;
  if (!cell.taken || reason.kind == ExitKind::killed) cell.taken = reason;
  cell.mailbox->refuse();
  cell.task.cancel({kind, fmt::format("actor {} was told to exit: {}", cell.id.value, reason.to_string())});
}

void System::take_link_exit(Cell& to, ActorId from, const ExitReason& reason) {
  if (ASPEN_MUTANT("actor-links-do-nothing")) return;
  if (to.traps_exits && !ASPEN_MUTANT("actor-links-ignore-traps")) {
    to.mailbox->post_signal({.kind = Message::Kind::exit, .from = from, .reason = reason});
  } else if (reason.cascades() || ASPEN_MUTANT("actor-normal-exit-cascades")) {
    take(to, reason,
         ASPEN_MUTANT("actor-link-exit-unnamed") ? rt::CancelKind::user : rt::CancelKind::linked_exit);
  }
}

Result<> System::check_room(const Cell& cell) const {
  size_t used = cell.links.size() + cell.mailbox->signals();
  if (used < limits::kActorSignalsMax) return {};
  return fail(Code::LIMIT_EXCEEDED, "actor {} ({}) has {} links and signals it did not receive; at most {}",
              cell.id.value, cell.label, used, limits::kActorSignalsMax);
}

Result<> System::link(Cell& self, ActorId other) {
  if (other == self.id) return fail(Code::INVALID_ARGUMENT, "actor {} links itself", other.value);
  if (self.links.contains(other)) return {};
  ASPEN_CHECK(check_room(self));
  Cell* cell = find(other);
  if (cell == nullptr) {
    take_link_exit(self, other, ExitReason::noproc());
    return {};
  }
  ASPEN_CHECK(check_room(*cell));
  join(self, *cell);
  return {};
}

}  // namespace aspen::actor
