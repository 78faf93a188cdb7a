// Whole and coded blobs are spread over zones whenever strict health passes, whatever has happened to the
// members.
#include <gmock/gmock.h>

#include "core/lab/operations/member_steps.h"
#include "core/module/custodian.h"
#include "core/modules/blob/blobs.h"

namespace aspen::lab::operations {
namespace {

// The parameter is the blobs' code. Either way each has three holders.
class BlobDomains : public testing::TestWithParam<std::string> {
 protected:
  static constexpr size_t kBlobs = 12;
  using Spreads = std::set<std::string>;  // of each blob the zones of its files, sorted

  BlobDomains() {
    const auto keep = [](LogLevel, std::string_view line, void* lines) {
      if (line.contains("blob")) *static_cast<std::string*>(lines) += line;
    };
    set_log_sink(keep, &warnings_, LogLevel::warn);
  }
  ~BlobDomains() override { set_log_sink(nullptr, nullptr, LogLevel::off); }
  void TearDown() override { EXPECT_EQ(warnings_, ""); }

  // One voter, and data members.
  void form(const std::string& zones) {
    zones_ = zones.substr(0, 1);
    ASSERT_TRUE(cluster_.form());
    for (const char zone : zones.substr(1)) join(zone);
    world_.run_for(15 * kSecond);  // until the client knows them
    run(require_health);
  }
  void join(char zone) {
    zones_ += zone;
    ASSERT_TRUE(await_join(console_, cluster_.add_member(/*data_only=*/true)));
  }
  void run(const VisitBody& body, Machine* machine = nullptr, DurationNs patience = 10 * kSecond) {
    ASSERT_TRUE(console_.insist("test", "command", body, machine, patience)) << world_.violation()->detail;
  }
  void configure(size_t member, blob::Settings settings) {
    run([&](rt::Cx& cx, Visit at) { return module_at<blob::Blobs>(at).configure(cx, settings); },
        &cluster_.member(member));
  }
  // Half of them by the client. Each has one attempt.
  void put() {
    for (size_t i = 0; i < kBlobs; ++i) {
      const auto body = [&](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
        ASPEN_CO_TRY(const blob::Info info,
                     co_await module_at<blob::Blobs>(at).put(cx, blob_content(std::to_string(i), 2500),
                                                             {.code = GetParam()}));
        digests_.insert(info.digest);
        co_return Result<>();
      };
      run(body, i % 2 == 0 ? cluster_.machines().back() : nullptr, /*patience=*/0);
    }
  }
  Spreads spreads() {
    std::map<std::string, std::string> zones;
    for (size_t i = 0; i < cluster_.size(); ++i) {
      Machine& machine = cluster_.member(i);
      if (machine.engine() == nullptr) continue;
      for (const auto& [name, bytes] : machine.disk().files_in("node/blobs"))
        zones[name.substr(0, name.find('.'))] += zones_[machine.index() - 1];
    }
    Spreads all;
    for (const std::string& digest : digests_) {
      std::ranges::sort(zones[digest]);
      all.insert(zones[digest]);
    }
    return all;
  }
  uint64_t total(const char* counter) {
    uint64_t sum = 0;
    for (size_t i = 0; i < cluster_.size(); ++i)
      sum += cluster_.member(i).engine()->modules().get<blob::Blobs>().status().at(counter);
    return sum;
  }
  // The files are there when health passes. Then the surplus goes, and nothing else moves.
  void expect_spread(const std::string& zones) {
    run(require_health);
    for (const std::string& one : spreads()) EXPECT_TRUE(std::ranges::includes(one, zones)) << one;
    const uint64_t fetched = total("fetched_chunks_total");
    world_.run_for(35 * kSecond);
    EXPECT_EQ(spreads(), Spreads{zones});
    EXPECT_EQ(total("fetched_chunks_total"), fetched);
    EXPECT_EQ(total("maintenance_failing"), 0U);
  }
  module::Shortfall loss_of(std::initializer_list<size_t> members, DurationNs patience = kSecond) {
    std::set<NodeId> nodes;
    for (const size_t i : members) nodes.insert(cluster_.member(i).engine()->id());
    module::Shortfalls losses;
    const auto judge = [&](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
      ASPEN_CO_TRY(losses, co_await module_at<blob::Blobs>(at).custodian()->judge_losses(cx, {{}, nodes},
                                                                                         cx.after(patience)));
      co_return Result<>();
    };
    run(judge, &cluster_.member(1));
    EXPECT_EQ(losses.at(0).lost.count, 0U);
    return losses.at(1);
  }

