#include "core/lab/workloads/daemon_load.h"

#include "core/base/codes.h"
#include "core/base/crc32c.h"
#include "core/modules/admin/admin.h"
#include "core/modules/admin/limits.h"
#include "core/modules/daemon/services.h"

namespace aspen::lab {
namespace {

using daemon::Daemons;
using daemon::WorkKind;

constexpr const char* kDaemonKind = "list";
constexpr const char* kRespawned = "respawned";  // is stopped now and then, so it may lose events
constexpr const char* kVolatileDaemon = "volatile";
constexpr const char* kSinkDaemon = "sink";
constexpr std::array kDaemonNames{"one", "one", "two", kVolatileDaemon, kRespawned};
constexpr DurationNs kDaemonQuietTime = 6 * kSecond;  // longer than any visit
constexpr DurationNs kDaemonRecoveryTime = 60 * kSecond;

Bytes state_checksum(BytesView state) {
  return std::to_string(crc32c(state));
}

// A daemon that is not writing has one checkpoint of one chunk, and no input that it includes.
rt::Task<Result<bool>> has_orphan_rows(rt::Cx& cx, module::SystemStore& store, std::string name) {
  daemon::Storage storage(store, name);
  ASPEN_CO_TRY(const daemon::Stored stored, co_await storage.read(cx));
  ASPEN_CO_TRY(const auto log, co_await storage.read_log(cx, 0));
  const Bytes prefix = module::system_key(module::Area::daemon_checkpoint, name);
  ASPEN_CO_TRY(const kv::RangeReply chunks, co_await store.range(cx, {prefix, prefix_end(prefix)}));
  const daemon::CheckpointId& current = stored.record.checkpoint;
  if (log.empty() && !stored.record.settings.is_volatile) {
    const Bytes others = module::system_key(module::Area::daemon_quarantine, name);
    ASPEN_CO_TRY(const kv::RangeReply rows, co_await store.range(cx, {others, prefix_end(others)}));
    for (const kv::KeyRecord& row : rows.entries) {
      if (daemon::is_headers_key(row.key)) co_return true;
    }
  }
  if (!stored.exists()) co_return stored.life != 0 || !log.empty() || !chunks.entries.empty();
  co_return chunks.entries.size() != (current.bytes == 0 ? 0 : 1) ||
      (!log.empty() && log[0].first != current.position + 1);
}

}  // namespace

void DaemonLoad::visit(Random& random) {
  is_signed_ = world_.seed() % 3 == 0;
  start_programs();
  lab::visit(world_, cluster_, random, "daemon user", [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    if (at.dead() || stopped_) co_return Result<>();
    const Result<> done = co_await act(cx, at);
    if (done || at.dead() || is_circumstance(done.error())) co_return done;
    constexpr std::array kExpected{Code::NOT_FOUND, Code::ALREADY_EXISTS, code::REMOTE_ERROR,
                                   Code::UNSUPPORTED};
    if (std::ranges::count(kExpected, done.error().code) == 0)
      world_.violate("daemons recover", done.error().to_string());
    co_return done;
  });
}

void DaemonLoad::start_programs() {
  for (Machine* machine : cluster_.machines()) {
    Program& program = programs_[machine->index()];
    if (program.incarnation == machine->incarnation()) continue;
    const Random random =
        world_.random(fmt::format("daemon host {} {}", machine->index(), machine->incarnation()));
    const auto body = [this](rt::Cx& cx, Visit at) { return run_program(cx, at); };
    if (lab::visit(world_, cluster_, *machine, random, kNever, "daemon host", body))
      program = {machine->incarnation()};
  }
}

rt::Task<Result<>> DaemonLoad::run_program(rt::Cx& cx, Visit at) {
  if (at.dead()) co_return Result<>();
  auto& daemons = at.engine->modules().get<Daemons>();
  const daemon::KindOptions options{.is_signed = is_signed_};
  Result<uint64_t> registered = co_await daemons.register_host(cx, kDaemonKind, options);
  // A signed kind needs the store.
  while (!registered && options.is_signed && co_await cx.sleep(100 * kMillisecond) && !at.dead())
    registered = co_await daemons.register_host(cx, kDaemonKind, options);
  ASPEN_CO_TRY(const uint64_t registration, std::move(registered));
  for (;;) {
    ASPEN_CO_TRY(const auto batch, co_await daemons.next_work(cx, registration));
    if (at.random.chance(0.2)) ASPEN_CO_CHECK(co_await cx.sleep(at.random.exponential(10 * kMillisecond)));
    if (at.dead() || batch.empty()) co_return Result<>();
    auto& objects = programs_[at.machine->index()].objects;
    for (const daemon::Work& work : batch) {
      Bytes& state = objects.try_emplace(work.instance, work.name, "").first->second.second;
      state += work.data;
      if (work.kind == WorkKind::process) add_effects(daemons, registration, work);
      if (work.kind == WorkKind::destroy) {
        objects.erase(work.instance);
      } else if (work.kind != WorkKind::process && !stopped_ && at.random.chance(0.04)) {
        daemons.fail(registration, work.id, "injected");
      } else {
        daemons.answer(registration, work.id, work.data.empty() ? state : state_checksum(state));
      }
    }
  }
}

void DaemonLoad::add_effects(Daemons& daemons, uint64_t registration, const daemon::Work& work) {
  if (work.name == kRespawned || work.name == kVolatileDaemon) return;
  Bytes event = work.data;
  for (const module::Header& header : work.headers) event += header.name + header.value;
  if (history_.try_emplace({work.name, work.position}, event).first->second != event)
    world_.violate("one history",
                   fmt::format("two instances of {} committed position {}", work.name, work.position));
  if (!work.cause.empty()) forwarded_.try_emplace(work.position, work);
  if (work.name != kForwarder) return;
  ticks_ += work.event == daemon::EventKind::timer ? 1 : 0;
  if (work.position == 1)
    daemons.emit(registration, work.id, daemon::EffectKind::set_timer, "tick", "", 0, kSecond);
  if (!work.data.empty())
    daemons.emit(registration, work.id, daemon::EffectKind::send, kSinkDaemon, work.data, 0, 0);
}

rt::Task<Result<>> DaemonLoad::spawn(rt::Cx& cx, Visit at, std::string name) {
  if (name == kForwarder) ASPEN_CO_CHECK(co_await spawn(cx, at, kSinkDaemon));
  if (at.dead() || spawned_.contains(name)) co_return Result<>();
  // Random crashes must not be blamed on an event.
  const daemon::SpawnOptions options{
      .on = name == kForwarder ? std::optional(at.engine->id()) : std::nullopt,
      .settings = {.is_volatile = name == kVolatileDaemon, .attempts_max = daemon::kAttemptsMax},
      .snapshot = std::vector<Bytes>(name == kRespawned ? at.random.below(2) : 0)};
  const auto spawned =
      co_await at.engine->modules().get<Daemons>().spawn_with(cx, kDaemonKind, name, options);
  if (!spawned && spawned.error().code != Code::ALREADY_EXISTS) co_return std::unexpected(spawned.error());
  if (!at.dead() && name != kRespawned) spawned_.insert(name);
  co_return Result<>();
}

rt::Task<Result<>> DaemonLoad::force(rt::Cx& cx, Visit at, std::string name) {
  constexpr std::array kActions{"restart", "cutover", "abort"};
  ASPEN_CO_CHECK(co_await cx.sleep(at.random.exponential(20 * kMillisecond)));
  if (at.dead()) co_return Result<>();
  const char* action = kActions.at(at.random.below(kActions.size()));
  const auto forced = co_await at.engine->modules().get<admin::Admin>().force(cx, action, name, {});
  // Requests that expire later may have taken all receipts.
  if (!forced && forced.error().code == Code::LIMIT_EXCEEDED && admin::receipts_max() < admin::kReceiptsMax)
    co_return Result<>();
  ASPEN_CO_CHECK(forced);
  co_return Result<>();
}

rt::Task<Result<>> DaemonLoad::stop_respawned(rt::Cx& cx, Visit at) {
  auto& daemons = at.engine->modules().get<Daemons>();
  ASPEN_CO_TRY(const daemon::Info info, co_await daemons.info(cx, kRespawned, 0));
  if (at.dead()) co_return Result<>();
  ASPEN_CO_CHECK(co_await daemons.stop_daemon(cx, kRespawned, info.life));
  if (!at.dead()) stopped_life_ = info.life;
  co_return Result<>();
}

rt::Task<Result<>> DaemonLoad::use_old_handle(rt::Cx& cx, Visit at) {
  if (at.dead()) co_return Result<>();
  auto& daemons = at.engine->modules().get<Daemons>();
  const uint64_t life = stopped_life_;
  // The first event makes this node look the successor up.
  ASPEN_CO_CHECK(co_await daemons.send(kRespawned, "")(cx));
  if (at.dead()) co_return Result<>();
  const Result<> sent = co_await daemons.send_with(kRespawned, "", {.life = life})(cx);
  if (at.dead()) co_return Result<>();
  const Result<daemon::Info> found = co_await daemons.info(cx, kRespawned, life);
  if (!at.dead() && (sent || (found && found->life != life)))
    world_.violate("handles stay", fmt::format("a handle of the life {} reached a successor", life));
  co_return Result<>();
}

rt::Task<Result<>> DaemonLoad::act(rt::Cx& cx, Visit at) {
  auto& daemons = at.engine->modules().get<Daemons>();
  const std::string name = kDaemonNames.at(at.random.below(kDaemonNames.size()));
  if (name == kRespawned && at.random.chance(0.15)) co_return co_await stop_respawned(cx, at);
  ASPEN_CO_CHECK(co_await spawn(cx, at, name));
  if (name == kRespawned && stopped_life_ != 0) ASPEN_CO_CHECK(co_await use_old_handle(cx, at));
  if (at.dead()) co_return Result<>();
  if (at.random.chance(0.1)) co_return co_await daemons.subscribe(cx, name, name, 0);
  if (at.random.chance(0.75)) co_return co_await send_events(cx, at, name);

  rt::Region traffic(cx);
  // Keeps events in flight at the cutover.
  traffic.spawn("daemon traffic", [&](rt::Cx& task) -> rt::Task<Result<>> {
    for (int burst = 0; burst < 40 && traffic.state() == rt::RegionState::open; ++burst) {
      ASPEN_CO_CHECK(co_await send_events(task, at, name));
    }
    co_return Result<>();
  });
  if (at.random.chance(0.3))
    traffic.spawn("daemon operator", [&](rt::Cx& task) { return force(task, at, name); });
  const auto migrated = co_await daemons.migrate(cx, name, std::nullopt, 0);
  co_await traffic.close();
  co_return migrated ? Result<>() : std::unexpected(migrated.error());
}

Bytes DaemonLoad::new_event(const Visit& at, const std::string& name, const char* route) {
  sent_.push_back({name, fmt::format("{} {} {}", route, at.machine->index(), at.machine->incarnation())});
  return fmt::format("{},", sent_.size() - 1);
}

rt::Task<Result<>> DaemonLoad::send_events(rt::Cx& cx, Visit at, std::string name) {
  rt::Region events(cx);
  for (uint64_t left = 1 + at.random.below(3); left > 0 && !at.dead(); --left) {
    events.spawn(
        "daemon event",
        [&](rt::Cx& task) -> rt::Task<Result<>> {
          if (at.dead()) co_return Result<>();
          module::ModuleSet& modules = at.engine->modules();
          if (at.random.chance(0.2)) {
            co_return co_await modules.get<channel::Channels>().publish(
                name, {new_event(at, name, "channel")})(task);
          }
          const size_t index = sent_.size();
          const Bytes data = new_event(at, name, "direct");
          daemon::EventOptions options{.headers_optional = index % 3 == 1};
          if (index % 3 != 0) options.headers.push_back({"baggage", data});
          Result<std::optional<Bytes>> reply;
          if (at.random.chance(0.6)) {
            reply = co_await modules.get<Daemons>().call_with(name, data, options)(task);
          } else if (const Result<> sent =
                         co_await modules.get<Daemons>().send_with(name, data, options)(task);
                     !sent) {
            reply = std::unexpected(sent.error());
          }
          if (at.dead()) co_return Result<>();
          if (reply || reply.error().applied == Applied::NO) sent_[index].applied = reply.has_value();
          if (reply) sent_[index].reply = *reply;
          if (!reply && reply.error().code == Code::LIMIT_EXCEEDED)
            world_.violate("events apply once", reply.error().message);
          co_return Result<>();
        },
        at.random.chance(0.1) ? cx.after(at.random.exponential(5 * kMillisecond)) : kNever);
    if (!co_await cx.sleep(at.random.exponential(200 * kMicrosecond))) break;
  }
  co_await events.close();
  co_return Result<>();
}

std::string DaemonLoad::check_events(const std::string& name, const Bytes& state,
                                     std::span<const Sent> required) const {
  std::set<size_t> applied;
  std::map<std::string, size_t> latest;
  for (size_t at = 0, end = 0; at < state.size(); at = end) {
    end = state.find(',', at) + 1;
    const size_t index = std::stoul(state.substr(at, end - at));
    const Sent& event = sent_.at(index);
    if (!applied.insert(index).second) return fmt::format("event {} was applied twice", index);
    if (event.daemon != name || event.applied == false)
      return fmt::format("event {} must not be applied", index);
    if (std::exchange(latest[event.sender], index) > index)
      return fmt::format("event {} is out of order", index);
    if (event.reply && event.reply != state_checksum(BytesView(state).substr(0, end))) {
      return fmt::format("the reply to event {} came from another history", index);
    }
  }
  for (size_t index = 0; index < required.size(); ++index) {
    const bool acknowledged = required[index].daemon == name && required[index].applied == true;
    if (acknowledged && !applied.contains(index))
      return fmt::format("event {} was acknowledged and lost", index);
  }
  return "";
}

size_t DaemonLoad::count_objects(const std::string& name) const {
  size_t count = 0;
  for (const auto& [machine, program] : programs_) {
    for (const auto& [instance, object] : program.objects) count += object.first == name ? 1 : 0;
  }
  return count;
}

rt::Task<Result<>> DaemonLoad::audit_effects(rt::Cx& cx, Visit at) {
  if (!history_.contains({kForwarder, 1})) co_return Result<>();
  auto& daemons = at.engine->modules().get<Daemons>();
  const TimeNs give_up = cx.after(kDaemonRecoveryTime / 2);
  for (const uint64_t before = ticks_; ticks_ == before;) {
    if (cx.now() > give_up) world_.violate("timers resume", "the periodic timer no longer fires");
    ASPEN_CO_CHECK(co_await cx.sleep(200 * kMillisecond));
  }
  for (;;) {
    ASPEN_CO_TRY(const Bytes sent, co_await daemons.call(kForwarder, "")(cx));
    ASPEN_CO_TRY(const Bytes received, co_await daemons.call(kSinkDaemon, "")(cx));
    if (sent == received) co_return co_await audit_signatures(cx, at);
    if (cx.now() > give_up)
      world_.violate("outputs arrive once",
                     fmt::format("{} bytes of outputs became {}", sent.size(), received.size()));
    ASPEN_CO_CHECK(co_await cx.sleep(kSecond));
  }
}

rt::Task<Result<>> DaemonLoad::audit_signatures(rt::Cx& cx, Visit at) {
  if (!is_signed_) co_return Result<>();
  auto& daemons = at.engine->modules().get<Daemons>();
  std::vector<Bytes> causes;
  std::vector<Bytes> data;
  for (const auto& [position, work] : forwarded_) {
    causes.push_back(work.cause);
    data.push_back(work.data);
  }
  ASPEN_CO_TRY(const Bytes certificate, co_await daemons.certificate(cx, kForwarder, 0));
  const std::string network = daemons.services().node.identity.network.to_string();
  const auto verified = co_await daemons.verify_history(cx, std::vector(1, network),
                                                        std::vector(1, certificate), causes, data, false);
  if (!verified) world_.violate("histories verify", verified.error().message);
  co_return Result<>();
}

rt::Task<Result<>> DaemonLoad::audit(rt::Cx& cx, Visit at) {
  auto& daemons = at.engine->modules().get<Daemons>();
  const auto settle = [&](std::string name, size_t objects) -> rt::Task<Result<>> {
    for (;;) {
      ASPEN_CO_TRY(const bool orphans, co_await has_orphan_rows(cx, at.engine->system_store(), name));
      if (!orphans && count_objects(name) == objects) co_return Result<>();
      if (cx.after(kSecond) > cx.deadline()) {
        world_.violate(
            orphans ? "no orphan rows" : "daemons recover",
            fmt::format("{} has {} objects and should have {}", name, count_objects(name), objects));
      }
      ASPEN_CO_CHECK(co_await cx.sleep(200 * kMillisecond));
    }
  };
  for (std::string after;;) {
    ASPEN_CO_TRY(const auto page, co_await daemons.list(cx, after));
    if (page.empty()) break;
    for (const daemon::Info& info : page) spawned_.insert(info.name);
    after = page.back().name;
  }
  for (const std::string& name : spawned_) ASPEN_CO_CHECK(co_await settle(name, 1));
  ASPEN_CO_CHECK(co_await audit_effects(cx, at));
  for (const std::string& name : spawned_) {
    const std::vector<Sent> before = sent_;  // later events need not be in the state
    ASPEN_CO_TRY(const Bytes state, co_await daemons.call(name, "")(cx));
    ASPEN_CO_TRY(const daemon::Stored stored,
                 co_await daemon::Storage(at.engine->system_store(), name).read(cx));
    const bool may_lose = name == kRespawned || (name == kVolatileDaemon && stored.record.restart_epoch > 1);
    const std::string wrong =
        name == kSinkDaemon
            ? ""
            : check_events(name, state, std::span(before).first(may_lose ? 0 : before.size()));
    if (!wrong.empty()) world_.violate("events apply once", fmt::format("daemon {}: {}", name, wrong));
    ASPEN_CO_CHECK(co_await daemons.stop_daemon(cx, name, 0));
  }
  for (const char* name : kDaemonNames) ASPEN_CO_CHECK(co_await settle(name, 0));
  co_return Result<>();
}

void DaemonLoad::finish() {
  start_programs();
  world_.run_for(kDaemonQuietTime);
  lab::visit(world_, cluster_, cluster_.member(0), Random(0), kDaemonRecoveryTime, "daemon audit",
             [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
               const Result<> outcome = co_await audit(cx, at);
               if (!at.dead()) audited_ = outcome;
               co_return outcome;
             });
  const TimeNs end = world_.now() + (2 * kDaemonRecoveryTime);
  while (!audited_ && !world_.violation() && world_.now() < end) world_.run_for(100 * kMillisecond);
  const Result<> outcome = audited_.value_or(fail(Code::INTERNAL, "the audit did not end"));
  if (!outcome) world_.violate("daemons recover", outcome.error().to_string());
}

}  // namespace aspen::lab
