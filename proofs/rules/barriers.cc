// Barriers of any number of parties. A round that ends is followed for up to kWokenMax waiters.
#include "core/modules/coord/barrier_rules.cc"
#include "proofs/rules/surroundings.h"

namespace aspen::coord {
namespace {

constexpr uint64_t kWokenMax = 4;
constexpr kv::LeaseId kOtherLease = kWokenMax;  // those below it are the waiters'

struct Truth {
  bool lives[kWokenMax + 1];
  bool woken[kWokenMax];
  uint64_t rounds;
  uint64_t passed;
  uint64_t refused;
  bool arrived;
} constinit truth{};

struct AnyBarrier : AnyObject {
  AnyBarrier() {
    for (bool& lives : truth.lives) lives = any_bool();
    if (any_bool()) {
      before = {before.parties, index()};
      return;
    }
    header_.waiters = any_up_to(before.parties - 1);
    header_.claims = any_between<uint64_t>(waiters(), kClaimsMax);
    state() = codec::encode(before);
    truth.rounds = before.rounds;
  }

  void prove_invariant() {
    const BarrierState after = *decode_state(state(), before);
    prove("a full round does not wait",
          all_hold(waiters() < before.parties, after.parties == before.parties));
    prove("all parties pass, or none",
          implies(truth.passed > 0, all_hold(truth.passed == before.parties, truth.refused == 0)));
    prove("rounds are counted", after.rounds == before.rounds + (truth.passed > 0 ? 1 : 0));
    prove("a broken barrier begins a new generation",
          implies(truth.refused > 0, all_hold(waiters() == 0, after.generation > before.generation)));
  }

  BarrierState before{any_between<uint32_t>(1, kPartiesMax), any_between<uint64_t>(1, kCountMax),
                      any_up_to(kCountMax)};
};

}  // namespace

Result<bool> Object::alive(kv::LeaseId lease) {
  return truth.lives[lease];
}

Result<> Object::wait(ClaimId /*id*/, Bytes /*request*/) {
  truth.arrived = true;
  ++header_.claims;
  ++header_.waiters;
  return {};
}

Result<std::vector<Claim>> Object::line(uint32_t limit) {
  prove("the whole line is read", waiters() <= limit);
  given(waiters() <= kWokenMax);
  std::vector<Claim> claims;
  for (kv::LeaseId lease = 0; lease < waiters(); ++lease) claims.push_back({.id = {lease}, .waiting = true});
  return claims;
}

Result<> Object::grant(ClaimId id, Bytes outcome, bool /*provisional*/) {
  if (id.lease == kOtherLease) {
    ++header_.claims;
    return {};
  }
  prove("a waiter is woken once", !std::exchange(truth.woken[id.lease], true));
  --header_.waiters;
  ++(outcome.empty() ? truth.refused : truth.passed);
  if (!outcome.empty())
    prove("only live parties pass, into the next round",
          all_hold(truth.lives[id.lease], from_sortable(outcome) == truth.rounds + 1));
  return {};
}

THEOREM(barrier_step) {
  AnyBarrier barrier;
  const BarrierRequest request{any_between<uint32_t>(1, kPartiesMax), any_number()};
  if (barrier.state().empty()) barrier.before.parties = request.parties;
  Step step = step_of(request);
  step.claim.lease = kOtherLease;
  if (!kBarrierRules.apply(barrier, step)) return;
  prove("only the current generation arrives",
        implies(truth.arrived, request.generation == barrier.before.generation));
  barrier.prove_invariant();
}

// The claim has been removed when the hook runs.
THEOREM(barrier_departure) {
  AnyBarrier barrier;
  given(!barrier.state().empty());
  const uint64_t generation = any_number();
  const Claim claim{
      .id = {kOtherLease}, .waiting = any_bool(), .data = barrier_membership({.generation = generation})};
  const uint64_t waiters = barrier.waiters();
  kBarrierRules.abandoned(barrier, claim).value();
  const bool breaks =
      claim.waiting || all_hold(!truth.lives[kOtherLease], generation == barrier.before.generation);
  prove("exactly a party that dies or gives up breaks the barrier", truth.refused == (breaks ? waiters : 0));
  barrier.prove_invariant();
}

}  // namespace aspen::coord
