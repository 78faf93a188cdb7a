#include "core/modules/coord/barrier_rules.h"

#include "core/base/assert.h"

namespace aspen::coord {
namespace {

struct BarrierState {
  static constexpr uint64_t kKind = 9;
  uint32_t parties = 0;
  uint64_t generation = 0;  // the log index at which it began
  uint64_t rounds = 0;

  static void fields(auto& self, auto& field) {
    field("parties", self.parties);
    field("generation", self.generation);
    field("rounds", self.rounds);
  }
};

Bytes barrier_membership(const BarrierState& state) {
  return "m" + sortable(state.generation);
}

// Wakes all waiters and returns their outcome.
Result<Bytes> end_barrier_round(Object& object, BarrierState& state, bool broken) {
  ASPEN_TRY(const std::vector<Claim> waiters, object.line(kPartiesMax));
  for (const Claim& waiter : waiters) {
    ASPEN_TRY(const bool lives, object.alive(waiter.id.lease));
    broken = broken || !lives;
  }
  ASPEN_TEST_ASSERT(broken || waiters.size() == state.parties);
  if (broken) state.generation = std::max(state.generation + 1, object.index());
  Bytes outcome = broken ? Bytes() : sortable(++state.rounds);
  for (const Claim& waiter : waiters) ASPEN_CHECK(object.grant(waiter.id, outcome));
  return outcome;
}

Result<Bytes> step_barrier(Object& object, const Step& step) {
  ASPEN_TRY(const BarrierRequest request, codec::decode<BarrierRequest>(step.body, "barrier request"));
  ASPEN_TRY(BarrierState state, decode_state(object.state(), BarrierState{request.parties, object.index()}));
  if (request.generation != 0 && request.generation != state.generation) return Bytes();
  if (request.parties != state.parties) {
    return fail(Code::INVALID_ARGUMENT,
                "{} is in use with {} parties, not {}; use the same number everywhere",
                describe(step.kind, step.name), state.parties, request.parties);
  }
  Bytes reply;
  if (request.generation == 0) {
    ASPEN_CHECK(object.grant(step.claim, barrier_membership(state)));
    reply = sortable(state.generation);
  } else {
    ASPEN_CHECK(object.wait(step.claim, {}));
  }
  if (object.waiters() == state.parties) {
    ASPEN_TRY(reply, end_barrier_round(object, state, false));
  }
  object.state() = codec::encode(state);
  return reply;
}

Result<> leave_barrier(Object& object, const Claim& claim) {
  ASPEN_TRY(BarrierState state, decode_state<BarrierState>(object.state()));
  ASPEN_TRY(const bool lives, object.alive(claim.id.lease));
  if (claim.waiting || (!lives && claim.data == barrier_membership(state))) {
    ASPEN_CHECK(end_barrier_round(object, state, true));
  }
  object.state() = object.claims() == 0 ? Bytes() : codec::encode(state);
  return {};
}

}  // namespace

const Rules kBarrierRules{step_barrier, leave_barrier};

}  // namespace aspen::coord
