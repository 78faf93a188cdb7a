#include "core/modules/coord/numbers.h"

#include "core/modules/coord/limits.h"
#include "core/modules/coord/number_rules.h"
#include "core/rt/event.h"
#include "core/rt/idle_time.h"

namespace aspen::coord {
namespace {

Step counter_step(std::string name, CounterRequest::Action action, int64_t number) {
  return {Kind::counter, std::move(name),
          codec::encode(CounterRequest{action, static_cast<uint64_t>(number)})};
}

Step rate_step(std::string name, RateRequest request) {
  if (request.burst == 0 && request.interval > 0) {
    request.burst =
        static_cast<uint32_t>(std::max<DurationNs>(1, (kSecond + (request.interval / 2)) / request.interval));
  }
  return {Kind::rate_limiter, std::move(name), codec::encode(request)};
}

}  // namespace

// One call at a time refills it, so a node's numbers rise.
struct Numbers::Block {
  int64_t last = 0;
  uint32_t left = 0;
  bool refilling = false;
  rt::Event refilled;
};

rt::Task<Result<Number>> Numbers::run(rt::Cx& cx, Step step) {
  ASPEN_CO_TRY(const Bytes reply, co_await client_.run(cx, std::move(step)));
  co_return Number{static_cast<int64_t>(from_sortable(reply))};
}

rt::Task<Result<Number>> Numbers::add(rt::Cx& cx, std::string name, int64_t delta) {
  return run(cx, counter_step(std::move(name), CounterRequest::Action::add, delta));
}

rt::Task<Result<Number>> Numbers::set(rt::Cx& cx, std::string name, int64_t value) {
  return run(cx, counter_step(std::move(name), CounterRequest::Action::set, value));
}

rt::Task<Result<Number>> Numbers::get(rt::Cx& cx, std::string name) {
  ASPEN_CO_TRY(const Header header, co_await client_.read(cx, Kind::counter, std::move(name)));
  co_return Number{static_cast<int64_t>(from_sortable(header.state))};
}

rt::Task<Result<>> Numbers::erase(rt::Cx& cx, std::string name) {
  ASPEN_CO_CHECK(co_await run(cx, counter_step(std::move(name), CounterRequest::Action::erase, 0)));
  co_return Result<>();
}

rt::Task<Result<Number>> Numbers::reserve(rt::Cx& cx, std::string name, uint32_t count) {
  if (count == 0) co_return fail(Code::INVALID_ARGUMENT, "cannot reserve 0 numbers; reserve at least 1");
  co_return co_await run(cx, {Kind::sequence, std::move(name), codec::encode(SequenceRequest{count})});
}

rt::Task<Result<Number>> Numbers::next(rt::Cx& cx, std::string name, uint32_t block_size) {
  if (block_size == 0) block_size = kSequenceBlockDefault;
  if (!blocks_.contains(name)) {
    ASPEN_CO_CHECK(client_.check(Kind::sequence, name));
    if (blocks_.size() >= kSequenceBlocksMax) blocks_.erase(blocks_.begin());
    blocks_.emplace(name, std::make_shared<Block>());
  }
  const std::shared_ptr<Block> block = blocks_.at(name);
  while (block->refilling) ASPEN_CO_CHECK(co_await block->refilled.wait(cx));
  if (block->left == 0) {
    block->refilling = true;
    block->refilled.reset();
    const Result<Number> first = co_await reserve(cx, std::move(name), block_size);
    block->refilling = false;
    block->refilled.set();
    if (!first) co_return first;
    block->last = first->value - 1;
    block->left = block_size;
  }
  --block->left;
  co_return Number{++block->last};
}

rt::Task<Result<>> Numbers::take(rt::Cx& cx, std::string name, DurationNs interval, uint32_t count,
                                 uint32_t burst) {
  const DurationNs delay_max = std::clamp<DurationNs>(cx.deadline() - cx.now(), 0, kRefillTimeMax);
  ASPEN_CO_TRY(const Number delay, co_await run(cx, rate_step(name, {interval, burst, count, delay_max})));
  if (delay.value == 0) co_return Result<>();
  ++rate_limited_;
  if (delay.value <= delay_max) co_return co_await rt::program_sleep(cx, delay.value);
  co_return std::unexpected(Error(Code::DEADLINE_EXCEEDED, Applied::NO,
                                  fmt::format("{} has the tokens in {} s, which is after the deadline",
                                              describe(Kind::rate_limiter, name), in_seconds(delay.value))));
}

rt::Task<Result<RateDecision>> Numbers::try_take(rt::Cx& cx, std::string name, DurationNs interval,
                                                 uint32_t count, uint32_t burst) {
  ASPEN_CO_TRY(const Number delay, co_await run(cx, rate_step(std::move(name), {interval, burst, count})));
  if (delay.value != 0) ++rate_limited_;
  co_return RateDecision{delay.value == 0, delay.value};
}

}  // namespace aspen::coord
