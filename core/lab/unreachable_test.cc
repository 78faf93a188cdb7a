// Nodes that cannot be dialed, or have gone, delay nobody. All times are virtual.
#include <gtest/gtest.h>

#include "core/lab/workloads/visit.h"
#include "core/modules/blob/blobs.h"
#include "core/modules/channel/channels.h"
#include "core/modules/eventlog/event_logs.h"
#include "core/modules/jobs/jobs.h"
#include "core/modules/mesh/mesh.h"

namespace aspen::lab {
namespace {

class UnreachableTest : public testing::Test {
 protected:
  using Channels = channel::Channels;
  enum Dialable : bool { kHidden = false, kDialable = true };

  // Well below a retry of a push, and below the grace for a dial.
  static constexpr DurationNs kPrompt = 200 * kMillisecond;

  void SetUp() override { ASSERT_TRUE(cluster_.form()); }

  Machine& join(Dialable dialable, const std::string& tag = "any") {
    const size_t number = nodes_.size() + 1;
    Machine& machine = nodes_.emplace_back(world_, 5000 + number, fmt::format("10.0.2.{}:7000", number));
    node::NodeOptions options{.mode = node::Mode::client,
                              .ticket = cluster_.member(0).engine()->ticket(node::TicketOptions{}).value()};
    options.tags = {tag};
    if (!dialable) options.advertise = fmt::format("10.0.3.{}:7000", number);
    machine.start(std::move(options));
    EXPECT_TRUE(world_.run_until([&] { return machine.engine() != nullptr; }, 10 * kSecond));
    return machine;
  }
  // So many that most are not neighbours of a given node, and so have no connection to it.
  std::vector<Machine*> hidden_publishers() {
    std::vector<Machine*> publishers;
    for (int i = 0; i < 12; ++i) {
      join(kDialable);
      publish(*publishers.emplace_back(&join(kHidden)), "early");
    }
    world_.run_for(5 * kSecond);
    return publishers;
  }

  // Runs `task(module, cx)` on the machine, and notes the time that it takes.
  template <typename M, typename T = void, typename F>
  Result<T> with(Machine& machine, F task) {
    std::optional<Result<T>> result;
    const TimeNs began = world_.now();
    visit(world_, cluster_, machine, Random(1), 20 * kSecond, "test",
          [&](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
            result = co_await task(at.engine->modules().template get<M>(), cx);
            co_return Result<>();
          });
    world_.run_until([&] { return result.has_value(); }, 30 * kSecond);
    took_ = world_.now() - began;
    return result.value();
  }
  void publish(Machine& at, const Bytes& data) {
    EXPECT_TRUE(with<Channels>(at, [&](Channels& channels, rt::Cx& cx) -> rt::Task<Result<>> {
      module::Ordered<> published = channels.publish("news", {data});
      co_return co_await published(cx);
    }));
  }
  uint64_t subscribe(Machine& at, const channel::SubscribeOptions& options = {}) {
    const auto task = [&](Channels& channels, rt::Cx& cx) {
      return channels.subscribe_with(cx, "news", options);
    };
    return with<Channels, uint64_t>(at, task).value();
  }
  Bytes read(Machine& at, uint64_t id) {
    const auto task = [&](Channels& channels, rt::Cx& cx) { return channels.next(cx, id, 1); };
    return with<Channels, std::vector<channel::Message>>(at, task).value().at(0).data;
  }
  Result<> retain(Machine& at) {
    return with<Channels>(
        at, [](Channels& channels, rt::Cx& cx) { return channels.set_policy(cx, "news", {.retain = 1}); });
  }
  static mesh::Mesh& mesh_of(Machine& machine) { return machine.engine()->modules().get<mesh::Mesh>(); }

