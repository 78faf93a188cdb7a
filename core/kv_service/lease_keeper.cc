#include "core/kv_service/lease_keeper.h"

#include <algorithm>

#include "core/base/mutant.h"
#include "core/kv/limits.h"
#include "core/kv_service/put_leases.h"
#include "core/rt/idle_time.h"

namespace aspen::node {
namespace {

Error not_leading() {
  return Error(Code::NOT_LEADER, Applied::NO, "this member does not lead any more");
}

}  // namespace

// Also notices a leadership that was lost and won again in between.
void LeaseKeeper::follow_role(TimeNs now) {
  const std::optional<raft::Term> reign = host_.reign();
  if (clock_.leading() && reign != term_ && !(reign && ASPEN_MUTANT("node-lease-terms-mixed"))) {
    clock_.follow();
    checkpoints_.reset();
    puts_.reset();
    expiring_ = checkpointing_ = false;
    answer_waiting();
  }
  if (!reign || clock_.leading()) return;
  const std::vector<kv::LeaseClock::Lease> leases = host_.leases();
  const DurationNs stored = host_.lease_time();
  clock_.replace(leases, now);
  clock_.lead(now);
  checkpoints_.emplace(stored, clock_.elapsed());
  offset_ = stored - clock_.elapsed();
  puts_ = std::make_shared<PutLeases>(host_, stored);
  for (const kv::LeaseClock::Lease& lease : leases) {
    if (lease.ends > kv::LeaseEnd::kRenewed) clock_.shorten(lease.id, lease.ends - stored);
    watch(lease, now);
  }
  term_ = *reign;
  ++reign_;
  round_last_ = 0;
}

bool LeaseKeeper::round_counts(TimeNs now) {
  constexpr int kRoundsOfALease = 5;
  if (host_.applied() >= round_last_) {
    round_last_ = host_.last_index();
    round_began_ = now;
  }
  if (ASPEN_MUTANT("node-lease-stands-while-slow")) return now == round_began_;
  return now - round_began_ < std::min(clock_.shortest_ttl(), puts_->shortest_ttl()) / kRoundsOfALease;
}

void LeaseKeeper::tick(TimeNs now) {
  follow_role(now);
  if (!clock_.leading()) return;
  clock_.tick(now, round_counts(now) || ASPEN_MUTANT("node-lease-ages-unapplied"));
  if (!expiring_) expire();
  checkpoint();
  puts_->tick(clock_.elapsed() + offset_, unconfirmed_.empty() ? kNever : *unconfirmed_.begin() + offset_);
}

Result<> LeaseKeeper::stamp(kv::Command& command, TimeNs now) {
  follow_role(now);
  if (!clock_.leading()) return std::unexpected(not_leading());
  command.checkpoint.time = clock_.elapsed() + offset_;
  command.lease_ends = puts_->begin(command.ttl, clock_.arrival(now) + offset_);
  return {};
}

void LeaseKeeper::granted_by_put(kv::LeaseEnd end) {
  if (puts_) puts_->granted(end);
}

// A follower hears of all leases when it begins to lead.
void LeaseKeeper::granted(kv::LeaseId id, DurationNs ttl, TimeNs now) {
  if (!clock_.leading()) return;
  clock_.added(id, ttl, now);
  watch({id, ttl}, now);
}

void LeaseKeeper::removed(kv::LeaseId id) {
  clock_.removed(id);
  if (checkpoints_) checkpoints_->removed(id);
}

void LeaseKeeper::watch(kv::LeaseClock::Lease lease, TimeNs now) {
  if (all_renewed_) lease.ends = std::max(lease.ends, kv::LeaseEnd::kRenewed);
  checkpoints_->added(lease, clock_.arrival(now));
}

// After a failure the same one is proposed again.
void LeaseKeeper::checkpoint() {
  if (checkpointing_ || !checkpoints_->is_due(clock_.elapsed()) || !host_.may_checkpoint()) return;
  checkpointing_ = true;
  auto done = [this, alive = std::weak_ptr<bool>(alive_), reign = reign_](const Result<>& result) {
    if (alive.expired() || reign != reign_ || !clock_.leading()) return;
    checkpointing_ = false;
    if (!result) return;
    checkpoints_->stored();
    answer_waiting();
  };
  host_.checkpoint(checkpoints_->take(clock_.elapsed()), std::move(done));
}

void LeaseKeeper::expire() {
  const bool waits = !unconfirmed_.empty() && !ASPEN_MUTANT("node-lease-ends-while-confirmed");
  std::vector<kv::LeaseId> ids =
      clock_.take_due(limits::kLeasesExpireMax, waits ? *unconfirmed_.begin() : kNever);
  if (ids.empty()) return;
  std::ranges::sort(ids);
  expiring_ = true;
  host_.expire(ids, [this, alive = std::weak_ptr<bool>(alive_), ids, reign = reign_](Result<> result) {
    if (!alive.expired()) expired(reign, ids, result);
  });
}

void LeaseKeeper::expired(uint64_t reign, const std::vector<kv::LeaseId>& ids, const Result<>& result) {
  if (reign != reign_ || !clock_.leading()) return;
  // It may be applied yet: then this member leads no more.
  if (!result && result.error().applied == Applied::MAYBE) return;
  expiring_ = false;
  // Those that are gone are unknown to the clock by now.
  for (kv::LeaseId id : ids) clock_.not_expired(id);
  answer_waiting();
}

void LeaseKeeper::keep_alive(std::vector<kv::LeaseId> ids, TimeNs now, Kept done) {
  follow_role(now);
  if (!clock_.leading()) return done(std::unexpected(not_leading()));
  Waiting waiting{std::move(ids), clock_.arrival(now), std::move(done)};
  if (ASPEN_MUTANT("node-lease-kept-unconfirmed")) return confirmed(std::move(waiting));
  const auto place = unconfirmed_.insert(waiting.arrived);
  host_.confirm([this, alive = std::weak_ptr<bool>(alive_), reign = reign_, place,
                 waiting = std::move(waiting)](Result<> ready) mutable {
    if (alive.expired()) return waiting.done(fail(Code::SHUTDOWN, "the node is closing"));
    unconfirmed_.erase(place);
    if (!ready) return waiting.done(std::unexpected(std::move(ready).error()));
    const bool same = reign == reign_ && clock_.leading() && host_.reign() == term_;
    if (!same) return waiting.done(std::unexpected(not_leading()));
    confirmed(std::move(waiting));
  });
}

void LeaseKeeper::confirmed(Waiting waiting) {
  using KeepAlive = kv::LeaseClock::KeepAlive;
  std::vector<DurationNs> ttls;
  bool waits = false;
  for (kv::LeaseId id : waiting.ids) {
    KeepAlive kept = clock_.keep_alive(id, waiting.arrived);
    waits |= kept == KeepAlive::expiring || !checkpoints_->renewed(id, waiting.arrived);
    ttls.push_back(kept == KeepAlive::done ? clock_.ttl(id) : 0);
  }
  if (waits) return waiting_.push_back(std::move(waiting));
  auto answer = [&host = host_,
                 done = std::move(waiting.done)](Result<std::vector<DurationNs>> kept) mutable {
    // find() also gives nothing if its read fails, which ends the reign.
    const bool may_be_unread = kept && std::ranges::count(*kept, 0) > 0 && !host.reign();
    if (may_be_unread && !ASPEN_MUTANT("node-lease-unread-is-gone")) kept = std::unexpected(not_leading());
    done(std::move(kept));
  };
  puts_->keep_alive(std::move(waiting.ids), std::move(ttls), waiting.arrived + offset_, std::move(answer));
}

void LeaseKeeper::answer_waiting() {
  for (Waiting& waiting : std::exchange(waiting_, {})) {
    if (clock_.leading()) {
      confirmed(std::move(waiting));
    } else {
      waiting.done(std::unexpected(not_leading()));
    }
  }
}

Result<DurationNs> LeaseKeeper::remaining(kv::LeaseId id, TimeNs now) {
  follow_role(now);
  if (!clock_.leading()) return std::unexpected(not_leading());
  std::optional<DurationNs> left = clock_.remaining(id, now);
  if (left) return *left;
  const std::optional<kv::Lease> of_put = host_.find(id);
  if (!host_.reign()) return std::unexpected(not_leading());
  if (!of_put) return fail(Code::NOT_FOUND, "there is no lease {}", id);
  return std::clamp<DurationNs>(of_put->ends - offset_ - clock_.arrival(now), 0, of_put->ttl);
}

DurationNs LeaseKeeper::idle_time(DurationNs silence, TimeNs now, std::vector<kv::LeaseId>& kept) const {
  kept.clear();
  if (!clock_.leading()) return kNever;
  DurationNs idle = puts_->idle_time(clock_.arrival(now) + offset_);
  if (clock_.size() == 0) return idle;
  for (const kv::LeaseClock::Lease& lease : host_.leases()) {
    const DurationNs left = clock_.remaining(lease.id, now).value_or(0);
    const DurationNs age = lease.ttl - left;
    if (age > rt::IdleTime::kKeptAgeMax) {
      idle = std::min(idle, left);
    } else if (all_renewed_ || age + kTickMax < silence) {
      kept.push_back(lease.id);
    } else {
      return 0;  // a program has granted or renewed it, and its node may or may not go on
    }
  }
  return idle;
}

void LeaseKeeper::skip(DurationNs time, TimeNs now, const std::vector<kv::LeaseId>& kept) {
  if (!clock_.leading()) return;
  clock_.skip(time);
  if (ASPEN_MUTANT("node-lease-kept-ages-in-skip")) return;
  for (const kv::LeaseId id : kept) {
    clock_.keep_alive(id, clock_.arrival(now));
    checkpoints_->renewed(id, clock_.arrival(now));
  }
}

}  // namespace aspen::node
