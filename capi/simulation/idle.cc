#include "capi/simulation/idle.h"

#include "capi/simulation/run.h"
#include "core/crypto/ticket.h"
#include "core/kv/limits.h"
#include "core/module/area.h"
#include "core/modules/daemon/actors/actor_storage.h"
#include "core/modules/daemon/limits.h"

namespace aspen::simulation {
namespace {

constexpr DurationNs kSilenceMin = 20 * kSecond;  // for elections, failure detection and the engine's retries
constexpr DurationNs kLeaseMargin = 5 * kSecond;
// The world runs this long before and after something is due. It covers the differences between clocks.
constexpr DurationNs kLead = kSecond;

}  // namespace

TimeNs Idle::busy_time() const {
  return run_.now() - run_.skipped();
}

void Idle::disturb() {
  disturbed_ = busy_time();
  horizon_.reset();
}

DurationNs Idle::length() {
  const TimeNs now = busy_time();
  if (now < disturbed_ + kSilenceMin || now < look_at_) return 0;
  if (!horizon_) horizon_ = survey();
  if (now >= disturbed_ + horizon_->ttl_max + kLeaseMargin && horizon_->due > run_.now())
    return horizon_->due - run_.now();
  look_at_ = now + 2 * kLead;
  horizon_.reset();
  return 0;
}

Idle::Horizon Idle::survey() {
  Horizon horizon;
  // A daemon's timers are in its host's memory, where they cannot be seen from here.
  if (run_.leaks.is_open("daemon host")) return {.due = 0};
  for (const HostedNode* node : run_.nodes()) {
    if (const TimeNs due = node->next_deadline(); due != kNever)
      horizon.due = std::min(horizon.due, due - kLead);
  }
  for (const Host& host : run_.hosts()) {
    for (const Host::Slot& slot : host.slots) {
      node::Engine* engine = slot.machine->engine();
      if (engine == nullptr || host.paused) continue;
      // Members end the connections of an expired ticket only while they run.
      const std::string& text = static_cast<module::Host*>(engine)->options().ticket;
      const Result<crypto::Ticket> ticket = crypto::parse_ticket(text, run_.epoch() + run_.now() - kLead);
      if (const WallNs ends = ticket ? ticket->chain.back().not_after : 0; ends != 0)
        horizon.due = std::min(horizon.due, ends - run_.epoch() - kLead);
      const auto survey_led = [&](node::Group& group) {
        const auto* store = dynamic_cast<const kv::StateMachine*>(&group.machine());
        if (store != nullptr && group.driver().core().role() == raft::Role::leader) survey(*store, horizon);
      };
      if (engine->replica() != nullptr) survey_led(engine->replica()->group());
      if (engine->groups() == nullptr) continue;
      for (const node::Group* group : engine->groups()->all()) {
        if (node::is_named_store_group(group->id())) survey_led(*engine->groups()->find(group->id()));
      }
    }
  }
  return horizon;
}

void Idle::survey(const kv::StateMachine& store, Horizon& horizon) {
  const auto add = [&](WallNs due, DurationNs lead) {
    if (due != kNever) horizon.due = std::min(horizon.due, due - run_.epoch() - lead);
  };
  add(store.next_due().value_or(0), kLead);
  for (const kv::Keyspace keyspace : {kv::Keyspace::user, kv::Keyspace::system}) {
    for (const kv::Lease& lease :
         store.leases(0, limits::kLeasesMax, keyspace).value_or(std::vector<kv::Lease>()))
      horizon.ttl_max = std::max(horizon.ttl_max, lease.ttl);
  }
  const Bytes alarms = module::system_key(module::Area::actor_alarm, "");
  kv::RangeRequest range{.start = alarms, .end = prefix_end(alarms), .keys_only = true};
  for (bool more = true; more;) {
    const Result<kv::RangeReply> page = store.range(range, kv::Keyspace::system);
    if (!page) return add(0, 0);
    for (const kv::KeyRecord& row : page->entries) {
      if (const auto alarm = daemon::parse_actor_alarm(row.key))
        add(alarm->due, daemon::kTimerRecheckPeriod + kLead);
    }
    more = page->more;
    range.start = page->continuation;
  }
}

}  // namespace aspen::simulation
