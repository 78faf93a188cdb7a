// Channels between whole nodes.
#include "core/modules/channel/channels.h"

#include <gmock/gmock.h>

#include "core/module/loopback.h"
#include "core/modules/channel/protocol.h"
#include "core/node/test_cluster.h"

namespace aspen::channel {
namespace {

using node::Mode;
using node::TestNode;
using testing::ElementsAre;
using testing::HasSubstr;

class ChannelsTest : public node::ClusterTest {
 protected:
  static constexpr DurationNs kPatience = 30 * kSecond;

  TestNode embedded() { return open(options(Mode::embedded, "embedded")); }
  TestNode client() { return open(options(Mode::client, "", ticket_)); }

  static std::future<Result<>> start(TestNode& at, std::function<module::Ordered<>(Channels&)> operation,
                                     DurationNs timeout = kPatience) {
    std::promise<Result<>> promise;
    auto future = promise.get_future();
    at.node->call<void>(
        "test", timeout, false,
        [operation = std::move(operation)](module::ModuleSet& modules) {
          return operation(modules.get<Channels>());
        },
        [promise = std::move(promise)](Result<> result) mutable { promise.set_value(std::move(result)); });
    return future;
  }
  static Result<> publish(TestNode& at, const std::string& channel, std::vector<Bytes> data,
                          DurationNs timeout = kPatience) {
    return start(
               at, [&](Channels& channels) { return channels.publish(channel, std::move(data)); }, timeout)
        .get();
  }
  static module::Ordered<> begin_flush(Channels& channels) { return channels.flush_with(false, ""); }
  static Result<> flush(TestNode& at) { return start(at, begin_flush).get(); }
  static Result<uint64_t> subscribe(TestNode& at, const std::string& pattern,
                                    uint32_t window = kWindowBytes) {
    return at.with<Channels, uint64_t>([&](Channels& channels, rt::Cx& cx) {
      return channels.subscribe_with(cx, pattern, {.queue_bytes = window});
    });
  }
  static Result<std::vector<Message>> next(TestNode& at, uint64_t id, size_t count,
                                           DurationNs timeout = kPatience) {
    return at.with<Channels, std::vector<Message>>(
        [&](Channels& channels, rt::Cx& cx) { return channels.next(cx, id, static_cast<uint32_t>(count)); },
        timeout);
  }
  // The data of the next `count` messages, of which none may report a loss.
  static std::vector<Bytes> read(TestNode& at, uint64_t id, size_t count) {
    std::vector<Bytes> data;
    while (data.size() < count) {
      const auto batch = next(at, id, count - data.size());
      for (const Message& message : batch.value()) {
        EXPECT_EQ(message.missed, 0u);
        data.push_back(message.data);
      }
    }
    return data;
  }
  static void close(TestNode& at, uint64_t id) {
    at.node->post([id](module::ModuleSet& modules) { modules.get<Channels>().close(id); });
  }
  static uint64_t counter(TestNode& at, const char* name) { return at.status()["modules"]["channels"][name]; }
  static std::vector<Bytes> numbers(size_t count) {
    std::vector<Bytes> all(count);
    for (size_t i = 0; i < count; ++i) all[i] = std::to_string(i);
    return all;
  }
  template <typename T>
  static std::string error_of(const Result<T>& result) {
    return result ? "no error" : result.error().to_string();
  }
};

TEST_F(ChannelsTest, AnEmbeddedNodeDeliversToMatchingSubscriptions) {
  TestNode node = embedded();
  ASSERT_TRUE(publish(node, "a/0/t", {"too early"}));
  const uint64_t some = subscribe(node, "a/*/t").value();
  const uint64_t all = subscribe(node, ">").value();
  EXPECT_THAT(error_of(next(node, some, 0, kMillisecond)), HasSubstr("DEADLINE_EXCEEDED"));
  ASSERT_TRUE(publish(node, "b", {"", "x"}));
  ASSERT_TRUE(publish(node, "a/1/t", {"y"}));
  EXPECT_THAT(read(node, all, 3), ElementsAre("", "x", "y"));
  const Message message = next(node, some, 0).value().at(0);
  EXPECT_EQ(std::tie(message.channel, message.data, message.sequence, message.missed),
            std::tuple("a/1/t", "y", 4u, 0u));
  auto waiting = std::async(std::launch::async, [&] { return next(node, some, 0); });
  close(node, some);
  EXPECT_TRUE(waiting.get().value().empty());
  EXPECT_EQ(counter(node, "subscribers"), 1u);
}

TEST_F(ChannelsTest, BadInputIsRefusedWhole) {
  TestNode node = embedded();
  EXPECT_THAT(error_of(subscribe(node, "a/>/b")), HasSubstr("a/>/b"));
  EXPECT_THAT(error_of(publish(node, "a/*", {"x"})), HasSubstr("wildcard"));
  EXPECT_THAT(error_of(publish(node, "a", {"x", Bytes(kMessageBytesMax + 1, 'x')})),
              HasSubstr("4194305 bytes"));
  EXPECT_THAT(error_of(publish(node, "a", std::vector<Bytes>(1u << 20))), HasSubstr("split them"));
  EXPECT_TRUE(publish(node, "a", {}));
  EXPECT_EQ(counter(node, "published"), 0u);
}

TEST_F(ChannelsTest, NewNodesNeedNoSleepAndClosingDelivers) {
  const auto members = cluster(1);
  TestNode veteran = client();
  ASSERT_TRUE(publish(veteran, "other", {"x"}));
  for (int round = 0; round < 5; ++round) {
    TestNode reader = client();
    const uint64_t id = subscribe(reader, "news/>").value();
    ASSERT_TRUE(publish(veteran, "news/old", {"veteran"}));
    EXPECT_THAT(read(reader, id, 1), ElementsAre("veteran"));
    TestNode newcomer = client();
    ASSERT_TRUE(publish(newcomer, "news/new", numbers(2000)));
    newcomer.close();
    EXPECT_EQ(read(reader, id, 2000), numbers(2000));
  }
}

TEST_F(ChannelsTest, ClosingWaitsForASubscriberThatReceivesSlowly) {
  const auto members = cluster(1);
  TestNode reader = client();
  TestNode writer = client();
  const uint64_t id = subscribe(reader, "a").value();
  ASSERT_TRUE(publish(writer, "a", {"first"}));
  EXPECT_THAT(read(reader, id, 1), ElementsAre("first"));
  auto stalling = std::async(std::launch::async, [&] {
    for (int i = 0; i < 10; ++i) {
      EXPECT_TRUE(start(reader, [](Channels& channels) {
                    std::this_thread::sleep_for(std::chrono::milliseconds(250));
                    return channels.flush_with(false, "");
                  }).get());
    }
  });
  const std::vector<Bytes> data(128, Bytes(64u << 10, 'x'));
  ASSERT_TRUE(publish(writer, "a", data));
  writer.close();
  EXPECT_TRUE(read(reader, id, data.size()) == data);
}

TEST_F(ChannelsTest, TheFirstPublishOfAStorelessNodeWaitsForAMember) {
  auto members = cluster(1);
  TestNode writer = client();
  members[0].close();
  EXPECT_THAT(error_of(publish(writer, "a", {"never"}, 6 * kSecond)), HasSubstr("waiting for the mesh"));
  reopen(members[0]);
  const uint64_t id = subscribe(members[0], "a").value();
  ASSERT_TRUE(publish(writer, "a", {"x"}));
  EXPECT_THAT(read(members[0], id, 1), ElementsAre("x"));
}

TEST_F(ChannelsTest, OneCallMayExceedTheWindowWithTheLargestMessages) {
  auto members = cluster(1);
  TestNode reader = client();
  const uint64_t id = subscribe(reader, "big").value();
  std::vector<Bytes> data;
  for (char fill = 'a'; fill <= 'f'; ++fill) data.emplace_back(kMessageBytesMax, fill);
  ASSERT_TRUE(publish(members[0], "big", data));
  ASSERT_TRUE(flush(members[0]));
  EXPECT_GT(counter(reader, "unread_bytes"), data.size() * kMessageBytesMax);
  EXPECT_TRUE(read(reader, id, data.size()) == data);
}

TEST_F(ChannelsTest, ConcurrentPublishesKeepTheirOrderUnderBackpressure) {
  TestNode node = embedded();
  const uint64_t id = subscribe(node, "*", 1000).value();
  std::vector<std::future<Result<>>> calls;
  for (const Bytes& data : numbers(200)) {
    calls.push_back(
        start(node, [data](Channels& channels) { return channels.publish({data.back()}, {data}); }));
  }
  calls.push_back(start(node, begin_flush));
  EXPECT_EQ(read(node, id, 200), numbers(200));
  for (auto& call : calls) EXPECT_TRUE(call.get());
}

TEST_F(ChannelsTest, AWaitingPublishBlocksOnlyItsChannelAndQueuesNothingOnTimeout) {
  TestNode node = embedded();
  const uint64_t id = subscribe(node, "full", 100).value();
  ASSERT_TRUE(publish(node, "full", {"first"}));
  const Result<> late = publish(node, "full", {"never"}, 10 * kMillisecond);
  ASSERT_THAT(error_of(late), HasSubstr("DEADLINE_EXCEEDED: nothing was published"));
  EXPECT_EQ(late.error().applied, Applied::NO);
  auto waiting = start(node, [](Channels& channels) { return channels.publish("full", {"second"}); });
  EXPECT_TRUE(publish(node, "free", {"x"}));
  EXPECT_GT(counter(node, "waiting_bytes"), 0u);
  EXPECT_THAT(read(node, id, 2), ElementsAre("first", "second"));
  EXPECT_TRUE(waiting.get());
}

TEST_F(ChannelsTest, AFrozenSubscriptionIsToldWhatItMissedAndItsNeighbourLosesNothing) {
  auto members = cluster(1);
  TestNode reader = client();
  const uint64_t frozen = subscribe(reader, "a", 2000).value();
  const uint64_t healthy = subscribe(reader, "a", 2000).value();
  auto reading = std::async(std::launch::async, [&] { return read(reader, healthy, 300); });
  for (const Bytes& data : numbers(300)) ASSERT_TRUE(publish(members[0], "a", {data}));
  ASSERT_TRUE(flush(members[0]));
  EXPECT_EQ(reading.get(), numbers(300));
  EXPECT_LT(counter(reader, "unread_bytes"), 2200u);
  EXPECT_EQ(counter(members[0], "frozen_subscribers"), 1u);

  const std::vector<Message> kept = next(reader, frozen, 300).value();
  EXPECT_EQ(kept.front().missed + kept.size(), 300u);
  EXPECT_EQ(kept.back().data, "299");
  ASSERT_TRUE(eventually([&] { return counter(members[0], "frozen_subscribers") == 0; }));
  ASSERT_TRUE(publish(members[0], "a", numbers(100)));
  EXPECT_EQ(read(reader, frozen, 100), numbers(100));
}

TEST_F(ChannelsTest, WorkWithoutAQuorum) {
  auto members = cluster(3);
  TestNode reader = client();
  TestNode writer = client();
  members[1].close();
  members[2].close();
  EXPECT_FALSE(writer.put("k", "v", 100 * kMillisecond));
  const uint64_t id = subscribe(reader, "a").value();
  ASSERT_TRUE(publish(writer, "a", {"one member"}));
  members[0].close();
  ASSERT_TRUE(publish(writer, "a", {"no member"}));
  EXPECT_THAT(read(reader, id, 2), ElementsAre("one member", "no member"));
}

TEST_F(ChannelsTest, PoliciesAndRetainedMessagesOutliveThePublisherAndTheQuorum) {
  auto members = cluster(3);
  auto set_policy = [](TestNode& at) {
    return at.with<Channels>([](Channels& channels, rt::Cx& cx) {
      return channels.set_policy(cx, "app/*", {.publish_permission = "admin", .retain = 2});
    });
  };
  TestNode writer = client();
  ASSERT_TRUE(set_policy(writer));
  ASSERT_TRUE(publish(writer, "app/a", numbers(5)));
  writer.close();
  ticket_ = members[0].ticket({.scope = "app/"}).value();
  TestNode app = client();
  EXPECT_THAT(error_of(set_policy(app)), HasSubstr("PERMISSION_DENIED"));
  ASSERT_TRUE(members[2].put("replicated", ""));
  ASSERT_TRUE(eventually([&] { return counter(members[2], "retained") == 2; }));
  members[0].close();
  members[1].close();
  EXPECT_THAT(error_of(publish(app, "app/a", {"x"})), HasSubstr("the permission admin"));
  const auto id = app.with<Channels, uint64_t>(
      [](Channels& channels, rt::Cx& cx) { return channels.subscribe_with(cx, "app/>", {}); });
  EXPECT_THAT(read(app, id.value(), 2), ElementsAre("3", "4"));
}

TEST_F(ChannelsTest, RetainedMessagesOfManyPagesOutliveARollingRestart) {
  auto members = cluster(3);
  TestNode user = client();
  ASSERT_TRUE(user.with<Channels>(
      [](Channels& channels, rt::Cx& cx) { return channels.set_policy(cx, "kept", {.retain = 3000}); }));
  std::vector<Bytes> data = numbers(3000);
  for (Bytes& one : data) one.resize(4500);
  ASSERT_TRUE(publish(user, "kept", data));
  ASSERT_TRUE(flush(user));
  for (TestNode& member : members) {
    member.close();
    reopen(member);
  }
  const auto id = members[2].with<Channels, uint64_t>(
      [](Channels& channels, rt::Cx& cx) { return channels.subscribe_with(cx, "kept", {}); });
  EXPECT_TRUE(read(members[2], id.value(), data.size()) == data);
}

TEST_F(ChannelsTest, ARefusedMessageIsRetriedThenPassedOnAndAtLastFailsTheFlush) {
  TestNode node = embedded();
  const auto join = [&] {
    const SubscribeOptions options{.group = "g", .delivery = DeliveryClass::reliable, .attempts_max = 2};
    return node
        .with<Channels, uint64_t>(
            [&](Channels& channels, rt::Cx& cx) { return channels.subscribe_with(cx, "a", options); })
        .value();
  };
  const auto nack = [&](uint64_t id) {
    return start(node, [id](Channels& channels) { return channels.nack(id, false); }).get();
  };
  const auto flush_handled = [&] {
    return start(node, [](Channels& channels) { return channels.flush_with(true, ""); }).get();
  };
  const uint64_t first = join();
  EXPECT_THAT(error_of(nack(first)), HasSubstr("no message is unacknowledged"));
  ASSERT_TRUE(publish(node, "a", {"x"}));
  EXPECT_THAT(read(node, first, 1), ElementsAre("x"));
  ASSERT_TRUE(nack(first));
  ASSERT_TRUE(node.with<Channels>([&](Channels& channels, rt::Cx& cx) { return channels.drain(cx, first); }));
  EXPECT_TRUE(next(node, first, 1).value().empty());
  const uint64_t second = join();
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_EQ(next(node, second, 1).value().at(0).kind, MessageKind::redelivered);
    ASSERT_TRUE(nack(second));
  }
  EXPECT_THAT(error_of(flush_handled()), HasSubstr("after their last attempt"));
  EXPECT_TRUE(flush_handled());
  EXPECT_EQ(counter(node, "given_up_total"), 1u);
}

TEST_F(ChannelsTest, ADrainingMemberRetriesOnlyAfterTheMessagesThatNobodyElseCanGet) {
  auto members = cluster(1);
  TestNode& node = members[0];
  const SubscribeOptions reliable{.group = "g", .delivery = DeliveryClass::reliable};
  const auto join = [&](Channels& channels, rt::Cx& cx) {
    return channels.subscribe_with(cx, "a", reliable);
  };
  const uint64_t id = node.with<Channels, uint64_t>(join).value();
  TestNode writer = client();
  ASSERT_TRUE(publish(writer, "a", numbers(3)));
  writer.close();
  const auto has_left = [](mesh::Mesh& mesh, rt::Cx&) -> rt::Task<Result<bool>> {
    co_return mesh.providers(mesh::OfferKind::publication, "").empty();
  };
  ASSERT_TRUE(eventually([&] { return node.with<mesh::Mesh, bool>(has_left).value(); }));
  EXPECT_THAT(read(node, id, 1), ElementsAre("0"));
  ASSERT_TRUE(start(node, [id](Channels& channels) { return channels.nack(id, false); }).get());
  ASSERT_TRUE(node.with<Channels>([&](Channels& channels, rt::Cx& cx) { return channels.drain(cx, id); }));
  for (const char* data : {"1", "2", "0"}) EXPECT_EQ(next(node, id, 1).value().at(0).data, data);
  EXPECT_TRUE(next(node, id, 1).value().empty());
}

TEST_F(ChannelsTest, APublisherSendsNothingOutOfItsSubnet) {
  auto members = cluster(1);
  ASSERT_TRUE(members[0].with<Channels>(
      [](Channels& channels, rt::Cx& cx) { return channels.set_subnet_rules(cx, {"site=a:1"}); }));
  ASSERT_TRUE(members[0].with<Channels>([](Channels& channels, rt::Cx& cx) {
    return channels.set_policy(cx, "local", {.visibility = Visibility::subnet_local});
  }));
  ticket_ = members[0].ticket({.tags = std::vector<std::string>{"+site=a"}}).value();
  TestNode outside = client();
  const uint64_t id = subscribe(outside, ">").value();
  ASSERT_TRUE(publish(members[0], "local", {"secret"}));
  ASSERT_TRUE(publish(members[0], "open", {"news"}));
  EXPECT_THAT(read(outside, id, 1), ElementsAre("news"));
  EXPECT_EQ(counter(outside, "refused"), 0u);
}

TEST_F(ChannelsTest, AMessageDoesNotOvertakeThePolicyThatAllowsIt) {
  auto members = cluster(1);
  TestNode reader = client();
  const uint64_t id = subscribe(reader, "news").value();
  for (const Bytes& number : numbers(20)) {
    for (const char* where : {"absent", ""}) {
      ASSERT_TRUE(members[0].with<Channels>([&](Channels& channels, rt::Cx& cx) -> rt::Task<Result<>> {
        ASPEN_CO_CHECK(co_await channels.set_policy(cx, "news", {.subscribe_where = where}));
        auto publishing = channels.publish("news", {number});
        co_return co_await publishing(cx);
      }));
    }
    ASSERT_TRUE(flush(members[0]));
    ASSERT_EQ(counter(reader, "refused"), 0u);
    ASSERT_THAT(read(reader, id, 1), ElementsAre(number));
  }
}

TEST_F(ChannelsTest, APrefixTicketLimitsPatternsAndChannels) {
  auto members = cluster(1);
  ticket_ = members[0].ticket({.scope = "app/"}).value();
  TestNode app = client();
  EXPECT_THAT(error_of(subscribe(app, ">")), HasSubstr("PERMISSION_DENIED"));
  EXPECT_THAT(error_of(publish(app, "other", {"x"})), HasSubstr("PERMISSION_DENIED"));
  const uint64_t id = subscribe(app, "app/>").value();
  // A prefix is literal, so this ticket allows the pattern and no channel.
  ticket_ = members[0].ticket({.scope = "*"}).value();
  TestNode star = client();
  ASSERT_TRUE(subscribe(star, "*/a"));
  ASSERT_TRUE(publish(members[0], "app/a", {"x"}));
  ASSERT_TRUE(flush(members[0]));
  EXPECT_THAT(read(app, id, 1), ElementsAre("x"));
  EXPECT_EQ(counter(star, "unread_bytes") + counter(star, "refused"), 0u);
}

TEST_F(ChannelsTest, ASubscriberChecksWhatAPublisherSends) {
  TestNode node = embedded();
  const uint64_t id = subscribe(node, "*/a").value();
  ASSERT_TRUE(publish(node, "own/a", {""}));
  const uint64_t session = next(node, id, 1).value().at(0).session;
  // A mock publisher with a prefix ticket, which skips its own checks.
  const Result<> closed = node.with<Channels>([&](Channels& channels, rt::Cx& cx) -> rt::Task<Result<>> {
    const crypto::KeyPair key = crypto::KeyPair::from_seed({});
    const module::Identity identity{key, {}, {}, {.roles = crypto::kRoleClient, .scope = "app/"}};
    module::Loopback connection(cx.executor(), identity, channels.subprotocols());
    net::Stream& stream = *connection.open_stream(module::kChannel).value();
    Result<> outcome;
    stream.on_close([&](const Error& why) { outcome = std::unexpected(why); });
    EXPECT_TRUE(stream.send(codec::encode(Open{1, session})));
    uint64_t position = 0;
    for (const char* channel : {"", "secret/a", "app/b", "app/a/", "app/a"}) {
      ++position;
      EXPECT_TRUE(stream.send(codec::encode(Batch{{{channel, position, channel, {{id, position}}}}})));
    }
    EXPECT_TRUE(stream.send("not a frame"));
    while (outcome && !cx.cancelled()) EXPECT_TRUE(co_await cx.sleep(kMillisecond));
    connection.shut_down();
    co_return outcome;
  });
  EXPECT_THAT(error_of(closed), HasSubstr("PROTOCOL"));
  EXPECT_THAT(read(node, id, 1), ElementsAre("app/a"));
  EXPECT_EQ(counter(node, "refused"), 4u);
}

TEST_F(ChannelsTest, APublisherThatMayBeForgottenGetsCredit) {
  TestNode node = embedded();
  const uint64_t id = subscribe(node, "a").value();
  ASSERT_TRUE(publish(node, "a", {""}));
  const uint64_t session = next(node, id, 1).value().at(0).session;
  // Each session of a mock publisher makes the one before it absent.
  std::optional<Ack> ack;
  ASSERT_TRUE(node.with<Channels>([&](Channels& channels, rt::Cx& cx) -> rt::Task<Result<>> {
    const crypto::KeyPair key = crypto::KeyPair::from_seed({});
    const module::Identity identity{key, {}, {}, {.roles = crypto::kRoleClient, .scope = ""}};
    module::Loopback connection(cx.executor(), identity, channels.subprotocols());
    for (uint64_t own = 0; own <= kAbsentPublishersMax + 1 && !cx.cancelled(); ++own) {
      ack.reset();
      net::Stream& stream = *connection.open_stream(module::kChannel).value();
      stream.on_frame([&](const Bytes& frame) { ack = codec::decode<Ack>(frame, "ack").value(); });
      EXPECT_TRUE(stream.send(codec::encode(Open{own, session})));
      while (!ack && !cx.cancelled()) EXPECT_TRUE(co_await cx.sleep(kMicrosecond));
    }
    connection.shut_down();
    co_return cx.checkpoint();
  }));
  ASSERT_EQ(ack.value().receipts.size(), 2u);  // the first is the keeper's
  EXPECT_EQ(ack.value().receipts[1].credit, kWindowBytes);
}

TEST_F(ChannelsTest, ABarrierWaitsUntilEarlierMessagesAreRead) {
  auto members = cluster(1);
  TestNode reader = client();
  const uint64_t id = subscribe(reader, "a").value();
  auto barrier = [&](DurationNs timeout) {
    return reader.with<Channels>([&](Channels& channels, rt::Cx& cx) { return channels.barrier(cx, id); },
                                 timeout);
  };
  ASSERT_TRUE(publish(members[0], "a", std::vector<Bytes>(3, Bytes(kMessageBytesMax, 'x'))));
  auto reading = std::async(std::launch::async, [&] { return read(reader, id, 3); });
  EXPECT_TRUE(barrier(kPatience));
  EXPECT_EQ(counter(reader, "delivered"), 3u);
  reading.wait();
  ASSERT_TRUE(publish(reader, "a", {"unread"}));
  EXPECT_THAT(error_of(barrier(50 * kMillisecond)), HasSubstr("DEADLINE_EXCEEDED"));
  close(reader, id);
  EXPECT_THAT(error_of(barrier(kPatience)), HasSubstr("NOT_FOUND"));
}

}  // namespace
}  // namespace aspen::channel
