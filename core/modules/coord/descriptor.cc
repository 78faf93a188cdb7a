#include "core/module/steps/step_kind.h"
#include "core/module/wiring.h"
#include "core/modules/coord/barrier_rules.h"
#include "core/modules/coord/client.h"
#include "core/modules/coord/limits.h"
#include "core/modules/coord/lock_rules.h"
#include "core/modules/coord/locks.h"
#include "core/modules/coord/number_rules.h"
#include "core/modules/coord/numbers.h"

namespace aspen::coord {
namespace {

bool joins_long_line(const Step& step, const Header& header) {
  constexpr uint64_t kWaitersMin = 2;  // the first one's grant may be on its way
  const Result<LockRequest> request = codec::decode<LockRequest>(step.body, "lock request");
  return request && request->waits && header.waiters >= kWaitersMin;
}

constexpr StepKind lock_kind(Kind kind) {
  return {kind, kLockRules,      versions<LockStep, Since<3, LockRequest>, Since<4, LockInspection>>,
          {},   joins_long_line, check_fence};
}

// The state of a queue or a job kind has only counts. Those of others have a number or a leader's value.
std::optional<Bytes> outline_header(BytesView /*key*/, BytesView value) {
  Result<Header> header = codec::decode<Header>(value, "object");
  if (!header) return std::nullopt;
  if (header->kind != Kind::queue && header->kind != Kind::job_board) header->state.clear();
  return codec::encode(*header);
}

std::optional<Bytes> outline_claim(BytesView /*key*/, BytesView value) {
  Result<Claim> claim = codec::decode<Claim>(value, "claim");
  if (!claim) return std::nullopt;
  claim->data.clear();
  return codec::encode(*claim);
}

constexpr module::AreaRule kAreas[] = {
    {.area = module::Area::coord,
     .read = module::by_name(crypto::Permission::coordinate),
     .write = module::kOnlyLeader,
     .use = {charge_object},
     .outline = outline_header},
    {.area = module::Area::coord_lease,
     .read = module::kOnlyLeader,
     .write = module::kOnlyLeader,
     .outline = outline_claim},
};

constexpr module::Metric kMetrics[] = {
    {"coord_leases", "Coordination leases that this node renews."},
    {"coord_leases_lost_total", "Coordination leases that this node lost."},
    {"coord_holds", "Holds that depend on this node's leases."},
    {"coord_waiting", "Acquisitions that wait for their turn."},
    {"coord_steps_total", "Coordination commands that this node sent."},
};

constexpr module::Limit kLimits[] = {
    {"holds", "locks that a node holds", "release some", kHoldsMax, "holds"},
};

module::Made make_coord_module(const module::Wiring& wiring) {
  return Client::make(wiring.context);
}

constexpr coord::StepKind kLocksSteps[] = {
    lock_kind(Kind::lock),
    lock_kind(Kind::semaphore),
    lock_kind(Kind::election),
    {Kind::barrier, kBarrierRules, versions<BarrierRequest, Since<3, BarrierRequest>>},
};

constexpr module::Metric kLocksMetrics[] = {
    {"locks_held", "Locks, permits and leaderships that this node holds."},
    {"locks_acquired_total", "Locks, permits and leaderships acquired."},
    {"locks_observers", "Open observers of elections."},
    {"locks_barriers", "Barriers that this node takes part in."},
};

module::Made make_locks_module(const module::Wiring& wiring) {
  return Locks::make(wiring.context, wiring.get<Client>());
}

constexpr coord::StepKind kNumbersSteps[] = {
    {Kind::counter, kCounterRules, versions<CounterRequest, Since<3, CounterRequest>>},
    {Kind::sequence, kSequenceRules, versions<SequenceRequest, Since<3, SequenceRequest>>},
    {Kind::rate_limiter, kRateLimiterRules, versions<RateRequest, Since<3, RateRequest>>},
};

constexpr module::Metric kNumbersMetrics[] = {
    {"numbers_sequences", "Sequences of which this node holds a block."},
    {"numbers_rate_limited_total", "Requests that a rate limiter held back."},
};

module::Made make_numbers_module(const module::Wiring& wiring) {
  return std::make_unique<Numbers>(wiring.get<Client>());
}

}  // namespace

extern constexpr module::Descriptor kModule{.name = "coord",
                                            .make = make_coord_module,
                                            .areas = kAreas,
                                            .metrics = kMetrics,
                                            .limits = kLimits,
                                            .per_store = true};

extern constexpr module::Descriptor kLocksModule{.name = "locks",
                                                 .needs = "coord",
                                                 .make = make_locks_module,
                                                 .steps = kLocksSteps,
                                                 .metrics = kLocksMetrics,
                                                 .per_store = true};

extern constexpr module::Descriptor kNumbersModule{.name = "numbers",
                                                   .needs = "coord",
                                                   .make = make_numbers_module,
                                                   .steps = kNumbersSteps,
                                                   .metrics = kNumbersMetrics,
                                                   .per_store = true};

}  // namespace aspen::coord
