#include "core/modules/placement/balancer.h"

#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/kv_service/replica.h"
#include "core/module/tasks.h"

namespace aspen::placement {
namespace {

// Sets aside the space for replicas that are on their way. A member with 0 bytes would count as full.
void reserve_space(Roll& roll, const Sightings& sightings, const replicas::Entry& entry) {
  const auto seen = sightings.find(entry.group);
  if (seen == sightings.end() || seen->second.led == nullptr || !entry.durable) return;
  for (const NodeId& node : entry.nodes) {
    const std::optional<Id> id = roll.find(node);
    if (!id || std::ranges::count(seen->second.led->voters, node) > 0) continue;
    uint64_t& available = roll.members[*id].available_bytes;
    if (available > 0) available -= std::min(seen->second.led->bytes, available - 1);
  }
}

}  // namespace

module::Counters Balancer::status() const {
  return {{"moving", moving_}, {"moves_total", moves_}, {"leader_transfers_total", transfers_}};
}

bool Balancer::is_in_charge() const {
  node::Replica* store = cluster_.node.replica();
  return store != nullptr && store->group().leads() && !store->driver().failure() &&
         std::ranges::any_of(cluster_.kinds,
                             [](const auto* kind) { return !kind->catalog.entries().empty(); });
}

std::vector<uint64_t> Balancer::triggers() const {
  std::vector<uint64_t> all{pins_.revision()};
  for (const replicas::Host* kind : cluster_.kinds) all.push_back(kind->catalog.revision());
  for (const raft::Member& member : cluster_.node.roster().members)
    all.push_back(member.peer + static_cast<uint64_t>(cluster_.standing(member.node)));
  return all;
}

rt::Task<Result<>> Balancer::run(rt::Cx& cx) {
  for (;;) {
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), kBusyPeriod)));
    if (!is_in_charge()) continue;
    cluster_.forget_health();
    attempts_.clear();
    std::ignore = co_await module::first_of(
        cx, [this](rt::Cx& task) { return serve(task); }, [this](rt::Cx& task) { return pins_.run(task); });
    moving_ = 0;
  }
}

rt::Task<Result<>> Balancer::serve(rt::Cx& cx) {
  // The copy is from an earlier term, if any.
  ASPEN_CO_CHECK(
      co_await module::within(cx, kRequestTime, [this](rt::Cx& task) { return pins_.refresh(task); }));
  rt::Backoff pause(kBusyPeriod, kCalmPeriod);
  std::vector<uint64_t> seen;
  for (TimeNs due = 0; is_in_charge();) {
    if (std::vector<uint64_t> now = triggers(); now != seen || cx.now() >= due) {
      seen = std::move(now);
      const TimeNs began = cx.now();
      ASPEN_CO_TRY(const bool busy, co_await round(cx));
      if (busy) pause.reset();
      due = began + pause.next() - (kBusyPeriod / 2);
    }
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), kBusyPeriod)));
  }
  co_return Result<>();
}

rt::Task<Result<bool>> Balancer::round(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await cluster_.survey(cx));
  if (!is_in_charge()) co_return false;
  const Roll roll = cluster_.roll(true);
  std::vector<uint64_t> versions = triggers();
  versions.push_back(cluster_.version());
  const bool changed = versions != calm_versions_;
  if (!changed && roll == calm_roll_ && attempts_.empty()) co_return false;

  Actions actions;
  pins_used_ = 0;
  {
    const Sightings sightings = cluster_.sightings();
    std::erase_if(attempts_, [&](const auto& one) {
      const auto seen = sightings.find(one.first);
      return (seen != sightings.end() && seen->second.leader == one.second.to) ||
             cx.now() >= one.second.again_at + kTransferPauseMax;
    });
    for (replicas::Host* kind : cluster_.kinds) plan_kind(*kind, roll, sightings, actions);
  }
  moving_ = actions.moving;
  const bool acts = !actions.assignments.empty() || !actions.hand_overs.empty();
  calm_roll_ = acts ? Roll() : roll;
  calm_versions_ = std::move(versions);
  ASPEN_CO_CHECK(co_await carry_out(cx, actions));
  if (pins_used_ < pins_.rows().size())
    std::ignore =
        co_await module::within(cx, kRequestTime, [this](rt::Cx& task) { return erase_stale_pins(task); });
  co_return acts || (changed && actions.moving > 0);
}

void Balancer::add_pins(Group& group, const Bytes& key, const Roll& roll) const {
  const Pins pins = codec::decode<Pins>(pins_.rows().at(key).value, "pins").value_or(Pins());
  if (pins.group != group.id) return;
  const auto pin = [&](const NodeId& node) -> std::optional<Id> {
    const std::optional<Id> id = roll.find(node);
    if (!id || roll.members[*id].standing >= Standing::leaving) return std::nullopt;
    group.pinned.push_back(*id);
    return id;
  };
  if (pins.leader) group.pinned_leader = pin(*pins.leader);
  for (const NodeId& node : pins.nodes) pin(node);
}

