#include <gtest/gtest.h>

#include "core/kv/limits.h"
#include "core/modules/collections/protocol.h"
#include "core/modules/coord/barrier_rules.h"
#include "core/modules/coord/lock_rules.h"
#include "core/modules/coord/number_rules.h"
#include "core/node/test_machine.h"

namespace aspen::coord {
namespace {

class CoordRules : public testing::Test, public TestMachine {
 protected:
  template <typename T>
  static Code code_of(const Result<T>& result) {
    return result ? Code::OK : result.error().code;
  }
  static Step lock(ClaimId id, const LockRequest& request = {}, std::string name = "a") {
    return {Kind::lock, std::move(name), codec::encode(request), id};
  }
  static Step add(int64_t delta) {
    return {Kind::counter, "n", codec::encode(CounterRequest{.number = static_cast<uint64_t>(delta)})};
  }
  ClaimId join(const LockRequest& request = {}) {
    const ClaimId id{grant(), 1};
    EXPECT_TRUE(run(lock(id, request)));
    return id;
  }
  void drop(ClaimId id) { EXPECT_TRUE(run({.name = "a", .claim = id, .action = Step::Action::drop})); }
  bool holds(ClaimId id) { return !claim(id, "a").value_or(Claim{.waiting = true}).waiting; }
  uint64_t number(const Step& step) { return from_sortable(run(step).value().data); }
};

TEST_F(CoordRules, AReleaseWakesOnlyTheFirstWaiterInTheSameEntry) {
  const ClaimId first = join(), second = join(), third = join();
  std::vector<Bytes> woken;
  machine->on_signals([&](const std::vector<Bytes>& keys) { woken = keys; });
  drop(first);
  EXPECT_EQ(woken, std::vector{claim_key(second, "a")});
  EXPECT_TRUE(holds(second));
  EXPECT_FALSE(holds(third));
}

TEST_F(CoordRules, AnInspectionNamesHoldersAndWaitersInOrder) {
  const auto reader = [](uint32_t pid) {
    return LockRequest{.count = 1, .claimant = Claimant{.process = {"host", "program", pid}}};
  };
  const auto pids = [this] {
    const Bytes reply = run({Kind::lock, "a", codec::encode(LockInspection{})}).value().data;
    const LockCensus census = codec::decode<LockCensus>(reply, "census").value();
    std::string text;
    for (const auto* parties : {&census.holders, &census.waiters}) {
      for (const LockParty& one : *parties)
        text += one.claimant ? std::to_string(one.claimant->process.pid) : "?";
      text += '/';
    }
    return text;
  };
  EXPECT_EQ(pids(), "//");
  const ClaimId first = join(reader(1)), second = join(reader(2)), of_older_release = join();
  join(reader(3));
  EXPECT_EQ(pids(), "12/?3/");
  drop(second);
  EXPECT_EQ(pids(), "1/?3/");
  drop(first);
  EXPECT_EQ(pids(), "?/3/");
  drop(of_older_release);
  EXPECT_EQ(pids(), "3//");
}

TEST_F(CoordRules, AnExpiredLeaseIsNeverGranted) {
  const ClaimId first = join(), second = join(), third = join();
  expire(second.lease);
  drop(first);
  EXPECT_FALSE(holds(second));
  advance();
  EXPECT_TRUE(holds(third));
  EXPECT_EQ(code_of(run(lock(second, {}, "free"))), code::FENCED);
}

TEST_F(CoordRules, AWriterReleasesAnyNumberOfReaders) {
  const ClaimId writer = join();
  std::vector<ClaimId> readers(100);
  for (ClaimId& reader : readers) reader = join({.count = 1});
  drop(writer);
  advance();
  for (const ClaimId reader : readers) EXPECT_TRUE(holds(reader));
}

TEST_F(CoordRules, ALeaseWithMoreClaimsThanOneEntryCanChangeIsSwept) {
  const kv::LeaseId lease = grant();
  for (uint64_t i = 0; i < limits::kRevisionKeysMax / 2; ++i)
    ASSERT_TRUE(run(lock({lease, i}, {}, std::to_string(i))));
  expire(lease);
  advance();
  EXPECT_TRUE(rows().empty());
}

TEST_F(CoordRules, ARefusedStepChangesNothingInEitherKeyspace) {
  const ClaimId holder = join();
  const ClaimId other{holder.lease, 2};
  ASSERT_TRUE(run(add(INT64_MAX)));
  const auto before = rows();
  const std::pair<Step, Code> refused[] = {
      {fence_step("a", 1), code::FENCED},
      {lock(other, {.waits = false}), Code::IN_USE},
      {lock(other, {}, "n"), code::WRONG_KIND},
      {lock(other, {}, "b"), Code::INVALID_ARGUMENT},
      {lock(other, {3, 1}), Code::INVALID_ARGUMENT},
      {{Kind::lock, "a", "garbage"}, Code::INVALID_ARGUMENT},
      {add(1), Code::LIMIT_EXCEEDED},
  };
  for (const auto& [step, expected] : refused) {
    EXPECT_EQ(code_of(write({{.key = "k"}, to_op(lock(other, {}, "b")), to_op(step)}, kv::Keyspace::user)),
              expected);
    EXPECT_EQ(rows(), before);
    EXPECT_FALSE(machine->get({"k"})->record);
  }
  EXPECT_EQ(code_of(write({to_op(add(-1)), {.key = "k", .lease = 999}}, kv::Keyspace::user)),
            Code::NOT_FOUND);
  EXPECT_EQ(rows(), before);
}

TEST_F(CoordRules, OnlyGrowthIsRefusedAtTheLimitsOfStoredBytes) {
  const auto put = [](const char* name, size_t size) {
    const collections::Write write{.keys = {"k"}, .values = {Bytes(size, 'v')}};
    return Step{Kind::map, name, codec::encode(write)};
  };
  const auto read = [&](const Bytes& key) {
    return machine->get({key}, kv::Keyspace::system)->record->value;
  };
  const auto refusal = [&](const Step& step) {
    const auto before = rows();
    const Result<StepReply> reply = run(step);
    EXPECT_EQ(code_of(reply), Code::LIMIT_EXCEEDED);
    EXPECT_EQ(rows(), before);
    return reply ? "" : reply.error().message;
  };
  ASSERT_TRUE(run(put("m", 1000)));
  const uint64_t used = from_sortable(read(stored_bytes_key()));
  ASSERT_TRUE(run(put("m", 3000)));
  EXPECT_EQ(from_sortable(read(stored_bytes_key())), used + 2000);

  Header full = codec::decode<Header>(read(header_key("m")), "header").value();
  full.bytes = kObjectBytesMax;
  ASSERT_TRUE(write({{.key = header_key("m"), .value = codec::encode(full)}}));
  objects_bytes_max = 4 * kObjectBytesMax;
  EXPECT_TRUE(run(put("m", 3001))) << "it may have half of the capacity";
  objects_bytes_max = 2 * kObjectBytesMax;
  EXPECT_TRUE(refusal(put("m", 3002)).starts_with("map \"m\" is full: one object stores at most 4 GiB"));
  EXPECT_TRUE(run(put("m", 2999)));
  EXPECT_TRUE(run(put("other", 10)));

  ASSERT_TRUE(write({{.key = stored_bytes_key(), .value = sortable(kAllObjectsBytesMax)}}));
  objects_bytes_max = kAllObjectsBytesMax;
  for (const Step& step : {put("other", 11), put("new", 0), add(1)})
    EXPECT_TRUE(refusal(step).contains("together store at most 17179869184 bytes"));
  drop(join());
  EXPECT_TRUE(run(put("m", 0)));
  EXPECT_TRUE(run(add(1)));

  const ClaimId holder = join();
  ASSERT_TRUE(write({{.key = stored_bytes_key(), .value = sortable(kAllObjectsBytesMax + (1U << 30U))}}));
  refusal(lock({holder.lease, 2}));
  drop(holder);
  objects_bytes_max = 0;
  EXPECT_TRUE(run(put("new", 0)));
}

TEST_F(CoordRules, ARepeatedCommandIsAppliedOnce) {
  apply({.kind = kv::Command::Kind::open_session});
  const kv::Command command{
      .session = machine->applied(), .sequence = 1, .transaction = {.then = {to_op(add(5))}}};
  EXPECT_EQ(kv::version_needed(command), 3U);
  apply(command);
  apply(command);
  EXPECT_EQ(number(add(0)), 5U);
}

TEST_F(CoordRules, ADeadPartyBreaksTheBarrierBetweenRounds) {
  const kv::LeaseId one = grant(), two = grant();
  const auto step = [](ClaimId id, uint64_t generation) {
    return Step{Kind::barrier, "a", codec::encode(BarrierRequest{2, generation}), id};
  };
  const uint64_t generation = number(step({one, 0}, 0));
  EXPECT_EQ(number(step({two, 0}, 0)), generation);
  for (const uint64_t round : {1U, 2U}) {
    EXPECT_TRUE(run(step({one, round}, generation))->waiting);
    EXPECT_EQ(number(step({two, round}, generation)), round);
    EXPECT_TRUE(holds({one, round}));
  }
  expire(two);
  advance();
  const StepReply broken = run(step({one, 3}, generation)).value();
  EXPECT_TRUE(!broken.waiting && broken.data.empty());
  EXPECT_GT(number(step({one, 4}, 0)), generation);
}

TEST_F(CoordRules, ABucketRefillsByLogTimeAndIsDeletedWhenIdle) {
  const auto take = [&](uint32_t count, DurationNs delay_max) {
    return static_cast<DurationNs>(
        number({Kind::rate_limiter, "r", codec::encode(RateRequest{kSecond, 3, count, delay_max})}));
  };
  EXPECT_EQ(take(3, 0), 0);
  EXPECT_EQ(take(1, 0), kSecond);
  EXPECT_EQ(take(1, kNever), kSecond);
  EXPECT_EQ(take(2, kNever), 3 * kSecond);
  advance(30 * kSecond);
  EXPECT_EQ(take(3, 0), 0);
  EXPECT_EQ(take(1, 0), kSecond);
  advance(100 * kSecond);
  EXPECT_TRUE(rows().empty());
}

}  // namespace
}  // namespace aspen::coord