  World world_{{.seed = 3}};
  Cluster cluster_{world_, {.members = 3, .client_machines = 0}};
  std::deque<Machine> nodes_;
  DurationNs took_ = 0;
};

TEST_F(UnreachableTest, HiddenPublishersHaveASubscriptionWhenItReturns) {
  const std::vector<Machine*> publishers = hidden_publishers();
  for (const Dialable dialable : {kHidden, kDialable}) {
    Machine& reader = join(dialable);
    const uint64_t id = subscribe(reader);
    EXPECT_LT(took_, kPrompt);
    for (Machine* publisher : publishers)
      EXPECT_FALSE(mesh_of(*publisher).peer(reader.engine()->id())->record.offers.empty());
    if (!dialable) continue;
    for (Machine* publisher : publishers) {
      publish(*publisher, publisher->address());
      EXPECT_EQ(read(reader, id), publisher->address());
    }
  }
}

TEST_F(UnreachableTest, HiddenPublishersDelayNeitherABarrierNorAPolicy) {
  hidden_publishers();
  Machine& reader = join(kDialable);
  const uint64_t id = subscribe(reader);
  EXPECT_TRUE(
      with<Channels>(reader, [&](Channels& channels, rt::Cx& cx) { return channels.barrier(cx, id); }));
  EXPECT_LT(took_, kPrompt);
  EXPECT_TRUE(retain(join(kDialable)));
  EXPECT_LT(took_, kPrompt);
}

TEST_F(UnreachableTest, AMemberOutOfReachDelaysOnlyTheFirstSync) {
  world_.network().partition({"10.0.2.1:7000"}, {cluster_.member(2).address()});
  Machine& client = join(kDialable);
  world_.run_for(5 * kSecond);
  ASSERT_EQ(mesh_of(client).status().at("alive"), 4u);
  EXPECT_TRUE(with<mesh::Mesh>(client, [](mesh::Mesh& mesh, rt::Cx& cx) { return mesh.sync(cx); }));
  EXPECT_LT(took_, kPrompt);
}

TEST_F(UnreachableTest, ANewcomerFetchesDepartedNodesOnlyWhenItNeedsThem) {
  Machine& writer = join(kDialable, "sensor");
  ASSERT_TRUE(retain(writer));
  publish(writer, "last");
  writer.stop();
  join(kDialable).crash(DiskCrash::process_kill);
  world_.run_for(10 * kSecond);

  Machine& lister = join(kDialable);
  Machine& reader = join(kDialable);
  world_.run_for(5 * kSecond);
  EXPECT_EQ(mesh_of(lister).catalog().size(), 5u);
  const auto peers = [](mesh::Mesh& mesh, rt::Cx& cx) { return mesh.peers(cx); };
  EXPECT_EQ((with<mesh::Mesh, std::vector<mesh::PeerInfo>>(lister, peers).value().size()), 7u);
  world_.run_for(5 * kSecond);
  EXPECT_EQ(mesh_of(reader).catalog().size(), 5u);
  EXPECT_EQ(read(reader, subscribe(reader, {.publisher_tags = {"sensor"}})), "last");
}

TEST_F(UnreachableTest, AFrozenMemberDelaysAnAppendByLessThanASecond) {
  using eventlog::EventLogs;
  Machine& client = join(kDialable);
  const auto append = [](EventLogs& logs, rt::Cx& cx) -> rt::Task<Result<eventlog::Appended>> {
    module::Ordered<eventlog::Appended> appended = logs.append("log", {"record"}, {});
    co_return co_await appended(cx);
  };
  const auto info = [](EventLogs& logs, rt::Cx& cx) { return logs.info(cx, "log"); };
  ASSERT_TRUE((with<EventLogs, eventlog::Appended>(client, append)));
  for (uint64_t offset = 1; offset <= 3; ++offset) {
    world_.run_for(2 * kSecond);
    const eventlog::Info before = with<EventLogs, eventlog::Info>(client, info).value();
    ASSERT_EQ(before.end, offset) << "the frozen leader has stored its copy of the append too";
    size_t leader = 0;
    while (cluster_.member(leader).engine()->id() != before.leader) ++leader;
    cluster_.member(leader).pause();
    EXPECT_EQ((with<EventLogs, eventlog::Appended>(client, append).value().offset), offset);
    EXPECT_LT(took_, kSecond);
    cluster_.member(leader).resume();
  }
}

TEST_F(UnreachableTest, AFrozenMemberDelaysABlobPutByLessThanASecond) {
  Machine& client = join(kDialable);
  const auto put = [this](Machine& at) {
    const auto task = [&](blob::Blobs& blobs, rt::Cx& cx) {
      return blobs.put(cx, std::to_string(world_.now()), {});
    };
    return with<blob::Blobs, blob::Info>(at, task).value().holders.size();
  };
  for (size_t frozen = 0; frozen < cluster_.size(); ++frozen) {
    world_.run_for(2 * kSecond);
    EXPECT_EQ(put(client), 3u) << "a member that has resumed gets copies again";
    cluster_.member(frozen).pause();
    EXPECT_EQ(put(client), 2u);
    EXPECT_LT(took_, kSecond);
    cluster_.member(frozen).resume();
  }
  for (size_t frozen = 0; frozen < cluster_.size(); ++frozen) {  // each for so long that it is disconnected
    world_.run_for(3 * kSecond);
    cluster_.member(frozen).pause();
    EXPECT_EQ(put(client), 2u);
    EXPECT_LT(took_, kSecond);
    world_.run_for(5 * kSecond);
    cluster_.member(frozen).resume();
  }
  world_.run_for(3 * kSecond);
  cluster_.member(2).pause();
  world_.run_for(2 * kSecond);
  EXPECT_EQ(put(join(kDialable)), 2u);
  EXPECT_LT(took_, kSecond);
}

// The member cannot know whether it proposed to list the file just before it crashed.
TEST_F(UnreachableTest, ARestartedMemberKeepsAnUnlistedBlobForAWhile) {
  using blob::Blobs;
  Machine& client = join(kDialable);
  Machine& holder = cluster_.member(2);
  const auto put = [](Blobs& blobs, rt::Cx& cx) { return blobs.put(cx, "content", {.pin = "a"}); };
  const blob::Info info = with<Blobs, blob::Info>(client, put).value();
  ASSERT_EQ(info.holders.size(), 3u);
  holder.pause();  // the lab's operator would restart a stopped one
  world_.run_for(2 * kSecond);
  ASSERT_TRUE(with<Blobs>(client, [&](Blobs& blobs, rt::Cx& cx) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await blobs.unpin(cx, info.digest, "a"));
    ASPEN_CO_CHECK(co_await blobs.collect(cx, 0));
    co_return Result<>();
  }));
  cluster_.crash(2, DiskCrash::process_kill);
  cluster_.restart(2);
  const auto used = [&] { return holder.engine()->modules().get<Blobs>().status().at("used_bytes"); };
  world_.run_for(20 * kSecond);
  EXPECT_GT(used(), 0u);
  world_.run_for(40 * kSecond);
  EXPECT_EQ(used(), 0u);
}

