#include "core/lab/workloads/output_load.h"

#include <ranges>

#include "core/modules/fleet/fleet.h"
#include "core/rt/timeout.h"

namespace aspen::lab {
namespace {

constexpr const char* kRoomKind = "room";
constexpr std::array kRooms{"r0", "r1", "r2"};
constexpr uint32_t kRoomVersions = OutputLoad::kHosts;
constexpr uint64_t kLastBid = 40;  // then the last room exits
constexpr const char* kBadBid = "bad";
constexpr DurationNs kOutputAuditTime = 300 * kSecond;

// Version 3 understands 2, which understands 1.
std::vector<uint32_t> compatible_with(uint32_t version) {
  if (version == kRoomVersions) return {};
  return {version == 2 ? 1U : 2U};
}

bool room_understands(uint32_t version, uint32_t other) {
  return version == other || std::ranges::count(compatible_with(version), other) > 0;
}

std::vector<OutputLedger::Account> subscriptions_of(bool is_worker) {
  using enum channel::DeliveryClass;
  if (is_worker) {
    return {{"the reliable group", {.group = "scorers", .delivery = reliable}},
            {"the ordered group", {.group = "counters", .delivery = ordered}}};
  }
  return {
      {"lossy", {.delivery = lossy}},
      {"ordered", {.delivery = ordered}},
      {"reliable", {.delivery = reliable, .queue_messages = 60}},
      {"even", {.delivery = ordered}, 2},
      {"short", {.delivery = ordered, .queue_bytes = 16U << 10}},
      {"shedding", {.delivery = ordered, .overflow = channel::Overflow::drop_newest, .queue_messages = 8}}};
}

rt::Task<Result<>> spawn_room(rt::Cx& cx, daemon::Daemons& daemons, std::string room) {
  // Random crashes must not be blamed on a daemon, so only one is restarted by bad events.
  daemon::SpawnOptions options{.settings = {.attempts_max = daemon::kAttemptsMax}, .wait = true};
  if (room == kRooms[0]) options.settings = {.restart_on_error = true, .attempts_max = 8};
  const auto spawned = co_await daemons.spawn_with(cx, kRoomKind, room, options);
  if (!spawned && spawned.error().code != Code::ALREADY_EXISTS) co_return std::unexpected(spawned.error());
  co_return Result<>();
}

}  // namespace

OutputLoad::OutputLoad(World& world, Cluster& cluster, bool orderly)
    : world_(world), cluster_(cluster), orderly_(orderly) {
  ledger_.allows_repeats = !orderly || world.seed() % 2 == 0;  // then workers restart
}

void OutputLoad::visit(Random& random) {
  start_programs();
  if (stopped_) return;
  if (spawned_.size() == kRooms.size() && random.chance(0.12)) disturb_host(random);
  if (spawned_.size() == kRooms.size() && random.chance(0.1)) disturb_subscriber(random);
  lab::visit(world_, cluster_, cluster_.member(random.below(cluster_.size())), Random(random.next()),
             5 * kSecond, "bidder", [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
               if (!at.dead()) std::ignore = co_await act(cx, at);
               co_return Result<>();
             });
}

void OutputLoad::start_programs() {
  for (size_t i = 0; i < kMachines; ++i) {
    Program& program = programs_.at(i);
    if (program.incarnation == machine(i).incarnation() || world_.now() < program.absent_until) continue;
    const auto start = [&](VisitBody body) {
      if (lab::visit(world_, cluster_, machine(i), world_.random("room program", world_.now() + i), kNever,
                     "room program", std::move(body)))
        program.incarnation = machine(i).incarnation();
    };
    if (i < kHosts) {
      start([this, &program](rt::Cx& cx, Visit at) { return host(cx, at, program); });
      continue;
    }
    for (OutputLedger::Account& account : subscriptions_of(i >= kHosts + kGateways)) {
      if (account.options.group.empty()) account.name += fmt::format(" {}.{}", i, machine(i).incarnation());
      start([=, this, &program](rt::Cx& cx, Visit at) { return read(cx, at, program, account); });
    }
  }
}

rt::Task<Result<>> OutputLoad::host(rt::Cx& cx, Visit at, Program& program) {
  while (!at.dead()) {
    auto& daemons = at.engine->modules().get<daemon::Daemons>();
    const uint32_t version = program.version;
    const daemon::KindOptions options{.version = version, .compatible = compatible_with(version)};
    ASPEN_CO_TRY(const uint64_t registration, co_await daemons.register_host(cx, kRoomKind, options));
    if (at.dead()) break;
    program.registration = registration;
    world_.note(at.machine->index(), "room", "version {}", version);
    for (std::map<uint64_t, uint64_t> counts;;) {
      ASPEN_CO_TRY(const auto batch, co_await daemons.next_work(cx, registration));
      if (at.random.chance(0.2)) ASPEN_CO_CHECK(co_await cx.sleep(at.random.exponential(5 * kMillisecond)));
      if (at.dead() || batch.empty()) break;
      for (const daemon::Work& work : batch) {
        uint64_t& count = counts[work.instance];
        const Result<Bytes> answer = perform(work, version, count);
        if (!answer) daemons.fail(registration, work.id, answer.error().message);
        if (!answer) continue;
        if (work.kind == daemon::WorkKind::process) {
          daemons.emit(registration, work.id, daemon::EffectKind::publish,
                       fmt::format("{}/{}/{}", std::ranges::count(kRooms, work.name) > 0 ? "room" : "side",
                                   work.name, count % 2),
                       *answer, 0, 0);
        }
        if (work.kind == daemon::WorkKind::process && work.name == kRooms[2] && count == kLastBid)
          daemons.emit(registration, work.id, daemon::EffectKind::exit, "", "", 0, 0);
        daemons.answer(registration, work.id, *answer);
        if (work.kind == daemon::WorkKind::process && !stopped_ && std::exchange(wants_pause_, false)) {
          world_.events().after(
              at.random.between(0, kMillisecond),
              [this, host = at.machine, time = at.random.between(6 * kSecond, 10 * kSecond)] {
                pause_host(*host, time);
              });
        }
      }
    }
    if (!at.dead() && !stopped_) break;
  }
  if (!at.dead())
    world_.events().after(0, [machine = at.machine, incarnation = at.machine->incarnation()] {
      if (machine->incarnation() != incarnation || machine->engine() == nullptr) return;
      machine->paused() ? machine->crash(DiskCrash::process_kill) : machine->stop();
    });
  co_return Result<>();
}

// A snapshot is "COUNT VERSION".
Result<Bytes> OutputLoad::perform(const daemon::Work& work, uint32_t version, uint64_t& count) {
  const auto misread = [&](const char* what, uint32_t other) {
    world_.violate("code reads what it understands",
                   fmt::format("version {} read {} of version {} in {}", version, what, other, work.name));
  };
  if (work.kind == daemon::WorkKind::restore) {
    count = std::stoull(work.data);
    const auto writer = static_cast<uint32_t>(work.data.back() - '0');
    if (writer != work.version || (writer > version && !room_understands(version, writer)))
      misread("a snapshot", writer);
  }
  if (work.kind != daemon::WorkKind::process) return fmt::format("{} {}", count, version);
  if (work.data == kBadBid) return fail(Code::INVALID_ARGUMENT, "a bad bid");
  Bid& one = bids_.at(std::stoul(work.data));
  if (!one.acknowledged) one.run_by.insert(version);
  if (work.replaying && std::ranges::none_of(one.run_by, std::bind_front(room_understands, version)))
    misread("an event", *one.run_by.begin());
  return std::to_string(++count);
}

rt::Task<Result<>> OutputLoad::read(rt::Cx& cx, Visit at, Program& program, OutputLedger::Account wanted) {
  if (at.dead()) co_return Result<>();
  auto& channels = at.engine->modules().get<channel::Channels>();
  const std::string pattern = wanted.stride == 1 ? "room/>" : "room/*/0";
  ASPEN_CO_TRY(const uint64_t id, co_await channels.subscribe_with(cx, pattern, wanted.options));
  if (at.dead()) co_return Result<>();
  wanted.is_open = [machine = at.machine, incarnation = at.machine->incarnation()] {
    return machine->incarnation() == incarnation && machine->engine() != nullptr;
  };
  OutputLedger::Account& account = ledger_.open(std::move(wanted));
  for (;;) {
    ASPEN_CO_TRY(const auto outputs, co_await channels.next(cx, id, 0));
    while (!at.dead() && world_.now() < program.stalled_until)
      ASPEN_CO_CHECK(co_await cx.sleep(kSecond / 10));
    if (at.dead() || outputs.empty()) co_return Result<>();
    for (const channel::Message& output : outputs) ledger_.record(account, output);
  }
}

// The host hands its daemons over, and then its process ends.
void OutputLoad::deploy(size_t index, uint32_t version) {
  Program& program = programs_.at(index);
  program.version = version;
  lab::visit(world_, cluster_, machine(index), Random(0), kNever, "room deploy",
             [&program](rt::Cx&, Visit at) -> rt::Task<Result<>> {
               if (!at.dead()) at.engine->modules().get<daemon::Daemons>().retire(program.registration);
               co_return Result<>();
             });
}

// Its rooms move on. A subscriber that joins just before it resumes has had nothing to compare old outputs
// with.
void OutputLoad::pause_host(Machine& host, DurationNs time) {
  if (host.engine() == nullptr || host.paused()) return;
  host.pause();
  world_.events().after(time - (kSecond / 10), [this] {
    lab::visit(
        world_, cluster_, machine(kHosts), Random(0), kNever, "late reader", [this](rt::Cx& cx, Visit at) {
          return read(cx, at, programs_.at(kHosts),
                      {fmt::format("late {}", world_.now()), {.delivery = channel::DeliveryClass::ordered}});
        });
  });
  world_.events().after(time, [&host, incarnation = host.incarnation()] {
    if (host.incarnation() == incarnation && host.paused()) host.resume();
  });
}

void OutputLoad::disturb_host(Random& random) {
  wants_pause_ = !orderly_ && world_.seed() % 4 == 0;
  if (wants_pause_) return;
  if (random.chance(0.15) && release_ < kRoomVersions) ++release_;
  if (!orderly_ && random.chance(0.08) && release_ > 1) --release_;
  const size_t index = random.below(kHosts);
  if (!orderly_ && random.chance(0.4) && machine(index).engine() != nullptr)
    machine(index).crash(DiskCrash::process_kill);
  const bool replaces_all = random.chance(0.15);
  for (size_t i = 0; i < kHosts; ++i) {
    if (i == index || replaces_all) deploy(i, release_);
  }
}

void OutputLoad::disturb_subscriber(Random& random) {
  const size_t index = kHosts + random.below(kGateways + kWorkers);
  const bool is_worker = index >= kHosts + kGateways;
  const DurationNs time = random.between(kSecond / 10, 12 * kSecond);
  Machine& target = machine(index);
  if (target.engine() == nullptr || target.paused()) return;
  const uint64_t choice = random.below(10);
  world_.note(target.index(), "room", "disturbance {} for {} ms", choice, time / kMillisecond);
  if (choice < 3 || (is_worker && !ledger_.allows_repeats)) {
    programs_.at(index).stalled_until = world_.now() + time;
  } else if (choice < (is_worker ? 5 : 9) || index == kHosts) {  // one gateway sees all of the run
    target.pause();
    world_.events().after(time, [&target, incarnation = target.incarnation()] {
      if (target.incarnation() == incarnation && target.paused()) target.resume();
    });
  } else {
    programs_.at(index).absent_until = world_.now() + time;
    random.chance(0.7) ? target.stop() : target.crash(DiskCrash::process_kill);
  }
}

rt::Task<Result<uint64_t>> OutputLoad::bid(rt::Cx& cx, Visit at, std::string room) {
  if (at.dead()) co_return fail(Code::SHUTDOWN, "the bidder has died");
  const size_t id = bids_.size();
  bids_.emplace_back();
  auto call = at.engine->modules().get<daemon::Daemons>().call(room, std::to_string(id));
  ASPEN_CO_TRY(const Bytes count, co_await call(cx));
  if (!at.dead()) bids_[id].acknowledged = true;
  co_return std::stoull(count);
}

rt::Task<Result<>> OutputLoad::act(rt::Cx& cx, Visit at) {
  auto& daemons = at.engine->modules().get<daemon::Daemons>();
  const std::string room = kRooms.at(at.random.below(kRooms.size()));
  if (!spawned_.contains(room)) ASPEN_CO_CHECK(co_await spawn_room(cx, daemons, room));
  if (at.dead()) co_return Result<>();
  spawned_.insert(room);
  const uint64_t choice = at.random.below(100);
  if (choice < 15) {
    ASPEN_CO_CHECK(co_await daemons.migrate(cx, room, std::nullopt, 0));
  } else if (choice < 17) {
    ASPEN_CO_CHECK(co_await at.engine->modules().get<daemon::Fleet>().rebalance(cx, ""));
  } else if (choice < 21) {
    ASPEN_CO_CHECK(co_await daemons.call(room, kBadBid)(cx));
  } else if (choice < 25 && !orderly_) {
    ASPEN_CO_TRY(const daemon::Info info, co_await daemons.info(cx, room, 0));
    if (!at.dead() && !stopped_ && info.problem.contains(" waits: "))
      deploy(at.random.below(kHosts), info.version);
  } else {
    for (uint64_t left = 1 + at.random.below(4); left > 0 && !at.dead(); --left)
      ASPEN_CO_CHECK(co_await bid(cx, at, room));
  }
  co_return Result<>();
}

// Two new rooms share a host, but no subscriber. That of the first never reads.
rt::Task<Result<>> OutputLoad::check_isolation(rt::Cx& cx, Visit at) {
  auto& daemons = at.engine->modules().get<daemon::Daemons>();
  auto& channels = at.engine->modules().get<channel::Channels>();
  const channel::SubscribeOptions narrow{.delivery = channel::DeliveryClass::reliable, .queue_messages = 1};
  uint64_t reading = 0;
  for (const std::string room : {"stuck", "free"}) {
    ASPEN_CO_TRY(reading, co_await channels.subscribe_with(cx, "side/" + room + "/*", narrow));
    ASPEN_CO_CHECK(co_await daemons.spawn(cx, kRoomKind, room, machine(0).engine()->id()));
    for (int i = 0; i < 3; ++i) ASPEN_CO_CHECK(co_await bid(cx, at, room));
  }
  const auto take = [&](rt::Cx& task) { return channels.next(task, reading, 1); };
  for (int i = 0; i < 3; ++i) {
    if (!co_await rt::timeout(cx, 5 * kSecond, take) && !at.dead())
      world_.violate("a subscriber holds up no other daemon", fmt::format("{} of 3 outputs arrived", i));
  }
  co_return Result<>();
}

rt::Task<Result<>> OutputLoad::check_balance(rt::Cx& cx, Visit at) {
  auto& daemons = at.engine->modules().get<daemon::Daemons>();
  auto& fleet = at.engine->modules().get<daemon::Fleet>();
  std::vector<NodeId> late{machine(2).engine()->id(), machine(3).engine()->id()};
  for (const NodeId& host : late) ASPEN_CO_CHECK(co_await fleet.cordon(cx, host));
  for (int i = 0; i < 20; ++i) ASPEN_CO_CHECK(co_await daemons.spawn(cx, kRoomKind, std::to_string(i), {}));
  std::array<uint64_t, 2> epochs{};
  std::map<NodeId, size_t> loads;
  for (uint64_t& sum : epochs) {
    // The second time it only makes the hosts look again.
    ASPEN_CO_CHECK(co_await fleet.cordon(cx, late[0]));
    for (const NodeId& host : late) ASPEN_CO_CHECK(co_await fleet.uncordon(cx, host));
    ASPEN_CO_CHECK(co_await cx.sleep(daemon::kBalanceQuietTime + (4 * kSecond)));
    ASPEN_CO_TRY(const auto rooms, co_await daemons.list(cx, ""));
    loads.clear();
    for (const daemon::Info& room : rooms) {
      sum += room.epoch;
      if (room.host) ++loads[*room.host];
    }
  }
  const auto [least, most] = std::ranges::minmax(std::views::values(loads));
  if (loads.size() < kHosts || most > least + 1 || epochs[0] != epochs[1]) {
    world_.violate("hosts get their share", fmt::format("they have {} to {} daemons, and {} moved late",
                                                        least, most, epochs[1] - epochs[0]));
  }
  co_return Result<>();
}

rt::Task<Result<>> OutputLoad::audit(rt::Cx& cx, Visit at) {
  OutputLedger::Counts last;
  // A dead reliable subscriber holds the rooms up for a minute, and a full queue can shed the last output.
  for (std::string behind = "nobody has bid"; !behind.empty(); behind = ledger_.behind(last)) {
    if (cx.after(kOutputAuditTime / 2) > cx.deadline()) co_return fail(Code::INTERNAL, "{}", behind);
    for (const std::string& room : spawned_) {
      for (int i = 0; i < 2; ++i) {
        const Result<uint64_t> count = co_await bid(cx, at, room);
        if (!count && count.error().message.contains("has exited (normal)")) {
          ledger_.exited = room;
          last[room] = kLastBid;
          break;
        }
        if (!count && count.error().code != Code::SESSION_EXPIRED) co_return std::unexpected(count.error());
        last[room] = count.value_or(UINT64_MAX);
      }
    }
    ASPEN_CO_CHECK(co_await cx.sleep(3 * kSecond));
  }
  ledger_.check(last);
  if (orderly_ && world_.seed() % 4 == 1) ASPEN_CO_CHECK(co_await check_balance(cx, at));
  if (orderly_) ASPEN_CO_CHECK(co_await check_isolation(cx, at));
  co_return Result<>();
}

void OutputLoad::finish() {
  const auto run_programs = [this](int seconds) {
    for (int i = 0; i < seconds; ++i) {
      start_programs();
      world_.run_for(kSecond);
    }
  };
  for (Program& program : programs_) program.stalled_until = program.absent_until = 0;
  run_programs(6);
  for (uint32_t i = 0; i < kHosts; ++i) deploy(i, orderly_ ? kRoomVersions : i + 1);
  run_programs(4);
  lab::visit(world_, cluster_, cluster_.member(0), Random(0), kOutputAuditTime, "output audit",
             [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
               const Result<> outcome = co_await audit(cx, at);
               if (!at.dead()) audited_ = outcome;
               co_return outcome;
             });
  const TimeNs end = world_.now() + (2 * kOutputAuditTime);
  while (!audited_ && !world_.violation() && world_.now() < end) run_programs(1);
  const Result<> outcome = audited_.value_or(fail(Code::INTERNAL, "the audit did not end"));
  if (!outcome) world_.violate("daemons recover", outcome.error().to_string());
}

}  // namespace aspen::lab
