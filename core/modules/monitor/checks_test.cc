#include "core/modules/monitor/checks.h"

#include <gmock/gmock.h>

namespace aspen::monitor {
namespace {

using testing::HasSubstr;

// Three healthy members, at the addresses a, b and c.
class ChecksTest : public testing::Test {
 protected:
  static constexpr WallNs kNow = 1'800'000'000 * kSecond;

  ChecksTest() {
    for (const char* address : {"a", "b", "c"}) {
      survey.members.push_back({{}, address, true, true, 0, kMillisecond, 1444});
      survey.members.back().node.key[0] = address[0];
    }
    const Vitals fine{.confirmed = true,
                      .election = 300 * kMillisecond,
                      .disk_bytes = 8ull << 30,
                      .free_bytes = 2ull << 30,
                      .members = survey.members};
    for (size_t i = 0; i < 3; ++i) answer(i) = {Report{"1.0", kNow, kNow, 0, fine, {}}, kNow, kNow};
  }
  Answer& answer(size_t i) { return survey.answers[survey.members[i].node]; }
  Vitals& vitals(size_t i) { return *answer(i).report->vitals; }
  HealthState state() const { return judge_health(survey).state; }
  std::string problems(std::string_view check = "") const {
    std::string text;
    for (const Finding& finding : run_checks(survey)) {
      EXPECT_EQ(finding.remedy.empty(), finding.verdict == Verdict::ok);
      if (finding.verdict != Verdict::ok && finding.check.starts_with(check)) text += finding.detail + "\n";
    }
    return text;
  }

  Survey survey{.now = kNow};
};

TEST_F(ChecksTest, ADomainThatCannotGoIsAWarningUnlessItIsTheOnlyOne) {
  const copies::DomainLoss east{"zone=east", {NodeId()}, {"store a has no other replica"}};
  survey.domains = std::vector{east};
  EXPECT_EQ(problems(), "");
  survey.domains = std::vector{east, {"zone=west"}};
  EXPECT_EQ(problems("domains"), "losing zone=east (1 of 3 members): store a has no other replica\n");
  EXPECT_EQ(state(), HealthState::healthy);
}

TEST_F(ChecksTest, HealthFollowsTheQuorum) {
  EXPECT_EQ(problems(), "");
  EXPECT_EQ(state(), HealthState::healthy);
  answer(2).report = fail(Code::UNAVAILABLE, "silent\x1b");
  EXPECT_EQ(state(), HealthState::degraded);
  EXPECT_THAT(problems(), HasSubstr("at c is unreachable: silent\\x1b"));
  vitals(0).confirmed = vitals(1).confirmed = false;
  EXPECT_EQ(state(), HealthState::unhealthy);
  EXPECT_THAT(problems("quorum"), HasSubstr("2 of 3 voters reachable, but"));
  vitals(1).stopped = true;
  EXPECT_THAT(problems("quorum"), HasSubstr("1 of 3 voters reachable, 2 needed"));
}

TEST_F(ChecksTest, AMajorityOfFullDisksIsUnhealthy) {
  vitals(0).trouble = "full";
  EXPECT_EQ(state(), HealthState::degraded);
  vitals(1).trouble = "full";
  EXPECT_EQ(state(), HealthState::unhealthy);
}

TEST_F(ChecksTest, ALogThatLacksAReplicaDegradesTheCluster) {
  vitals(1).degraded_logs = 2;
  EXPECT_EQ(state(), HealthState::degraded);
  EXPECT_THAT(problems("replication"), HasSubstr("at b has event logs that lack a replica or a leader: 2"));
  vitals(1).degraded_logs.reset();
  EXPECT_THAT(problems("replication"), HasSubstr("at b is still starting"));
}

TEST_F(ChecksTest, AModulesProblemsAreShownAndHealthIsUnchanged) {
  survey.diagnoses = {{"daemons", "fine"}};
  EXPECT_EQ(problems(), "");
  survey.diagnoses[0].problems = {{true, "it diverged\x1b", "deploy again"}, {false, "it differed", "look"}};
  EXPECT_EQ(state(), HealthState::healthy);
  EXPECT_EQ(problems("daemons"), "it diverged\\x1b\nit differed\n");
  const std::vector<Finding> findings = run_checks(survey);
  const auto first = std::ranges::find(findings, "daemons", &Finding::check);
  EXPECT_EQ(first[0].verdict, Verdict::failure);
  EXPECT_EQ(first[1].verdict, Verdict::warning);
}

TEST_F(ChecksTest, DelayIsNotClockSkew) {
  answer(0).asked_at -= 2 * kSecond;
  EXPECT_EQ(problems(), "");
  answer(1).report->received_at = answer(1).report->sent_at = kNow - 3 * kSecond;
  EXPECT_THAT(problems(), testing::MatchesRegex("member [a-z0-9]+ at b is 3.0 s behind[^\n]*\n"));
  for (size_t i = 0; i < 3; ++i) answer(i).asked_at = answer(i).answered_at = kNow + 9 * kSecond;
  EXPECT_THAT(problems(), HasSubstr("this machine is 9.0 s ahead"));
}

TEST_F(ChecksTest, EachFaultIsNamed) {
  vitals(0).members[1].packet_bytes = 1200;
  EXPECT_THAT(problems("MTU"), HasSubstr("at a sends at most 1200 bytes"));
  vitals(1).members[2].connected = false;
  vitals(1).members[0].round_trip = 80 * kMillisecond;
  EXPECT_THAT(problems("paths"), testing::AllOf(HasSubstr("at b cannot reach"), HasSubstr("80.0 ms")));
  vitals(2).sync_median = 40 * kMillisecond;
  EXPECT_THAT(problems("sync"), HasSubstr("at c took 40.0 ms"));
  vitals(2).free_bytes = 500 << 20;
  EXPECT_THAT(problems("free"), HasSubstr("500 MiB of 8.0 GiB"));
  answer(1).report->release = "1.1";
  answer(2).report = fail(Code::UNSUPPORTED, "old");
  EXPECT_THAT(problems("versions"),
              testing::AllOf(HasSubstr("different releases"), HasSubstr("at c runs an older")));
  survey.ticket_expiry = kNow + 600 * kSecond;
  EXPECT_EQ(problems("ticket"), "the ticket in use expires in 10 minutes\n");
  EXPECT_EQ(state(), HealthState::healthy);
  answer(0).report->ticket_expiry = survey.ticket_expiry;
  EXPECT_EQ(state(), HealthState::degraded);
  survey.members[1].lag = 200'000;
  EXPECT_THAT(problems("replication"), HasSubstr("at b is 200000 entries behind"));
}

}  // namespace
}  // namespace aspen::monitor