TEST_F(UnreachableTest, AQuickJobCostsTwoLogEntries) {
  constexpr uint64_t kJobs = 20;
  const auto run = [](jobs::Jobs& board, rt::Cx& cx) -> rt::Task<Result<>> {
    ASPEN_CO_TRY(const uint64_t worker, co_await board.work(cx, "echo", {.concurrency = 8}));
    for (uint64_t i = 0; i < kJobs; ++i) {
      ASPEN_CO_CHECK(co_await cx.sleep(20 * kMillisecond));
      auto submitting = board.submit("echo", {"x"}, false, {});
      ASPEN_CO_TRY(const auto submitted, co_await submitting(cx));
      ASPEN_CO_TRY(const auto requests, co_await board.next_requests(cx, worker));
      ASPEN_CO_CHECK(co_await cx.sleep(kMillisecond));
      board.succeed(worker, requests.at(0).token, "y", false);
      ASPEN_CO_TRY(const auto result, co_await board.result(cx, submitted.at(0).id));
      EXPECT_EQ(result.data, "y");
    }
    co_return Result<>();
  };
  Machine& client = join(kDialable);
  world_.run_for(2 * kSecond);
  const uint64_t before = cluster_.leader()->replica()->machine().applied();
  ASSERT_TRUE(with<jobs::Jobs>(client, run));
  EXPECT_LT(cluster_.leader()->replica()->machine().applied() - before, (2 * kJobs) + (kJobs / 2));
}

TEST_F(UnreachableTest, AFlushFailsIfNoMemberHasTheMessageToRetain) {
  Machine& publisher = join(kDialable);
  ASSERT_TRUE(retain(publisher));
  publish(publisher, "early");
  world_.run_for(kSecond);
  for (size_t i = 0; i < cluster_.size(); ++i) cluster_.member(i).pause();
  publish(publisher, "late");
  const Result<> flushed =
      with<Channels>(publisher, [](Channels& channels, rt::Cx& cx) -> rt::Task<Result<>> {
        module::Ordered<> flush = channels.flush_with(false, "");
        co_return co_await flush(cx);
      });
  for (size_t i = 0; i < cluster_.size(); ++i) cluster_.member(i).resume();
  ASSERT_FALSE(flushed);
  EXPECT_EQ(flushed.error().code, Code::UNAVAILABLE);
}

TEST_F(UnreachableTest, APublisherThatResumesKnowsWhoSubscribedDuringItsPause) {
  Machine& publisher = join(kDialable);
  Machine& subscriber = join(kDialable);
  publish(publisher, "early");
  visit(world_, cluster_, publisher, Random(1), kNever, "test",
        [](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
          ASPEN_CO_CHECK(co_await cx.sleep(2 * kSecond));
          module::Ordered<> published = at.engine->modules().get<Channels>().publish("news", {"awake"});
          co_return co_await published(cx);
        });
  world_.run_for(kSecond);
  publisher.pause();
  world_.run_for(8 * kSecond);
  const uint64_t id = subscribe(subscriber);
  publisher.resume();
  world_.run_for(kSecond);
  publish(publisher, "later");
  EXPECT_EQ(read(subscriber, id), "awake");
}

}  // namespace
}  // namespace aspen::lab
