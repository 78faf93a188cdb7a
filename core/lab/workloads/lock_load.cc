#include "core/lab/workloads/lock_load.h"

#include "core/modules/coord/locks.h"
#include "core/rt/timeout.h"

namespace aspen::lab {
namespace {

constexpr const char* kLockName = "counted";
constexpr const char* kOtherLockName = "other";
constexpr const char* kLockedKey = "~locked";
constexpr DurationNs kLockTtl = kSecond;
constexpr DurationNs kLockQuietTime = 6 * kSecond;  // longer than any visit
constexpr DurationNs kLockAuditTime = 60 * kSecond;

// Without it, an idle lease would be revoked and take an orphan with it.
rt::Task<Result<>> anchor_lock_lease(rt::Cx& cx, Visit at) {
  while (!at.dead()) {
    const auto hold = co_await at.engine->modules().get<coord::Client>().hold(cx, kLockTtl);
    if (hold) ASPEN_CO_CHECK(co_await (*hold)->wait_lost(cx));
    ASPEN_CO_CHECK(co_await cx.sleep(100 * kMillisecond));
  }
  co_return Result<>();
}

}  // namespace

void LockLoad::visit(Random& random) {
  for (Machine* machine : cluster_.machines()) {
    uint64_t& anchored = anchored_.try_emplace(machine->index(), UINT64_MAX).first->second;
    if (anchored != machine->incarnation() &&
        lab::visit(world_, cluster_, *machine, Random(0), kNever, "lease anchor", anchor_lock_lease)) {
      anchored = machine->incarnation();
    }
  }
  lab::visit(world_, cluster_, random, "lock user", [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    if (at.dead() || stopped_) co_return Result<>();
    const DurationNs patience =
        at.random.chance(0.25) ? at.random.exponential(10 * kMillisecond) : 2 * kSecond;
    const Result<> done = co_await contend(cx, at, patience);
    if (done || at.dead() || is_circumstance(done.error())) co_return done;
    constexpr std::array kExpected{code::FENCED, Code::IN_USE, Code::UNSUPPORTED};
    if (std::ranges::count(kExpected, done.error().code) == 0)
      world_.violate("one holder", done.error().to_string());
    co_return done;
  });
}

rt::Task<Result<>> LockLoad::contend(rt::Cx& cx, Visit at, DurationNs patience) {
  auto& locks = at.engine->modules().get<coord::Locks>();
  const bool shared = at.random.chance(0.4);
  const bool no_wait = at.random.chance(0.1);
  std::vector<std::string> names{kLockName};
  if (at.random.chance(0.3))
    names.insert(at.random.chance(0.5) ? names.begin() : names.end(), kOtherLockName);
  const auto acquire = [&](rt::Cx& task) { return locks.lock(task, names, kLockTtl, no_wait, shared); };
  ASPEN_CO_TRY(const uint64_t held, co_await rt::timeout(cx, patience, acquire));
  const uint64_t token = (co_await locks.info(held)(cx)).value().token;
  const Result<> written = co_await write_fenced(cx, at, token, shared);
  const Result<> released = co_await locks.release(cx, held);
  locks.close_held(held);
  if (released && at.random.chance(0.2)) {
    const Result<> late = co_await write_fenced(cx, at, token, shared);
    if (late && !at.dead())
      world_.violate("one holder", fmt::format("token {} wrote after its release", token));
  }
  co_return written ? released : written;
}

rt::Task<Result<>> LockLoad::write_fenced(rt::Cx& cx, Visit at, uint64_t token, bool shared) {
  ASPEN_CO_TRY(const kv::GetReply got, co_await at.router().get(cx, {.key = kLockedKey}));
  const uint64_t count = got.record ? coord::from_sortable(got.record->value) : 0;
  ASPEN_CO_CHECK(
      co_await cx.sleep(at.random.exponential(at.random.chance(0.02) ? kLockTtl : 30 * kMillisecond)));
  kv::Command command;
  command.transaction.then = {{.kind = kv::Op::Kind::get, .key = kLockedKey},
                              coord::to_op(coord::fence_step(kLockName, token))};
  if (!shared) command.transaction.then.push_back({.key = kLockedKey, .value = coord::sortable(count + 1)});
  ASPEN_CO_TRY(const kv::WriteReply reply, co_await at.router().write(cx, std::move(command)));
  if (at.dead()) co_return Result<>();
  if (reply.results.at(0).record != got.record) {
    world_.violate("one holder", fmt::format("the key changed while token {} held the lock", token));
  }
  commits_[reply.revision] = {token, shared};
  co_return Result<>();
}

void LockLoad::check_commits() {
  uint64_t newest = 0, newest_writer = 0;
  for (const auto& [revision, commit] : commits_) {
    if (const uint64_t before = commit.shared ? newest_writer : newest; commit.token <= before) {
      world_.violate("rising tokens", fmt::format("token {} committed at revision {}, after token {}",
                                                  commit.token, revision, before));
    }
    newest = std::max(newest, commit.token);
    if (!commit.shared) newest_writer = commit.token;
  }
}

rt::Task<Result<>> LockLoad::audit(rt::Cx& cx, Visit at) {
  for (const char* name : {kLockName, kOtherLockName}) {
    for (int round = 0;; ++round) {
      ASPEN_CO_TRY(const coord::Header header,
                   co_await at.engine->modules().get<coord::Client>().read(cx, coord::Kind::lock, name));
      if (header == coord::Header{}) break;
      if (round == 5) co_return fail(Code::INTERNAL, "lock {} still has {} claims", name, header.claims);
      ASPEN_CO_CHECK(co_await cx.sleep(kLockTtl));
    }
  }
  // The lock still works.
  for (const size_t before = commits_.size(); commits_.size() == before;) {
    std::ignore = co_await contend(cx, at, kLockAuditTime);
    ASPEN_CO_CHECK(co_await cx.sleep(10 * kMillisecond));
  }
  co_return Result<>();
}

void LockLoad::finish() {
  world_.run_for(kLockQuietTime);
  lab::visit(world_, cluster_, cluster_.member(0), Random(0), kLockAuditTime, "lock audit",
             [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
               const Result<> outcome = co_await audit(cx, at);
               if (!at.dead()) audited_ = outcome;
               co_return outcome;
             });
  const TimeNs end = world_.now() + (2 * kLockAuditTime);
  while (!audited_ && !world_.violation() && world_.now() < end) world_.run_for(100 * kMillisecond);
  check_commits();
  const Result<> outcome = audited_.value_or(fail(Code::INTERNAL, "the audit did not end"));
  if (!outcome) world_.violate("no orphan locks", outcome.error().to_string());
}

}  // namespace aspen::lab
