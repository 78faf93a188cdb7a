#include "core/lab/workloads/payment_load.h"

#include <sstream>

#include "core/base/codes.h"
#include "core/base/crc32c.h"
#include "core/modules/daemon/daemons.h"
#include "core/modules/eventlog/event_logs.h"

namespace aspen::lab {
namespace {

constexpr const char* kPayments = "payments";  // the kind and the log
constexpr const char* kLogPayer = "follower";
constexpr const char* kSentPayer = "till";
constexpr const char* kPayee = "payee";
constexpr const char* kVolatileView = "view";
constexpr std::array kPaymentDaemons{kLogPayer, kSentPayer, kPayee, kVolatileView};
constexpr DurationNs kPaymentAuditTime = 120 * kSecond;

daemon::Daemons& payers_at(const Visit& at) {
  return at.engine->modules().get<daemon::Daemons>();
}

// An empty event reads the state. Whether another raises depends on its position, so a retry can succeed.
void process_payment(daemon::Daemons& daemons, uint64_t registration, const daemon::Work& work,
                     Bytes& state) {
  if (work.kind == daemon::WorkKind::restore) state = work.data;
  if (work.kind != daemon::WorkKind::process || work.data.empty())
    return daemons.answer(registration, work.id, state);
  if (work.name != kPayee && work.name != kVolatileView)
    daemons.emit(registration, work.id, daemon::EffectKind::send, kPayee, work.data, 0, 0);
  if (crc32c(std::to_string(work.position)) % 5 == 0) return daemons.fail(registration, work.id, "injected");
  state += work.data + ' ';
  daemons.answer(registration, work.id, "");
}

}  // namespace

void PaymentLoad::visit(Random& random) {
  start_programs();
  lab::visit(world_, cluster_, random, "payer", [this](rt::Cx& cx, Visit at) { return pay(cx, at); });
  lab::visit(world_, cluster_, random, "payment operator",
             [this](rt::Cx& cx, Visit at) { return disturb(cx, at); });
}

void PaymentLoad::start_programs() {
  for (Machine* machine : cluster_.machines()) {
    const auto running = incarnations_.find(machine->index());
    if (running != incarnations_.end() && running->second == machine->incarnation()) continue;
    const Random random =
        world_.random(fmt::format("payment host {} {}", machine->index(), machine->incarnation()));
    const auto body = [this](rt::Cx& cx, Visit at) { return run_program(cx, at); };
    if (lab::visit(world_, cluster_, *machine, random, kNever, "payment host", body))
      incarnations_[machine->index()] = machine->incarnation();
  }
}

rt::Task<Result<>> PaymentLoad::run_program(rt::Cx& cx, Visit at) {
  const daemon::KindOptions options{.version = 1};
  while (!at.dead()) {
    const Result<uint64_t> registration = co_await payers_at(at).register_host(cx, kPayments, options);
    for (std::map<uint64_t, Bytes> states; registration && !at.dead();) {
      registrations_[at.machine->index()] = *registration;
      ASPEN_CO_TRY(const auto batch, co_await payers_at(at).next_work(cx, *registration));
      ASPEN_CO_CHECK(co_await cx.sleep(at.random.exponential(2 * kMillisecond)));
      if (at.dead() || batch.empty()) break;
      for (const daemon::Work& work : batch)
        process_payment(payers_at(at), *registration, work, states[work.instance]);
      if (!stopped_ && at.random.chance(0.02)) payers_at(at).unregister(*registration);
    }
    ASPEN_CO_CHECK(co_await cx.sleep(at.random.exponential(100 * kMillisecond)));
  }
  co_return Result<>();
}

rt::Task<Result<>> PaymentLoad::set_up(rt::Cx& cx, Visit at, std::string name) {
  if (ready_.contains(name)) co_return Result<>();
  // The hosts' deaths are no event's fault.
  daemon::SpawnOptions options{
      .settings = {.attempts_max = daemon::kAttemptsMax, .checkpoint_interval = kSecond}};
  options.settings.is_volatile = name == kVolatileView;
  const Result<daemon::Info> spawned = co_await payers_at(at).spawn_with(cx, kPayments, name, options);
  if (!spawned && spawned.error().code != Code::ALREADY_EXISTS) co_return std::unexpected(spawned.error());
  if ((name == kLogPayer || name == kVolatileView) && !at.dead())
    ASPEN_CO_CHECK(co_await payers_at(at).follow(cx, name, kPayments, 0, 0));
  if (!at.dead()) ready_.insert(name);
  co_return Result<>();
}

rt::Task<Result<>> PaymentLoad::pay(rt::Cx& cx, Visit at) {
  if (at.dead() || stopped_) co_return Result<>();
  const size_t number = acknowledged_.size();
  acknowledged_.push_back(false);
  bool stored = false;
  if (number % 2 == 0) {
    auto send = payers_at(at).send(kSentPayer, std::to_string(number));
    stored = (co_await send(cx)).has_value();
  } else {
    auto append =
        at.engine->modules().get<eventlog::EventLogs>().append(kPayments, {std::to_string(number)}, {});
    stored = (co_await append(cx)).has_value();
  }
  if (!at.dead()) acknowledged_[number] = stored;
  co_return Result<>();
}

rt::Task<Result<>> PaymentLoad::disturb(rt::Cx& cx, Visit at) {
  if (at.dead() || stopped_) co_return Result<>();
  const std::string name = kPaymentDaemons.at(at.random.below(kPaymentDaemons.size()));
  if (!ready_.contains(name)) {
    if (name != kPayee || at.random.chance(0.1)) std::ignore = co_await set_up(cx, at, name);
  } else if (at.random.chance(0.1)) {
    payers_at(at).retire(registrations_[at.machine->index()]);
  } else if (at.random.chance(0.2)) {
    std::ignore = co_await payers_at(at).migrate(cx, name, std::nullopt, 0);
  } else if (const auto kept = co_await payers_at(at).quarantined(cx, name, 0, 0); kept && !at.dead()) {
    // A small table of senders forgets an output whose retry was interrupted, so the audit retries those.
    if (!kept->empty() && kept->back().target.empty())
      std::ignore = co_await payers_at(at).retry(cx, name, kept->back().id, 0);
  }
  co_return Result<>();
}

rt::Task<Result<>> PaymentLoad::audit(rt::Cx& cx, Visit at) {
  daemon::Daemons& daemons = payers_at(at);
  for (const char* name : kPaymentDaemons) ASPEN_CO_CHECK(co_await set_up(cx, at, name));
  size_t retried = 0;
  for (const char* name : kPaymentDaemons) {
    ASPEN_CO_CHECK(co_await cx.sleep(kSecond));
    ASPEN_CO_TRY(const auto kept, co_await daemons.quarantined(cx, name, 0, 0));
    for (const daemon::QuarantinedEvent& event : kept)
      ASPEN_CO_CHECK(co_await daemons.retry(cx, name, event.id, 0));
    retried += kept.size();
  }
  if (retried > 0) co_return fail(Code::UNAVAILABLE, "{} events were still quarantined", retried);
  for (const std::string name : {kPayee, kVolatileView}) {
    ASPEN_CO_TRY(const Bytes state, co_await daemons.call(name, "")(cx));
    std::vector<int> counts(acknowledged_.size());
    std::istringstream text(state);
    for (size_t number = 0; text >> number;) ++counts.at(number);
    for (size_t number = 0; number < counts.size(); ++number) {
      const bool is_due = acknowledged_[number] && (name == kPayee || number % 2 == 1);
      if (counts[number] > 1 || (is_due && counts[number] == 0))
        co_return fail(Code::CORRUPT, "payment {} counts {} times in the {}", number, counts[number], name);
    }
  }
  co_return Result<>();
}

void PaymentLoad::finish() {
  start_programs();
  world_.run_for(6 * kSecond);  // longer than any visit
  lab::visit(world_, cluster_, cluster_.member(0), Random(0), kPaymentAuditTime, "payment audit",
             [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
               for (;;) {
                 const Result<> outcome = co_await audit(cx, at);
                 if (at.dead() || cx.cancelled()) co_return Result<>();
                 audited_ = outcome;
                 if (outcome) co_return outcome;
                 ASPEN_CO_CHECK(co_await cx.sleep(kSecond));
               }
             });
  const TimeNs end = world_.now() + (2 * kPaymentAuditTime);
  while (!audited_ && !world_.violation() && world_.now() < end) world_.run_for(100 * kMillisecond);
  if (audited_) return;
  world_.violate(audited_.error().code == Code::CORRUPT ? "payments count once" : "daemons recover",
                 audited_.error().message);
}

}  // namespace aspen::lab
