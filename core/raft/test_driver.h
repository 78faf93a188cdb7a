// Drivers on a real loop with real lanes, their disks in memory, their messages carried by hand.
#pragma once

#include <gtest/gtest.h>

#include <set>

#include "core/raft/driver.h"
#include "core/raft/limits.h"
#include "core/raft/list_machine.h"
#include "core/raft/test_log.h"
#include "core/raft/test_loop.h"

namespace aspen::raft {

class DriverTest;

struct TestMember final : Transport, TestLog {
  TestMember(DriverTest& test, PeerId id) : test(test), id(id) {}
  void send(const Message& message) override;
  void send_snapshot(Message offer, std::shared_ptr<SnapshotSource> source) override;

  DriverTest& test;
  PeerId id;
  ListMachine machine;
  std::unique_ptr<rt::Lane> background;
  std::unique_ptr<Driver> driver;
  std::vector<Error> failures;
  size_t sent = 0;
};

class DriverTest : public testing::Test, public TestLoop {
 protected:
  void TearDown() override {
    for (auto& [id, member] : members_) {
      member->disk.hold(false);
      close(*member);
    }
  }

 public:
  TestMember& add(PeerId id) {
    auto& member = members_[id] = std::make_unique<TestMember>(*this, id);
    open(*member);
    return *member;
  }
  void open(TestMember& member) {
    member.open_log(loop_, member.id);
    member.background = std::make_unique<rt::ThreadLane>(loop_);
    DriverOptions options;
    options.core.self = member.id;
    options.core.heartbeat = 10 * kMillisecond;
    options.core.election = 60 * kMillisecond;
    options.core.random = [this] { return loop_.executor().env().random_u64(); };
    options.core.lease_reads = lease_reads;
    options.log_entries_max = log_entries_max;
    options.log_bytes_max = log_bytes_max;
    options.on_failure = [&member](const Error& error) { member.failures.push_back(error); };
    auto durable = Driver::load(*member.log, member.machine);
    ASSERT_TRUE(durable) << durable.error().to_string();
    member.driver = std::make_unique<Driver>(loop_.executor(), *member.background, *member.log,
                                             member.machine, member, std::move(options), *std::move(durable));
  }
  // What another start would find.
  Durable stored(TestMember& member) {
    member.open_log(loop_, member.id);
    return *member.log->load();
  }
  void close(TestMember& member) {
    if (!member.driver) return;
    bool closed = false;
    member.driver->close([&] { closed = true; });
    EXPECT_TRUE(run_until([&] { return closed; })) << "close hangs";
    member.driver.reset();
    member.background.reset();
  }
  void run_for(DurationNs duration) {
    TimeNs end = loop_.executor().env().now() + duration;
    run_until([&] { return loop_.executor().env().now() >= end; });
  }

  static Member as_member(PeerId id) {
    return {.peer = id, .node = {}, .address = fmt::format("n{}:1", id), .role = MemberRole::voter};
  }
  TestMember& founder() {
    TestMember& first = add(1);
    first.driver->bootstrap(as_member(1));
    EXPECT_TRUE(run_until([&] { return first.driver->core().role() == Role::leader; }));
    return first;
  }
  // Voters 1, 2, 3, led by 1.
  TestMember& group_of_three() {
    TestMember& first = founder();
    add(2);
    add(3);
    for (PeerId last : {2, 3}) {
      std::vector<Member> members;
      for (PeerId id = 1; id <= last; ++id) {
        members.push_back(as_member(id));
        members.back().node.key[0] = static_cast<uint8_t>(id);
      }
      // The leader's first entry has to be committed before. Answers to calls that were one too many come
      // later.
      auto changed = std::make_shared<bool>(false);
      EXPECT_TRUE(run_until([&] {
        if (!*changed) {
          first.driver->change_members(members, [changed](const Result<>& r) { *changed |= r.has_value(); });
        }
        return *changed;
      }));
    }
    EXPECT_TRUE(run_until([&] { return member(3).driver->core().config().members.size() == 3; }));
    return first;
  }
  TestMember& member(PeerId id) { return *members_.at(id); }
  TestMember* leader() {
    for (auto& [id, member] : members_) {
      if (!cut.contains(id) && member->driver && !member->driver->failure() &&
          member->driver->core().role() == Role::leader)
        return member.get();
    }
    return nullptr;
  }

