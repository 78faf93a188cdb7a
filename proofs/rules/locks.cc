// Locks, semaphores, elections and fences, for any number of permits, holders and waiters.
#include "core/modules/coord/lock_rules.cc"
#include "proofs/rules/surroundings.h"

namespace aspen::coord {
namespace {

// What has really been granted and requested, whatever the rules' state says.
struct Truth {
  uint64_t permits;
  uint64_t held;          // the sum of the holders' counts
  uint64_t last_granted;  // a token
  uint64_t last_claimed;  // a position
  // Of the line, only the first waiter is known.
  uint64_t first_position;
  uint32_t first_count;
  bool first_lives;
  ClaimId first_id;
  // One token, which can be any.
  uint64_t watched;
  bool watched_holds;
  bool watched_has_row;
  kv::LeaseId watched_lease;
  bool watched_lives;
  // Of the step.
  uint32_t requested_count;
  kv::LeaseId granted_lease;
  bool line_served;
} constinit truth{};

void choose_first_waiter(uint64_t position) {
  truth.first_position = position;
  truth.first_count = any_between<uint32_t>(1, UINT32_MAX);
  truth.first_lives = any_bool();
  truth.first_id = {any_number(), any_number()};
}

void remove_first_waiter(Object& lock) {
  const uint64_t next = any_number();
  given(
      implies(--lock.header_.waiters > 0, all_hold(next > truth.first_position, next <= truth.last_claimed)));
  choose_first_waiter(next);
}

bool is_sound(const Object& lock, const LockState& state) {
  const bool counts =
      all_hold(lock.waiters() <= lock.claims(), lock.claims() <= kClaimsMax, truth.held <= truth.permits,
               (lock.claims() == lock.waiters()) == (truth.held == 0));
  const bool line =
      all_hold(truth.last_granted < truth.first_position, truth.first_position <= truth.last_claimed);
  const bool order = all_hold(truth.last_granted <= truth.last_claimed, truth.last_claimed <= lock.index(),
                              implies(lock.waiters() > 0, line));
  const bool known = all_hold(state.permits == truth.permits, state.taken == truth.held,
                              state.requested == truth.last_claimed);
  return all_hold(counts, order, implies(lock.claims() > 0, known),
                  truth.watched_has_row == truth.watched_holds);
}

// Otherwise a hook is still to come: for the waiter whose lease has ended, or at the due time.
bool nobody_waits_in_vain(const Object& lock) {
  return one_holds(lock.waiters() == 0, truth.held + truth.first_count > truth.permits, !truth.first_lives,
                   lock.due() != 0);
}

LockState choose_sound_state(Object& lock) {
  lock.header_.claims = any_number();
  lock.header_.waiters = any_number();
  lock.set_due(any_up_to(kYear2200));
  truth = {any_up_to(UINT32_MAX), any_up_to(UINT32_MAX), any_number(), any_number()};
  choose_first_waiter(any_number());
  truth.watched = any_number();
  truth.watched_holds = truth.watched_has_row = any_bool();
  const LockState state{static_cast<uint32_t>(truth.permits), static_cast<uint32_t>(truth.held),
                        truth.last_claimed, any_number()};
  given(is_sound(lock, state));
  return state;
}

struct AnyLock : AnyObject {
  AnyLock() {
    const LockState chosen = choose_sound_state(*this);
    if (claims() > 0) state() = codec::encode(chosen);
  }
};

void prove_invariant(Object& lock) {
  prove("the state matches the grants", all_hold(is_sound(lock, *decode_state<LockState>(lock.state())),
                                                 lock.state().empty() == (lock.claims() == 0)));
  prove("the first waiter is served as soon as it fits", nobody_waits_in_vain(lock));
}

LockRequest any_request(uint32_t count) {
  LockRequest request{any_between<uint32_t>(1, UINT32_MAX), count, any_bool()};
  if (any_bool()) request.claimant.emplace();
  return request;
}

bool is_watched(BytesView key) {
  return from_sortable(key.substr(key.size() - sizeof(uint64_t))) == truth.watched;
}

Result<> make_new_claim(Object& lock) {
  if (one_holds(any_bool(), lock.claims() == kClaimsMax)) return fail(code::FENCED, "");
  prove("an entry makes one claim on a lock", lock.index() > truth.last_claimed);
  truth.last_claimed = lock.index();
  ++lock.header_.claims;
  return {};
}

// All that the theorem lock_hand_over says of grant_to_first_waiter().
Result<bool> any_hand_over(Object& lock, LockState& state, bool may_grant) {
  prove("a hand-over begins in a sound state", is_sound(lock, state));
  state = choose_sound_state(lock);
  const bool granted = any_bool();
  given(all_hold(implies(granted, may_grant), implies(!granted, nobody_waits_in_vain(lock))));
  return granted;
}

// All that the theorem lock_line needs, and nothing is done after it.
Result<> check_before_line(Object& lock, LockState state) {
  prove("a release returns exactly its permits and ends its fence", is_sound(lock, state));
  truth.line_served = true;
  return {};
}

}  // namespace

Result<std::optional<Claim>> Object::find(ClaimId id) {
  const bool is_first =
      all_hold(waiters() > 0, id.lease == truth.first_id.lease, id.number == truth.first_id.number);
  return one_holds(is_first, any_bool()) ? std::optional(Claim{id}) : std::nullopt;
}

Result<> Object::wait(ClaimId /*id*/, Bytes request) {
  ASPEN_CHECK(make_new_claim(*this));
  prove("a waiter keeps its count",
        codec::decode<LockRequest>(request, "").value().count == truth.requested_count);
  if (header_.waiters++ > 0) return {};
  choose_first_waiter(index());
  truth.first_count = truth.requested_count;
  return {};
}

Result<std::optional<Claim>> Object::first_waiter() {
  if (one_holds(waiters() == 0, !truth.first_lives)) return std::nullopt;
  truth.requested_count = truth.first_count;
  return Claim{truth.first_id, truth.first_position, true, codec::encode(any_request(truth.first_count))};
}

Result<> Object::grant(ClaimId id, Bytes outcome, bool /*provisional*/) {
  if (waiters() > 0) {
    prove("nobody passes a waiter", id == truth.first_id);
    remove_first_waiter(*this);
  } else {
    ASPEN_CHECK(make_new_claim(*this));
  }
  const LockGrant granted = codec::decode<LockGrant>(outcome, "").value();
  prove("a grant has the requested permits", granted.count == truth.requested_count);
  prove("tokens rise", granted.token > truth.last_granted);
  prove("holders never exceed the permits", truth.held + granted.count <= truth.permits);
  truth.held += granted.count;
  truth.last_granted = granted.token;
  truth.granted_lease = id.lease;
  truth.watched_holds = one_holds(truth.watched_holds, granted.token == truth.watched);
  return {};
}

Result<> Object::put(BytesView key, BytesView value) {
  prove("a holder's row names its lease", from_sortable(value) == truth.granted_lease);
  truth.watched_has_row = one_holds(truth.watched_has_row, is_watched(key));
  return {};
}

Result<> Object::erase(BytesView key) {
  truth.watched_has_row = all_hold(truth.watched_has_row, !is_watched(key));
  return {};
}

Result<std::optional<Bytes>> Object::get(BytesView key) {
  if (!is_watched(key)) return any_bool() ? std::optional(sortable(any_number())) : std::nullopt;
  return truth.watched_has_row ? std::optional(sortable(truth.watched_lease)) : std::nullopt;
}

Result<bool> Object::alive(kv::LeaseId lease) {
  return lease == truth.watched_lease ? truth.watched_lives : any_bool();
}

THEOREM(lock_request) {
  AnyLock lock;
  given(nobody_waits_in_vain(lock));
  truth.requested_count = any_up_to(UINT32_MAX);
  const LockRequest request = any_request(truth.requested_count);
  if (lock.claims() == 0) {
    truth.permits = request.permits;
    given(truth.last_claimed < lock.index());  // a claim that this very entry made and dropped was never seen
  }
  if (kLockRules.apply(lock, step_of(request))) prove_invariant(lock);
}

// The claim has been removed when the hook runs.
THEOREM(lock_release) {
  AnyLock lock;
  Claim claim{.waiting = any_bool()};
  if (claim.waiting) {
    given(lock.waiters() > 0);
    one_holds(lock.waiters() == 1, any_bool()) ? remove_first_waiter(lock) : void(--lock.header_.waiters);
  } else {
    const LockGrant granted{any_number(), any_between<uint32_t>(1, truth.held)};
    given((lock.claims() - lock.waiters() == 1) == (granted.count == truth.held));
    claim.data = codec::encode(granted);
    truth.held -= granted.count;
    truth.watched_holds = all_hold(truth.watched_holds, granted.token != truth.watched);
  }
  --lock.header_.claims;
  replace(advance_lock_line, check_before_line);
  prove("a release is never refused", kLockRules.abandoned(lock, claim).has_value());
  prove("a release serves the line", truth.line_served);
}

THEOREM(lock_due) {
  AnyLock lock;
  replace(advance_lock_line, check_before_line);
  prove("the due time serves the line", kLockRules.due(lock).has_value() && truth.line_served);
}

THEOREM(lock_line) {
  AnyObject lock;
  replace(grant_to_first_waiter, any_hand_over);
  prove("serving the line never fails", advance_lock_line(lock, choose_sound_state(lock)).has_value());
  prove_invariant(lock);
}

THEOREM(lock_hand_over) {
  AnyObject lock;
  LockState state = choose_sound_state(lock);
  const bool may_grant = any_bool();
  const bool granted = grant_to_first_waiter(lock, state, may_grant).value();
  prove("a hand-over ends in a sound state", is_sound(lock, state));
  prove("a hand-over stops only for a reason", granted ? may_grant : nobody_waits_in_vain(lock));
}

THEOREM(fence) {
  AnyLock lock;
  truth.watched_lease = any_number();
  truth.watched_lives = any_bool();
  prove("a fence passes exactly while its token holds the lock",
        check_fence(lock, truth.watched).has_value() == all_hold(truth.watched_holds, truth.watched_lives));
}

}  // namespace aspen::coord
