#include "capi/simulation/faults.h"

#include <fmt/ranges.h>

#include <array>

#include "capi/include/aspen_sim.h"
#include "capi/simulation/retries.h"
#include "capi/simulation/run.h"
#include "core/base/utf8.h"
#include "core/lab/world/disk_store.h"

namespace aspen::simulation {
namespace {

constexpr std::array<std::string_view, 9> kKindNames = {"crash", "pause",     "partition", "loss",  "latency",
                                                        "reset", "slow-disk", "full-disk", "cancel"};
constexpr std::array kGapMeans = {50 * kMillisecond, 300 * kMillisecond, 1500 * kMillisecond};
constexpr double kKindKept = 0.6;               // faults hide each other, so each seed leaves some kinds out
constexpr uint64_t kReserveBytes = 512U << 10;  // of a full disk; too little for logs and blobs
constexpr DurationNs kLongTest = 300 * kSecond;
constexpr DurationNs kMemberRecovery = 2 * kSecond;
// In the exhaustive search, so that the engine's work ends well within a step.
constexpr DurationNs kFastLink = 20 * kMicrosecond;
constexpr double kFastDisk = 0.02;

bool is_momentary(Faults::Kind kind) {
  return kind == Faults::Kind::reset || kind == Faults::Kind::cancel;
}

}  // namespace

Result<> Faults::inject(int32_t action, uint32_t host, uint32_t other, DurationNs duration) {
  if (const size_t count = run_.hosts().size(); host >= count || other >= count)
    return fail(Code::INVALID_ARGUMENT, "there is no host {}; the last is {}", std::max(host, other),
                count - 1);
  if (duration < 0 || duration > kRunTimeMax)
    return fail(Code::INVALID_ARGUMENT, "a fault lasts from 0 to {}", duration_text(kRunTimeMax));
  if (host == 0 && (action == ASPEN_SIM_CRASH || action == ASPEN_SIM_PAUSE))
    return fail(Code::INVALID_ARGUMENT, "the test cannot crash or pause itself; start the code as a program");
  run_.take_inputs();
  constexpr std::array kKinds = {Kind::crash, Kind::pause, Kind::partition, Kind::full_disk};
  if (action < ASPEN_SIM_CRASH || action > ASPEN_SIM_FREE_DISK)
    return fail(Code::INVALID_ARGUMENT, "action {} is unknown; 1 to {}", action, int{ASPEN_SIM_FREE_DISK});
  const Kind kind = kKinds.at(static_cast<size_t>(action - 1) / 2);
  if (action % 2 == 1) {
    // It takes the place of one in progress, whose end would otherwise end this one.
    if (kind != Kind::partition)
      end_if([&](const Fault& one) { return one.kind == kind && one.host == host; });
    begin({kind, host, other, duration});
  } else {
    end_if(
        [&](const Fault& one) { return one.kind == kind && (one.host == host || kind == Kind::partition); });
  }
  return {};
}

Result<> Faults::set_random(std::string_view kinds) {
  std::vector<Kind> allowed;
  for (size_t i = 0; i < kKindNames.size() && kinds == "all"; ++i) allowed.push_back(static_cast<Kind>(i));
  for (std::string_view rest = kinds; kinds != "all" && kinds != "none";) {
    const size_t comma = rest.find(',');
    std::string_view word = rest.substr(0, comma);
    while (word.starts_with(' ')) word.remove_prefix(1);
    const auto* found = std::ranges::find(kKindNames, word);
    if (found == kKindNames.end()) {
      return fail(Code::INVALID_ARGUMENT, "there is no fault {}; write all, none, or some of {}",
                  aspen::quoted(word, kHostNameBytesMax), fmt::join(kKindNames, ","));
    }
    allowed.push_back(static_cast<Kind>(found - kKindNames.begin()));
    if (comma == std::string_view::npos) break;
    rest.remove_prefix(comma + 1);
  }
  if (run_.gate.exhaustive()) {
    refused_ = refused_ || !allowed.empty();
    return {};
  }
  run_.take_inputs();
  allowed_ = allowed;
  run_.aims.reset();
  traps_.clear();
  end_if([](const Fault& one) { return one.number != 0; });
  lab::Random random = run_.world().random("faults", ++period_);
  kinds_ = allowed;
  std::erase_if(kinds_, [&](Kind) { return !random.chance(kKindKept); });
  if (kinds_.empty()) kinds_ = allowed;
  if (kinds_.empty()) return {};
  gap_mean_ = kGapMeans.at(run_.aims.wants_few_faults() ? 1 + random.below(kGapMeans.size() - 1) : 0);
  period_began_ = run_.now();
  plan(period_began_);
  return {};
}

void Faults::heal() {
  (void)set_random("none");
  end_if(
      [&](const Fault& one) { return one.kind != Kind::crash || one.lasts > 0 || run_.is_member(one.host); });
}

// The gaps grow with the time, so that every program gets through in the end, and a month has few faults.
void Faults::plan(TimeNs after) {
  const uint32_t number = ++planned_;
  lab::Random random = run_.world().random("fault", number);
  const DurationNs passed = after - period_began_;
  const DurationNs mean = std::max(gap_mean_, passed / (passed < kLongTest ? 10 : 2));
  if (mean > kRunTimeMax / 20) return;
  const TimeNs time = after + random.exponential(mean);
  run_.at(time, [this, random, number, time, period = period_]() mutable {
    if (period != period_) return;
    draw(random, number, time);
    plan(time);
  });
}

void Faults::draw(lab::Random& random, uint32_t number, TimeNs time) {
  const uint32_t members = run_.options().members;
  const size_t programs = run_.hosts().size() - members - 1;
  Fault fault{.kind = kinds_[random.below(kinds_.size())], .number = number, .strength = random.unit()};
  const bool of_disk = fault.kind == Kind::slow_disk || fault.kind == Kind::full_disk;
  const bool of_network = fault.kind == Kind::loss || fault.kind == Kind::latency;
  const bool of_program = !of_disk && !of_network && programs > 0 && random.chance(0.7);
  fault.host =
      static_cast<uint32_t>(of_program ? members + 1 + random.below(programs) : 1 + random.below(members));
  fault.other = fault.host;
  // The long ones outlast the default leases of locks, jobs and queues.
  const bool is_long = of_program && random.chance(0.4);
  fault.lasts = (is_long ? random.between(11'000, 40'000) : random.between(20, 3000)) * kMillisecond;
  if (of_network) {
    fault.host = 0;
  } else if (!of_program && !is_momentary(fault.kind)) {
    if (time < members_sound_at_) return;
    members_sound_at_ = time + fault.lasts + kMemberRecovery;
  }
  if (run_.aims.wants_calm() || !take(number)) return;
  if (!of_program || random.chance(0.5)) return begin(fault);
  traps_.insert_or_assign(fault.host, Trap{fault, 1 + random.below(4)});
}

bool Faults::take(uint32_t number) {
  if (only_ && !std::ranges::binary_search(*only_, number)) return false;
  injected_.insert(number);
  return true;
}

bool Faults::may_cancel(DurationNs timeout) {
  return timeout > 0 && timeout <= kCancelledTimeoutMax;
}

void Faults::count_call(uint32_t host) {
  if (const auto trap = traps_.find(host); trap != traps_.end() && trap->second.calls_left > 0)
    --trap->second.calls_left;
}

void Faults::spring_traps() {
  for (const Fault& fault : std::exchange(aimed_, {})) {
    if (allows(fault.kind)) begin(fault);
  }
  for (auto trap = traps_.begin(); trap != traps_.end();) {
    if (trap->second.calls_left > 0) {
      ++trap;
    } else {
      begin(traps_.extract(trap++).mapped().fault);
    }
  }
}

std::string Faults::describe(const Fault& fault) {
  std::string text(kKindNames.at(static_cast<size_t>(fault.kind)));
  if (fault.kind == Kind::loss || fault.kind == Kind::latency) text += " on the network";
  if (fault.kind == Kind::partition && fault.other != fault.host)
    text += " from " + run_.hosts()[fault.other].name;
  return text;
}

void Faults::begin(const Fault& fault) {
  if (fault.number != 0 && fault.host > run_.options().members && survey_retries(run_).last) return;
  if (fault.kind == Kind::crash)
    end_if([&](const Fault& one) { return one.kind == Kind::pause && one.host == fault.host; });
  const bool of_network = fault.kind >= Kind::partition && fault.kind <= Kind::reset;
  Undo undo = of_network ? impair_network(fault) : impair_host(fault);
  if (!undo) return;
  const bool lasts = fault.lasts > 0 && !is_momentary(fault.kind);
  run_.note(fault.host, "fault",
            describe(fault) + (lasts ? " for " + duration_text(fault.lasts) : "") + fault.moment +
                (fault.number != 0 ? fmt::format(" (fault {})", fault.number) : ""));
  if (is_momentary(fault.kind)) return;
  active_.emplace(++last_id_, Active{fault, std::move(undo)});
  if (fault.kind == Kind::partition) apply_cuts();
  if (lasts) run_.at(run_.now() + fault.lasts, [this, id = last_id_] { end(id); });
}

Faults::Undo Faults::impair_host(const Fault& fault) {
  const uint32_t index = fault.host;
  Host& host = run_.hosts()[index];
  switch (fault.kind) {
    case Kind::crash:
      if (host.down) return nullptr;
      run_.crash(index, fmt::format("the host {} has crashed", host.name));
      return [this, index] { run_.restart(index); };
    case Kind::pause:
      if (host.down || host.paused) return nullptr;
      set_paused(index, true);
      return [this, index] { set_paused(index, false); };
    case Kind::cancel:
      return run_.is_member(index) ? nullptr : cancel_calls(index);
    case Kind::slow_disk:
      host.disk_slowness = 2 + 48 * fault.strength;
      apply_disk(index);
      return [this, &host, index] { host.disk_slowness = 1, apply_disk(index); };
    default:
      if (std::exchange(host.disk_full, true)) return nullptr;
      apply_disk(index);
      return [this, &host, index] { host.disk_full = false, apply_disk(index); };
  }
}

Faults::Undo Faults::impair_network(const Fault& fault) {
  lab::Network& network = run_.world().network();
  if (fault.kind == Kind::partition) return [this] { apply_cuts(); };
  if (fault.kind == Kind::loss) network.faults.loss = 0.2 * fault.strength;
  if (fault.kind == Kind::latency) {
    network.faults.latency = kMillisecond + static_cast<DurationNs>(fault.strength * 60 * kMillisecond);
    network.faults.jitter = network.faults.latency / 2;
  }
  for (uint32_t member = 1; member <= run_.options().members && fault.kind == Kind::reset; ++member) {
    for (const Host::Slot& slot : run_.hosts()[fault.host].slots) {
      if (member != fault.host)
        network.reset(slot.machine->address(), run_.hosts()[member].slots[0].machine->address());
    }
  }
  return [this] { calm_network(); };
}

// Which provider has a call is not known here, so all callers on other hosts give up.
Faults::Undo Faults::cancel_calls(uint32_t provider) {
  size_t cancelled = 0;
  for (HostedNode* node : run_.nodes()) {
    if (node->host() != provider) cancelled += node->time_out_rpc_calls();
  }
  return cancelled > 0 ? Undo([] {}) : nullptr;
}

void Faults::end_if(const std::function<bool(const Fault&)>& chosen) {
  std::vector<uint64_t> ids;
  for (const auto& [id, active] : active_) {
    if (chosen(active.fault)) ids.push_back(id);
  }
  for (const uint64_t id : ids) end(id);
}

void Faults::end(uint64_t id) {
  const auto found = active_.extract(id);
  if (!found) return;
  const Fault& fault = found.mapped().fault;
  run_.note(fault.host, "repair", fault.kind == Kind::crash ? "restart" : "end of the " + describe(fault));
  found.mapped().undo();
}

void Faults::set_paused(uint32_t host, bool paused) {
  run_.hosts()[host].paused = paused;
  for (const Host::Slot& slot : run_.hosts()[host].slots) {
    if (slot.machine->host() != nullptr) paused ? slot.machine->pause() : slot.machine->resume();
  }
  run_.completed();
}

void Faults::calm_network() {
  lab::Random random = run_.world().random("links");
  run_.world().network().faults = {.latency = random.between(50, 2000) * kMicrosecond,
                                   .jitter = random.between(10, 500) * kMicrosecond};
  if (run_.gate.exhaustive()) run_.world().network().faults = {.latency = kFastLink, .jitter = 0};
}

void Faults::apply_cuts() {
  const auto addresses = [&](uint32_t host) {
    std::vector<std::string> found;
    for (const Host::Slot& slot : run_.hosts()[host].slots) found.push_back(slot.machine->address());
    return found;
  };
  run_.world().network().heal();
  for (const auto& [id, active] : active_) {
    const Fault& fault = active.fault;
    for (uint32_t other = 0; other < run_.hosts().size() && fault.kind == Kind::partition; ++other) {
      if (other != fault.host && (other == fault.other || fault.other == fault.host))
        run_.world().network().partition(addresses(fault.host), addresses(other));
    }
  }
}

void Faults::apply_disk(uint32_t host) {
  const Host& owner = run_.hosts()[host];
  for (const Host::Slot& slot : owner.slots) {
    lab::DiskFaults faults{.slowness = run_.gate.exhaustive() ? kFastDisk : owner.disk_slowness};
    lab::Disk& disk = slot.machine->disk();
    if (owner.disk_full) faults.bytes_max = disk.bytes_used() + kReserveBytes;
    disk.set_faults(faults);
    if (owner.disk_full == disk.files().contains(lab::kFillerFile)) continue;
    (void)(owner.disk_full ? disk.look()->write_file(lab::kFillerFile, "x")
                           : disk.look()->remove(lab::kFillerFile));
  }
}

}  // namespace aspen::simulation
