#include "core/kv_service/put_leases.h"

#include <algorithm>

#include "core/base/mutant.h"
#include "core/rt/idle_time.h"

namespace aspen::node {

void PutLeases::tick(DurationNs now, DurationNs spared) {
  now_ = now;
  due_by_ = std::min(now, spared);
  // The first lease may be gone, and then nothing needs a checkpoint.
  if (first_ && (first_->ends <= due_by_ || checkpoint_is_due())) expire();
  if (!checkpoint_is_due()) return;
  stored_at_ = now;
  host_.checkpoint({now}, [](const Result<>&) {});
}

// No lease's TTL is shorter than the time that the first one has left.
bool PutLeases::checkpoint_is_due() const {
  using Checkpoints = kv::LeaseCheckpoints;
  return first_ && now_ - stored_at_ >= std::clamp((first_->ends - now_) / 10, Checkpoints::kPeriodMin,
                                                   Checkpoints::kPeriodMax);
}

void PutLeases::expire() {
  if (expiring_ || !first_) return;
  kv::DueLeases due = host_.due_put_leases(*first_, due_by_);
  first_ = due.first;
  if (!ASPEN_MUTANT("node-put-lease-ends-while-renewed"))
    std::erase_if(due.ids, [this](kv::LeaseId id) { return renewing_.contains(id); });
  if (due.ids.empty()) return;
  std::ranges::sort(due.ids);
  expiring_ = true;
  host_.expire(std::move(due.ids),
               [this, alive = weak_from_this(), term = host_.reign()](const Result<>& result) {
                 if (alive.expired()) return;
                 expiring_ = false;
                 if (result && host_.reign() == term) expire();
               });
}

DurationNs PutLeases::begin(DurationNs ttl, DurationNs arrived) {
  if (ttl <= shortest_ttl()) {
    shortest_ttl_ = ttl;
    shortest_until_ = arrived + ttl;
  }
  return arrived + ttl;
}

void PutLeases::granted(kv::LeaseEnd end) {
  stored_at_ = now_;  // the put has stored the time
  if (first_ && ASPEN_MUTANT("node-put-lease-behind-the-first")) return;
  if (!first_ || end.ends < first_->ends) first_ = end;
}

void PutLeases::keep_alive(std::vector<kv::LeaseId> ids, std::vector<DurationNs> ttls, DurationNs arrived,
                           LeaseKeeper::Kept done) {
  kv::LeaseCheckpoint renewal{now_};
  std::vector<size_t> renewed;
  for (size_t i = 0; i < ids.size(); ++i) {
    const std::optional<kv::Lease> lease = ttls[i] == 0 ? host_.find(ids[i]) : std::nullopt;
    if (!lease) continue;
    ttls[i] = lease->ttl;
    renewed.push_back(i);
    renewing_.insert(ids[i]);
    renewal.leases.push_back({ids[i], begin(lease->ttl, arrived)});
    renewed_until_ = std::max(renewed_until_, arrived + std::min(lease->ttl, rt::IdleTime::kKeptAgeMax));
  }
  if (renewed.empty()) return done(std::move(ttls));
  auto answer = [this, alive = weak_from_this(), ids = std::move(ids), ttls = std::move(ttls), renewed,
                 done = std::move(done)](const Result<>& result) mutable {
    if (alive.expired()) return done(fail(Code::NOT_LEADER, "this member does not lead any more"));
    for (const size_t i : renewed) {
      renewing_.erase(renewing_.find(ids[i]));
      if (result && !host_.find(ids[i])) ttls[i] = 0;
    }
    if (!result) return done(std::unexpected(result.error()));
    done(std::move(ttls));
  };
  host_.checkpoint(std::move(renewal), std::move(answer));
}

DurationNs PutLeases::idle_time(DurationNs now) const {
  if (!first_) return kNever;
  return now < renewed_until_ ? 0 : std::max<DurationNs>(0, first_->ends - now);
}

}  // namespace aspen::node
