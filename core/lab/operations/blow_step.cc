#include "core/lab/operations/blow_step.h"

#include "core/lab/operations/member_steps.h"
#include "core/modules/copies/copies.h"

namespace aspen::lab::operations {
namespace {

constexpr const char* kCanGo = "a member or zone can go";
constexpr DurationNs kDoctorPatience = 2 * kSecond;
// A request that is under way to a machine without power fails only when its connection has timed out.
// A reader of blobs then dials each dead holder once.
constexpr DurationNs kResumeTime = 20 * kSecond;
constexpr uint64_t kBusyLinkSeconds = 28;  // longer, so a group that waits for a snapshot is too late
constexpr size_t kMissedWrites = 120;      // more than the scenarios' Raft logs keep
constexpr double kLagShare = 0.3;          // of the stops

struct Victim {
  Machine* machine;
  NodeId node;
  bool data_only;
};

struct Blow {
  bool destroys = false;
  bool hits_zone = false;
  std::vector<Victim> victims = {};
};

// Empty if doctor calls none safe.
rt::Task<Result<std::set<NodeId>>> any_safe_domain(rt::Cx& cx, Visit at) {
  ASPEN_CO_TRY(auto domains, co_await module_at<copies::Copies>(at).check_domains(cx, kDoctorPatience));
  std::erase_if(domains, [](const copies::DomainLoss& one) { return !one.costs.empty(); });
  co_return domains.empty() ? std::set<NodeId>() : domains[at.random.below(domains.size())].members;
}

// Returns in the turn of the last answer.
bool await_victims(Console& console, Blow& blow) {
  Cluster& cluster = console.cluster;
  std::set<NodeId> zone;
  const auto ask = [&](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    // Health cannot know of a put that has no copy yet, or of a program that will open its group.
    if (console.application.has_users()) co_return fail(Code::UNAVAILABLE, "a user has not finished");
    if (!check_voters(cluster, kMachineGroup, 3))
      co_return fail(Code::UNAVAILABLE, "the program's group has fewer than three voters");
    ASPEN_CO_CHECK(co_await require_health(cx, at));
    if (at.dead() || !blow.hits_zone) co_return Result<>();
    ASPEN_CO_TRY(const std::set<NodeId> safe, co_await any_safe_domain(cx, at));
    if (!at.dead()) zone = safe;
    co_return Result<>();
  };
  if (!console.insist(kHealthIsTrue, "health --strict", ask)) return false;
  blow.hits_zone = !zone.empty();
  const size_t any = console.random.below(cluster.size());
  for (size_t i = 0; i < cluster.size(); ++i) {
    const node::Engine* engine = cluster.member(i).engine();
    if (engine == nullptr) {
      console.world.violate(kHealthIsTrue,
                            fmt::format("member {} does not serve", cluster.member(i).index()));
    } else if (blow.hits_zone ? zone.contains(engine->id()) : i == any) {
      blow.victims.push_back({&cluster.member(i), engine->id(), cluster.is_data_member(i)});
    }
  }
  return !console.world.violation();
}

void deal(Console& console, const Blow& blow) {
  Cluster& cluster = console.cluster;
  cluster.renew_ticket();
  console.world.note(0, "blow", "{} {} of {}", blow.destroys ? "destroy" : "stop",
                     blow.hits_zone ? "zone" : "member", blow.victims.size());
  for (const Victim& victim : blow.victims) {
    const size_t index = *cluster.index_of(*victim.machine);
    cluster.keep_off(index, true);
    if (blow.destroys) {
      cluster.retire(index);
    } else if (console.random.chance(0.5)) {
      victim.machine->stop();
    } else {
      cluster.crash(index, console.random.chance(0.5) ? DiskCrash::power_cut : DiskCrash::process_kill);
    }
  }
  const auto is_off = [](const Victim& one) { return one.machine->state() == Machine::State::off; };
  if (!console.world.run_until([&] { return std::ranges::all_of(blow.victims, is_off); }, kResumeTime))
    console.world.violate("quiescence", "a member that is stopped does not close");
}

bool check_survivors(Console& console, const VisitBody& probe) {
  // A program cannot use its group on a member where it is still opening it.
  std::vector<Machine*> voters = console.cluster.machines();
  std::erase_if(voters, [](Machine* one) {
    node::Groups* groups = one->engine() != nullptr ? one->engine()->groups() : nullptr;
    const node::Group* group = groups != nullptr ? groups->find(kMachineGroup) : nullptr;
    return group == nullptr || !group->is_voter();
  });
  if (voters.empty()) console.world.violate(kCanGo, "no voter is left");
  Machine* voter = voters.empty() ? nullptr : voters[console.random.below(voters.size())];
  const auto use_all = [&](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await console.application.probe(cx, at));
    if (probe) ASPEN_CO_CHECK(co_await probe(cx, at));
    co_return Result<>();
  };
  return console.insist(kCanGo, "write and read", use_all, voter, kResumeTime);
}

// The stopped members will need a snapshot, which has to wait as if behind a large one.
bool leave_behind(Console& console) {
  const auto write = [&](rt::Cx& cx, Visit at) {
    return console.application.write_many(cx, at, kMissedWrites);
  };
  if (!console.insist(kCanGo, "write a lot", write, console.any_voter())) return false;
  const auto occupy = [](rt::Cx& cx, Visit at) {
    return at.engine->groups()->links().pace_move(cx,
                                                  kBusyLinkSeconds * node::GroupLinks::kMoveBytesPerSecond);
  };
  for (size_t i = 0; i < console.cluster.size(); ++i)
    visit(console.world, console.cluster, console.cluster.member(i), Random(0), kSecond, "large move",
          occupy);
  return true;
}

bool recover(Console& console, const Blow& blow) {
  Cluster& cluster = console.cluster;
  if (blow.destroys) {
    const auto remove = [&](const Victim& one) {
      return remove_node(console, *one.machine, one.node, false);
    };
    const auto replace = [&](const Victim& one) {
      return await_join(console, cluster.add_member(one.data_only));
    };
    return std::ranges::all_of(blow.victims, remove) && std::ranges::all_of(blow.victims, replace);
  }
  for (const Victim& victim : blow.victims) {
    const size_t index = *cluster.index_of(*victim.machine);
    cluster.keep_off(index, false);
    cluster.restart(index);
  }
  return true;
}

}  // namespace

void give_zone(const World& world, const Machine& machine, node::NodeOptions& options) {
  constexpr std::array<uint64_t, 6> kZoneCounts{0, 2, 2, 3, 3, 4};
  const uint64_t zones = kZoneCounts.at(world.random("zones").below(kZoneCounts.size()));
  if (zones > 0) options.tags.push_back(fmt::format("zone={}", machine.index() % zones));
}

bool strike_when_healthy(Console& console, const VisitBody& probe) {
  if (voters_of(console.cluster) < 3) return true;
  console.await_calm();
  console.application.set_open(false);
  // As in a rolling restart, another blow follows when a member comes back far behind.
  for (bool first = true, again = true; again; first = false) {
    Blow blow{.destroys = console.application.is_redundant() && console.random.chance(0.4),
              .hits_zone = console.random.chance(0.5)};
    if (!await_victims(console, blow)) return false;
    deal(console, blow);
    again = first && !blow.destroys && console.random.chance(kLagShare);
    if (!check_survivors(console, probe) || (again && !leave_behind(console)) || !recover(console, blow))
      return false;
  }
  console.application.set_open(true);
  return true;
}

}  // namespace aspen::lab::operations
