// An orderly stop loses no message and costs no attempt, and an outage is reported. All times are virtual.
#include <gmock/gmock.h>

#include "core/lab/workloads/visit.h"
#include "core/modules/channel/channels.h"
#include "core/modules/mesh/mesh.h"
#include "core/modules/queue/queues.h"

namespace aspen::lab {
namespace {

class Draining : public testing::Test {
 protected:
  using Channels = channel::Channels;
  using Queues = coord::Queues;

  void SetUp() override { ASSERT_TRUE(cluster_.form()); }

  Machine& client() {
    const size_t number = nodes_.size() + 1;
    Machine& machine = nodes_.emplace_back(world_, 5000 + number, fmt::format("10.0.2.{}:7000", number));
    machine.start({.mode = node::Mode::client,
                   .ticket = cluster_.member(0).engine()->ticket(node::TicketOptions{}).value()});
    EXPECT_TRUE(world_.run_until([&] { return machine.engine() != nullptr; }, 10 * kSecond));
    return machine;
  }
  // Starts `task(module, cx)`, which counts as running until it returns.
  template <typename M, typename F>
  void start(Machine& machine, F task) {
    ++running_;
    visit(world_, cluster_, machine, Random(1), 60 * kSecond, "test",
          [this, task](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
            const Result<> done = co_await task(at.engine->modules().template get<M>(), cx);
            EXPECT_TRUE(done) << done.error().to_string();
            --running_;
            co_return done;
          });
  }
  void finish() {
    ASSERT_TRUE(world_.run_until([this] { return running_ == 0; }, 90 * kSecond));
  }

  // A group's first member drains while messages flow. Each must be read exactly once.
  void drain_a_member(channel::DeliveryClass delivery) {
    constexpr int kMessages = 400;
    std::map<Bytes, int> reads;
    std::vector<Machine*> members{&client(), &client()};
    std::vector<uint64_t> ids;
    for (Machine* member : members) {
      start<Channels>(*member, [&](Channels& channels, rt::Cx& cx) -> rt::Task<Result<>> {
        const channel::SubscribeOptions options{.group = "g", .delivery = delivery};
        ASPEN_CO_TRY(const uint64_t id, co_await channels.subscribe_with(cx, "news", options));
        ids.push_back(id);
        co_return Result<>();
      });
      finish();
    }
    Machine& publisher = client();
    const auto read = [&](size_t member) {
      start<Channels>(*members[member], [&, member](Channels& channels, rt::Cx& cx) -> rt::Task<Result<>> {
        for (;;) {
          ASPEN_CO_TRY(const auto batch, co_await channels.next(cx, ids[member], 1));
          if (batch.empty()) co_return Result<>();
          ++reads[batch[0].data];
        }
      });
    };
    const auto drain = [&](size_t member) {
      start<Channels>(*members[member], [&, member](Channels& channels, rt::Cx& cx) {
        return channels.drain(cx, ids[member]);
      });
    };
    read(0);
    read(1);
    start<Channels>(publisher, [&](Channels& channels, rt::Cx& cx) -> rt::Task<Result<>> {
      for (int i = 0; i < kMessages; ++i) {
        module::Ordered<> published = channels.publish("news", {std::to_string(i)});
        ASPEN_CO_CHECK(co_await published(cx));
        ASPEN_CO_CHECK(co_await cx.sleep(200 * kMicrosecond));
      }
      co_return Result<>();
    });
    world_.run_until([&] { return reads.size() >= kMessages / 4; }, 10 * kSecond);
    drain(0);
    world_.run_for(5 * kSecond);
    EXPECT_EQ(running_, 1);
    drain(1);
    finish();
    EXPECT_EQ(reads.size(), size_t{kMessages});
    EXPECT_THAT(reads, testing::Each(testing::Pair(testing::_, 1)));
  }

