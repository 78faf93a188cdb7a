#include <gtest/gtest.h>

#include <random>

#include "core/base/codes.h"
#include "core/base/crc32c.h"
#include "core/kv/extension.h"
#include "core/modules/list.h"
#include "core/modules/queue/deleted_ids.h"
#include "core/modules/queue/rows.h"
#include "core/node/test_machine.h"

namespace aspen::coord::queue {
namespace {

class QueueRules : public testing::Test, public TestMachine {
 public:
  Result<StepReply> send(const Request& request, ClaimId id = {}) {
    Step step = make_step("q", request);
    step.claim = id;
    return run(step);
  }
  ClaimId enter(const Request& request) {
    const ClaimId id{grant(), 1};
    EXPECT_TRUE(send(request, id));
    return id;
  }
  Outcome one(Operation operation) {
    return codec::decode<Reply>(send(Batch{{std::move(operation)}}).value().data, "reply")
        .value()
        .outcomes.at(0);
  }
  // The data of the items, concatenated.
  Bytes take(uint32_t count = 100) {
    Bytes all;
    taken.clear();
    for (const Item& item : one(Take{.count = count, .taker = taker}).items) {
      all += item.data;
      taken.push_back({item.id, item.token});
    }
    return all;
  }
  Code settle(Action action) {
    const Outcome outcome = one(Settle{taken, action});
    return outcome.refusal ? outcome.refusal->code : Code::OK;
  }
  void lose_taker() {
    expire(taker.lease);
    advance();
    taker = enter(Open{});
  }
  // A waiter with a taker of its own.
  ClaimId wait(uint32_t count = 1) {
    const ClaimId own = enter(Open{});
    const Outcome outcome = one(Take{.count = count, .taker = own, .waiter = 2});
    EXPECT_EQ(outcome.position, machine->applied());
    return {own.lease, 2};
  }
  // The data of the items that were handed to it, each followed by its attempt.
  Bytes handed(ClaimId waiter) const {
    const std::optional<Claim> found = claim(waiter, "q");
    if (!found || found->waiting) return {};
    const Reply grant = codec::decode<Reply>(found->data, "grant").value();
    Bytes all;
    for (const Item& item : grant.outcomes.at(0).items) all += item.data + std::to_string(item.attempt);
    return all;
  }
  State state() const {
    const auto row =
        machine->get({header_key("q")}, kv::Keyspace::system).value().record.value_or(kv::Record{});
    return decode_state(codec::decode<Header>(row.value, "header").value().state).value();
  }