void Balancer::plan_kind(replicas::Host& kind, Roll roll, const Sightings& sightings, Actions& actions) {
  const TimeNs now = cluster_.context.executor.now();
  // An older member reports nothing and repairs its own groups, so only repairs are planned beside it.
  for (Member& member : roll.members) {
    if (roll.outdated && member.health == Health::steady) member.health = Health::up;
  }
  for (const replicas::Host* any : cluster_.kinds) {
    for (const auto& [name, entry] : any->catalog.entries()) reserve_space(roll, sightings, entry);
  }
  for (const auto& [other, entry] : actions.assignments) reserve_space(roll, sightings, entry);
  std::vector<const replicas::Entry*> entries;
  std::vector<Group> groups;
  for (const auto& [name, entry] : kind.catalog.entries()) {
    entries.push_back(&entry);
    Group& group = groups.emplace_back(entry.group, entry.replicas, roll.add(entry.nodes, Standing::removed));
    if (const Bytes key = pins_key(kind.noun, entry.name); pins_.rows().contains(key)) {
      ++pins_used_;
      add_pins(group, key, roll);
    }
    const auto seen = sightings.find(entry.group);
    if (seen == sightings.end() || seen->second.led == nullptr) continue;
    const Led& led = *seen->second.led;
    group.leader = roll.find(seen->second.leader);
    group.voters = roll.add(led.voters, Standing::removed);
    group.ready = roll.add(seen->second.ready, Standing::removed);
    group.changing = led.changing;
    group.bytes = entry.durable && !ASPEN_MUTANT("replicas-move-where-it-does-not-fit") ? led.bytes : 0;
  }
  for (Group& group : groups) {
    const auto attempt = attempts_.find(group.id);
    if (attempt == attempts_.end()) continue;
    group.resting = now < attempt->second.again_at;
    // Otherwise a second group would be handed over in its place.
    if (group.leader && now < attempt->second.at + kTransferTime)
      group.leader = roll.find(attempt->second.to);
  }
  const Plan planned = plan(roll.members, std::move(groups));
  actions.moving += planned.moving + planned.moves.size();
  for (const Plan::Transfer& transfer : planned.transfers) {
    const uint64_t group = entries[transfer.group]->group;
    Attempt& attempt = attempts_[group];
    attempt.to = roll.nodes[transfer.to];
    attempt.at = now;
    attempt.again_at = now + attempt.pause.next();
    actions.hand_overs[sightings.at(group).leader].orders.push_back({group, attempt.to});
  }
  for (const Plan::Move& move : planned.moves) {
    actions.assignments.emplace_back(&kind, *entries[move.group]).second.nodes = roll.nodes_of(move.nodes);
  }
}

rt::Task<Result<>> Balancer::carry_out(rt::Cx& cx, const Actions& actions) {
  const auto assign = [this](rt::Cx& task, replicas::Host& kind,
                             const replicas::Entry& entry) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await kind.store(task, entry));
    std::string nodes;
    for (const NodeId& node : entry.nodes) nodes += " " + node.short_string();
    log(LogLevel::info, "{} '{}' is placed on{}", kind.noun, entry.name, nodes);
    ++moves_;
    co_return Result<>();
  };
  rt::Region acting(cx);
  for (const auto& one : actions.assignments) {
    acting.spawn(
        "assign nodes", [&](rt::Cx& task) { return assign(task, *one.first, one.second); },
        cx.after(kRequestTime));
  }
  for (const auto& one : actions.hand_overs) {
    transfers_ += one.second.orders.size();
    acting.spawn("order transfers", [this, &one](rt::Cx& task) {
      return ask(task, cluster_.context.peers, one.first, one.second, kSurveyTime);
    });
  }
  co_await acting.close();
  co_return cx.checkpoint();
}

rt::Task<Result<>> Balancer::erase_stale_pins(rt::Cx& cx) {
  // Taken before the catalogs are read: a row is written only for a group that exists.
  std::map<Bytes, kv::Record> stale = pins_.rows();
  for (replicas::Host* kind : cluster_.kinds) {
    ASPEN_CO_TRY(const std::vector<replicas::Entry> entries, co_await kind->list(cx, false));
    for (const replicas::Entry& entry : entries) stale.erase(pins_key(kind->noun, entry.name));
  }
  for (const auto& [key, row] : stale) {
    kv::Transaction erasure{.compares = {kv::mod_revision_is(key, row.mod_revision)},
                            .then = {{.kind = kv::Op::Kind::erase, .key = key}}};
    ASPEN_CO_CHECK(co_await cluster_.context.store->write(cx, std::move(erasure)));
  }
  co_return Result<>();
}

}  // namespace aspen::placement
