#include "capi/simulation/idle.h"

#include "capi/simulation/run.h"
#include "core/crypto/ticket.h"
#include "core/module/area.h"
#include "core/modules/daemon/actors/actor_storage.h"
#include "core/modules/daemon/limits.h"

namespace aspen::simulation {
namespace {

constexpr DurationNs kSilence = 20 * kSecond;  // for elections, failure detection and the engine's retries
constexpr DurationNs kRoutineSilence = 250 * kMillisecond;
constexpr uint32_t kSilencesUntilRoutine = 3;
// An actor's alarm that is overdue for so long waits for a host, and not for a retry.
constexpr DurationNs kAlarmPatience = 120 * kSecond;
// The world runs this long before something is due. It covers the differences between clocks.
constexpr DurationNs kLead = 100 * kMillisecond;
// After this much skipped time, or a hundredth of all since the episode, the world runs before the program
// does.
constexpr DurationNs kUnnoticedMax = 10 * kSecond;
// So many equal skips after an episode cost nothing. Nor do skips that grow, as Go's do.
constexpr int kFreeSkips = 2000;

}  // namespace

TimeNs Idle::busy_time() const {
  return run_.now() - run_.skipped();
}

void Idle::disturb() {
  if (std::exchange(silent_, false)) {
    episode_.clear();
    faulted_ = false;
  }
  disturbed_ = busy_time();
  look_at_ = disturbed_ + kRoutineSilence;
  surveyed_ = kNever;
  experience_ = nullptr;
  skipped_ = unnoticed_ = 0;
}

void Idle::disturb(uint32_t host, std::string_view kind, std::string_view text) {
  const bool is_fault = kind == "fault" || kind == "repair" || kind == "cluster";
  if (experience_ != nullptr && !silent_ && !is_fault)
    experience_->gap_max = std::max(experience_->gap_max, silence());
  disturb();
  faulted_ = faulted_ || is_fault;
  if (is_fault) experiences_.clear();  // the same work may now need retries
  // Of an error, the call's name and the code.
  if (!faulted_)
    episode_.insert(fmt::format("{} {}", host, text.substr(0, text.find(':', text.find(':') + 1))));
}

Idle::Experience& Idle::experience() {
  if (experience_ != nullptr) return *experience_;
  std::set<std::string> state = episode_;
  for (const HostedNode* node : run_.nodes()) {
    state.insert(node->id());
    for (const std::string_view call : node->calls()) state.insert(node->id() + std::string(call));
  }
  return *(experience_ = &experiences_[std::move(state)]);
}

bool Idle::is_silent() {
  if (silent_) return true;
  DurationNs needed = kSilence;
  if (!faulted_ && experience().silences >= kSilencesUntilRoutine) {
    needed = kRoutineSilence + 2 * experience().gap_max;
  } else if (run_.leaks.is_open("daemon host")) {
    needed = daemon::kRestartDelayMax + kSecond;
  }
  look_at_ = disturbed_ + needed;
  silent_ = silence() >= needed;
  if (silent_ && !faulted_) ++experience().silences;
  return silent_;
}

DurationNs Idle::length() {
  const TimeNs now = busy_time();
  if (now < look_at_ || !is_silent()) return 0;
  if (surveyed_ == now && due_ > run_.now()) return due_ - run_.now();
  const Horizon horizon = survey();
  if (horizon.left > kLead) {
    surveyed_ = now;
    due_ = horizon.left > kRunTimeMax ? kNever : run_.now() + horizon.left - kLead;
    return due_ - run_.now();
  }
  look_at_ = now + std::min(silence() / 10, 2 * kSecond);
  if (horizon.left > 0) disturb(0, "due", horizon.what);  // its consequences may take a while
  return 0;
}

DurationNs Idle::skip(DurationNs most) {
  DurationNs length = most;
  skipped_ += most;
  unnoticed_ += most;
  // Leaders store the age of leases then, and sweeps catch up.
  if (run_.now() + most < due_ && unnoticed_ >= std::max(kUnnoticedMax, skipped_ / 100)) {
    length -= std::min(kLead, most - 1);
    look_at_ = busy_time() + kLead;
    cost_ -= kLead;  // the program has not asked for it
    unnoticed_ = 0;
  }
  if (most < skipped_ / kFreeSkips) cost_ += kMillisecond;
  time_.skipped += length;
  for (auto* wait = time_.waits.front(); wait != nullptr; wait = time_.waits.next(*wait)) wait->skip(length);
  for (const Host& host : run_.hosts()) {
    for (const Host::Slot& slot : host.slots) {
      lab::Host* running = slot.machine->host();
      if (running == nullptr) continue;
      running->jump_wall(length);
      if (!running->paused()) running->deliver([] {});  // its timers have moved
    }
  }
  return length;
}

void Idle::Horizon::add(DurationNs time, const char* name) {
  if (time < left) *this = {time, name};
}

Idle::Horizon Idle::survey() {
  Horizon horizon;
  std::set<const rt::Executor*> running;
  for (const Host& host : run_.hosts()) {
    for (const Host::Slot& slot : host.slots) {
      node::Engine* engine = slot.machine->engine();
      if (engine == nullptr || host.paused) continue;
      running.insert(&slot.machine->host()->executor());
      if (slot.node != nullptr) horizon.add(slot.node->next_deadline() - run_.now(), "deadline");
      survey(*engine, slot.machine->host()->env().wall_now(), horizon);
    }
  }
  for (auto* wait = time_.waits.front(); wait != nullptr; wait = time_.waits.next(*wait)) {
    if (running.contains(wait->executor)) horizon.add(wait->left(silence()), wait->name);
  }
  return horizon;
}

WallNs Idle::ticket_end(const std::string& text) {
  const auto [known, is_new] = ticket_ends_.try_emplace(text);
  if (!is_new) return known->second;
  const Result<crypto::Ticket> ticket = crypto::parse_ticket(text, 0);
  return known->second = ticket ? ticket->chain.back().not_after : 0;
}

void Idle::survey(node::Engine& engine, WallNs wall, Horizon& horizon) {
  // Members end the connections of an expired ticket only while they run.
  const WallNs ends = ticket_end(static_cast<module::Host&>(engine).options().ticket);
  if (ends > wall - kSecond) horizon.add(ends - wall, "ticket");
  const auto survey_led = [&](node::Group& group) {
    const auto* store = dynamic_cast<const kv::StateMachine*>(&group.machine());
    if (store != nullptr && group.driver().core().role() == raft::Role::leader) survey(*store, wall, horizon);
  };
  if (engine.replica() != nullptr) survey_led(engine.replica()->group());
  if (engine.groups() == nullptr) return;
  for (const node::Group* group : engine.groups()->all()) {
    if (node::is_named_store_group(group->id())) survey_led(*engine.groups()->find(group->id()));
  }
}

void Idle::survey(const kv::StateMachine& store, WallNs wall, Horizon& horizon) const {
  horizon.add(store.next_due().value_or(0) - wall, "step");
  const Bytes alarms = module::system_key(module::Area::actor_alarm, "");
  kv::RangeRequest range{.start = alarms, .end = prefix_end(alarms), .keys_only = true};
  for (bool more = true; more;) {
    const Result<kv::RangeReply> page = store.range(range, kv::Keyspace::system);
    if (!page) return horizon.add(0, "");
    for (const kv::KeyRecord& row : page->entries) {
      const auto alarm = daemon::parse_actor_alarm(row.key);
      if (alarm && (alarm->due > wall || silence() < kAlarmPatience)) horizon.add(alarm->due - wall, "alarm");
    }
    more = page->more;
    range.start = page->continuation;
  }
}

}  // namespace aspen::simulation
