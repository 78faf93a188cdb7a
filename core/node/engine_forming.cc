// The engine's part in forming by a shared secret (forming.h).
#include "core/node/engine.h"

namespace aspen::node {
namespace {

constexpr DurationNs kLookPeriod = kSecond;
constexpr DurationNs kVotersPeriod = 10 * kMillisecond;

}  // namespace

void Engine::make_forming() {
  if (options_.secret.empty()) return;
  const auto is_new = [this] { return replica_ && replica_->group().empty() && !identity_->has_log; };
  const auto known = [this] {
    Forming::Peers all = router_->members();
    if (replica_ && replica_->group().is_voter()) all.insert(all.begin(), {id(), address_});
    return all;
  };
  forming_ = std::make_unique<Forming>(
      module::Context{platform_.executor(), background_, *module_identity_, *peers_, nullptr}, options_,
      Forming::Node{known, is_new, home_.get()});
}

// Afterwards the router knows members, or this node has founded the cluster, or it is a client without one.
rt::Task<Result<>> Engine::form(rt::Cx& cx) {
  if (!router_->members().empty() || (replica_ && !replica_->group().empty())) co_return Result<>();
  const bool waits = is_member() || options_.expect > 0;
  ASPEN_CO_TRY(const Forming::Peers members, co_await (waits ? forming_->settle(cx) : forming_->look(cx)));
  for (const crypto::TicketPeer& member : members) router_->learn(member.node, member.address);
  if (!members.empty()) co_return Result<>();
  if (replica_) {
    replica_->group().bootstrap();
    has_formed_ = true;
    co_return Result<>();
  }
  background_.spawn("forming", [this](rt::Cx& task) -> rt::Task<Result<>> {
    while (router_->members().empty()) {
      ASPEN_CO_CHECK(co_await task.sleep(kLookPeriod));
      const Result<Forming::Peers> found = co_await forming_->look(task);
      for (const crypto::TicketPeer& member : found.value_or(Forming::Peers()))
        router_->learn(member.node, member.address);
    }
    co_return Result<>();
  });
  co_return Result<>();
}

// So that the founder's program does not write to a cluster of one.
rt::Task<Result<>> Engine::await_voters(rt::Cx& cx) {
  for (;;) {
    const auto voters = std::ranges::count(replica_->driver().core().committed_config().members,
                                           raft::MemberRole::voter, &raft::Member::role);
    if (std::cmp_greater_equal(voters, options_.expect)) co_return Result<>();
    if (const Result<> slept = co_await cx.sleep(kVotersPeriod); !slept) {
      co_return fail(slept.error().code, "{}; the cluster is founded, but only {} of {} members have joined",
                     slept.error().message, voters, options_.expect);
    }
  }
}

}  // namespace aspen::node
