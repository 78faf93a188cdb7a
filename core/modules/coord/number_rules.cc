#include "core/modules/coord/number_rules.h"

#include "core/module/history.h"
#include "core/modules/coord/limits.h"

namespace aspen::coord {
namespace {

// A bucket is deleted at most this long after it is full again.
constexpr DurationNs kFullBucketLife = 60 * kSecond;

Result<Bytes> step_counter(Object& object, const Step& step) {
  using Action = CounterRequest::Action;
  ASPEN_TRY(const CounterRequest request, codec::decode<CounterRequest>(step.body, "counter request"));
  const auto before = static_cast<int64_t>(from_sortable(object.state()));
  const auto number = static_cast<int64_t>(request.number);
  int64_t after = number;
  if (request.action == Action::add && __builtin_add_overflow(before, number, &after)) {
    return fail(Code::LIMIT_EXCEEDED, "{} is {}; adding {} would overflow 64 bits",
                describe(step.kind, step.name), before, number);
  }
  return object.state() = request.action == Action::erase ? Bytes() : sortable(static_cast<uint64_t>(after));
}

Result<Bytes> step_sequence(Object& object, const Step& step) {
  ASPEN_TRY(const SequenceRequest request, codec::decode<SequenceRequest>(step.body, "sequence request"));
  const uint64_t last = from_sortable(object.state());
  ASPEN_TRY(const module::History history, module::history_of(object));
  const uint64_t issued = last + history.leapt;
  if (issued + request.count > INT64_MAX) {
    return fail(Code::LIMIT_EXCEEDED, "{} is exhausted at {}; use another name",
                describe(step.kind, step.name), issued);
  }
  object.state() = sortable(last + request.count);
  return sortable(issued + 1);
}

Result<Bytes> step_rate_limiter(Object& object, const Step& step) {
  ASPEN_TRY(const RateRequest request, codec::decode<RateRequest>(step.body, "rate request"));
  if (request.interval == 0 || request.burst > kRefillTimeMax / request.interval) {
    return fail(Code::INVALID_ARGUMENT,
                "{} needs a rate of at most 1e9 per second that refills its burst within a year",
                describe(step.kind, step.name));
  }
  if (request.count == 0 || request.count > request.burst) {
    return fail(Code::INVALID_ARGUMENT, "cannot take {} tokens from {}; take 1 to {}, its burst",
                request.count, describe(step.kind, step.name), request.burst);
  }
  const WallNs full = std::max(static_cast<WallNs>(from_sortable(object.state())), object.now()) +
                      (request.count * request.interval);
  const DurationNs delay = std::max<DurationNs>(0, full - object.now() - (request.burst * request.interval));
  if (delay <= std::min(request.delay_max, kRefillTimeMax)) {
    object.state() = sortable(static_cast<uint64_t>(full));
    if (object.due() == 0) object.set_due(full + kFullBucketLife);
  }
  return sortable(static_cast<uint64_t>(delay));
}

Result<> delete_full_bucket(Object& object) {
  if (const auto full = static_cast<WallNs>(from_sortable(object.state())); full > object.now()) {
    object.set_due(full + kFullBucketLife);
  } else {
    object.state().clear();
  }
  return {};
}

bool keeps_counter(const Step& step) {
  const Result<CounterRequest> request = codec::decode<CounterRequest>(step.body, "counter request");
  return !request || request->action != CounterRequest::Action::erase;
}

Result<bool> erase_number(Object& object) {
  object.state().clear();
  object.set_due(0);
  return true;
}

}  // namespace

const Rules kCounterRules{.apply = step_counter,
                          .adds_data = keeps_counter,
                          .only_removes = [](const Step& step) { return !keeps_counter(step); },
                          .erase = erase_number};
const Rules kSequenceRules{.apply = step_sequence, .erase = erase_number};
const Rules kRateLimiterRules{.apply = step_rate_limiter, .due = delete_full_bucket, .erase = erase_number};

}  // namespace aspen::coord
