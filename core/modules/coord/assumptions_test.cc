// What proofs/rules assumes of Object and the state machine, checked against the real ones.
#include <gtest/gtest.h>

#include <random>

#include "core/modules/coord/lock_rules.h"
#include "core/node/test_machine.h"

namespace aspen::coord {
namespace {

class ProofAssumptions : public testing::Test, public TestMachine {
 protected:
  Header header() const {
    const auto row = machine->get({header_key("a")}, kv::Keyspace::system).value().record;
    return row ? codec::decode<Header>(row->value, "header").value() : Header();
  }
};

TEST_F(ProofAssumptions, ClaimsStandInLineAndComeBackAsTheyWereGranted) {
  constexpr uint32_t kPermits = 5;
  struct Party {
    ClaimId id;
    uint64_t position;
    uint32_t count;
  };
  std::vector<Party> parties;
  std::minstd_rand random(1);
  for (int step = 0; step < 1000; ++step) {
    if (const size_t chosen = random() % 16; chosen >= parties.size()) {
      const ClaimId id{grant(), random()};
      const LockRequest request{kPermits, static_cast<uint32_t>(1 + (random() % 3))};
      ASSERT_TRUE(run({Kind::semaphore, "a", codec::encode(request), id}));
      parties.push_back({id, machine->applied(), request.count});
    } else {
      const Party leaving = parties[chosen];
      parties.erase(parties.begin() + static_cast<ptrdiff_t>(chosen));
      if (random() % 2 == 0) {
        expire(leaving.id.lease);
      } else {
        ASSERT_TRUE(run({Kind::semaphore, "a", {}, leaving.id, Step::Action::drop}));
      }
      ASSERT_FALSE(run(fence_step("a", leaving.position)));
      advance();
    }
    uint64_t wanted = 0;
    uint64_t waiters = 0;
    for (const Party& party : parties) {
      wanted += party.count;
      const Claim found = claim(party.id, "a").value_or(Claim());
      ASSERT_EQ(found.position, party.position);
      ASSERT_EQ(found.waiting, wanted > kPermits);
      ASSERT_EQ(found.data, found.waiting ? codec::encode(LockRequest{kPermits, party.count})
                                          : codec::encode(LockGrant{party.position, party.count}));
      waiters += found.waiting ? 1 : 0;
    }
    ASSERT_EQ(header().claims, parties.size());
    ASSERT_EQ(header().waiters, waiters);
  }
}

TEST_F(ProofAssumptions, SortableNumbersComeBack) {
  EXPECT_EQ(from_sortable(""), 0);
  for (unsigned shift = 0; shift < 64; ++shift) {
    const uint64_t number = UINT64_MAX >> shift;
    EXPECT_EQ(from_sortable(sortable(number) + "rest"), number);
    EXPECT_LT(sortable(number - 1), sortable(number));
  }
}

}  // namespace
}  // namespace aspen::coord
