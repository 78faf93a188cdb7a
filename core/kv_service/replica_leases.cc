#include "core/kv_service/replica_leases.h"

#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/kv/limits.h"
#include "core/rt/idle_time.h"

namespace aspen::node {

ReplicaLeases::ReplicaLeases(rt::Executor& executor, raft::Driver& driver, kv::StateMachine& machine,
                             kv::Keyspace keyspace, Forgets forgets, std::function<bool()> may_checkpoint)
    : executor_(executor),
      driver_(driver),
      machine_(machine),
      keyspace_(keyspace),
      forgets_(std::move(forgets)),
      may_checkpoint_(std::move(may_checkpoint)),
      keeper_(*this, keyspace == kv::Keyspace::system) {
  auto listener = [this](const std::vector<kv::StateMachine::LeaseNews>& news) {
    for (const auto& [id, ttl, ends] : news) {
      if (ends) {
        keeper_.granted_by_put({id, *ends});
      } else if (ttl == 0) {
        keeper_.removed(id);
      } else {
        keeper_.granted(id, ttl, now());
      }
    }
  };
  machine_.on_leases(listener, keyspace_);
}

ReplicaLeases::~ReplicaLeases() {
  machine_.on_leases(nullptr, keyspace_);
}

rt::Task<Result<>> ReplicaLeases::run(rt::Cx& cx) {
  std::vector<kv::LeaseId> kept;
  const rt::IdleWait idle = rt::idle_wait(
      executor_, keyspace_ == kv::Keyspace::user ? "lease" : "system lease",
      [&](DurationNs silence) { return keeper_.idle_time(silence, now(), kept); },
      [&](DurationNs time) { keeper_.skip(time, now(), kept); });
  for (;;) {
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), LeaseKeeper::kTickPeriod)));
    keeper_.tick(now());
  }
}

void ReplicaLeases::keep_alive(std::vector<kv::LeaseId> ids, LeaseKeeper::Kept done) {
  keeper_.keep_alive(std::move(ids), now(), std::move(done));
}

std::optional<raft::Term> ReplicaLeases::reign() const {
  if (driver_.failure() || driver_.replacing() || !driver_.core().reigns()) return std::nullopt;
  return driver_.core().term();
}

// One scan at the beginning of a reign.
std::vector<kv::LeaseClock::Lease> ReplicaLeases::leases() const {
  std::vector<kv::LeaseClock::Lease> leases;
  auto found = kv::list_leases(machine_.store(), machine_.generation(keyspace_), kv::layout::RowKind::lease,
                               0, limits::kLeasesMax);
  if (!found) {
    driver_.storage_failed(found.error());
    return leases;
  }
  leases.reserve(found->size());
  for (const kv::Lease& lease : *found) {
    DurationNs ttl = lease.ttl;
    if (ASPEN_MUTANT("node-lease-counts-from-grant")) ttl -= executor_.env().wall_now() - lease.granted;
    leases.push_back({lease.id, ttl, lease.ends});
  }
  return leases;
}

std::optional<kv::Lease> ReplicaLeases::find(kv::LeaseId id) const {
  Result<kv::Lease> lease = machine_.lease(id, keyspace_);
  if (lease) return *std::move(lease);
  if (lease.error().code != Code::NOT_FOUND) driver_.storage_failed(lease.error());
  return std::nullopt;
}

kv::DueLeases ReplicaLeases::due_put_leases(kv::LeaseEnd from, DurationNs time) const {
  constexpr size_t kBatch = 512;  // applying more would hold up the engine
  Result<kv::DueLeases> due =
      kv::due_leases(machine_.store(), machine_.generation(keyspace_), from, time, kBatch);
  while (due && due->first && endless_->contains(due->first->id)) {
    from = {due->first->id + 1, due->first->ends};
    due = kv::due_leases(machine_.store(), machine_.generation(keyspace_), from, time, kBatch);
  }
  if (!due) driver_.read_failed(due.error());
  return std::move(due).value_or(kv::DueLeases());
}

void ReplicaLeases::expire(std::vector<kv::LeaseId> ids, Proposed done) {
  std::erase_if(ids, [this](kv::LeaseId id) { return endless_->contains(id); });
  if (ids.empty()) return done(fail(Code::CORRUPT, "the keys of those leases are damaged"));
  log(LogLevel::debug, "the time of {} leases has run out, lease {} first", ids.size(), ids.front());
  kv::Command command{.kind = kv::Command::Kind::leases_expire, .leases = ids, .keyspace = keyspace_};
  command.forgets = forgets_(command);
  auto narrow = [this, alive = std::weak_ptr(endless_), term = reign(), ids = std::move(ids),
                 done = std::move(done)](const Result<>& result) mutable {
    if (result || result.error().code != Code::CORRUPT || alive.expired() || reign() != term)
      return done(result);
    if (ids.size() == 1) endless_->insert(ids.front());
    ids.resize((ids.size() + 1) / 2);
    expire(std::move(ids), std::move(done));
  };
  propose(command, std::move(narrow));
}

DurationNs ReplicaLeases::lease_time() const {
  const Result<DurationNs> time = kv::stored_lease_time(machine_.store(), machine_.generation(keyspace_));
  if (!time) driver_.storage_failed(time.error());
  return time.value_or(0);
}

void ReplicaLeases::checkpoint(kv::LeaseCheckpoint checkpoint, Proposed done) {
  propose({.kind = kv::Command::Kind::leases_checkpoint,
           .keyspace = keyspace_,
           .checkpoint = std::move(checkpoint)},
          std::move(done));
}

void ReplicaLeases::propose(const kv::Command& command, Proposed done) {
  auto answer = [done = std::move(done)](Result<Bytes> reply) mutable {
    if (!reply) return done(std::unexpected(std::move(reply).error()));
    auto expired = kv::decode_done_reply(*reply);
    done(expired ? Result<>() : std::unexpected(std::move(expired).error()));
  };
  driver_.propose(kv::encode(command), std::move(answer), raft::Driver::Adds::nothing);
}

void ReplicaLeases::confirm(Confirmed ready) {
  driver_.read(raft::ReadKind::index, std::move(ready));
}

}  // namespace aspen::node
