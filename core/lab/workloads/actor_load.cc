#include "core/lab/workloads/actor_load.h"

#include <sstream>

#include "core/base/codes.h"
#include "core/base/crc32c.h"

namespace aspen::lab {
namespace {

constexpr const char* kActorKind = "list";
constexpr const char* kTellingActor = "one";
constexpr const char* kToldActor = "sink";
constexpr std::array kActorIds{kTellingActor, "two", "three"};
constexpr DurationNs kActorRecoveryTime = 90 * kSecond;

daemon::Actors& actors_at(const Visit& at) {
  return at.engine->modules().get<daemon::Actors>();
}

// "SIZE CHECKSUM".
Bytes describe_list(BytesView list) {
  return fmt::format("{} {}", list.size(), crc32c(list));
}

// "12.345" is call 12 with a random number, "12.345t" also set a timer, and "!12" is that timer's.
std::vector<std::string> list_entries(const Bytes& list) {
  std::vector<std::string> entries;
  std::istringstream text(list);
  for (std::string entry; std::getline(text, entry, ',');) entries.push_back(entry);
  return entries;
}

}  // namespace

void ActorLoad::visit(Random& random) {
  start_programs();
  lab::visit(world_, cluster_, random, "actor user", [this](rt::Cx& cx, Visit at) { return act(cx, at); });
  ledger_.visit(random);
}

void ActorLoad::start_programs() {
  for (Machine* machine : cluster_.machines()) {
    const auto running = incarnations_.find(machine->index());
    if (running != incarnations_.end() && running->second == machine->incarnation()) continue;
    const Random random =
        world_.random(fmt::format("actor host {} {}", machine->index(), machine->incarnation()));
    const auto body = [this](rt::Cx& cx, Visit at) { return run_program(cx, at); };
    if (lab::visit(world_, cluster_, *machine, random, kNever, "actor host", body))
      incarnations_[machine->index()] = machine->incarnation();
  }
}

rt::Task<Result<>> ActorLoad::run_program(rt::Cx& cx, Visit at) {
  while (!at.dead()) {
    const daemon::ActorKindOptions options{.batches = at.random.chance(0.7)};
    const Result<uint64_t> registration = co_await actors_at(at).register_kind(cx, kActorKind, options);
    if (registration && !at.dead()) registrations_[at.machine->index()] = *registration;
    while (registration && !at.dead()) {
      ASPEN_CO_TRY(const auto batch, co_await actors_at(at).next_work(cx, *registration));
      // A slow method outlasts the move of its actor.
      const DurationNs mean = at.random.chance(0.1) ? 200 * kMillisecond : 2 * kMillisecond;
      ASPEN_CO_CHECK(co_await cx.sleep(at.random.exponential(mean)));
      if (at.dead() || batch.empty()) break;
      for (Bytes state; const daemon::ActorWork& work : batch) {
        if (!work.follows) state = work.state;
        run_method(at, *registration, work, state);
      }
    }
    ASPEN_CO_CHECK(co_await cx.sleep(at.random.exponential(200 * kMillisecond)));
  }
  co_return Result<>();
}

void ActorLoad::run_method(Visit& at, uint64_t registration, const daemon::ActorWork& work,
                           Bytes& state) const {
  using enum daemon::ActorEffect;
  daemon::Actors& actors = actors_at(at);
  if (work.method == "append") {
    state += work.params;
    return actors.answer(registration, work.id, "", state);
  }
  if (work.method == "get" || at.random.chance(0.25))
    return actors.answer(registration, work.id, "=" + describe_list(state), state);
  const bool sets_timer = at.random.chance(0.2);
  const Bytes entry = fmt::format("{}.{}{},", work.params, at.random.below(1000), sets_timer ? "t" : "");
  if (sets_timer) {
    actors.emit(registration, work.id, set_timer, work.params, "", "append", "!" + work.params + ",",
                at.random.exponential(500 * kMillisecond), 0);
  }
  if (work.actor == kTellingActor)
    actors.emit(registration, work.id, tell, kActorKind, kToldActor, "append", entry, 0, 0);
  if (at.random.chance(0.1)) return actors.fail(registration, work.id, "injected");
  state += entry;
  actors.answer(registration, work.id, "+" + describe_list(state), state);
}

rt::Task<Result<>> ActorLoad::act(rt::Cx& cx, Visit at) {
  if (at.dead() || stopped_) co_return Result<>();
  if (at.random.chance(0.08)) actors_at(at).retire(registrations_[at.machine->index()]);
  const std::string actor = kActorIds.at(at.random.below(kActorIds.size()));
  rt::Region calls(cx);
  for (uint64_t left = 1 + at.random.below(4); left > 0 && !at.dead(); --left) {
    calls.spawn(
        "actor call", [&](rt::Cx& task) { return call(task, at, actor); },
        at.random.chance(0.1) ? cx.after(at.random.exponential(5 * kMillisecond)) : kNever);
    if (!co_await cx.sleep(at.random.exponential(500 * kMicrosecond))) break;
  }
  co_await calls.close();
  co_return Result<>();
}

rt::Task<Result<>> ActorLoad::call(rt::Cx& cx, const Visit& at, std::string actor) {
  if (at.dead()) co_return Result<>();
  const size_t index = sent_.size();
  sent_.push_back({actor, sizes_[actor]});
  const Result<Bytes> reply =
      co_await actors_at(at).call(cx, kActorKind, actor, "add", std::to_string(index), {});
  if (at.dead()) co_return Result<>();
  if (reply) {
    sent_[index].applied = reply->starts_with('+');
    sent_[index].reply = reply->substr(1);
    sizes_[actor] = std::max<size_t>(sizes_[actor], std::stoul(reply->substr(1)));
    co_return Result<>();
  }
  const Error& error = reply.error();
  if (error.applied == Applied::NO) sent_[index].applied = false;
  if (!is_circumstance(error) && error.code != Code::NOT_FOUND && error.code != code::REMOTE_ERROR)
    world_.violate("actors recover", error.to_string());
  co_return Result<>();
}

void ActorLoad::check_list(const std::string& actor, const Bytes& state) {
  std::set<size_t> applied;
  std::map<size_t, int> timers;  // set less fired
  for (const std::string& entry : list_entries(state)) {
    const bool fired = entry.starts_with('!');
    const size_t index = std::stoul(entry.substr(fired ? 1 : 0));
    if (fired || entry.ends_with('t')) timers[index] += fired ? -1 : 1;
    if (fired) continue;
    if (!applied.insert(index).second)
      world_.violate("calls count once", fmt::format("call {} counts twice", index));
    if (sent_.at(index).applied == false)
      world_.violate("calls count once", fmt::format("call {} must not count", index));
  }
  for (const auto& [index, left] : timers) {
    if (left != 0)
      world_.violate("effects happen once",
                     fmt::format("the timer of call {} fired {} times", index, 1 - left));
  }
  for (size_t index = 0; index < sent_.size(); ++index) {
    const Sent& one = sent_[index];
    if (one.actor != actor || !one.reply) continue;
    if (one.applied == true && !applied.contains(index))
      world_.violate("calls count once", fmt::format("call {} was acknowledged and lost", index));
    const size_t size = std::stoul(*one.reply);
    if (size < one.size_min || one.reply != describe_list(BytesView(state).substr(0, size)))
      world_.violate("one history",
                     fmt::format("the reply to call {} is stale or from another history", index));
  }
}

rt::Task<Result<>> ActorLoad::audit(rt::Cx& cx, Visit at) {
  daemon::Actors& actors = actors_at(at);
  const auto is_busy = [](const daemon::ActorInfo& one) {
    return !one.timers.empty() || one.outputs_pending > 0;
  };
  for (;;) {
    ASPEN_CO_TRY(const std::vector<daemon::ActorInfo> all, co_await actors.list(cx, "", kActorKind));
    if (std::ranges::none_of(all, is_busy)) break;
    ASPEN_CO_CHECK(co_await cx.sleep(200 * kMillisecond));
  }
  std::map<std::string, Bytes> states;
  for (const char* actor : {kActorIds[0], kActorIds[1], kActorIds[2], kToldActor}) {
    ASPEN_CO_CHECK(co_await actors.call(cx, kActorKind, actor, "get", "", {}));
    ASPEN_CO_TRY(const daemon::ActorInfo stored, co_await actors.info(cx, kActorKind, actor));
    // A call that its caller gave up may have counted since the listing.
    if (is_busy(stored)) co_return co_await audit(cx, at);
    states[actor] = stored.state;
  }
  for (const char* actor : kActorIds) check_list(actor, states[actor]);
  std::vector<std::string> told = list_entries(states[kTellingActor]);
  std::erase_if(told, [](const std::string& entry) { return entry.starts_with('!'); });
  if (told != list_entries(states[kToldActor])) {
    world_.violate("effects happen once",
                   fmt::format("{} outputs became {}", told.size(), list_entries(states[kToldActor]).size()));
  }
  co_return Result<>();
}

void ActorLoad::finish() {
  start_programs();
  ledger_.settle();
  world_.run_for(6 * kSecond);  // longer than any visit
  // A timer is due by the clock that set it, which may have been hours ahead.
  for (Machine* machine : cluster_.machines()) {
    if (machine->host() != nullptr) machine->host()->jump_wall(kSecond * 86'400);
  }
  lab::visit(world_, cluster_, cluster_.member(0), Random(0), kActorRecoveryTime, "actor audit",
             [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
               const Result<> outcome = co_await audit(cx, at);
               if (!at.dead()) audited_ = outcome;
               co_return outcome;
             });
  const TimeNs end = world_.now() + (2 * kActorRecoveryTime);
  while (!audited_ && !world_.violation() && world_.now() < end) world_.run_for(100 * kMillisecond);
  const Result<> outcome = audited_.value_or(fail(Code::INTERNAL, "the audit did not end"));
  if (!outcome) world_.violate("actors recover", outcome.error().to_string());
  if (!world_.violation()) ledger_.finish();
}

}  // namespace aspen::lab
