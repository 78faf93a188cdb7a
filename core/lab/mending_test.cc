// Copies that agree with their own digests and differ from the others, and leases that outlive an outage.
#include <gtest/gtest.h>

#include "core/kv/leases.h"
#include "core/lab/workloads/rot.h"

namespace aspen::lab {
namespace {

class Mending : public testing::Test {
 protected:
  static constexpr DurationNs kPatience = 120 * kSecond;

  void form(ClusterOptions options) {
    cluster_.emplace(world_, options);
    ASSERT_TRUE(cluster_->form());
    world_.run_for(5 * kSecond);
  }
  template <typename Work>
  void begin(Work work) {
    Machine& client = *cluster_->client_machines().front();
    outcome_.reset();
    client.host()->deliver([this, &client, work] {
      client.engine()
          ->operations()
          .spawn("test", [&client, work](rt::Cx& cx) { return work(cx, *client.engine()); })
          .then([this](rt::Outcome<> outcome) { outcome_ = std::move(outcome).result(); });
    });
  }
  template <typename Work>
  bool run(Work work) {
    begin(work);
    return world_.run_until([this] { return outcome_.has_value(); }, kPatience) && outcome_->has_value();
  }
  // As if it had applied a put that the others have not.
  void diverge(Machine& member) {
    ASSERT_TRUE(cluster_->endanger(cluster_->index_of(member).value()));
    kv::StateMachine& machine = member.replica()->machine();
    machine.audit().apply(machine.applied(), add_stray_record(member));
  }
  bool write_some(int count) {
    return run([count](rt::Cx& cx, node::Engine& engine) -> rt::Task<Result<>> {
      for (int left = count; left > 0; --left)
        ASPEN_CO_CHECK(co_await engine.router().write(cx, {.transaction = {.then = {{.key = "k"}}}}));
      co_return Result<>();
    });
  }

  std::optional<Result<>> outcome_;
  World world_{{.seed = 3}};
  std::optional<Cluster> cluster_;
};

TEST_F(Mending, ALeaderThatDiffersIsOutvotedAndReplaced) {
  form({.members = 3});
  Machine& odd = *cluster_->leader();
  diverge(odd);
  ASSERT_TRUE(write_some(1));
  ASSERT_TRUE(world_.run_until([&] { return !has_stray_record(odd); }, kPatience));
  cluster_->note_mended(cluster_->index_of(odd).value());
  EXPECT_TRUE(cluster_->settle());
}

TEST_F(Mending, ADisputedCopyDoesNotSpread) {
  form({.members = 3, .log_entries_max = 20});
  Machine& leader = *cluster_->leader();
  const size_t absent = (cluster_->index_of(leader).value() + 1) % 3;
  cluster_->keep_off(absent, true);
  cluster_->crash(absent, DiskCrash::process_kill);
  diverge(leader);
  ASSERT_TRUE(write_some(400));
  world_.run_for(kPatience);
  ASSERT_FALSE(leader.replica()->driver().damage().empty());
  cluster_->keep_off(absent, false);
  world_.run_for(kPatience);
  EXPECT_LT(cluster_->member(absent).replica()->machine().applied(), 400U);
  EXPECT_FALSE(world_.violation());
}

TEST_F(Mending, NoMemberIsAddedWhileTheLogHasARefusedEntry) {
  form({.members = 1});
  node::Replica& replica = *cluster_->member(0).replica();
  const raft::Index refused = replica.machine().applied();
  outcome_.reset();
  cluster_->member(0).host()->deliver([&] {
    replica.machine().audit().refuse(refused);
    std::vector<raft::Member> members = replica.driver().core().config().members;
    members.push_back({.peer = 77, .address = "10.0.0.9:7000"});
    replica.driver().change_members(members, [this](const Result<>& changed) { outcome_ = changed; });
  });
  ASSERT_TRUE(world_.run_until([this] { return outcome_.has_value(); }, kPatience));
  ASSERT_FALSE(outcome_.value());
  EXPECT_TRUE(outcome_->error().message.contains("compacting its log"));
  EXPECT_TRUE(world_.run_until([&] { return replica.driver().core().first_index() > refused; }, kPatience));
  cluster_->add_member();
  EXPECT_TRUE(cluster_->settle());
}

class Outage : public Mending, public testing::WithParamInterface<const char*> {};

TEST_P(Outage, AKeptLeaseGoesOnOnlyWithTheNewDefaults) {
  form({.members = 1, .client_defaults = Defaults::of(GetParam()).value()});
  begin([](rt::Cx& cx, node::Engine& engine) -> rt::Task<Result<>> {
    ASPEN_CO_TRY(
        const kv::DoneReply lease,
        co_await engine.router().run(cx, {.kind = kv::Command::Kind::lease_grant, .ttl = 10 * kSecond}));
    co_return co_await engine.renewer().keep(cx, engine.renewer().begin(lease.result));
  });
  world_.run_for(5 * kSecond);
  cluster_->keep_off(0, true);
  cluster_->crash(0, DiskCrash::power_cut);
  world_.run_for(30 * kSecond);
  cluster_->keep_off(0, false);
  world_.run_for(kPatience);
  const bool is_patient = std::string_view(GetParam()) == "0.5";
  EXPECT_EQ(outcome_.has_value(), !is_patient);
  const kv::StateMachine& machine = cluster_->member(0).replica()->machine();
  EXPECT_EQ(kv::list_leases(machine.store(), machine.generation(kv::Keyspace::user), 0, 9).value().size(),
            is_patient ? 1U : 0U);
}
INSTANTIATE_TEST_SUITE_P(Defaults, Outage, testing::Values("0.4", "0.5"));

}  // namespace
}  // namespace aspen::lab
