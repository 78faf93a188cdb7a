// Counters, sequences and rate limiters.
#include "core/modules/coord/number_rules.cc"
#include "proofs/rules/surroundings.h"

namespace aspen::coord {
namespace {

constinit uint64_t leapt = 0;  // by restores

// A new object has no state, which counts as 0.
void store(Object& object, uint64_t number) {
  if (number != 0 || any_bool()) object.state() = sortable(number);
}

int64_t number_in(BytesView bytes) {
  return static_cast<int64_t>(from_sortable(bytes));
}

// Any period that begins at `start`. Tokens are counted as time: their number times the interval.
struct Period {
  WallNs start = any_up_to(kYear2200);
  DurationNs used = any_up_to(INT64_MAX);  // by the tokens that became available since then
};

bool bucket_covers(Object& bucket, const Period& period) {
  const WallNs full = number_in(bucket.state());
  return all_hold(full <= bucket.now() + 2 * kRefillTimeMax,
                  one_holds(period.used == 0, period.used <= full - period.start,
                            period.used <= bucket.now() - period.start));
}

}  // namespace

THEOREM(counter) {
  using Action = CounterRequest::Action;
  AnyObject counter;
  store(counter, any_number());
  const CounterRequest request{any_between(Action::add, Action::erase), any_number()};
  __int128 exact = request.action == Action::erase ? 0 : static_cast<int64_t>(request.number);
  if (request.action == Action::add) exact += number_in(counter.state());

  const Result<Bytes> reply = kCounterRules.apply(counter, step_of(request));
  prove("a counter refuses exactly what would overflow",
        reply.has_value() == all_hold(exact >= INT64_MIN, exact <= INT64_MAX));
  if (reply)
    prove("a counter stores and returns the exact result",
          all_hold(number_in(*reply) == exact, number_in(counter.state()) == exact));
}

THEOREM(sequence) {
  AnyObject sequence;
  const uint64_t highest = any_up_to(INT64_MAX);  // of all numbers so far
  leapt = any_up_to(uint64_t{1} << 62U);
  given(leapt <= highest);
  store(sequence, highest - leapt);
  const SequenceRequest request{any_between<uint32_t>(0, UINT32_MAX)};

  const Result<Bytes> reply = kSequenceRules.apply(sequence, step_of(request));
  if (!reply) return;
  const uint64_t first = from_sortable(*reply);
  const uint64_t stored = from_sortable(sequence.state()) + leapt;
  prove("a block is above all earlier numbers", first > highest);
  prove("a sequence stores the end of the block",
        all_hold(stored == first + request.count - 1, stored >= first, stored <= INT64_MAX));
}

THEOREM(rate_limiter) {
  AnyObject bucket;
  Period period;
  store(bucket, any_up_to(INT64_MAX));
  bucket.set_due(any_up_to(INT64_MAX));
  given(bucket_covers(bucket, period));
  const RateRequest request{any_between<DurationNs>(0, INT64_MAX), any_between<uint32_t>(0, UINT32_MAX),
                            any_between<uint32_t>(0, UINT32_MAX), any_between<DurationNs>(0, INT64_MAX)};

  const Result<Bytes> reply = kRateLimiterRules.apply(bucket, step_of(request));
  if (!reply) return;
  const DurationNs delay = number_in(*reply);
  const WallNs available = bucket.now() + delay;
  if (all_hold(delay <= request.delay_max, delay <= kRefillTimeMax, available >= period.start)) {
    period.used += request.count * request.interval;
    prove("no period has more tokens than the rate and one burst allow",
          period.used <= available - period.start + request.burst * request.interval);
  }
  prove("the bucket accounts for all tokens", bucket_covers(bucket, period));
}

THEOREM(rate_limiter_expiry) {
  AnyObject bucket;
  const Period period;
  store(bucket, any_up_to(INT64_MAX));
  given(bucket_covers(bucket, period));
  bucket.entry.now = any_between(bucket.now(), kYear2200);

  const bool done = kRateLimiterRules.due(bucket).has_value();
  prove("only a full bucket is deleted", done && bucket_covers(bucket, period));
}

}  // namespace aspen::coord

aspen::Result<aspen::module::History> aspen::module::history_of(coord::Object& /*object*/) {
  return History{.leapt = coord::leapt};
}
