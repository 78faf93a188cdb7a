#include "core/replicas/replica.h"

#include "core/base/log.h"
#include "core/base/model_event.h"
#include "core/base/mutant.h"
#include "core/module/tasks.h"
#include "core/replicas/host.h"
#include "core/rt/timeout.h"

namespace aspen::replicas {
namespace {

constexpr DurationNs kAskTime = 5 * kSecond;
constexpr DurationNs kUpkeepTime = 10 * kSecond;
constexpr DurationNs kSteadyTime = 10 * kSecond;  // of serving, after which a failure counts as the first

Event event_of(const Result<>& result) {
  return result ? Event::done : Event::failed;
}

}  // namespace

Replica::Replica(Host& host, Entry entry) : Mover(host.context, host.node, std::move(entry)), owner_(host) {}

void Replica::update(const Entry& entry) {
  if (entry.revision <= entry_.revision) return;
  entry_ = entry;
  on_update();
}

void Replica::stop() {
  stopping_ = true;
  interrupt();
}

void Replica::retire() {
  if (!std::exchange(retired_, true)) interrupt();
}

void Replica::reopen() {
  pause_.reset();
  interrupt();
}

void Replica::interrupt() {
  interrupted_ = true;
  if (working_)
    working_->cancel({stopping_ ? rt::CancelKind::shutdown : rt::CancelKind::user, "the replica is closing"});
}

rt::Task<Result<>> Replica::interruptibly(rt::Cx& cx, module::Ordered<> body) {
  Result<> result = fail(Code::SHUTDOWN, "the replica is closing");
  rt::Region region(cx);
  working_ = region.spawn("replica work", [&](rt::Cx& task) -> rt::Task<Result<>> {
    result = co_await body(task);
    co_return Result<>();
  });
  co_await region.close();
  working_.reset();
  co_return result;
}

rt::Task<Result<>> Replica::run(rt::Cx& cx) {
  while (!stopping_ && phase_ != State::ended) {
    interrupted_ = false;
    const State phase = phase_;
    Event event = Event::deleted;
    if (!retired_ || phase == State::deleting) event = co_await work(cx);
    phase_ = after(phase, event);
  }
  co_return Result<>();
}

rt::Task<Event> Replica::work(rt::Cx& cx) {
  if (phase_ == State::checking) co_return co_await check(cx);
  if (phase_ == State::running) co_return co_await take_part(cx);
  co_return event_of(co_await interruptibly(cx, [this](rt::Cx& task) -> rt::Task<Result<>> {
    if (phase_ == State::waiting) co_return co_await task.sleep(pause_.next());
    if (phase_ == State::resigning) co_return co_await resign(task);
    const Result<> erased = co_await erase(task);
    if (!erased) ASPEN_CO_CHECK(co_await task.sleep(pause_.next()));
    co_return erased;
  }));
}

rt::Task<Result<>> Replica::confirm_entry(rt::Cx& cx) {
  const auto find = [this](rt::Cx& task) { return owner_.catalog.find(task, entry_.name); };
  ASPEN_CO_CHECK(co_await rt::timeout(cx, kAskTime, find));
  co_return retired_ ? fail(Code::NOT_FOUND, "{} was deleted", owner_.title_of(entry_)) : Result<>();
}

// A replica that has a Raft log opens while the default store has no quorum.
rt::Task<Event> Replica::check(rt::Cx& cx) {
  if (node_.groups()->has_log(entry_.group)) co_return Event::done;
  if (!co_await interruptibly(cx, std::bind_front(&Replica::confirm_entry, this))) co_return Event::failed;
  if (entry_.places_on(context_.identity.id())) co_return Event::done;
  co_return owner_.holds(entry_.group) ? Event::unusable : Event::dismissed;
}

rt::Task<Event> Replica::take_part(rt::Cx& cx) {
  const TimeNs began = cx.now();
  owner_.note_files(entry_.group);
  const Result<> ended = co_await interruptibly(cx, [this](rt::Cx& task) -> rt::Task<Result<>> {
    const auto promotes = [this](const NodeId& learner) {
      return open_group() != nullptr && may_promote(leadership(), learner);
    };
    rt::Region upkeep(task);
    upkeep.spawn("replica upkeep", [this](rt::Cx& inner) { return run_upkeep(inner); });
    const Result<> served = co_await serve(task, {.id = entry_.group, .may_promote = promotes});
    upkeep.cancel({rt::CancelKind::user, "the replica is closing"});
    co_await upkeep.close();
    co_return served;
  });
  (void)co_await close(cx);
  if (cx.now() - began > kSteadyTime) pause_.reset();
  if (ended || interrupted_) co_return Event::done;
  Error error = ended.error();
  if (error.code == Code::NOT_A_MEMBER) co_return Event::dismissed;
  // After a failed write the journal can look damaged until a restart, and could not take a new replica.
  node::Groups& groups = *node_.groups();
  if (error.code == Code::CORRUPT &&
      !co_await groups.on_disk(cx, [&groups] { return groups.sync_journal(); }))
    error.code = Code::IO;
  if (!failure_ || failure_->code != error.code)
    log(LogLevel::error, "the replica of {} has stopped: {}", owner_.title_of(entry_), error.to_string());
  failure_ = error;
  if (!entry_.durable) co_return Event::dismissed;
  co_return error.code == Code::CORRUPT ? Event::unusable : Event::failed;
}

// Only a leader that a majority confirms answers with success, or that it does not know this member.
rt::Task<Result<>> Replica::resign(rt::Cx& cx) {
  ASPEN_MODEL_EVENT("replica {} resign {}", entry_.group, context_.identity.id().to_string());
  const node::Request request{.kind = node::RequestKind::remove_member,
                              .body = encode(node::MemberRequest{entry_.group, context_.identity.id()})};
  const auto ask = [&](rt::Cx& task) { return node_.groups()->change(task, entry_.group, request); };
  const Result<Bytes> removed = co_await rt::timeout(cx, kAskTime, ask);
  co_return removed || removed.error().code == Code::NOT_FOUND ? Result<>()
                                                               : std::unexpected(removed.error());
}

rt::Task<Result<>> Replica::erase(rt::Cx& cx) {
  const bool deleted = phase_ == State::deleting;
  if (!deleted) ASPEN_CO_CHECK(co_await forbid_founding(cx));
  while (in_use_.use_count() > 1) ASPEN_CO_CHECK(co_await cx.sleep(100 * kMillisecond));
  ASPEN_ASSERT(deleted ? retired_ : phase_ == State::erasing);
  ASPEN_TEST_ASSERT(group() == nullptr);
  ASPEN_CO_CHECK(co_await owner_.erase_replica(cx, entry_.group, deleted));
  if (const std::optional<Error>& cause = failure_ ? failure_ : damage(); cause && !deleted) {
    ++owner_.rebuilt;
    log(LogLevel::warn, "the replica of {} is discarded, and will be copied from the others: {}",
        owner_.title_of(entry_), cause->message);
  }
  co_return Result<>();
}

rt::Task<Result<>> Replica::run_upkeep(rt::Cx& cx) {
  // Other tasks run before this one starts, and a group that fails to open closes by itself.
  const auto round = [this](rt::Cx& task) -> rt::Task<Result<>> {
    if (!ASPEN_MUTANT("replicas-upkeep-without-group") && group() == nullptr) co_return Result<>();
    co_return co_await keep_up(task);
  };
  for (;;) {
    const TimeNs next = next_multiple(cx.now(), kUpkeepPeriod);
    if (!is_moving()) ASPEN_CO_CHECK(co_await await_work(cx));
    if (cx.now() < next) ASPEN_CO_CHECK(co_await cx.sleep_until(next));
    if (group() == nullptr) continue;
    const Result<> done = co_await module::within(cx, kUpkeepTime, round);
    if (!done)
      log(LogLevel::debug, "the upkeep of {} is put off: {}", owner_.title_of(entry_), done.error().message);
    // A damaged replica keeps running until it is out, because a group of two needs its vote for that.
    (void)co_await (damage() ? resign(cx) : move(cx));
  }
}

void Replica::report(module::Counters& counters) {
  const node::Group* open = group();
  const bool votes = open != nullptr && open->is_voter();
  if (!votes) ++counters[failure_ ? "replicas_stopped" : "replicas_joining"];
  if (votes && open->leader() == nullptr) ++counters["replicas_leaderless"];
  if (open != nullptr && open->leads()) ++counters["leading"];
}

}  // namespace aspen::replicas
