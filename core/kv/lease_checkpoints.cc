#include "core/kv/lease_checkpoints.h"

#include <algorithm>

#include "core/base/mutant.h"

namespace aspen::kv {
namespace {

DurationNs checkpoint_period(DurationNs ttl) {
  return std::clamp(ttl / 10, LeaseCheckpoints::kPeriodMin, LeaseCheckpoints::kPeriodMax);
}

}  // namespace

void LeaseCheckpoints::await_silence(LeaseId id, State& lease, bool is_renewed) {
  by_due_.erase({lease.due, id});
  lease.due =
      lease.began + (is_renewed ? std::min(lease.ttl / 2, kSilenceMax) : checkpoint_period(lease.ttl));
  by_due_.emplace(lease.due, id);
}

void LeaseCheckpoints::set_has_end(State& lease, bool has_end) {
  if (std::exchange(lease.has_end, has_end) == has_end) return;
  const DurationNs period = checkpoint_period(lease.ttl);
  if (has_end) ++periods_[period];
  if (!has_end && --periods_[period] == 0) periods_.erase(period);
}

void LeaseCheckpoints::added(const LeaseClock::Lease& lease, DurationNs now) {
  if (lease.ttl < kTtlMin || leases_.contains(lease.id)) return;
  State& state = leases_[lease.id] = {lease.ttl, now};
  set_has_end(state, lease.ends > LeaseEnd::kRenewed);
  if (!state.has_end) await_silence(lease.id, state, lease.ends == LeaseEnd::kRenewed);
}

void LeaseCheckpoints::removed(LeaseId id) {
  auto lease = leases_.extract(id);
  if (!lease) return;
  set_has_end(lease.mapped(), false);
  by_due_.erase({lease.mapped().due, id});
}

bool LeaseCheckpoints::renewed(LeaseId id, DurationNs arrived) {
  const auto found = leases_.find(id);
  if (found == leases_.end()) return true;
  State& lease = found->second;
  lease.began = std::max(lease.began, arrived);
  if (!lease.has_end) await_silence(id, lease, true);
  if (!lease.has_end || ASPEN_MUTANT("kv-lease-renewed-keeps-end")) return true;
  outdated_.insert(id);
  return false;
}

bool LeaseCheckpoints::is_due(DurationNs now) const {
  if (taken_ || !outdated_.empty()) return true;
  if (now < taken_at_ + kPeriodMin || ASPEN_MUTANT("kv-lease-never-checkpointed")) return false;
  return (!by_due_.empty() && by_due_.begin()->first <= now) ||
         (!periods_.empty() && taken_at_ + periods_.begin()->first <= now);
}

const LeaseCheckpoint& LeaseCheckpoints::take(DurationNs now) {
  if (taken_) return *taken_;
  taken_at_ = now;
  std::vector<LeaseEnd>& ends = taken_.emplace(now + offset_).leases;
  for (auto id = outdated_.begin(); id != outdated_.end() && ends.size() < limits::kLeasesExpireMax; ++id)
    ends.push_back({*id, LeaseEnd::kRenewed});
  while (!by_due_.empty() && by_due_.begin()->first <= now && ends.size() < limits::kLeasesExpireMax) {
    const LeaseId id = by_due_.extract(by_due_.begin()).value().second;
    State& lease = leases_.at(id);
    set_has_end(lease, true);
    ends.push_back({id, lease.began + lease.ttl + offset_});
  }
  return *taken_;
}

void LeaseCheckpoints::stored() {
  for (const auto& [id, ends] : taken_->leases) {
    if (ends != LeaseEnd::kRenewed) continue;
    outdated_.erase(id);
    if (!leases_.contains(id)) continue;
    set_has_end(leases_.at(id), false);
    await_silence(id, leases_.at(id), true);
  }
  taken_.reset();
}

}  // namespace aspen::kv
