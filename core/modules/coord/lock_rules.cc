#include "core/modules/coord/lock_rules.h"

#include <ranges>

#include "core/base/assert.h"
#include "core/base/buggify.h"
#include "core/base/mutant.h"
#include "core/module/system_store.h"

namespace aspen::coord {
namespace {

// Per release, so that releasing kLockNamesMax locks fits one entry. Ticks make the remaining grants.
constexpr size_t kLockGrantsMax = 32;

Bytes lock_holder_key(const Object& object, uint64_t token) {
  return module::system_key(module::Area::coord_line, object.name()) + '\0' + 'h' + sortable(token);
}

Result<Bytes> grant_lock(Object& object, LockState& state, ClaimId id, uint64_t token,
                         const LockRequest& request) {
  ASPEN_TEST_ASSERT(token > state.token);
  Bytes outcome = codec::encode(LockGrant{token, request.count});
  ASPEN_CHECK(object.grant(id, outcome));
  Bytes row = sortable(id.lease);
  if (request.claimant) {
    const Claimant holder{request.claimant->node, request.claimant->process, object.now()};
    row += codec::encode(LockParty{token, request.count, holder});
  }
  ASPEN_CHECK(object.put(lock_holder_key(object, token), row));
  state.taken += request.count;
  state.token = token;
  state.value = request.value;
  return outcome;
}

// Returns whether it has. Unless `may_grant`, a tick does it.
Result<bool> grant_to_first_waiter(Object& object, LockState& state, bool may_grant) {
  ASPEN_TRY(const std::optional<Claim> next, object.first_waiter());
  if (!next) return false;
  ASPEN_TRY(const LockRequest request, codec::decode<LockRequest>(next->data, "lock request"));
  if (request.count > state.permits - state.taken) return false;
  if (!may_grant) {
    object.set_due(object.now());
    return false;
  }
  ASPEN_CHECK(grant_lock(object, state, next->id, next->position, request));
  return true;
}

Result<> advance_lock_line(Object& object, LockState state) {
  const size_t grants_max = lab_limit("coord-lock-grants", kLockGrantsMax, 1);
  for (size_t grants = 0; state.taken < state.permits; ++grants) {
    ASPEN_TRY(const bool granted, grant_to_first_waiter(object, state, grants < grants_max));
    if (!granted) break;
  }
  ASPEN_TEST_ASSERT((state.taken == 0) == (object.claims() == object.waiters()));
  object.state() = object.claims() == 0 ? Bytes() : codec::encode(state);
  return {};
}

Result<Bytes> request_lock(Object& object, const Step& step, LockRequest request) {
  ASPEN_TRY(LockState state, decode_state(object.state(), LockState{.permits = request.permits}));
  if (request.permits != state.permits) {
    return fail(Code::INVALID_ARGUMENT,
                "{} is in use with {} permits, not {}; use the same number everywhere",
                describe(step.kind, step.name), state.permits, request.permits);
  }
  if (request.count > state.permits) {
    return fail(Code::INVALID_ARGUMENT, "cannot take {} permits of {}, which has {}", request.count,
                describe(step.kind, step.name), state.permits);
  }
  ASPEN_TRY(const std::optional<Claim> known, object.find(step.claim));
  if (known || std::exchange(state.requested, object.index()) == object.index()) {
    return fail(Code::INVALID_ARGUMENT, "{} is named twice; name each lock once",
                describe(step.kind, step.name));
  }
  Bytes reply;
  const bool first = object.waiters() == 0 || ASPEN_MUTANT("coord-lock-passes-waiters");
  if (first && request.count <= state.permits - state.taken) {
    ASPEN_TRY(reply, grant_lock(object, state, step.claim, object.index(), request));
  } else if (request.waits) {
    if (request.claimant) request.claimant->since = object.now();
    ASPEN_CHECK(object.wait(step.claim, request.claimant ? codec::encode(request) : step.body));
  } else {
    return fail(Code::IN_USE, "{} is held", describe(step.kind, step.name));
  }
  object.state() = codec::encode(state);
  return reply;
}

Result<Bytes> inspect_lock(Object& object) {
  ASPEN_TRY(const LockState state, decode_state<LockState>(object.state()));
  LockCensus census{state.taken, object.claims() - object.waiters(), object.waiters()};
  // Backwards from the newest grant, because all earlier holders have left tombstones.
  const auto holders_max = static_cast<uint32_t>(std::min<uint64_t>(census.holder_count, kClaimsListedMax));
  ASPEN_TRY(const auto rows, object.scan(lock_holder_key(object, 0), lock_holder_key(object, state.token + 1),
                                         holders_max, true));
  for (const kv::KeyRecord& row : std::views::reverse(rows)) {
    const LockParty unnamed{from_sortable(BytesView(row.key).substr(row.key.size() - sizeof(uint64_t)))};
    const BytesView named = BytesView(row.record.value).substr(sizeof(kv::LeaseId));
    ASPEN_TRY(census.holders.emplace_back(), decode_state(named, unnamed));
  }
  ASPEN_TRY(const std::vector<Claim> line, object.line(kClaimsListedMax));
  for (const Claim& claim : line) {
    ASPEN_TRY(const LockRequest request, codec::decode<LockRequest>(claim.data, "lock request"));
    LockParty& waiter = census.waiters.emplace_back(LockParty{claim.position, request.count});
    if (request.claimant) waiter.claimant = *request.claimant;
  }
  return codec::encode(census);
}

Result<Bytes> apply_lock_step(Object& object, const Step& step) {
  ASPEN_TRY(LockStep body, codec::decode<LockStep>(step.body, "lock request"));
  auto* request = std::get_if<LockRequest>(&body);
  return request != nullptr ? request_lock(object, step, std::move(*request)) : inspect_lock(object);
}

Result<> release_lock(Object& object, const Claim& claim) {
  ASPEN_TRY(LockState state, decode_state<LockState>(object.state()));
  if (!claim.waiting) {
    ASPEN_TRY(const LockGrant grant, codec::decode<LockGrant>(claim.data, "lock grant"));
    ASPEN_TEST_ASSERT(grant.count <= state.taken && grant.token <= state.token);
    state.taken -= grant.count;
    ASPEN_CHECK(object.erase(lock_holder_key(object, grant.token)));
  }
  return advance_lock_line(object, std::move(state));
}

Result<> resume_lock_grants(Object& object) {
  ASPEN_TRY(LockState state, decode_state<LockState>(object.state()));
  return advance_lock_line(object, std::move(state));
}

}  // namespace

// Whoever cleans up a full disk may need a lock for it.
const Rules kLockRules{apply_lock_step, release_lock, resume_lock_grants, [](const Step&) { return false; }};

Result<> check_fence(Object& object, uint64_t token) {
  ASPEN_TRY(const std::optional<Bytes> lease, object.get(lock_holder_key(object, token)));
  ASPEN_TRY(const bool holds, lease ? object.alive(from_sortable(*lease)) : Result<bool>(false));
  if (holds || ASPEN_MUTANT("coord-fence-ignored")) return {};
  return fail(code::FENCED,
              "fencing token {} is stale: it does not hold {}, and nothing was written; acquire it again",
              token, describe(object.kind(), object.name()));
}

}  // namespace aspen::coord
