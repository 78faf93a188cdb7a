#include "core/lab/workloads/deploy_load.h"

#include "core/base/codes.h"
#include "core/base/crc32c.h"
#include "core/modules/admin/admin.h"
#include "core/modules/fleet/fleet.h"

namespace aspen::lab {
namespace {

using daemon::Daemons;
using daemon::EffectKind;

// Each daemon's kind has its name.
constexpr const char* kTill = "till";
constexpr const char* kKiosk = "kiosk";  // like the till, but its divergences may be accepted
constexpr const char* kShop = "shop";    // has no version; its releases differ in outputs and replies
constexpr const char* kLedgerKind = "ledger";
constexpr std::array kDeployed{kTill, kKiosk, kShop};

// Releases 1 and 5 behave alike.
constexpr uint32_t kWithoutDebug = 2;
constexpr uint32_t kWithFee = 3;
constexpr uint32_t kRaising = 4;
constexpr uint32_t kReleases = 5;

constexpr DurationNs kDeployQuietTime = 6 * kSecond;  // longer than any visit
constexpr DurationNs kReleaseTrialTime = 20 * kSecond;
constexpr DurationNs kDeployAuditTime = 600 * kSecond;

std::string ledger_of(const std::string& name) {
  return name + "-ledger";
}

bool may_raise(const std::string& name, size_t event) {
  return name != kShop && event % 5 == 0;
}

// The entries are "EVENT:FEE,". Returns each one's event and end.
std::vector<std::pair<size_t, size_t>> entries_of(const Bytes& state) {
  std::vector<std::pair<size_t, size_t>> entries;
  for (size_t at = 0; at < state.size(); at = entries.back().second)
    entries.emplace_back(std::stoul(state.substr(at, 20)), state.find(',', at) + 1);
  return entries;
}

bool repeats_an_event(const Bytes& state) {
  std::set<size_t> events;
  return !std::ranges::all_of(entries_of(state),
                              [&](const auto& entry) { return events.insert(entry.first).second; });
}

// A seed's table of senders may be too small to tell whether it had the call. Reading again is harmless.
rt::Task<Result<Bytes>> read_deployed(rt::Cx& cx, Daemons& daemons, std::string name) {
  for (;;) {
    Result<Bytes> state = co_await daemons.call(name, "")(cx);
    if (state || state.error().code != Code::SESSION_EXPIRED) co_return state;
  }
}

}  // namespace

void DeployLoad::visit(Random& random) {
  start_programs();
  lab::visit(world_, cluster_, random, "daemon deployer", [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    if (!at.dead() && !stopped_) std::ignore = co_await act(cx, at);
    co_return Result<>();
  });
}

void DeployLoad::start_programs() {
  for (Machine* machine : cluster_.machines()) {
    Program& program = programs_[machine->index()];
    if (program.incarnation == machine->incarnation()) continue;
    for (const std::string kind : {kTill, kKiosk, kShop, kLedgerKind}) {
      const Random random =
          world_.random(fmt::format("{} host {} {}", kind, machine->index(), machine->incarnation()));
      const auto body = [this, kind](rt::Cx& cx, Visit at) { return run_program(cx, at, kind); };
      if (lab::visit(world_, cluster_, *machine, random, kNever, "daemon host", body))
        program = {machine->incarnation()};
    }
  }
}

rt::Task<Result<>> DeployLoad::run_program(rt::Cx& cx, Visit at, std::string kind) {
  while (!at.dead()) {
    auto& daemons = at.engine->modules().get<Daemons>();
    const uint32_t release = release_;
    const uint32_t version = kind == kShop || kind == kLedgerKind ? 0 : release;
    ASPEN_CO_TRY(const uint64_t registration, co_await daemons.register_host(cx, kind, {.version = version}));
    if (at.dead()) break;
    if (kind != kLedgerKind) programs_[at.machine->index()].registrations[kind] = registration;
    for (std::map<uint64_t, Bytes> states;;) {
      ASPEN_CO_TRY(const auto batch, co_await daemons.next_work(cx, registration));
      if (at.random.chance(0.2)) ASPEN_CO_CHECK(co_await cx.sleep(at.random.exponential(5 * kMillisecond)));
      if (at.dead() || batch.empty()) break;
      for (const daemon::Work& work : batch) {
        Bytes& state = states[work.instance];
        if (work.kind == daemon::WorkKind::process && kind != kLedgerKind && !work.data.empty()) {
          process(daemons, registration, release, work, state);
        } else {
          state += work.data;
          daemons.answer(registration, work.id, work.data.empty() ? state : "");
        }
      }
    }
  }
  co_return Result<>();
}

void DeployLoad::process(Daemons& daemons, uint64_t registration, uint32_t release, const daemon::Work& work,
                         Bytes& state) {
  const size_t event = std::stoul(work.data);
  const bool is_shop = work.name == kShop;
  if (!std::exchange(sent_.at(event).ran, true) && work.replaying && !is_shop)
    world_.violate("replays are marked", fmt::format("the first run of event {} is marked", event));
  if (release == kRaising && may_raise(work.name, event)) return daemons.fail(registration, work.id, "boom");
  const Bytes entry = fmt::format("{}:{},", event, release == kWithFee && !is_shop ? 1 : 0);
  state += entry;
  if (release != kWithoutDebug)
    daemons.emit(registration, work.id, EffectKind::publish, "debug", entry, 0, 0);
  daemons.emit(registration, work.id, EffectKind::send, ledger_of(work.name), entry, 0, 0);
  daemons.answer(registration, work.id,
                 fmt::format("{}{}", crc32c(state), is_shop && release == kWithFee ? "!" : ""));
}

void DeployLoad::redeploy(const Visit& at, bool orderly) {
  auto& daemons = at.engine->modules().get<Daemons>();
  for (const auto& [kind, registration] : programs_[at.machine->index()].registrations)
    orderly ? daemons.retire(registration) : daemons.unregister(registration);
}

rt::Task<Result<>> DeployLoad::spawn(rt::Cx& cx, Visit at, std::string name) {
  for (const std::string& one : {ledger_of(name), name}) {
    if (at.dead() || spawned_.contains(one)) continue;
    // Random crashes must not be blamed on a daemon.
    const daemon::SpawnOptions options{.settings = {.attempts_max = daemon::kAttemptsMax}, .wait = true};
    const auto spawned = co_await at.engine->modules().get<Daemons>().spawn_with(
        cx, one == name ? name : kLedgerKind, one, options);
    if (!spawned && spawned.error().code != Code::ALREADY_EXISTS) co_return std::unexpected(spawned.error());
    if (!at.dead()) spawned_.insert(one);
  }
  co_return Result<>();
}

rt::Task<Result<>> DeployLoad::act(rt::Cx& cx, Visit at) {
  const std::string name = kDeployed.at(at.random.below(kDeployed.size()));
  ASPEN_CO_CHECK(co_await spawn(cx, at, name));
  rt::Region traffic(cx);
  if (at.random.chance(0.5))
    traffic.spawn("daemon change", [&](rt::Cx& task) { return change(task, at, name); });
  for (uint64_t left = 1 + at.random.below(12); left > 0; --left) {
    traffic.spawn("daemon event", [&](rt::Cx& task) { return send_event(task, at, name); });
    if (!co_await cx.sleep(at.random.exponential(8 * kMillisecond))) break;
  }
  co_await traffic.close();
  co_return Result<>();
}

rt::Task<Result<>> DeployLoad::change(rt::Cx& cx, Visit at, std::string name) {
  ASPEN_CO_CHECK(co_await cx.sleep(at.random.exponential(20 * kMillisecond)));
  if (at.dead() || stopped_) co_return Result<>();
  module::ModuleSet& modules = at.engine->modules();
  const uint64_t choice = at.random.below(10);
  if (choice < 5) {
    if (at.random.chance(0.6)) release_ = static_cast<uint32_t>(1 + at.random.below(kReleases));
    redeploy(at, choice < 3);
  } else if (choice < 8) {
    ASPEN_CO_CHECK(co_await modules.get<Daemons>().migrate(cx, name, std::nullopt, 0));
  } else if (choice < 9) {
    ASPEN_CO_CHECK(co_await modules.get<daemon::Fleet>().drain(cx, at.engine->id()));
    ASPEN_CO_CHECK(co_await cx.sleep(at.random.exponential(200 * kMillisecond)));
    if (!at.dead()) ASPEN_CO_CHECK(co_await modules.get<daemon::Fleet>().uncordon(cx, at.engine->id()));
  } else {
    ASPEN_CO_TRY(const daemon::Info info, co_await modules.get<Daemons>().info(cx, kKiosk, 0));
    if (at.dead() || info.phase != "diverged") co_return Result<>();
    accepted_ = true;
    ASPEN_CO_CHECK(co_await modules.get<admin::Admin>().force(cx, "accept", kKiosk, {}));
  }
  co_return Result<>();
}

rt::Task<Result<>> DeployLoad::send_event(rt::Cx& cx, Visit at, std::string name) {
  if (at.dead()) co_return Result<>();
  auto& daemons = at.engine->modules().get<Daemons>();
  const size_t event = sent_.size();
  sent_.push_back({name});
  Result<std::optional<Bytes>> reply;
  if (at.random.chance(0.7)) {
    reply = co_await daemons.call(name, std::to_string(event))(cx);
  } else if (const Result<> sent = co_await daemons.send(name, std::to_string(event))(cx); !sent) {
    reply = std::unexpected(sent.error());
  }
  if (at.dead()) co_return Result<>();
  if (reply) sent_[event].reply = *reply;
  if (reply && (*reply || !may_raise(name, event))) sent_[event].applied = true;
  if (!reply && (reply.error().applied == Applied::NO || reply.error().message.ends_with("raised: boom")))
    sent_[event].applied = false;
  co_return Result<>();
}

std::string DeployLoad::check_events(const std::string& name, const Bytes& state) const {
  if (repeats_an_event(state)) return "an event was applied twice";
  if (name == kKiosk && accepted_) return "";
  std::set<size_t> applied;
  for (const auto& [event, end] : entries_of(state)) {
    applied.insert(event);
    const Sent& sent = sent_.at(event);
    if (sent.applied == false) return fmt::format("event {} failed and was applied", event);
    if (sent.reply && std::stoul(*sent.reply) != crc32c(BytesView(state).substr(0, end)))
      return fmt::format("the reply to event {} came from another history", event);
  }
  for (size_t event = 0; event < sent_.size(); ++event) {
    if (sent_[event].daemon == name && sent_[event].applied == true && !applied.contains(event))
      return fmt::format("event {} was acknowledged and lost", event);
  }
  return "";
}

// Returns the daemon's state.
rt::Task<Result<Bytes>> DeployLoad::restore(rt::Cx& cx, Visit at, std::string name) {
  auto& daemons = at.engine->modules().get<Daemons>();
  for (uint32_t tried = 0;; ++tried) {
    for (const TimeNs give_up = cx.after(kReleaseTrialTime); cx.now() < give_up;) {
      Result<Bytes> state = co_await daemons.call(name, "")(cx);
      if (state) co_return state;
      ASPEN_CO_TRY(const daemon::Info info, co_await daemons.info(cx, name, 0));
      if (info.phase == "diverged" && info.problem.contains(": event ")) break;
      ASPEN_CO_CHECK(co_await cx.sleep(kSecond));
    }
    if (tried == kReleases) co_return fail(Code::INTERNAL, "no release restores {}", name);
    release_ = (release_ % kReleases) + 1;
    redeploy(at, true);
    ASPEN_CO_CHECK(co_await cx.sleep(kDeployQuietTime));
  }
}

rt::Task<Result<>> DeployLoad::audit(rt::Cx& cx, Visit at) {
  auto& daemons = at.engine->modules().get<Daemons>();
  auto& fleet = at.engine->modules().get<daemon::Fleet>();
  ASPEN_CO_TRY(const auto hosts, co_await fleet.hosts(cx));
  for (const daemon::HostInfo& host : hosts) {
    if (host.state != "active") ASPEN_CO_CHECK(co_await fleet.uncordon(cx, host.id));
  }
  for (const std::string name : kDeployed) {
    if (!spawned_.contains(name)) continue;
    ASPEN_CO_CHECK(co_await restore(cx, at, name));
    while (may_raise(name, sent_.size())) sent_.push_back({name});
    const std::string last = std::to_string(sent_.size());
    sent_.push_back({name, true});
    ASPEN_CO_CHECK(co_await daemons.call(name, last)(cx));
    ASPEN_CO_TRY(const Bytes state, co_await daemons.call(name, "")(cx));
    if (const std::string wrong = check_events(name, state); !wrong.empty())
      world_.violate("history keeps its meaning", fmt::format("daemon {}: {}", name, wrong));
    for (const TimeNs give_up = cx.after(kReleaseTrialTime);;) {
      ASPEN_CO_TRY(const Bytes ledger, co_await read_deployed(cx, daemons, ledger_of(name)));
      const bool goes_on = !ledger.empty() && std::to_string(entries_of(ledger).back().first) == last;
      if (name == kKiosk && accepted_ ? goes_on && !repeats_an_event(ledger) : ledger == state) break;
      if (cx.now() > give_up)
        world_.violate("outputs arrive once",
                       fmt::format("{} has {}, and its ledger {}", name, state, ledger));
      ASPEN_CO_CHECK(co_await cx.sleep(kSecond));
    }
  }
  co_return Result<>();
}

void DeployLoad::finish() {
  start_programs();
  world_.run_for(kDeployQuietTime);
  lab::visit(world_, cluster_, cluster_.member(0), Random(0), kDeployAuditTime, "deploy audit",
             [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
               const Result<> outcome = co_await audit(cx, at);
               if (!at.dead()) audited_ = outcome;
               co_return outcome;
             });
  const TimeNs end = world_.now() + (2 * kDeployAuditTime);
  while (!audited_ && !world_.violation() && world_.now() < end) world_.run_for(100 * kMillisecond);
  const Result<> outcome = audited_.value_or(fail(Code::INTERNAL, "the audit did not end"));
  if (!outcome) world_.violate("daemons recover", outcome.error().to_string());
}

}  // namespace aspen::lab
