#include <gmock/gmock.h>

#include "core/base/codes.h"
#include "core/modules/bus/limits.h"
#include "core/modules/bus/producer.h"
#include "core/modules/bus/reader.h"
#include "core/rt/test_world.h"
#include "core/rt/timeout.h"

namespace aspen::bus {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

TEST(BusUrl, ReadsEveryPart) {
  const Url url = parse_url(" REDIS://me:p@/s%25s@[::1]:7000/3\n").value();
  EXPECT_EQ(std::tie(url.user, url.password, url.database), std::make_tuple("me", "p@/s%s", 3u));
  EXPECT_EQ(url.address(), "[::1]:7000");
  EXPECT_EQ(parse_url("nats://token@broker")->address(), "broker:4222");
  EXPECT_EQ(parse_url("")->scheme, Url::Scheme::memory);
  EXPECT_EQ(parse_url("log://")->scheme, Url::Scheme::log);
}

TEST(BusUrl, ErrorsQuoteNothing) {
  for (const char* text : {"redis://me:secret", "me:secret@host", "secret://host", "redis://:secret%@host",
                           "redis://:secret@", "redis://host?password=secret", "nats://host/secret",
                           "rediss://:secret@host", "redis://:secret@host:65536", "log://secret"}) {
    const auto url = parse_url(text);
    ASSERT_FALSE(url) << text;
    EXPECT_THAT(url.error().message, Not(HasSubstr("secret")));
  }
}

TEST(BusCursor, KeepsItsStamps) {
  EXPECT_EQ(decode_cursor(encode_cursor({{{3, 5, 0}, {7, 9, 11}}, 1})).value().shards[1].stamp, 11u);
}

TEST(BusCursor, HasOneTextAndRefusesAnyCut) {
  const std::string text = encode_cursor({{{3, 5}, {7, 9}}, 1});
  EXPECT_EQ(text, "bus1aibqkbyjae");
  EXPECT_EQ(encode_cursor(decode_cursor(text + "\r\n").value()), text);
  for (size_t size = 0; size < text.size(); ++size) EXPECT_FALSE(decode_cursor(text.substr(0, size))) << size;
  EXPECT_FALSE(decode_cursor(encode_cursor({{{3, 5}}, 1})));
}

TEST(BusFilter, IsLimitedButEventsMayBeDeep) {
  const auto nested = [](size_t depth) { return R"({"a":)" + Bytes(depth, '[') + Bytes(depth, ']') + "}"; };
  EXPECT_EQ(Filter::parse(nested(5000)).error().code, Code::LIMIT_EXCEEDED);
  EXPECT_EQ(Filter::parse(nested(50'000)).error().code, Code::LIMIT_EXCEEDED);
  EXPECT_FALSE(Filter::parse(nested(20))->matches(nested(50'000)));
  EXPECT_TRUE(Filter::parse(nested(20))->matches(nested(20)));
  EXPECT_FALSE(is_json(Bytes("1\0x", 3)));
}

// The memory back end, with an outage in which batches are stored but their replies are lost, or not stored.
class FaultyBackend final : public Backend {
 public:
  rt::Task<Result<Layout>> open(rt::Cx& cx, Settings settings) override { return real_->open(cx, settings); }
  rt::Task<Result<uint64_t>> append(rt::Cx& cx, uint32_t shard, Batch batch) override {
    Result<uint64_t> stored = 0;
    if (!down || stores) stored = co_await real_->append(cx, shard, batch);
    co_return down ? fail(Code::UNAVAILABLE, "it is down") : stored;
  }
  rt::Task<Result<Page>> read(rt::Cx& cx, uint32_t shard, uint64_t offset, size_t count) override {
    return real_->read(cx, shard, offset, count);
  }
  bool down = false;
  bool stores = false;

 private:
  MemoryBuses buses_;
  std::unique_ptr<Backend> real_ = make_memory_backend(buses_);
};

class BusProducer : public testing::Test {
 protected:
  // The buffer holds three events.
  void play(Overflow overflow, uint32_t shards, std::function<rt::Task<void>(rt::Cx&)> story) {
    shards_ = shards;
    const OpenOptions options{.overflow = overflow, .buffer_bytes = 3 * (kEventOverheadBytes + 1)};
    producer = std::make_shared<Producer>("test", options, Layout{shards}, [] {});
    std::ignore = rt::run_task([&](rt::Cx& cx) -> rt::Task<Result<>> {
      ASPEN_CO_CHECK(co_await backend.open(cx, {"b", shards, 0, "nonce"}));
      rt::Region region(cx);
      region.spawn("producer", [this](rt::Cx& task) { return producer->run(task, backend); });
      co_await story(cx);
      producer->close();
      co_await region.close();
      co_return Result<>();
    });
    const Statistics end = producer->statistics();
    EXPECT_EQ(end.emitted, end.stored + end.duplicates + end.dropped);
  }
  static rt::Task<Result<>> finish(rt::Cx& cx, module::Ordered<> operation) {
    co_return co_await rt::timeout(cx, 3 * kSecond, [&](rt::Cx& task) { return operation(task); });
  }
  // Emits "1" to "5" during an outage, with "1" in flight, and returns how many emits failed.
  rt::Task<int> overflow(rt::Cx& cx) {
    backend.down = true;
    int failed = 0;
    for (const char* event : {"1", "2", "3", "4", "5"}) {
      const Result<> emitted = co_await finish(cx, producer->emit({event}, {}));
      std::ignore = co_await cx.sleep(kMillisecond);
      if (emitted) continue;
      ++failed;
      EXPECT_EQ(emitted.error().code, code::BACKPRESSURE);
      EXPECT_EQ(emitted.error().applied, Applied::NO);
      EXPECT_THAT(emitted.error().message, HasSubstr("it is down"));
    }
    co_return failed;
  }
  // Ends the outage, and reads everything in polls of one event.
  rt::Task<std::vector<Bytes>> stored(rt::Cx& cx) {
    backend.down = false;
    EXPECT_TRUE(co_await finish(cx, producer->flush()));
    Query query = (co_await make_query(cx, backend, shards_, {.count_max = 1})).value();
    std::vector<Bytes> events;
    for (bool more = true; more;) {
      const Scan found = (co_await scan(cx, backend, query)).value();
      for (const Event& event : found.events) events.push_back(event.data);
      more = found.more;
      query.cursor = found.cursor;
    }
    co_return events;
  }

  FaultyBackend backend;
  std::shared_ptr<Producer> producer;
  uint32_t shards_ = 1;
};

TEST_F(BusProducer, FailRefusesAtOnce) {
  play(Overflow::fail, 1, [&](rt::Cx& cx) -> rt::Task<void> {
    const TimeNs start = cx.now();
    EXPECT_EQ(co_await overflow(cx), 2);
    EXPECT_LT(cx.now() - start, kSecond);
    EXPECT_THAT(co_await stored(cx), ElementsAre("1", "2", "3"));
  });
}

TEST_F(BusProducer, RefusesWhatItsReadersCannotParse) {
  play(Overflow::block, 1, [&](rt::Cx& cx) -> rt::Task<void> {
    const Bytes deepest = Bytes(256, '[') + R"("[[\"[")" + Bytes(256, ']');
    const Result<> refused = co_await finish(cx, producer->emit({"1", '[' + deepest + ']'}, {}));
    EXPECT_EQ(refused.error().code, Code::LIMIT_EXCEEDED);
    EXPECT_TRUE(co_await finish(cx, producer->emit({deepest}, {})));
    EXPECT_THAT(co_await stored(cx), ElementsAre(deepest));
  });
}

TEST_F(BusProducer, DropNewestKeepsTheBuffer) {
  play(Overflow::drop_newest, 1, [&](rt::Cx& cx) -> rt::Task<void> {
    EXPECT_EQ(co_await overflow(cx), 0);
    EXPECT_THAT(co_await stored(cx), ElementsAre("1", "2", "3"));
    EXPECT_EQ(producer->statistics().dropped, 2u);
  });
}

TEST_F(BusProducer, DropOldestSparesTheBatchInFlight) {
  play(Overflow::drop_oldest, 1, [&](rt::Cx& cx) -> rt::Task<void> {
    EXPECT_EQ(co_await overflow(cx), 0);
    EXPECT_THAT(co_await stored(cx), ElementsAre("1", "4", "5"));
  });
}

TEST_F(BusProducer, BlockedEmitsKeepTheirOrderAndLeaveNothingWhenTheyEnd) {
  play(Overflow::block, 1, [&](rt::Cx& cx) -> rt::Task<void> {
    EXPECT_EQ(co_await overflow(cx), 2);
    module::Ordered<> large = producer->emit({"6", "6", "6", "6"}, {});
    std::ignore = producer->emit({"0"}, {});
    module::Ordered<> small = producer->emit({"7"}, {});
    EXPECT_THAT(co_await stored(cx), ElementsAre("1", "2", "3", "6", "6", "6", "6", "7"));
    EXPECT_TRUE(co_await small(cx));
  });
}

TEST_F(BusProducer, LostRepliesStoreNothingTwice) {
  play(Overflow::block, 3, [&](rt::Cx& cx) -> rt::Task<void> {
    backend.down = backend.stores = true;
    EXPECT_TRUE(co_await finish(cx, producer->emit({"1", "2", "3", "4"}, {})));
    const Error error = (co_await finish(cx, producer->flush())).error();
    EXPECT_EQ(error.to_string(), "UNAVAILABLE: 4 events are not stored yet: it is down");
    EXPECT_EQ(error.applied, Applied::MAYBE);
    EXPECT_THAT(co_await stored(cx), ElementsAre("1", "2", "3", "4"));
    EXPECT_EQ(producer->statistics().duplicates, 4u);
  });
}

TEST_F(BusProducer, ACloseDuringAnOutageCountsWhatItDrops) {
  play(Overflow::fail, 2, [&](rt::Cx& cx) -> rt::Task<void> { co_await overflow(cx); });
  EXPECT_EQ(producer->statistics().dropped, 3u);
}

}  // namespace
}  // namespace aspen::bus
