#include "core/lab/workloads/ledger_load.h"

#include <sstream>

#include "core/base/codes.h"

namespace aspen::lab {
namespace {

// A state is a list of entries: "d12" debits transfer 12, "c12" credits it, and "p7" was passed on.
constexpr const char* kAccountKind = "account";
constexpr const char* kPassingActor = "passing";
constexpr size_t kLedgerAccounts = 4;
constexpr size_t kReceiptBytes = 300;  // so that other callers' replies go to the archive
constexpr DurationNs kLedgerRecoveryTime = 120 * kSecond;

daemon::Actors& accounts_at(const Visit& at) {
  return at.engine->modules().get<daemon::Actors>();
}

int amount_of(size_t transfer) {
  return static_cast<int>(1 + (transfer % 9));
}

daemon::ActorKindOptions release_options(int release) {
  daemon::ActorKindOptions options{.batches = true, .methods = {"transfer", "pass", "note"}};
  for (int one = 0; one <= release; ++one) {
    options.methods.push_back(fmt::format("credit{}", one));
    options.method_timeouts.push_back(fmt::format("credit{}={}", one, 400 * kMillisecond));
  }
  return options;
}

}  // namespace

void LedgerLoad::visit(Random& random) {
  if (random.chance(0.03)) ++release_;
  start_programs();
  lab::visit(world_, cluster_, random, "ledger user", [this](rt::Cx& cx, Visit at) { return act(cx, at); });
}

void LedgerLoad::start_programs() {
  for (Machine* machine : cluster_.machines()) {
    const auto running = programs_.find(machine->index());
    if (running != programs_.end() && running->second.incarnation == machine->incarnation()) continue;
    const Random random =
        world_.random(fmt::format("ledger host {} {}", machine->index(), machine->incarnation()));
    const auto body = [this](rt::Cx& cx, Visit at) { return run_program(cx, at); };
    if (lab::visit(world_, cluster_, *machine, random, kNever, "ledger host", body))
      programs_[machine->index()] = {machine->incarnation()};
  }
}

rt::Task<Result<>> LedgerLoad::run_program(rt::Cx& cx, Visit at) {
  while (!at.dead()) {
    Program program{at.machine->incarnation(), 0, release_};
    const Result<uint64_t> registration =
        co_await accounts_at(at).register_kind(cx, kAccountKind, release_options(program.release));
    program.registration = registration.value_or(0);
    if (!at.dead()) programs_[at.machine->index()] = program;
    if (registration && !at.dead() && stopped_ && program.release < release_)
      accounts_at(at).retire(*registration);
    while (registration && !at.dead()) {
      ASPEN_CO_TRY(const auto batch, co_await accounts_at(at).next_work(cx, *registration));
      ASPEN_CO_CHECK(co_await cx.sleep(at.random.exponential(2 * kMillisecond)));
      if (at.dead() || batch.empty()) break;
      for (Bytes state; const daemon::ActorWork& work : batch) {
        if (!work.follows) state = work.state;
        run_method(at, program, work, state);
      }
    }
    ASPEN_CO_CHECK(co_await cx.sleep(at.random.exponential(100 * kMillisecond)));
  }
  co_return Result<>();
}

void LedgerLoad::run_method(Visit& at, const Program& program, const daemon::ActorWork& work,
                            Bytes& state) const {
  using enum daemon::ActorEffect;
  daemon::Actors& actors = accounts_at(at);
  const auto emit = [&](daemon::ActorEffect effect, std::string target, std::string id, std::string method,
                        Bytes data) {
    actors.emit(program.registration, work.id, effect, std::move(target), std::move(id), std::move(method),
                std::move(data), at.random.exponential(300 * kMillisecond), 0);
  };
  if (work.method == "transfer") {
    const std::string number = work.params.substr(1), credit = fmt::format("credit{}", program.release);
    if (at.random.chance(0.2)) {
      emit(set_timer, number, "", credit, "c" + number);
    } else {
      emit(tell, kAccountKind, std::to_string(at.random.below(kLedgerAccounts)), credit, "c" + number);
    }
    emit(tell, kAccountKind, kPassingActor, "pass", "t" + number);
  } else if (work.method == "pass") {
    emit(tell, kAccountKind, "0", "note", "p" + work.params);
    return actors.answer(program.registration, work.id, "", "");
  } else if (work.method != "note" && !stopped_) {
    if (at.random.chance(0.02)) return;  // it hangs
    if (at.random.chance(0.2)) return actors.fail(program.registration, work.id, "injected");
  }
  state += work.params + ',';
  actors.answer(program.registration, work.id, Bytes(kReceiptBytes, 'r'), state);
}

rt::Task<Result<>> LedgerLoad::act(rt::Cx& cx, Visit at) {
  if (at.dead() || stopped_) co_return Result<>();
  const Program& program = programs_[at.machine->index()];
  if (program.release < release_ && at.random.chance(0.3)) accounts_at(at).retire(program.registration);
  rt::Region calls(cx);
  const auto start = [&](module::Ordered<> body) { calls.spawn("ledger call", std::move(body)); };
  acknowledged_.push_back(false);
  const size_t number = acknowledged_.size() - 1;
  start([&](rt::Cx& task) { return transfer(task, at, number); });
  // Every third has a key, and may be sent again at any time and from any node.
  if (at.random.chance(0.5)) {
    const size_t again = (number / 3 * 3) - (3 * at.random.below(std::min<size_t>(number / 3, 1) + 1));
    start([&, again](rt::Cx& task) { return transfer(task, at, again); });
  }
  for (int i = 0; i < 2 && at.random.chance(0.3); ++i)
    start([&](rt::Cx& task) { return retry_letters(task, at, 1); });
  start([&](rt::Cx& task) -> rt::Task<Result<>> {
    if (at.dead()) co_return Result<>();
    std::ignore = co_await accounts_at(at).call(task, kAccountKind, kPassingActor, "pass",
                                                std::to_string(++passed_), {});
    co_return Result<>();
  });
  if (at.random.chance(0.5) && co_await cx.sleep(at.random.exponential(50 * kMillisecond)) && !at.dead())
    std::ignore = co_await accounts_at(at).remove(cx, kAccountKind, kPassingActor, 0);
  co_await calls.close();
  co_return Result<>();
}

rt::Task<Result<>> LedgerLoad::transfer(rt::Cx& cx, Visit at, size_t number) {
  if (at.dead()) co_return Result<>();
  const std::string entry = fmt::format("d{}", number);
  const daemon::ActorCallOptions options{.idempotency_key = number % 3 == 0 ? entry : ""};
  const Result<Bytes> reply = co_await accounts_at(at).call(
      cx, kAccountKind, std::to_string(number % kLedgerAccounts), "transfer", entry, options);
  if (at.dead()) co_return Result<>();
  if (reply && reply->size() != kReceiptBytes)
    world_.violate("transfers count once", fmt::format("transfer {} got another call's reply", number));
  if (reply) acknowledged_[number] = true;
  co_return Result<>();
}

rt::Task<Result<>> LedgerLoad::retry_letters(rt::Cx& cx, Visit at, size_t count_max) {
  if (at.dead()) co_return Result<>();
  const auto letters = co_await accounts_at(at).dead_letters(cx, "", kAccountKind);
  for (size_t i = 0; letters && i < std::min(letters->size(), count_max) && !at.dead(); ++i)
    std::ignore = co_await accounts_at(at).retry(cx, letters->at(i).name);
  co_return Result<>();
}

// Nothing while money is on its way.
rt::Task<Result<std::optional<LedgerLoad::Entries>>> LedgerLoad::read_entries(rt::Cx& cx, Visit at) {
  daemon::Actors& actors = accounts_at(at);
  Entries entries;
  std::vector<daemon::ActorInfo> all;
  for (;;) {
    ASPEN_CO_TRY(const auto page, co_await actors.list(cx, all.empty() ? "" : all.back().name, kAccountKind));
    if (page.empty()) break;
    all.insert(all.end(), page.begin(), page.end());
  }
  for (const daemon::ActorInfo& listed : all) {
    ASPEN_CO_TRY(const daemon::ActorInfo one, co_await actors.info(cx, kAccountKind, listed.id));
    if (!one.timers.empty() || one.outputs_pending > 0) co_return std::nullopt;
    std::istringstream text(one.state);
    for (std::string entry; std::getline(text, entry, ',');) ++entries[entry];
  }
  for (std::string after;;) {
    ASPEN_CO_TRY(const auto letters, co_await actors.dead_letters(cx, after, kAccountKind));
    if (letters.empty()) co_return entries;
    for (const daemon::ActorDeadLetter& letter : letters) ++entries[letter.params];
    after = letters.back().name;
  }
}

void LedgerLoad::check(const Entries& entries) {
  int total = 0;
  for (const auto& [entry, count] : entries) {
    if (entry.starts_with('d')) total -= count * amount_of(std::stoul(entry.substr(1)));
    if (entry.starts_with('c')) total += count * amount_of(std::stoul(entry.substr(1)));
  }
  if (total != 0) world_.violate("money is kept", fmt::format("the total has changed by {}", total));
  for (const auto& [entry, count] : entries) {
    if (count == 1) continue;
    world_.violate(entry.starts_with('p') ? "deleted stays deleted" : "transfers count once",
                   fmt::format("{} counts {} times", entry, count));
  }
  for (size_t number = 0; number < acknowledged_.size(); ++number) {
    const bool debited = entries.contains(fmt::format("d{}", number));
    if ((acknowledged_[number] && !debited) || debited != entries.contains(fmt::format("c{}", number)))
      world_.violate("transfers count once", fmt::format("a part of transfer {} is lost", number));
  }
}

rt::Task<Result<>> LedgerLoad::audit(rt::Cx& cx, Visit at) {
  for (bool retried = false;;) {
    // The actors are read at different times, so the entries count when they are seen twice in a row.
    ASPEN_CO_TRY(const std::optional<Entries> first, co_await read_entries(cx, at));
    ASPEN_CO_CHECK(co_await cx.sleep(500 * kMillisecond));
    ASPEN_CO_TRY(const std::optional<Entries> second, co_await read_entries(cx, at));
    if (!first || first != second) continue;
    check(*second);
    ASPEN_CO_TRY(const auto letters, co_await accounts_at(at).dead_letters(cx, "", kAccountKind));
    if (retried && letters.empty()) co_return Result<>();
    ASPEN_CO_CHECK(co_await retry_letters(cx, at, SIZE_MAX));
    retried = true;
  }
}

void LedgerLoad::settle() {
  start_programs();
  for (Machine* machine : cluster_.machines()) {
    lab::visit(world_, cluster_, *machine, Random(0), kSecond, "ledger deploy",
               [this](rt::Cx& /*cx*/, Visit at) -> rt::Task<Result<>> {
                 const Program& program = programs_[at.machine->index()];
                 if (!at.dead() && program.release < release_) accounts_at(at).retire(program.registration);
                 co_return Result<>();
               });
  }
}

void LedgerLoad::finish() {
  lab::visit(world_, cluster_, cluster_.member(0), Random(0), kLedgerRecoveryTime, "ledger audit",
             [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
               const Result<> outcome = co_await audit(cx, at);
               if (!at.dead()) audited_ = outcome;
               co_return outcome;
             });
  const TimeNs end = world_.now() + (2 * kLedgerRecoveryTime);
  while (!audited_ && !world_.violation() && world_.now() < end) world_.run_for(100 * kMillisecond);
  const Result<> outcome = audited_.value_or(fail(Code::INTERNAL, "the audit did not end"));
  if (!outcome) world_.violate("actors recover", outcome.error().to_string());
}

}  // namespace aspen::lab