  World world_{{.seed = 3}};
  Cluster cluster_{world_, {.members = 3, .client_machines = 0}};
  std::deque<Machine> nodes_;
  int running_ = 0;
};

TEST_F(Draining, AMemberOfAnOrderedGroupReadsWhatWasSentToIt) {
  drain_a_member(channel::DeliveryClass::ordered);
}

TEST_F(Draining, AMemberOfAReliableGroupLeavesTheRestToOthers) {
  drain_a_member(channel::DeliveryClass::reliable);
}

TEST_F(Draining, ADrainOrAClosedNodeHandsItemsBackWithTheirAttempts) {
  for (const bool drains : {true, false, true}) {
    Machine& machine = client();
    start<Queues>(machine, [drains](Queues& queues, rt::Cx& cx) -> rt::Task<Result<>> {
      const coord::queue::PutOptions once{.dedup_id = "once", .attempts_max = 1};
      module::Ordered<coord::queue::Change> put = queues.put("q", std::vector<Bytes>(2), once);
      ASPEN_CO_CHECK(co_await put(cx));
      ASPEN_CO_TRY(const uint64_t worker, co_await queues.work(cx, "q", {.count_max = 2}));
      ASPEN_CO_TRY(const Queues::Items items, co_await queues.next_items(cx, worker));
      std::string seen;
      for (const coord::queue::Item& item : items) seen += fmt::format("{}:{} ", item.id, item.attempt);
      EXPECT_EQ(seen, "1:1 2:1 ");
      if (!drains) co_return Result<>();
      ASPEN_CO_TRY(const coord::queue::Change handed, co_await queues.drain_worker(cx, worker, kSecond));
      EXPECT_EQ(handed.items, 2U);
      co_return Result<>();
    });
    finish();
    machine.stop();
    world_.run_for(5 * kSecond);
  }
}

TEST_F(Draining, AHungHandlerLosesItsItemAndItsLateAnswerIsIgnored) {
  start<Queues>(client(), [](Queues& queues, rt::Cx& cx) -> rt::Task<Result<>> {
    module::Ordered<coord::queue::Change> put = queues.put("q", std::vector<Bytes>(1), {});
    ASPEN_CO_CHECK(co_await put(cx));
    const coord::queue::TakeOptions limited{.attempt_timeout = 5 * kSecond};
    ASPEN_CO_TRY(const uint64_t worker, co_await queues.work(cx, "q", limited));
    ASPEN_CO_TRY(const Queues::Items hung, co_await queues.next_items(cx, worker));
    ASPEN_CO_TRY(const Queues::Items again, co_await queues.next_items(cx, worker));
    EXPECT_EQ(again.at(0).attempt, 2U);
    queues.finish(worker, hung.at(0).token);
    ASPEN_CO_CHECK(co_await cx.sleep(kSecond));
    ASPEN_CO_TRY(const coord::queue::Info info, co_await queues.info(cx, "q"));
    EXPECT_EQ(info.in_flight, 1U);
    co_return Result<>();
  });
  finish();
}

TEST_F(Draining, DoctorNamesAQueueWithoutATaker) {
  Machine& machine = client();
  start<Queues>(machine, [&machine](Queues& queues, rt::Cx& cx) -> rt::Task<Result<>> {
    module::Ordered<coord::queue::Change> put = queues.put("q", std::vector<Bytes>(1), {});
    ASPEN_CO_CHECK(co_await put(cx));
    for (const size_t expected : {0U, 1U}) {
      const std::vector<module::Diagnosis> found = co_await queues.find_problems(cx, kSecond);
      EXPECT_EQ(found.at(0).problems.size(), expected);
      machine.host()->jump_wall(700 * kSecond);
    }
    co_return Result<>();
  });
  finish();
}

TEST_F(Draining, OnlyTheLossOfAllMembersIsALossOfTheConnection) {
  std::string events;
  Machine& watcher = client();
  start<mesh::Mesh>(watcher, [&events](mesh::Mesh& own, rt::Cx& cx) -> rt::Task<Result<>> {
    module::Ordered<uint64_t> opened = own.watch_connection();
    ASPEN_CO_TRY(const uint64_t watch, co_await opened(cx));
    while (events.size() < 2) {
      ASPEN_CO_TRY(const auto batch, co_await own.next_connection_events(cx, watch));
      for (const mesh::ConnectionEvent& event : batch) events += event.connected ? '+' : '-';
    }
    co_return Result<>();
  });
  for (size_t member = 0; member < 3; ++member) {
    world_.run_for(8 * kSecond);
    EXPECT_EQ(events, "");
    world_.network().partition({watcher.address()}, {cluster_.member(member).address()});
  }
  world_.run_for(8 * kSecond);
  EXPECT_EQ(events, "-");
  world_.network().heal();
  finish();
  EXPECT_EQ(events, "-+");
}

}  // namespace
}  // namespace aspen::lab
