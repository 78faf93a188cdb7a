// What members attest, and the rows of certificates, on whole nodes.
#include "core/modules/daemon/signing/notary.h"

#include <gmock/gmock.h>

#include "core/modules/daemon/test_node.h"

namespace aspen::daemon {
namespace {

class SignedDaemons : public node::ClusterTest {
 protected:
  void SetUp() override {
    host_.is_signed = true;
    host_.host();
    ASSERT_EQ(host_.spawn(), "ok");
  }
  Certificate certificate() {
    const Bytes encoded = host_.invoke(&Daemons::certificate, DaemonNode::kPatience, "d", kAnyLife).value();
    return codec::decode<Certificate>(encoded, "certificate").value();
  }
  static std::string ask(DaemonNode& from, const std::string& name, const Attest& request) {
    return outcome(from.with<Daemons, Attestation>(
        [&](Daemons& daemons, rt::Cx& cx) { return get_attested(cx, daemons.services(), name, request); }));
  }

  DaemonNode member_{open(options(node::Mode::found, "member"))};
  DaemonNode host_{
      open(options(node::Mode::client, "", member_.ticket({.roles = crypto::kRoleClient}).value()))};
};

TEST_F(SignedDaemons, AMemberAttestsOnlyWhatTheStoreShows) {
  const Subject subject = certificate().attestations.at(0).subject;
  const uint64_t life = subject.life;
  const auto refused = testing::StartsWith("NOT_FOUND");
  EXPECT_EQ(ask(host_, "d", {life, Assignment{1, host_.id()}}), "ok");
  EXPECT_THAT(ask(host_, "d", {life, Assignment{2, host_.id()}}), refused);
  EXPECT_THAT(ask(host_, "d", {life + 1, Assignment{1, host_.id()}}), refused);
  EXPECT_THAT(ask(host_, "d", {life, Assignment{1, member_.id()}}), refused);
  EXPECT_THAT(ask(member_, "d", {life, Assignment{1, member_.id()}}), refused);
  EXPECT_THAT(ask(host_, "d", {life, Parentage{subject}}), refused);  // it runs already
}

TEST_F(SignedDaemons, OnlyATicketForTheParentCanClaimAFork) {
  const Subject parent = certificate().attestations.at(0).subject;
  const auto upload = [](Daemons& daemons, rt::Cx& cx) -> rt::Task<Result<uint64_t>> {
    const Stored placeholder{{.kind = "log", .phase = Phase::stopping}};
    co_return co_await daemons.services().storage("team/fork").acquire(cx, placeholder, {}, 0, true);
  };
  const uint64_t life = host_.with<Daemons, uint64_t>(upload).value();
  DaemonNode team(open(options(node::Mode::client, "",
                               member_.ticket({.roles = crypto::kRoleClient, .scope = "team/"}).value())));
  EXPECT_THAT(ask(team, "team/fork", {life, Parentage{parent}}), testing::StartsWith("PERMISSION_DENIED"));
  EXPECT_THAT(ask(host_, "team/fork", {life, Parentage{parent, 1}}), testing::StartsWith("NOT_FOUND"));
  EXPECT_EQ(ask(host_, "team/fork", {life, Parentage{parent}}), "ok");
}

TEST_F(SignedDaemons, TheStoreKeepsTheLatestAssignments) {
  Attestation row = certificate().attestations.at(0);
  const auto fill = [&](Daemons& daemons, rt::Cx& cx) -> rt::Task<Result<Certificate>> {
    Storage storage = daemons.services().storage("d");
    ASPEN_CO_TRY(const Stored stored, co_await storage.find(cx));
    const Owner owner = stored.owner.value_or(Owner{});
    rt::Region writers(cx);
    uint64_t& epoch = std::get<Assignment>(row.claim).epoch;
    while (++epoch <= kAssignmentsMax)
      writers.spawn("assignment",
                    [&, row](rt::Cx& task) { return storage.put_attestation(task, owner, row); });
    co_await writers.close();
    for (; epoch <= kAssignmentsMax + 3; ++epoch)
      ASPEN_CO_CHECK(co_await storage.put_attestation(cx, owner, row));
    co_return co_await storage.read_certificate(cx, epoch);
  };
  const Certificate kept = host_.with<Daemons, Certificate>(fill, DaemonNode::kPatience).value();
  ASSERT_EQ(kept.attestations.size(), kAssignmentsMax);
  EXPECT_EQ(std::get<Assignment>(kept.attestations[0].claim).epoch, 4U);
  EXPECT_TRUE(host_.quarantined().empty());
}

}  // namespace
}  // namespace aspen::daemon
