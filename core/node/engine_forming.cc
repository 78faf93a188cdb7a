// The engine's part in finding its cluster: forming.h, replacement.h and successors.h.
#include "core/node/engine.h"
#include "core/node/forming.h"
#include "core/node/replacement.h"
#include "core/node/successors.h"

namespace aspen::node {
namespace {

constexpr DurationNs kLookPeriod = 500 * kMillisecond;
constexpr DurationNs kLookPeriodAtRest = 5 * kSecond;
constexpr DurationNs kVotersPeriod = 10 * kMillisecond;

}  // namespace

std::string Engine::second_cluster() const {
  return successors_ ? successors_->second_cluster() : "";
}

Roster Engine::own_roster() const {
  if ((!replica_ && !data_member_) || failure()) return {};
  if (data_member_) return data_member_->roster();
  const raft::Member* leader = replica_->group().leader();
  return {.leader = leader != nullptr ? leader->node : NodeId(), .config = roster()};
}

void Engine::make_forming() {
  const module::Context context{platform_.executor(), background_, *module_identity_, *peers_, nullptr};
  successors_ = std::make_unique<Successors>(
      context, Successors::Node{[this] { return own_roster(); }, [this] { return router_->members(); },
                                std::bind_front(&Router::learn, router_.get()),
                                [this] { return is_member() && !serving_; }});
  if (options_.secret.empty() || !options_.ticket.empty()) return;
  const auto is_new = [this] {
    return (replica_ ? replica_->group().empty() : may_restore()) && !identity_->has_log &&
           router_->known() == 0;
  };
  const auto known = [this] {
    Forming::Peers all;
    const Roster own = own_roster();
    for (const raft::Member& member : own.config.members) {
      if (takes_part(member)) all.push_back({member.node, member.node == id() ? address_ : member.address});
    }
    // Hearsay must not outlive the cluster, or no new one could be founded.
    return all.empty() && successors_->reaches_a_voter() ? router_->members() : all;
  };
  forming_ = std::make_unique<Forming>(context, options_, Forming::Node{known, is_new, home_.get()});
}

// Afterwards this node may join or use the cluster, or has founded it, or is a client without one.
rt::Task<Result<>> Engine::form(rt::Cx& cx) {
  const bool returns = replica_ ? !replica_->group().empty() : data_member_ && !roster().members.empty();
  if (!returns && router_->known() == 0) {
    const bool waits = is_member() || options_.expect > 0;
    ASPEN_CO_TRY(const Forming::Peers members, co_await (waits ? forming_->settle(cx) : forming_->look(cx)));
    for (const crypto::TicketPeer& member : members) router_->learn(member.node, member.address);
    has_formed_ = members.empty() && replica_;
    if (has_formed_) replica_->group().bootstrap();
  }
  background_.spawn("forming", [this](rt::Cx& task) { return keep_meeting(task); });
  if (!is_member() || returns || has_formed_ || identity_->has_log) co_return Result<>();
  co_return co_await replacement::clear_place(cx, *this, *peers_, [this] {
    return replacement::Newcomer{
        .node = id(), .address = address_, .voter = has_replica(), .listed = forming_->listed()};
  });
}

// Members that have moved are found at the listed addresses, and new nodes there hear of the cluster.
rt::Task<Result<>> Engine::keep_meeting(rt::Cx& cx) {
  const auto is_missing = [this](const crypto::TicketPeer& one) { return !forming_->hears(one.node); };
  for (TimeNs due = 0;;) {
    const TimeNs next = cx.after(kLookPeriod);
    if (!is_member() && router_->known() == 0) {
      ASPEN_CO_CHECK(co_await cx.sleep(2 * kLookPeriod));
      const Result<Forming::Peers> found = co_await forming_->look(cx);
      for (const crypto::TicketPeer& member : found.value_or(Forming::Peers()))
        router_->learn(member.node, member.address);
    } else if (is_member() ? cx.now() >= due || std::ranges::any_of(members(), is_missing)
                           : !successors_->reaches_a_voter()) {
      due = cx.after(kLookPeriodAtRest);
      ASPEN_CO_CHECK(co_await forming_->meet_all(cx));
      for (const crypto::TicketPeer& one : forming_->listed()) {
        if (one.node != id() && !is_missing(one) && !successors_->reaches_a_voter())
          successors_->consider(one);
      }
    }
    ASPEN_CO_CHECK(co_await cx.sleep_until(next));
  }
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
