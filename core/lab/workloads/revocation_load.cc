#include "core/lab/workloads/revocation_load.h"

#include "core/modules/jobs/board/rows.h"
#include "core/modules/jobs/jobs.h"
#include "core/modules/revocation/revocations.h"

namespace aspen::lab {
namespace {

constexpr const char* kStopsOracle = "revoked work stops";
constexpr const char* kGoesOnOracle = "other work goes on";
constexpr uint64_t kTeamMachine = 300;
constexpr size_t kReplacedTeam = 2;
constexpr DurationNs kTeamPatience = 5 * kSecond;
constexpr DurationNs kTeamTimeMax = 60 * kSecond;
constexpr DurationNs kRevocationSettles = 2 * kSecond;  // as docs/operating/revocation.md promises

Bytes watched_key() {
  return Bytes(kLoadPrefix) + "watched";
}

rt::Task<Result<>> put_key(rt::Cx& cx, Visit at, Bytes key) {
  const kv::Op put{.key = std::move(key), .value = "v"};
  ASPEN_CO_CHECK(co_await at.router().write(cx, {.transaction = {.then = {put}}}));
  co_return Result<>();
}

rt::Task<Result<>> set_triggers(rt::Cx& cx, Visit at, std::string prefix) {
  auto& jobs = at.engine->modules().get<jobs::Jobs>();
  ASPEN_CO_CHECK(
      co_await jobs.set_schedule(cx, prefix + "tick", "s", {}, false, {.every = 500 * kMillisecond}));
  if (at.dead()) co_return Result<>();
  co_return co_await jobs.set_hook(cx, prefix + "hook", "h", watched_key(), false, {});
}

}  // namespace

RevocationLoad::Team::Team(World& world, size_t number, std::string given)
    : prefix(fmt::format("{}team{}/", kLoadPrefix, number)),
      ticket(std::move(given)),
      machine(world, kTeamMachine + number, fmt::format("10.0.3.{}:7000", number + 1)) {}

bool RevocationLoad::add_team(Machine& issuer) {
  const auto ticket = std::make_shared<std::string>();
  const auto invite = [ticket](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    const std::vector<std::string> allowed{"admin", "invite", "job", "kv-write"};
    const node::TicketOptions wanted{.allow = crypto::parse_allow(allowed).value()};
    ASPEN_CO_TRY(*ticket, co_await at.engine->ticket(cx, wanted));
    co_return Result<>();
  };
  if (!lab::visit(world_, cluster_, issuer, Random(0), kTeamTimeMax, "team", invite) ||
      !world_.run_until([&] { return !ticket->empty(); }, kTeamTimeMax))
    return false;
  Team& team = teams_.emplace_back(world_, teams_.size(), *ticket);
  team.machine.start({.mode = node::Mode::client, .ticket = team.ticket});
  const auto set = std::make_shared<bool>(false);
  const auto body = [set, prefix = team.prefix](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    *set = (co_await set_triggers(cx, at, prefix)).has_value();
    co_return Result<>();
  };
  return world_.run_until([&] { return team.machine.engine() != nullptr; }, kTeamTimeMax) &&
         lab::visit(world_, cluster_, team.machine, Random(0), kTeamTimeMax, "team", body) &&
         world_.run_until([&] { return *set; }, kTeamTimeMax);
}

void RevocationLoad::start() {
  if (!add_team(cluster_.member(0)) || !add_team(teams_.front().machine) || !add_team(cluster_.member(0)) ||
      !add_team(cluster_.member(0)))
    world_.violate("liveness", "a team cannot set its schedule and hook");
  revoke_at_ = world_.now() + world_.random("revocation").exponential(2 * kSecond);
}

void RevocationLoad::act(Team& team, Random& random) {
  if (team.machine.state() == Machine::State::off)
    return team.machine.start({.mode = node::Mode::client, .ticket = team.ticket});
  const auto body = [prefix = team.prefix](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    if (at.dead()) co_return Result<>();
    if (at.random.chance(0.1)) co_return co_await set_triggers(cx, at, prefix);
    if (at.random.chance(0.5)) co_return co_await put_key(cx, at, prefix + "key");
    const jobs::SubmitOptions later{.delay = kMillisecond + at.random.exponential(2 * kSecond)};
    ASPEN_CO_CHECK(
        co_await at.engine->modules().get<jobs::Jobs>().submit(prefix + "delayed", {""}, false, later)(cx));
    co_return Result<>();
  };
  lab::visit(world_, cluster_, team.machine, Random(random.next()), kTeamPatience, "team", body);
}

void RevocationLoad::act_as_member(Random& random, bool revokes) {
  lab::visit(
      world_, cluster_, random, "administrator", [this, revokes](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
        if (at.dead()) co_return Result<>();
        if (!revokes) co_return co_await put_key(cx, at, watched_key());
        auto& revocations = at.engine->modules().get<revocation::Revocations>();
        ASPEN_CO_CHECK(co_await revocations.revoke_with(cx, teams_[kReplacedTeam].ticket, true));
        if (at.dead()) co_return Result<>();
        ASPEN_CO_TRY(const revocation::Entry entry, co_await revocations.revoke(cx, teams_.front().ticket));
        if (!at.dead()) revoked_ = entry.id;
        co_return Result<>();
      });
}

void RevocationLoad::visit(Random& random) {
  if (random.chance(0.3)) return act_as_member(random, !revoked_ && world_.now() >= revoke_at_);
  Team& team = teams_[random.below(teams_.size())];
  if (team.machine.state() != Machine::State::off && random.chance(0.03))
    return team.machine.crash(DiskCrash::process_kill);
  act(team, random);
}

std::vector<kv::KeyRecord> RevocationLoad::rows(const Bytes& prefix, kv::Keyspace keyspace) {
  Machine* leader = cluster_.leader();
  std::vector<kv::KeyRecord> all;
  for (kv::RangeRequest rest{prefix, prefix_end(prefix)}; leader != nullptr && rest.start < rest.end;) {
    const kv::RangeReply page = leader->replica()->machine().range(rest, keyspace).value_or(kv::RangeReply{});
    all.insert(all.end(), page.entries.begin(), page.entries.end());
    rest.start = page.more ? page.continuation : rest.end;
  }
  return all;
}

// There are no workers, so a job's row last changed when it became ready.
RevocationLoad::Effects RevocationLoad::effects_of(const Team& team) {
  namespace board = coord::board;
  const auto last_ready = [&](const char* kind) {
    uint64_t last = 0;
    for (const kv::KeyRecord& row :
         rows(board::row_key(team.prefix + kind, board::Table::job), kv::Keyspace::system)) {
      if (codec::decode<board::JobRow>(row.record.value, "job").value().status == board::Status::ready)
        last = std::max(last, row.record.mod_revision);
    }
    return last;
  };
  Effects effects{.tick = last_ready("tick"), .delayed = last_ready("delayed")};
  for (const kv::KeyRecord& row : rows(team.prefix, kv::Keyspace::user))
    effects.write = row.record.mod_revision;
  // A hook may still be submitting the jobs of earlier changes, so the change's revision counts.
  for (const kv::KeyRecord& row :
       rows(board::row_key(team.prefix + "hook", board::Table::payload), kv::Keyspace::system))
    effects.hook = std::stoul(row.record.value.substr(row.record.value.rfind(':') + 1));
  return effects;
}

bool RevocationLoad::act_until(Random& random, const std::function<bool()>& done) {
  for (const TimeNs end = world_.now() + kTeamTimeMax; !done();) {
    if (world_.now() > end || world_.violation()) return false;
    act_as_member(random, !revoked_);
    for (Team& team : teams_) act(team, random);
    world_.run_for(250 * kMillisecond);
  }
  return true;
}

void RevocationLoad::finish() {
  Random random = world_.random("revocation checks");
  std::vector<kv::KeyRecord> entry;
  if (!act_until(random, [&] {
        return revoked_ && !(entry = rows(module::revoked_key(*revoked_), kv::Keyspace::system)).empty();
      }))
    return world_.violate("liveness", "the ticket cannot be revoked");
  const uint64_t revoked_at = entry.front().record.mod_revision;
  world_.run_for(kRevocationSettles);
  uint64_t settled_at = 0;
  for (size_t i = 0; i < cluster_.size(); ++i) {
    if (node::Replica* replica = cluster_.member(i).replica())
      settled_at = std::max(settled_at, replica->machine().applied());
  }

  Effects last;
  const auto goes_on = [&] {
    last = effects_of(teams_.back());
    return std::min({last.write, last.tick, last.hook, last.delayed}) > settled_at;
  };
  const auto describe = [&last](const Team& team) {
    return fmt::format("{} wrote at {}, ticked at {}, reported {} and started a delayed job at {}",
                       team.prefix, last.write, last.tick, last.hook, last.delayed);
  };
  if (!act_until(random, goes_on))
    world_.violate(kGoesOnOracle, fmt::format("{}; not all after {}", describe(teams_.back()), settled_at));
  const Team& replaced = teams_[kReplacedTeam];
  const auto is_kept = [&] {
    last = effects_of(replaced);
    return std::min(last.tick, last.hook) > settled_at;
  };
  if (!act_until(random, is_kept))
    world_.violate(kGoesOnOracle, fmt::format("{}; its work was to be kept", describe(replaced)));
  for (Team& team : teams_) {
    last = effects_of(team);
    const bool works = &team != &replaced && std::max({last.tick, last.hook, last.delayed}) > revoked_at;
    if (&team != &teams_.back() && (works || last.write > settled_at)) {
      world_.violate(kStopsOracle, fmt::format("{}; it was revoked at {}, which had settled at {}",
                                               describe(team), revoked_at, settled_at));
    }
    if (team.machine.state() != Machine::State::off) team.machine.stop();
    if (!world_.run_until([&] { return team.machine.state() == Machine::State::off; }, kTeamTimeMax))
      world_.violate("quiescence", fmt::format("{} does not close: {}", team.prefix, team.machine.pending()));
  }
}

}  // namespace aspen::lab