  ClaimId taker = enter(Open{});
  std::vector<Receipt> taken;
};

// proofs/rules/queue_items.cc assumes this of the lists and timers.
TEST_F(QueueRules, ListsAndTimersHaveEachItemOnce) {
  std::minstd_rand random(1);
  std::set<uint64_t> unacknowledged;
  for (int step = 0; step < 600; ++step) {
    const uint64_t choice = random() % 10;
    if (choice < 3) {
      const Put put{{"x"}, random() % 3 == 0 ? kSecond : 0, std::string(random() % 3, 'k')};
      unacknowledged.insert(one(put).first_id);
    } else if (choice < 7 && !take(1 + (random() % 3)).empty()) {
      std::ranges::shuffle(taken, random);
      taken.resize(1 + (random() % taken.size()));
      const auto action = static_cast<Action>(random() % 4);
      ASSERT_EQ(settle(action), Code::OK);
      for (const Receipt& receipt : taken) unacknowledged.erase(action == Action::ack ? receipt.id : 0);
    } else if (choice == 7) {
      for (const uint64_t id : unacknowledged) one(Redrive{{id}});
    } else {
      choice == 8 ? lose_taker() : advance(kSecond / 2);
    }

    const State stored = state();
    const Bytes prefix = generation_prefix("q", stored.generation);
    const Bytes held = claim(taker, "q").value_or(Claim()).data;
    std::vector<List> lists{stored.ready, stored.orphans,
                            codec::decode<TakerRow>(held, "taker").value().held};
    std::map<uint64_t, ItemRow> items;
    std::multiset<uint64_t> placed;
    for (const auto& [key, record] : rows()) {
      if (!key.starts_with(prefix)) continue;
      const auto table = static_cast<Table>(key[prefix.size()]);
      const uint64_t id = from_sortable(key.substr(key.size() - sizeof(uint64_t)));
      if (table == Table::item) items[id] = codec::decode<ItemRow>(record.value, "item").value();
      if (table == Table::key) lists.push_back(codec::decode<List>(record.value, "list").value());
      if (table == Table::dead || table == Table::timer) placed.insert(id);
    }
    for (const List& list : lists) {
      uint64_t previous = 0;
      for (uint64_t id = list.head, left = list.size; left > 0; id = items.at(id).next, --left) {
        ASSERT_EQ(items.at(id).previous, std::exchange(previous, id));
        placed.insert(id);
      }
      ASSERT_EQ(previous, list.tail);
    }
    ASSERT_TRUE(std::ranges::equal(placed, unacknowledged)) << step;
  }
}

TEST_F(QueueRules, ADeadLetterCanHoldItsKey) {
  ASSERT_TRUE(send(Configure{.dead_keys = DeadKeys::hold}));
  one(Put{{"a", "b", "c"}, 0, "key"});
  EXPECT_EQ(take(), "a");
  settle(Action::reject);
  one(Put{{"d"}, 0, "key"});
  one(Put{{"x"}, 0, "other"});
  EXPECT_EQ(take(), "x");
  one(Redrive{{1}});
  EXPECT_EQ(take(), "a");
  settle(Action::reject);
  ASSERT_TRUE(send(Configure{.dead_keys = DeadKeys::pass}));
  one(Redrive{{1}, true});
  EXPECT_EQ(take(), "b");
  settle(Action::reject);
  EXPECT_EQ(take(), "c");
}

TEST_F(QueueRules, StatedAttemptsWinOverTheTimeForRetries) {
  const auto deliveries = [this](uint32_t stated) {
    one(Put{.items = {"a"}, .settings = {.attempts_max = stated}});
    uint32_t count = 0;
    for (; !take().empty(); ++count) {
      settle(Action::retry);
      advance(kBackoffMax);
    }
    return count;
  };
  EXPECT_EQ(deliveries(0), kAttemptsDefault);
  ASSERT_TRUE(send(Configure{600 * kSecond}));
  EXPECT_EQ(deliveries(0), 14U);
  EXPECT_EQ(deliveries(kAttemptsDefault), kAttemptsDefault);
  EXPECT_EQ(deliveries(1), 1U);
}

TEST_F(QueueRules, ASecondAckIsRefusedWithItsWholeBatch) {
  one(Put{{"a", "b", "c"}});
  EXPECT_EQ(take(1), "a");
  EXPECT_EQ(settle(Action::ack), Code::OK);
  const Receipt old = taken[0];
  EXPECT_EQ(take(), "bc");
  for (const Receipt wrong : {old, taken[0]}) {
    taken.push_back(wrong);
    EXPECT_EQ(settle(Action::ack), code::FENCED);
    taken.pop_back();
  }
  EXPECT_EQ(state().in_flight, 2);
}

TEST_F(QueueRules, HeadersLastAsLongAsTheirItemAndReachOnlyTakersThatReadThem) {
  const module::Headers headers{{"tenant", "a"}};
  const ClaimId reader{grant(), kTakerReadsHeaders | 1};
  ASSERT_TRUE(send(Open{}, reader));
  const auto take_as = [&](ClaimId who) {
    const Reply reply = decode_reply(send(Batch{{Take{.count = 1, .taker = who}}}).value().data).value();
    const Item item = reply.outcomes.at(0).items.at(0);
    EXPECT_EQ(reply.headers.has_value(), !item.headers.empty());
    taken = {{item.id, item.token}};
    return item.headers;
  };
  const auto row = [&](Table table) {
    const Bytes key = row_key("q", state().generation, table, sortable(1));
    return machine->get({key}, kv::Keyspace::system).value().record;
  };
  EXPECT_TRUE(one(Put{.items = {"a"}, .headers = module::Headers{{"a", "1"}, {"a", "2"}}}).refusal);
  one(Put{.items = {"a"}, .headers = headers});
  EXPECT_TRUE(take_as(taker).empty());
  settle(Action::release);
  EXPECT_EQ(take_as(reader), headers);
  settle(Action::reject);
  EXPECT_FALSE(codec::decode<ItemRow>(row(Table::dead).value().value, "row").value().has_headers);
  one(Redrive{{1}});
  EXPECT_EQ(take_as(reader), headers);
  settle(Action::ack);
  EXPECT_FALSE(row(Table::headers));
}

TEST_F(QueueRules, AStuckKeyDelaysNoOtherKey) {
  one(Put{.items = {"a", "b"}, .key = "stuck"});
  one(Put{.items = {"1", "2"}, .key = "other"});
  one(Put{{"z"}});
  EXPECT_EQ(take(1), "a");
  settle(Action::retry);
  EXPECT_EQ(take(1), "1");
  settle(Action::ack);
  EXPECT_EQ(take(), "2z");
  advance(kBackoffDefault);
  EXPECT_EQ(take(), "a");
  settle(Action::reject);
  EXPECT_EQ(take(), "b");
}

TEST_F(QueueRules, DelaysAndTheDoublingBackoffAreNeverCutShort) {
  one(Put{.items = {"late"}, .delay = 3600 * kSecond});
  one(Put{.items = {"a"}, .delay = kSecond});
  for (const DurationNs delay : {kSecond, kBackoffDefault, 2 * kBackoffDefault, 4 * kBackoffDefault}) {
    advance(delay - 1);
    EXPECT_EQ(take(), "");
    advance(1);
    EXPECT_EQ(take(), "a");
    settle(Action::retry);
  }
}

TEST_F(QueueRules, ItemsThatKillTheirTakersBecomeDeadLetters) {
  one(Put{.items = {"a", "b"}, .settings = {.attempts_max = 2}});
  EXPECT_EQ(take(), "ab");
  settle(Action::release);
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_EQ(take(), "ab");
    lose_taker();
    EXPECT_EQ(settle(Action::ack), code::FENCED);
  }
  EXPECT_EQ(take(), "");
  EXPECT_EQ(one(Redrive{{2, 7}}).count, 1);
  EXPECT_EQ(take(), "b");
  EXPECT_EQ(state().dead, 1);
}

TEST_F(QueueRules, DeduplicatesWithinTheWindowAndRefusesWhenFull) {
  const Put put{.items = {"a"}, .dedup_id = "id", .settings = {.items_max = 2}};
  one(put);
  advance(kDedupWindowDefault - 1);
  EXPECT_EQ(one(put).first_id, 1);
  advance(1);
  EXPECT_EQ(one(put).first_id, 2);
  advance(2 * kSecond);  // the first expiry must not erase the second put's id
  EXPECT_EQ(one(put).first_id, 2);
  const auto before = rows();
  EXPECT_TRUE(one(Put{{"b"}}).refusal);
  EXPECT_TRUE(rows() == before);
}

TEST_F(QueueRules, APutHandsItsItemsToTheFirstLivingWaiterInTheSameEntry) {
  const std::array line{wait(), wait(2), wait()};
  expire(line[0].lease);
  one(Put{{"a", "b"}});
  EXPECT_EQ(handed(line[0]), "");
  EXPECT_EQ(handed(line[1]), "a1b1");
  EXPECT_EQ(handed(line[2]), "");
  EXPECT_EQ(take(), "");
  one(Leave{line[1]});
  EXPECT_EQ(state().in_flight, 2);
}

TEST_F(QueueRules, AWaiterThatLeavesOrIsRecalledCostsNoAttemptButOneThatDiesDoes) {
  const std::array line{wait(), wait(), wait(), wait()};
  one(Put{{"a"}});
  one(Leave{line[0], 1});
  EXPECT_EQ(handed(line[1]), "a1");
  const Bytes key = claim_key(line[1], "q");
  ASSERT_TRUE(
      write({module::schema().extension().recall(key, codec::encode(claim(line[1], "q").value())).value()}));
  EXPECT_EQ(handed(line[2]), "a1");
  expire(line[2].lease);
  advance();
  EXPECT_EQ(handed(line[3]), "a2");
}

TEST_F(QueueRules, AWaiterThatItsOwnEntryServesWaitsFromTheEntryBefore) {
  const Batch batch{{Take{.count = 1, .taker = taker, .waiter = 2}, Put{{"a"}}}};
  const Reply reply = codec::decode<Reply>(send(batch).value().data, "reply").value();
  EXPECT_EQ(reply.outcomes.at(0).position, machine->applied() - 1);
  EXPECT_EQ(handed({taker.lease, 2}), "a1");
}

TEST_F(QueueRules, TicksServeTheWaitersThatOneEntryCannot) {
  std::vector<ClaimId> line(kBatchItemsMax);
  for (ClaimId& waiter : line) waiter = wait();
  one(Put{std::vector<Bytes>(line.size(), "a")});
  EXPECT_EQ(handed(line.back()), "");
  EXPECT_EQ(take(), "");
  advance();
  for (const ClaimId waiter : line) ASSERT_EQ(handed(waiter), "a1");
}

TEST_F(QueueRules, LargeBatchesSurviveTheirTakerAndDeleteLeavesNoItem) {
  const Put put{std::vector<Bytes>(kBatchItemsMax, Bytes(600, 'x'))};
  one(put);
  take(kBatchItemsMax);
  lose_taker();
  EXPECT_EQ(take(kBatchItemsMax).size(), 600 * kBatchItemsMax);
  EXPECT_TRUE(std::ranges::is_sorted(taken, {}, &Receipt::id));
  ASSERT_TRUE(send(Delete{}));
  one(Put{.items = {"new"}, .key = "k", .dedup_id = "d"});
  EXPECT_EQ(settle(Action::ack), code::FENCED);
  lose_taker();
  EXPECT_EQ(take(), "new");
  ASSERT_TRUE(send(Delete{}));
  one(Close{taker});
  advance();
  EXPECT_EQ(rows().size(), 1);  // its last id
}

TEST_F(QueueRules, IdsContinueAfterADelete) {
  uint64_t last = 0;
  for (const bool swept : {false, true, false, true}) {
    const uint64_t first = one(Put{{"a", "b"}}).first_id;
    EXPECT_EQ(first, std::exchange(last, first + 1) + 1);
    EXPECT_EQ(state().last_id - state().id_base(), 2);
    ASSERT_TRUE(send(Delete{}));
    if (!swept) continue;
    one(Close{taker});
    advance();
    taker = enter(Open{});
  }
}

TEST_F(QueueRules, TheIdsOfDeletedQueuesTakeBoundedSpace) {
  const auto put_and_delete = [this](const std::string& name) {
    const Bytes reply = run(make_step(name, Batch{{Put{{"a"}}}})).value().data;
    EXPECT_TRUE(run(make_step(name, Delete{})));
    return codec::decode<Reply>(reply, "reply").value().outcomes.at(0).first_id;
  };
  std::vector<std::string> sharing_a_row;
  for (size_t i = 0; sharing_a_row.size() < 3 * kDeletedIdsPerRow; ++i) {
    if (crc32c(std::to_string(i)) % kDeletedIdsRows == 0) sharing_a_row.push_back(std::to_string(i));
  }
  const size_t rows_before = rows().size();
  std::map<std::string, uint64_t> last;
  for (int round = 0; round < 3; ++round) {
    for (const std::string& name : sharing_a_row) {
      const uint64_t id = put_and_delete(name);
      EXPECT_GT(id, std::exchange(last[name], id));
    }
  }
  advance();
  EXPECT_EQ(rows().size(), rows_before + 1);
}

TEST(QueueRulesOfVersion4, IdsStartAgainAsOnMembersOfEarlierReleases) {
  TestMachine old(kv::kClusterVersionTeams);
  for (int round = 0; round < 2; ++round) {
    const Bytes reply = old.run(make_step("q", Batch{{Put{{"a"}}}})).value().data;
    EXPECT_EQ(codec::decode<Reply>(reply, "reply").value().outcomes.at(0).first_id, 1);
    ASSERT_TRUE(old.run(make_step("q", Delete{})));
    old.advance();
    EXPECT_EQ(old.rows().size(), 0);
  }
}

}  // namespace
}  // namespace aspen::coord::queue
