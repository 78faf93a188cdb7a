#include "core/lab/workloads/burst_load.h"

namespace aspen::lab {
namespace {

struct BurstShape {
  size_t value_bytes;
  size_t reads;
  size_t writes;
};
constexpr std::array<BurstShape, 3> kBurstShapes{{{512U << 10, 80, 2}, {16U << 10, 200, 20}, {16, 500, 200}}};
constexpr DurationNs kBurstTimeMax = 20 * kSecond;

Bytes burst_key(const BurstShape& shape) {
  return fmt::format("{}burst/{}", kLoadPrefix, shape.value_bytes);
}

Bytes burst_value(const BurstShape& shape) {
  Bytes value(shape.value_bytes, 'v');
  return value;
}

rt::Task<Result<std::optional<kv::Record>>> access_burst_key(rt::Cx& cx, node::Router& router,
                                                             BurstShape shape, size_t number) {
  const Bytes key = burst_key(shape);
  if (number < shape.writes) {
    kv::Command put;
    put.transaction.then.push_back({.key = key, .value = burst_value(shape), .previous = true, .nested = {}});
    ASPEN_CO_TRY(kv::WriteReply written, co_await router.write(cx, std::move(put)));
    co_return std::move(written.results.at(0).record);
  }
  if (number % 4 != 0) {
    ASPEN_CO_TRY(kv::GetReply got, co_await router.get(cx, {.key = key}));
    co_return std::move(got.record);
  }
  ASPEN_CO_TRY(kv::RangeReply page, co_await router.range(cx, {.start = key, .end = key + '\0'}));
  if (page.entries.empty()) co_return std::nullopt;
  co_return std::move(page.entries[0].record);
}

// Returns the error of any operation that failed.
rt::Task<Result<>> run_burst(rt::Cx& cx, Visit at, BurstShape shape) {
  if (at.dead()) co_return Result<>();
  ASPEN_CO_CHECK(co_await access_burst_key(cx, at.router(), shape, 0));
  const Bytes value = burst_value(shape);
  Result<> outcome;
  rt::Region burst(cx);
  for (size_t number = 0; number < shape.writes + shape.reads; ++number) {
    burst.spawn("burst", [&, number](rt::Cx& task) -> rt::Task<Result<>> {
      if (at.dead()) co_return Result<>();
      const auto record = co_await access_burst_key(task, at.router(), shape, number);
      if (!record) outcome = std::unexpected(record.error());
      if (!at.dead() && (record ? !*record || (*record)->value != value : !is_circumstance(record.error())))
        at.world->violate("bursts read right",
                          record ? "a wrong value of " + burst_key(shape) : record.error().to_string());
      co_return Result<>();
    });
  }
  co_await burst.close();
  co_return outcome;
}

// Paced retries would hide a reset. Clients of earlier releases repeat everything at once, and would never
// finish.
rt::Task<Result<>> read_without_retries(rt::Cx& cx, Visit at, NodeId member) {
  const BurstShape& shape = kBurstShapes.front();
  const node::Request get{.body = kv::encode(kv::GetRequest{.key = burst_key(shape)})};
  Result<> outcome;
  rt::Region burst(cx);
  for (size_t number = 0; number < shape.reads; ++number) {
    burst.spawn("burst", [&](rt::Cx& task) -> rt::Task<Result<>> {
      if (at.dead()) co_return Result<>();
      const node::Response response = co_await at.router().ask(task, member, get);
      if (!response.body) outcome = std::unexpected(response.body.error());
      co_return Result<>();
    });
  }
  co_await burst.close();
  co_return outcome;
}

}  // namespace

void BurstLoad::visit(Random& random) {
  const BurstShape shape = kBurstShapes.at(random.below(kBurstShapes.size()));
  lab::visit(world_, cluster_, random, "bursts",
             [shape](rt::Cx& cx, Visit at) { return run_burst(cx, at, shape); });
}

void BurstLoad::audit(const VisitBody& burst) {
  if (world_.violation()) return;
  audited_.reset();
  const auto body = [this, burst](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    const Result<> outcome = co_await burst(cx, at);
    if (!at.dead()) audited_ = outcome;
    co_return outcome;
  };
  lab::visit(world_, cluster_, *cluster_.machines().back(), Random(0), kBurstTimeMax, "burst audit", body);
  const TimeNs end = world_.now() + (2 * kBurstTimeMax);
  while (!audited_ && !world_.violation() && world_.now() < end) world_.run_for(100 * kMillisecond);
  const Result<> outcome = audited_.value_or(fail(Code::INTERNAL, "the burst did not end"));
  if (!outcome) world_.violate("finite work ends", outcome.error().to_string());
}

void BurstLoad::finish() {
  world_.run_for(6 * kSecond);  // longer than any visit
  for (const BurstShape& shape : kBurstShapes)
    audit([shape](rt::Cx& cx, Visit at) { return run_burst(cx, at, shape); });
  world_.set_buggify(0, 0);
  world_.run_for(3 * kSecond);  // for an election that a rare path has begun
  if (world_.violation() || !cluster_.settle()) return;
  const NodeId leader = cluster_.leader()->engine()->id();
  audit([leader](rt::Cx& cx, Visit at) { return read_without_retries(cx, at, leader); });
}

}  // namespace aspen::lab
