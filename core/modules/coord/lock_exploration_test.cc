// Visits every reachable state of the real lock rules for three clients. Each client may request, drop and
// lose its lease, in any order with the others and with the leader's ticks.
#include <gtest/gtest.h>

#include "core/modules/coord/lock_rules.h"
#include "core/node/test_machine.h"

namespace aspen::coord {
namespace {

struct Contender {
  std::vector<std::string> names;
  LockRequest request;
  ClaimId id = {};
  uint64_t token = 0;  // 0: it has not requested yet
  bool dropped = false;
  bool expired = false;

  bool active() const { return token != 0 && !dropped && !expired; }
};

class LockRun {
 public:
  static constexpr size_t kTick = 9;  // the moves below it are three per client

  explicit LockRun(std::vector<Contender> clients) : clients_(std::move(clients)) {
    for (Contender& client : clients_) client.id = {log_.grant(), 1};
  }

  bool possible(size_t move) const {
    if (move == kTick) return log_.machine->next_due() != kNever;
    const Contender& client = clients_[move / 3];
    return std::array{client.token == 0, client.token != 0 && !client.dropped, !client.expired}[move % 3];
  }

  void make(size_t move) {
    if (move == kTick) return log_.advance();
    Contender& client = clients_[move / 3];
    if (move % 3 == 2) {
      client.expired = true;
      return log_.expire(client.id.lease);
    }
    client.dropped = move % 3 == 1;
    std::vector<kv::Op> ops;
    for (const std::string& name : client.names) {
      ops.push_back(to_op({Kind::lock, name, codec::encode(client.request), client.id,
                           client.dropped ? Step::Action::drop : Step::Action::apply}));
    }
    EXPECT_EQ(log_.write(ops).has_value(), client.dropped || !client.expired);
    if (!client.dropped) client.token = log_.machine->applied();
  }

  // Checks the invariants, and returns the state with tokens reduced to their order.
  std::string check() {
    const bool settled = !possible(kTick);
    std::string state = settled ? "settled" : "due";
    for (const Contender& client : clients_) {
      state += fmt::format("|{:d}{:d}{:d}", client.token != 0, client.dropped, client.expired);
      for (const std::string& name : client.names) state += check(client, name, settled);
    }
    if (settled && std::ranges::none_of(clients_, &Contender::active)) EXPECT_TRUE(log_.rows().empty());
    return state;
  }

 private:
  // A live client holds a name only if it fits together with all live clients that asked earlier, and once
  // the ticks have run, exactly then. That is exclusion, FIFO order and freedom from deadlock.
  std::string check(const Contender& client, const std::string& name, bool settled) {
    uint64_t permits = 0;
    size_t place = 0;
    for (const Contender& other : clients_) {
      if (other.token > client.token || std::ranges::count(other.names, name) == 0) continue;
      if (other.active()) permits += other.request.count;
      if (log_.claim(other.id, name)) ++place;
    }
    const std::optional<Claim> claim = log_.claim(client.id, name);
    const bool holds = claim && !claim->waiting && !client.expired;
    EXPECT_EQ(log_.run(fence_step(name, client.token)).has_value(), holds);
    if (holds || settled) EXPECT_EQ(holds, client.active() && permits <= client.request.permits);
    if (settled) EXPECT_EQ(claim.has_value(), client.active());
    return claim ? fmt::format(" {}{:d}", place, claim->waiting) : " -";
  }

  TestMachine log_;
  std::vector<Contender> clients_;
};

void explore_locks(const std::vector<Contender>& clients) {
  std::set<std::string> seen;
  std::vector<std::vector<size_t>> paths{{}};
  while (!paths.empty()) {
    const std::vector<size_t> path = std::move(paths.back());
    paths.pop_back();
    LockRun run(clients);
    for (const size_t move : path) run.make(move);
    const bool fresh = seen.insert(run.check()).second;
    ASSERT_FALSE(testing::Test::HasFailure()) << "after the moves " << testing::PrintToString(path);
    for (size_t move = 0; fresh && move <= LockRun::kTick; ++move) {
      if (run.possible(move)) paths.emplace_back(path).push_back(move);
    }
  }
  EXPECT_GT(seen.size(), 6U * 6 * 6);  // the clients' own states alone
  fmt::print("{} states\n", seen.size());
}

TEST(LockExploration, ThreeWriters) {
  explore_locks({{{"a"}, {}}, {{"a"}, {}}, {{"a"}, {}}});
}

TEST(LockExploration, TwoReadersAndAWriter) {
  explore_locks({{{"a"}, {.count = 1}}, {{"a"}, {.count = 1}}, {{"a"}, {}}});
}

TEST(LockExploration, PairsOfLocksInACycle) {
  explore_locks({{{"a", "b"}, {}}, {{"b", "c"}, {}}, {{"c", "a"}, {}}});
}

}  // namespace
}  // namespace aspen::coord