  std::string warnings_;
  std::string zones_;  // a letter for each machine
  std::set<std::string> digests_;
  World world_{{.seed = 5}};
  Cluster cluster_{world_,
                   {.members = 1,
                    .blob_chunk_bytes = 1000,
                    .configure = [this](const Machine& machine, node::NodeOptions& options) {
                      options.tags = {fmt::format("zone={}", zones_[machine.index() - 1])};
                    }}};
  FaultInjector injector_{world_, cluster_, FaultSet::none()};
  Console console_{world_, cluster_, injector_};
};

INSTANTIATE_TEST_SUITE_P(Forms, BlobDomains, testing::Values("", "2+1"),
                         [](const auto& form) { return form.param.empty() ? "whole" : "coded"; });

TEST_P(BlobDomains, PutsAndConversionsNeedNoMove) {
  form("aaabbc");
  put();
  EXPECT_EQ(spreads(), Spreads{"abc"});
  EXPECT_EQ(total("fetched_chunks_total"), GetParam().empty() ? 0 : kBlobs * 3 * 3);
  for (const std::string& digest : digests_) {
    run([&](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
      ASPEN_CO_CHECK(
          co_await module_at<blob::Blobs>(at).convert(cx, digest, {.code = GetParam().empty() ? "2+1" : ""}));
      co_return Result<>();
    });
  }
  expect_spread("abc");
}

TEST_P(BlobDomains, MembersJoinInNewZones) {
  form("aaa");
  put();
  join('b');
  join('c');
  expect_spread("abc");
}

TEST_P(BlobDomains, AMemberRestartsInAnotherZone) {
  form("aaaab");
  put();
  zones_[2] = 'c';
  cluster_.crash(2, DiskCrash::process_kill);
  cluster_.restart(2);
  expect_spread("abc");
}

TEST_P(BlobDomains, ARemovedMemberHandsOverWithinItsZone) {
  form("aabbcc");
  put();
  ASSERT_TRUE(remove_member(console_, cluster_.member(5)));
  EXPECT_EQ(spreads(), Spreads{"abc"});
  expect_spread("abc");
}

TEST_P(BlobDomains, AZoneFailsAndReturns) {
  form("aaabcc");
  put();
  for (const auto& [member, spread] : {std::pair(5, "abc"), std::pair(4, "aab")}) {
    cluster_.keep_off(member, true);
    cluster_.crash(member, DiskCrash::power_cut);
    world_.run_for(50 * kSecond);
    EXPECT_EQ(spreads(), Spreads{spread});
  }
  for (const size_t member : {4, 5}) cluster_.keep_off(member, false);
  expect_spread("abc");
}

TEST_P(BlobDomains, HealthDoesNotWaitForAFullMember) {
  form("aabc");
  configure(3, {.capacity_bytes = 1});
  put();
  world_.run_for(5 * kSecond);  // it has refused the puts at their first chunk
  expect_spread("aab");
  configure(3, {.capacity_bytes = UINT64_MAX});
  world_.run_for(60 * kSecond);
  expect_spread("abc");
}

TEST_P(BlobDomains, PutsSucceedWhenTheOtherZonesAreFull) {
  form("aaabc");
  for (const size_t member : {3, 4}) configure(member, {.capacity_bytes = 100});
  put();
  expect_spread("aaa");
}

TEST_P(BlobDomains, TellsWhatALossWouldCost) {
  form("aab");
  put();
  const bool coded = !GetParam().empty();
  EXPECT_EQ(loss_of({2}).lost.count, 0U);
  EXPECT_EQ(loss_of({0, 1}).lost.count, coded ? kBlobs : 0);
  EXPECT_EQ(loss_of({0, 1, 2}).lost.count, kBlobs);
  EXPECT_FALSE(loss_of({2}).unchecked);
  EXPECT_TRUE(loss_of({2}, 0).unchecked);

  cluster_.retire(2);
  world_.run_for(20 * kSecond);
  run([&](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await module_at<blob::Blobs>(at).unpin(cx, *digests_.begin(), ""));
    co_return Result<>();
  });
  EXPECT_EQ(loss_of({0}).lost.count, coded ? kBlobs - 1 : 0);
  EXPECT_EQ(loss_of({0, 1}).lost.count, kBlobs - 1);
}

}  // namespace
}  // namespace aspen::lab::operations
