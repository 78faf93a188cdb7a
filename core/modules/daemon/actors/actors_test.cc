#include "core/modules/daemon/actors/actors.h"

#include "core/modules/daemon/actors/actor_storage.h"
#include "core/modules/daemon/actors/method_table.h"
#include "core/modules/daemon/test_node.h"

namespace aspen::daemon {
namespace {

TEST(MethodTable, AnExactNameWinsAndAnAmbiguousOneIsNotFound) {
  const MethodTable table = MethodTable::make({.methods = {"AddItem", "get_all", "getAll"},
                                               .method_timeout = 5,
                                               .method_timeouts = {"add_item=7"}})
                                .value();
  EXPECT_EQ(*table.find("add_item"), "AddItem");
  EXPECT_NE(table.find("getAll"), nullptr);
  for (const char* name : {"GetAll", "_add_item", "other"}) EXPECT_EQ(table.find(name), nullptr) << name;
  EXPECT_EQ(table.timeout("AddItem"), 7);
  EXPECT_EQ(table.timeout("getAll"), 5);
  for (const char* entry : {"AddItem", "AddItem=", "AddItem=-1", "AddItem=1s", "other=1"})
    EXPECT_FALSE(MethodTable::make({.methods = {"AddItem"}, .method_timeouts = {entry}})) << entry;
}

// The state is the methods that have run. "start" asks for methods that only the second release has.
rt::Task<Result<>> run_release(rt::Cx& cx, Actors& actors, uint64_t registration) {
  for (;;) {
    ASPEN_CO_TRY(const std::vector<ActorWork> batch, co_await actors.next_work(cx, registration));
    if (batch.empty()) co_return Result<>();
    for (const ActorWork& work : batch) {
      if (work.method == "start") {
        actors.emit(registration, work.id, ActorEffect::tell, "k", "told", "new", "", 0, 0);
        actors.emit(registration, work.id, ActorEffect::tell, "k", "told", "old", "", 0, 0);
        actors.emit(registration, work.id, ActorEffect::set_timer, "", "", "new", "", 0, 0);
      }
      actors.answer(registration, work.id, "", work.state + work.method + ' ');
    }
  }
}

class ActorsOnANode : public node::ClusterTest {
 protected:
  uint64_t host(std::vector<std::string> methods) {
    const auto add = [&](Actors& actors, rt::Cx& cx) {
      return actors.register_kind(cx, "k", {.methods = methods});
    };
    const uint64_t registration = node_.with<Actors, uint64_t>(add).value();
    node_.begin<void>(
        [registration](module::ModuleSet& modules) -> module::Ordered<> {
          return [registration, &modules](rt::Cx& cx) {
            return run_release(cx, modules.get<Actors>(), registration);
          };
        },
        0);
    return registration;
  }
  std::string state(const std::string& id) {
    const auto read = [&](Actors& actors, rt::Cx& cx) { return actors.info(cx, "k", id); };
    return node_.with<Actors, ActorInfo>(read).value_or(ActorInfo{}).state;
  }
  size_t problems() {
    const auto count = [](Actors& actors, rt::Cx& cx) -> rt::Task<Result<size_t>> {
      const std::vector<module::Diagnosis> found = co_await actors.find_problems(cx, kSecond);
      co_return found.empty() ? 0 : found.front().problems.size();
    };
    return node_.with<Actors, size_t>(count).value();
  }

  DaemonNode node_{open(options(node::Mode::found, "0"))};
};

TEST_F(ActorsOnANode, AToldCallAndATimerWaitForAHostWithTheirMethod) {
  const uint64_t first = host({"start", "old"});
  const auto start = [](Actors& actors, rt::Cx& cx) { return actors.call(cx, "k", "a", "start", "", {}); };
  ASSERT_TRUE((node_.with<Actors, Bytes>(start)));
  ASSERT_TRUE(eventually([&] { return problems() == 1; }));
  node_.node->post([first](module::ModuleSet& modules) { modules.get<Actors>().retire(first); });
  host({"start", "old", "new"});
  EXPECT_TRUE(eventually([&] { return state("told") == "new old " && state("a") == "start new "; }));
  EXPECT_TRUE(eventually([&] { return problems() == 0; }));
}

TEST_F(ActorsOnANode, ACallThatADiscardedRowRefusedKeepsItsIdempotencyKey) {
  const auto store_row = [&](WallNs horizon) {
    const ActorRow row{.kind = "k", .state = "", .horizon = horizon};
    const kv::Transaction transaction{
        .then = {{.key = actor_key({"k", "k/a"}), .value = codec::encode(row)}}};
    return outcome(node_.write({.transaction = transaction, .keyspace = kv::Keyspace::system}));
  };
  const auto pay = [&](const std::string& key) {
    return node_.with<Actors, Bytes>([&](Actors& actors, rt::Cx& cx) {
      return actors.call(cx, "k", "a", "pay", "", {.idempotency_key = key});
    });
  };
  host({"pay"});
  ASSERT_EQ(store_row(static_cast<WallNs>(kTimeField.max - kSecond)), "ok");
  ASSERT_TRUE(pay(""));
  // The host still has the first row, whose horizon refuses a new call.
  ASSERT_EQ(store_row(0), "ok");
  ASSERT_TRUE(pay("once"));
  ASSERT_TRUE(pay("once"));
  EXPECT_EQ(state("a"), "pay ");
}

TEST_F(ActorsOnANode, AfterAnHourOfWaitingTheyBecomeDeadLetters) {
  const WallNs long_ago = std::chrono::system_clock::now().time_since_epoch() / std::chrono::nanoseconds(1) -
                          kActorMethodWaitTime;
  const auto told = [&](const char* method, uint64_t number) {
    return ActorMessage{ActorEffect::tell, "k", "told", method, "", long_ago, 0, number};
  };
  ActorRow row{.kind = "k",
               .state = "",
               .timers = {{ActorEffect::set_timer, "t", "", "new", "", long_ago}},
               .outputs = {told("new", 1), told("old", 2)},
               .last_output = 2,
               .writer = Principal{}};
  kv::Transaction transaction{.then = {{.key = actor_key({"k", "k/a"}), .value = codec::encode(row)}}};
  move_alarm(transaction, {"k", "k/a"}, kNever, row.alarm());
  ASSERT_EQ(outcome(node_.write({.transaction = transaction, .keyspace = kv::Keyspace::system})), "ok");
  host({"old"});
  EXPECT_TRUE(eventually([&] { return state("told") == "old "; }));
  const auto list = [](Actors& actors, rt::Cx& cx) { return actors.dead_letters(cx, "", "k"); };
  std::vector<ActorDeadLetter> letters;
  ASSERT_TRUE(eventually([&] {
    letters = node_.with<Actors, std::vector<ActorDeadLetter>>(list).value();
    return letters.size() == 2;
  }));
  EXPECT_EQ(letters[0].timer, "t");
  EXPECT_EQ(letters[1].sender, "k/a");
  EXPECT_EQ(letters[1].reason, R"(actor "k/told" has no method "new"; it has old)");
}

}  // namespace
}  // namespace aspen::daemon
