#include "core/lab/operations/console.h"

#include <fmt/ranges.h>

#include "core/modules/monitor/monitor.h"

namespace aspen::lab::operations {
namespace {

constexpr DurationNs kCommandTime = 30 * kSecond;
constexpr DurationNs kCommandPause = 500 * kMillisecond;
constexpr DurationNs kLastUserTime = 6 * kSecond;  // longer than any visit
constexpr DurationNs kNoticeTime =
    100 * kMillisecond;  // until Cluster has ended a process that lost its disk

}  // namespace

Console::Console(World& in, Cluster& of, FaultInjector& injector)
    : world(in), cluster(of), application(in, of), random(in.random("operator")), injector_(injector) {
  injector_.hold(true);
}

void Console::begin_faults(std::optional<size_t> expendable) {
  await_calm();
  const DurationNs length = random.between(faults_mean / 2, faults_mean * 3 / 2);
  cluster.expendable = expendable.value_or(SIZE_MAX);
  injector_.hold(false);
  faulty_ = true;
  application.set_quiet(false);
  world.events().after(length, [this] { end_faults(); });
  world.run_for(random.between(0, length / 2));
}

void Console::end_faults() {
  world.note(0, "operator", "the faults end");
  faulty_ = false;
  application.set_quiet(true);
  injector_.hold(true);
  cluster.heal();
  for (size_t i = 0; i < cluster.size(); ++i) {
    if (cluster.doubtful(i)) (void)cluster.lose_data(i);  // nothing but a read would find a flipped bit
    cluster.restart(i);
  }
  cluster.expendable = SIZE_MAX;
}

void Console::await_calm() {
  if (faulty_ && world.run_until([this] { return !faulty_; }, 2 * faults_mean)) world.run_for(kNoticeTime);
}

std::optional<size_t> Console::any_expendable() {
  if (std::min<size_t>(cluster.size(), replicas_of(world)) < 3) return std::nullopt;
  return random.below(cluster.size());
}

bool Console::await_health() {
  await_calm();
  const bool healthy =
      insist(kHealthIsTrue, "health --strict", [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
        const Moment asked = application.now();
        ASPEN_CO_CHECK(co_await require_health(cx, at));
        if (at.dead()) co_return Result<>();
        co_return co_await application.check_copies(cx, at, asked);
      });
  cluster.renew_ticket();
  return healthy;
}

Machine* Console::any_voter() {
  std::vector<Machine*> voters = cluster.machines();
  std::erase_if(voters, [](Machine* one) { return one->engine() == nullptr || one->replica() == nullptr; });
  return voters.empty() ? nullptr : voters[random.below(voters.size())];
}

bool Console::open_application() {
  application.deploy();
  if (!insist("liveness", "set up", [this](rt::Cx& cx, Visit at) { return application.set_up(cx, at); }))
    return false;
  application.set_open(true);
  return true;
}

void Console::close_application() {
  application.set_open(false);
  const TimeNs quiet = world.now() + kLastUserTime;
  if (await_health()) world.run_for(std::max<DurationNs>(quiet - world.now(), 0));
}

void Console::audit_application() {
  const auto audit = [this, end = application.now()](rt::Cx& cx, Visit at) {
    return application.audit(cx, at, end, end);
  };
  insist("nothing is lost", "the final state", audit, any_voter());
}

Result<> Console::attempt(Machine& machine, const VisitBody& command, DurationNs time) {
  const auto outcome = std::make_shared<std::optional<Result<>>>();
  const auto body = [command, outcome](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    if (at.dead()) co_return Result<>();
    Result<> done = co_await command(cx, at);
    if (!at.dead()) *outcome = std::move(done);
    co_return Result<>();
  };
  if (visit(world, cluster, machine, Random(random.next()), time, "command", body)) {
    const auto ended = [&, incarnation = machine.incarnation()] {
      return outcome->has_value() || machine.incarnation() != incarnation ||
             machine.state() == Machine::State::off;
    };
    if (!world.run_until(ended, kInsistTime + 2 * faults_mean))
      return fail(Code::INTERNAL, "it has not ended long after its deadline");
  }
  return outcome->value_or(fail(Code::SHUTDOWN, "node {} is down", machine.index()));
}

bool Console::insist(const char* oracle, const std::string& what, const VisitBody& command, Machine* machine,
                     DurationNs patience) {
  std::string problem = "no node serves";
  for (TimeNs until = world.now() + patience; !world.violation(); world.run_for(kCommandPause)) {
    const std::vector<Machine*> machines = cluster.machines();
    Machine& place = machine != nullptr ? *machine : *machines[random.below(machines.size())];
    world.note(place.index(), "operator", "{}", what);
    const Result<> done =
        attempt(place, command, std::clamp(until - world.now(), kCommandPause, kCommandTime));
    world.note(place.index(), "operator", "{}: {}", what, done ? "done" : done.error().to_string());
    if (done) return !world.violation();
    if (done.error().code != Code::SHUTDOWN) problem = done.error().to_string();
    // A connection that is dropped many times a second completes no long request.
    if (done.error().code == Code::DEADLINE_EXCEEDED) world.disable_site("node-router-drops-connection");
    if (faulty_) until = world.now() + patience;
    if (done.error().code == Code::INTERNAL || world.now() + kCommandPause > until)
      world.violate(oracle, fmt::format("{}: {}", what, problem));
  }
  return false;
}

rt::Task<Result<>> require_health(rt::Cx& cx, Visit at) {
  ASPEN_CO_TRY(const monitor::Health health, co_await module_at<monitor::Monitor>(at).health(cx));
  if (health.state == monitor::HealthState::healthy) co_return Result<>();
  co_return fail(Code::UNAVAILABLE, "{}", fmt::join(health.problems, "; "));
}

}  // namespace aspen::lab::operations
