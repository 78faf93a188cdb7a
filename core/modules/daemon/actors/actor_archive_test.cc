#include "core/modules/daemon/actors/actor_archive.h"

#include <gtest/gtest.h>

#include <random>

namespace aspen::daemon {
namespace {

// The rows of one actor, and hosts with and without an archive that write them.
struct ArchiveStore {
  static constexpr const char* kKey = "k/a";
  std::map<Bytes, Bytes> rows{{kKey, codec::encode(ActorRow{})}};
  ActorRow row;
  ActorArchive archive;

  void load(bool knows_archive) {
    row = codec::decode<ActorRow>(rows.at(kKey), "row").value();
    archive = {};
    for (const auto& [key, value] : rows) {
      if (knows_archive && key != kKey) ASSERT_TRUE(archive.add(key.substr(3), {.value = value}));
    }
    archive.merge_into(row);
  }

  // Returns the bytes that are written.
  size_t write(const ActorCall& call, const Reply& reply, bool knows_archive, WallNs now) {
    row.remember(call, reply, now);
    archive.touch(call.session);
    row.trim(now);
    kv::Transaction changes;
    rows[kKey] = knows_archive ? archive.pack(row, kKey, {true, 0, now}, changes) : codec::encode(row);
    size_t bytes = rows[kKey].size();
    for (const kv::Op& op : changes.then) {
      bytes += op.key.size() + op.value.size();
      rows[op.key] = op.value;
      if (op.kind == kv::Op::Kind::erase) rows.erase(op.key);
    }
    return bytes;
  }
};

ActorCall stamped_call(uint64_t session, uint64_t sequence, WallNs stamp) {
  return {.session = session, .sequence = sequence, .floor = sequence, .stamp = stamp};
}

TEST(ActorArchive, AWriteDoesNotGrowWithEarlierCallers) {
  ArchiveStore store;
  for (uint64_t session = 1; session <= 2 * kActorSessionsMax; ++session)
    EXPECT_LT(store.write(stamped_call(session, 1, 100 + session), {Bytes(400, 'x')}, true, 0), 2000U);
  EXPECT_LE(store.rows.size(), kActorSessionsMax + 2);
  store.load(true);
  EXPECT_EQ(std::get<Reply>(store.row.recall(stamped_call(900, 1, 1000)).value()).data.size(), 400U);
  EXPECT_FALSE(store.row.recall(stamped_call(9999, 1, 900)));  // only forgotten callers raise the horizon

  store.write(stamped_call(1, 2, 5000), {}, true, 2 * kActorSessionTime);
  EXPECT_LE(store.rows.size(), kActorSessionsMin + 2);
  EXPECT_LT(store.write(stamped_call(1, 3, 5001), {}, true, 2 * kActorSessionTime), 700U);
}

TEST(ActorArchive, NoCallRunsTwiceOnHostsOfEitherRelease) {
  for (unsigned seed = 0; seed < 20; ++seed) {
    std::mt19937 random(seed);
    ArchiveStore store;
    std::vector<ActorCall> ran;
    bool knows_archive = true;
    WallNs now = kSecond;
    for (uint64_t sequence = 1; sequence < 400; ++sequence) {
      if (random() % 30 == 0) store.load(knows_archive = random() % 2 == 0);
      now += random() % 50 == 0 ? kActorSessionTime : 1000;
      ActorCall call = stamped_call(random() % 80, sequence, now - static_cast<WallNs>(random() % 100'000));
      call.floor = sequence - std::min<uint64_t>(sequence, random() % 100);
      if (store.row.recall(call)) continue;
      store.write(call, {Bytes(random() % 300, 'x')}, knows_archive, now);
      ran.push_back(call);
      for (const ActorCall& again : ran)
        ASSERT_TRUE(store.row.recall(again)) << seed << ' ' << again.sequence;
    }
  }
}

TEST(ActorArchive, AUseIsRecordedInStepsOfTheIdleTime) {
  ActorRow row;
  ActorArchive archive;
  kv::Transaction changes;
  EXPECT_FALSE(archive.records_use({true, 0, 0}));
  EXPECT_TRUE(archive.records_use({true, 80, 100}));
  archive.pack(row, "k/a", {true, 80, 100}, changes);
  EXPECT_FALSE(archive.records_use({true, 80, 110}));
  EXPECT_TRUE(archive.records_use({true, 80, 111}));
  // A host without an expiry records no reads, so the time must not stay.
  EXPECT_TRUE(archive.records_use({true, 0, 100}));
  archive.pack(row, "k/a", {true, 0, 100}, changes);
  EXPECT_EQ(changes.then.back().kind, kv::Op::Kind::erase);
}

}  // namespace
}  // namespace aspen::daemon
