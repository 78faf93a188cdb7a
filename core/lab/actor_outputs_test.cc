// An actor in one partition tells one in another, and sends to a daemon that does not exist. Meanwhile its
// host crashes and answers are lost. Each one-way call arrives once and in order, and each sent event is a
// dead letter.
#include <gtest/gtest.h>

#include "core/lab/workloads/visit.h"
#include "core/module/partition_of.h"
#include "core/modules/daemon/actors/actors.h"
#include "core/modules/stores/visit.h"

namespace aspen::lab {
namespace {

std::string account_in(uint32_t partition) {
  std::string id = "a";
  while (module::partition_of(id, 2) != partition) id += 'a';
  return id;
}

rt::Task<Result<>> host_accounts(rt::Cx& cx, daemon::Actors& actors) {
  const daemon::ActorKindOptions options{.partitions = 2};
  ASPEN_CO_TRY(const uint64_t host, co_await actors.register_kind(cx, "account", options));
  for (;;) {
    ASPEN_CO_TRY(const std::vector<daemon::ActorWork> batch, co_await actors.next_work(cx, host));
    if (batch.empty()) co_return Result<>();
    for (const daemon::ActorWork& work : batch) {
      if (work.method == "pay") {
        actors.emit(host, work.id, daemon::ActorEffect::tell, "account", account_in(1), "add", work.params, 0,
                    0);
        actors.emit(host, work.id, daemon::ActorEffect::send, "absent", "", "", work.params, 0, 0);
      }
      actors.answer(host, work.id, "", work.state + work.params);
    }
  }
}

class ActorOutputs : public testing::TestWithParam<uint64_t> {
 protected:
  using Body = std::function<rt::Task<Result<>>(rt::Cx&, daemon::Actors&)>;

  void start(Machine& machine, int partition, const Body& body) {
    visit(world_, cluster_, machine, Random(1), kNever, "test",
          [partition, body](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
            auto& all = at.engine->modules().get<stores::Stores>();
            ASPEN_CO_CHECK(co_await all.check_partitions(cx, "bank", 2, true, 0));
            const stores::Visit use = [&body](rt::Cx& task, const std::string&,
                                              const node::StoreClient& client) {
              return body(task, client.modules->get<daemon::Actors>());
            };
            co_return co_await stores::visit_store(cx, all, fmt::format("bank-{}", partition), use);
          });
  }
  void start_host() {
    host_.start({.mode = node::Mode::client,
                 .ticket = cluster_.member(0).engine()->ticket(node::TicketOptions{}).value()});
    ASSERT_TRUE(world_.run_until([this] { return host_.engine() != nullptr; }, 10 * kSecond));
    for (const int partition : {0, 1}) start(host_, partition, host_accounts);
  }
  rt::Task<Result<>> pay(rt::Cx& cx, daemon::Actors& actors) {
    for (char payment = 'a'; payment <= 'z';) {
      const auto reply = co_await actors.call(cx, "account", account_in(0), "pay", Bytes(1, payment), {});
      if (reply) paid_ += payment++;
      if (!reply) ASPEN_CO_CHECK(co_await cx.sleep(100 * kMillisecond));
    }
    for (uint64_t pending = 1; pending > 0;) {
      ASPEN_CO_CHECK(co_await cx.sleep(100 * kMillisecond));
      ASPEN_CO_TRY(const daemon::ActorInfo payer, co_await actors.info(cx, "account", account_in(0)));
      pending = payer.outputs_pending;
    }
    ASPEN_CO_TRY(const auto letters, co_await actors.dead_letters(cx, "", ""));
    kept_.emplace();
    for (const daemon::ActorDeadLetter& letter : letters) *kept_ += letter.params;
    co_return Result<>();
  }

  Bytes paid_;
  std::optional<Bytes> kept_, received_;
  World world_{{.seed = GetParam()}};
  Cluster cluster_{world_, {.members = 1, .client_machines = 0}};
  Machine host_{world_, 5000, "10.0.2.1:7000"};
};

TEST_P(ActorOutputs, ArriveOnceInTheirPartitionOrAreKept) {
  ASSERT_TRUE(cluster_.form());
  start_host();
  start(cluster_.member(0), 0, [this](rt::Cx& cx, daemon::Actors& actors) { return pay(cx, actors); });
  ASSERT_TRUE(world_.run_until([this] { return paid_.size() > 8; }, 60 * kSecond));
  host_.crash(DiskCrash::process_kill);
  world_.run_for(kSecond);
  start_host();
  world_.run_for(kSecond);
  world_.set_buggify(1, 0.05);
  ASSERT_TRUE(world_.run_until([this] { return kept_.has_value(); }, 300 * kSecond));
  world_.set_buggify(0, 0);
  start(cluster_.member(0), 1, [this](rt::Cx& cx, daemon::Actors& actors) -> rt::Task<Result<>> {
    ASPEN_CO_TRY(const daemon::ActorInfo payee, co_await actors.info(cx, "account", account_in(1)));
    received_ = payee.state;
    co_return Result<>();
  });
  ASSERT_TRUE(world_.run_until([this] { return received_.has_value(); }, 60 * kSecond));
  EXPECT_EQ(*received_, paid_);
  std::ranges::sort(*kept_);
  EXPECT_EQ(*kept_, paid_);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ActorOutputs, testing::Range<uint64_t>(1, 5));

}  // namespace
}  // namespace aspen::lab
