// How an Instance exits, crashes and restarts, and how it finds an input that kills its host.
//
// A dead host reports nothing, and a write before every input would be too slow. So the record counts the
// restarts that did not finish their replay. After one of those, the next host probes: it names each input in
// the record before the program gets it. An input that is named at enough deaths is quarantined.
#include "core/base/codes.h"
#include "core/daemon/instance.h"

namespace aspen::daemon {
namespace {

// Probing begins after two deaths.
constexpr uint32_t kFirstProbedAttempt = 3;
// After so many deaths without a suspect, inputs that an earlier host survived are probed too.
constexpr uint64_t kUnexplainedDeathsMax = 8;

}  // namespace

rt::Task<Result<>> Instance::recover(rt::Cx& cx, Stored from) {
  const Suspect suspect = from.record.suspect;
  from.record.suspect.running = false;
  ++from.record.recoveries;
  ASPEN_CO_CHECK(co_await acquire(cx, std::move(from), Phase::recovering));
  if (how_ == Start::follower) {
    open_gate(UINT64_MAX);
  } else if (const Result<> loaded = co_await load(cx); !loaded) {
    if (loaded.error().code != code::REMOTE_ERROR) co_return loaded;
    if (from_.record.policy.supervised)
      co_return co_await release(cx, [&](Record& record) {
        mark_exited(record, ExitKind::error, loaded.error().message);
        record.failure = loaded.error();
      });
    ASPEN_CO_CHECK(co_await storage_.update(
        cx, owner_, [this](Record& record) { record.recoveries = from_.record.recoveries - 1; }));
    co_return loaded;
  }
  ASPEN_CO_CHECK(co_await open_subscriptions(cx));
  if (from_.record.recoveries > 1) ASPEN_CO_CHECK(co_await investigate(cx, suspect));
  ASPEN_CO_CHECK(co_await replay(cx, UINT64_MAX));
  ASPEN_CO_CHECK(co_await until(cx, [this] { return inbox_.backlog() == 0 && gate_ == UINT64_MAX; }));
  from_.record.suspect = {};
  ASPEN_CO_CHECK(co_await storage_.update(cx, owner_, [this](Record& record) {
    record.phase = Phase::running;
    record.failure.reset();
    record.recoveries = 0;
    record.suspect = {};
    record.exit_position = std::min(record.exit_position, processed());  // a volatile daemon goes back
  }));
  // Its sender will retry an input that killed the last host, and only a logged one can be found.
  if (owner_.epoch > 1) log_until_ = cx.after(kProbationTime);
  co_return Result<>();
}

rt::Task<Result<>> Instance::investigate(rt::Cx& cx, Suspect suspect) {
  if (suspect.running &&
      suspect.attempts >= (settings().attempts_max != 0 ? settings().attempts_max : kHostDeathsDefault))
    ASPEN_CO_CHECK(co_await quarantine(cx, suspect, "the host died while processing it"));
  uint64_t survived = 0;
  uint64_t last = processed();
  for (uint64_t before = UINT64_MAX; std::exchange(before, last) != last;) {
    ASPEN_CO_TRY(const std::vector<Batch> batches, co_await storage_.read_log(cx, last + 1));
    for (const Batch& batch : batches) {
      if (batch.first != last + 1) break;
      last += batch.inputs.size();
      survived = batch.processed;
    }
  }
  if (suspect.position != 0) survived = suspect.position - 1;
  if (from_.record.recoveries > kUnexplainedDeathsMax) survived = 0;
  survived = std::max(survived, processed());
  if (survived >= last) co_return Result<>();
  gate_ = survived;
  launch("daemon probe", [=, this](rt::Cx& task) { return probe(task, suspect, last); });
  co_return Result<>();
}

rt::Task<Result<>> Instance::probe(rt::Cx& cx, Suspect suspect, uint64_t last) {
  ProbeLock& lock = services_.probe;
  const auto name_suspect = [this](Record& record) {
    record.suspect = from_.record.suspect;
    record.recoveries = 1;
  };
  for (;;) {
    ASPEN_CO_CHECK(co_await until(cx, [this] { return processed() >= gate_; }));
    if (gate_ == last) break;
    while (lock.instance != owner_.instance && cx.now() < lock.until)
      ASPEN_CO_CHECK(co_await wait_until(cx, lock.released, lock.until));
    lock.instance = owner_.instance;
    lock.until = cx.after(kProbeTimeMax);
    const uint64_t position = gate_ + 1;
    from_.record.suspect = {position,
                            position == suspect.position ? suspect.attempts + 1 : kFirstProbedAttempt, true};
    ASPEN_CO_CHECK(co_await storage_.update(cx, owner_, name_suspect));
    open_gate(position);
  }
  from_.record.suspect = {};
  ASPEN_CO_CHECK(co_await storage_.update(cx, owner_, name_suspect));
  release_probe_lock();
  open_gate(UINT64_MAX);
  co_return Result<>();
}

void Instance::release_probe_lock() {
  if (services_.probe.instance != owner_.instance) return;
  services_.probe.instance = 0;
  services_.probe.until = 0;
  services_.probe.released.notify_one();
}

// Returns the error for the input's caller.
rt::Task<Result<Error>> Instance::quarantine(rt::Cx& cx, Suspect suspect, std::string reason) {
  const std::string error = fmt::format("{} crashed on event {}, which is now in its quarantine: {}",
                                        label(name_), suspect.position, reason);
  ASPEN_CO_TRY(const bool moved,
               co_await storage_.quarantine(cx, owner_, {.suspect = suspect, .reason = reason}, error));
  if (moved) {
    ++from_.record.quarantined;
    ++services_.totals.quarantined;
    log(LogLevel::warn, "{} quarantined event {} after attempt {}: {:?}", label(name_), suspect.position,
        suspect.attempts, reason);
  }
  co_return Result<Error>(std::in_place, code::REMOTE_ERROR, error);
}

void Instance::leave(module::Ordered<> how) {
  if (stage_ < Stage::acquired) return end({kFenced, "it exited or crashed during the replay"});
  leaving_ = true;
  launch("daemon exit", std::move(how));
}

// An input that is not logged is lost with the state, unless its sender tries again.
rt::Task<Result<>> Instance::crash(rt::Cx& cx, uint64_t position, bool logged, std::string reason) {
  Suspect suspect = from_.record.suspect.position == position ? from_.record.suspect : Suspect{position};
  if (!std::exchange(suspect.running, false)) ++suspect.attempts;
  if (suspect.attempts >= settings().attempts_max) {
    Error error(code::REMOTE_ERROR, fmt::format("{} crashed: {}", label(name_), reason));
    if (logged) {
      ASPEN_CO_TRY(error, co_await quarantine(cx, suspect, reason));
    }
    last_reply_ = Reply{.error = error};
    suspect = {};
  }
  co_return co_await release(cx, [&](Record& record) {
    record.suspect = suspect;
    mark_exited(record, ExitKind::error, reason);
    if (!record.policy.supervised && record.policy.group.empty()) record.phase = Phase::recovering;
  });
}

rt::Task<Result<>> Instance::exit(rt::Cx& cx, uint64_t position, std::string reason) {
  for (const auto& [queue, outputs] : outputs_.queues()) start_delivery(queue);
  const TimeNs give_up = cx.after(kExitFlushTime);
  while (outputs_.size() > 0 && cx.now() < give_up)
    ASPEN_CO_CHECK(co_await wait_until(cx, changed_, give_up));
  co_return co_await release(cx, [&](Record& record) {
    record.exit_position = position;
    record.suspect = {};
    mark_exited(record, reason.empty() ? ExitKind::normal : ExitKind::error, reason);
  });
}

// Gives the daemon up. Always fails, so that the instance ends.
rt::Task<Result<>> Instance::release(rt::Cx& cx, std::function<void(Record&)> change) {
  for (;;) {
    ASPEN_CO_TRY(Stored stored, co_await storage_.read(cx));
    if (stored.owner != owner_) break;
    stored.record.recoveries = 0;
    stored.record.failure.reset();
    stored.record.delivered = outputs_.delivered();
    change(stored.record);
    const Result<> released = co_await storage_.release(cx, std::move(stored));
    if (released) break;
    if (released.error().code != kFenced) co_return released;
  }
  co_return fail(kFenced, "it has exited or crashed");
}

}  // namespace aspen::daemon