  struct Answers {
    size_t ok = 0;
    std::vector<Error> errors;
    size_t total() const { return ok + errors.size(); }
  };
  void propose(TestMember& member, Bytes command, Answers& answers) {
    member.driver->propose(std::move(command), [&answers](Result<Bytes> reply) {
      reply ? void(++answers.ok) : answers.errors.push_back(reply.error());
    });
  }
  void read(TestMember& member, Answers& answers, ReadKind kind = ReadKind::index) {
    member.driver->read(kind, [&answers](Result<> ready) {
      ready ? void(++answers.ok) : answers.errors.push_back(ready.error());
    });
  }
  // Proposes and waits; tries again, anywhere, until it is applied.
  void put(Bytes command) {
    bool applied = false;
    bool busy = false;
    EXPECT_TRUE(run_until([&] {
      TestMember* to = leader();
      if (!applied && !busy && to != nullptr) {
        busy = true;
        to->driver->propose(command, [&](Result<Bytes> reply) {
          applied = reply.has_value();
          busy = false;
        });
      }
      return applied;
    }));
  }
  bool same_everywhere() {
    for (auto& [id, member] : members_) {
      if (member->driver->replacing() ||
          member->machine.commands != members_.begin()->second->machine.commands)
        return false;
    }
    return true;
  }

  std::map<PeerId, std::unique_ptr<TestMember>> members_;
  std::set<PeerId> cut;  // neither hear nor are heard
  size_t log_entries_max = limits::kLogEntriesMax;
  size_t log_bytes_max = limits::kLogBytesMax;
  bool lease_reads = false;
  size_t snapshots_sent = 0;
  size_t snapshots_to_break = 0;  // the stream of this many ends early
  bool snapshots_wait = false;    // here, until they are called
  std::vector<std::function<void()>> snapshots_waiting;
  std::vector<Result<>> snapshot_verdicts;
  struct Began {
    Index index;
    uint64_t chunk;
    bool operator==(const Began&) const = default;
  };
  std::vector<Began> snapshots_began;  // where the receiver wanted them to
};

inline void TestMember::send(const Message& message) {
  ++sent;
  test.loop_.post([&test = test, message] {
    auto to = test.members_.find(message.to);
    if (test.cut.contains(message.from) || test.cut.contains(message.to) || to == test.members_.end()) return;
    if (to->second->driver) to->second->driver->step(message);
  });
}

inline void TestMember::send_snapshot(Message offer, std::shared_ptr<SnapshotSource> source) {
  ++test.snapshots_sent;
  auto ended = [this, offer, source](Result<> verdict) {
    test.snapshot_verdicts.push_back(verdict);
    if (driver) driver->snapshot_sent(offer, source, verdict);
  };
  auto deliver = [this, offer, source, ended]() mutable {
    auto found = test.members_.find(offer.to);
    if (test.cut.contains(offer.to) || found == test.members_.end() || !found->second->driver) {
      return ended(fail(Code::CONNECTION_LOST, "cut"));
    }
    Driver& to = *found->second->driver;
    auto incoming = to.receive_snapshot(offer);
    if (!incoming) return ended(std::unexpected(incoming.error()));
    test.snapshots_began.push_back({offer.snapshot->index, incoming->chunks});
    ASSERT_EQ(*source->seek(incoming->chunks), incoming->chunks);
    for (Bytes chunk = *source->next(); !chunk.empty(); chunk = *source->next()) {
      (void)incoming->sink->write(chunk);
      ++incoming->chunks;
      if (test.snapshots_to_break == 0) continue;
      --test.snapshots_to_break;
      to.abandon_snapshot(offer, *std::move(incoming));
      return ended(fail(Code::CONNECTION_LOST, "broken"));
    }
    to.install_snapshot(offer, incoming->sink, ended);
  };
  if (test.snapshots_wait) return test.snapshots_waiting.emplace_back(deliver), void();
  test.loop_.post(deliver);
}

}  // namespace aspen::raft
