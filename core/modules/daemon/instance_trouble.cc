// Keeps an Instance's troubles in its notes, where callers and operators read them.
#include "core/modules/daemon/instance.h"
#include "core/modules/daemon/trouble.h"

namespace aspen::daemon {

TimeNs Instance::patience() const {
  if (busy_since() == kNever) return active_at_ + kHandOverStallTime;
  return busy_since() + (core_.busy_with() == 0 ? kHandOverSnapshotTime : kStuckTime);
}

std::string Instance::why_stuck() const {
  if (leaving_ || busy_since() == kNever || now() - busy_since() < kStuckTime) return {};
  return stuck_text(name_, owner_.host, core_.busy_with());
}

std::pair<Trouble, std::string> Instance::trouble() const {
  if (std::string stuck = why_stuck(); !stuck.empty()) return {Trouble::stuck, std::move(stuck)};
  const Result<>& outcome = core_.snapshot_outcome();
  const std::string refusal = checkpoints_.refusal();
  if (outcome && refusal.empty()) {
    // Earlier releases know no other kind of trouble for these.
    if (!log_problems_.empty()) return {Trouble::unsaved, log_problems_.begin()->second};
    if (core_.outputs.bytes() < kOutputBytesMax / (notes().trouble == Trouble::unsaved ? 2 : 1)) return {};
    return {Trouble::unsaved,
            fmt::format("the outbox of {} has filled up, so its senders wait; check the receivers of {:?}",
                        label(name_), core_.outputs.oldest().to.name)};
  }
  return {Trouble::unsaved,
          fmt::format("{} gets no new checkpoint, so correct this before its host closes: {}", label(name_),
                      refusal.empty() ? outcome.error().message : refusal)};
}

bool Instance::report_is_current() const {
  const bool is_new = stage_ >= Stage::serving && core_.divergence().position > notes().tolerated.position;
  if (is_new || notes().waits_for != waits_for_) return false;
  if (notes().trouble == Trouble::diverged) return true;
  const auto [kind, problem] = trouble();
  return kind == notes().trouble && (kind != Trouble::stuck || problem == notes().problem);
}

void Instance::report() {
  if (!owns() || leaving_) return;
  if (!watchdog_.armed() && busy_since() != kNever && busy_since() + kStuckTime > now())
    watchdog_.arm(busy_since() + kStuckTime);
  if (!reporting_ && !report_is_current()) {
    reporting_ = true;
    launch("daemon report", [this](rt::Cx& cx) { return write_report(cx); });
  }
}

rt::Task<Result<>> Instance::write_report(rt::Cx& cx) {
  while (!leaving_ && !report_is_current()) {
    const std::pair<Trouble, std::string> current = trouble();
    const bool is_new = core_.divergence().position > notes().tolerated.position;
    if (current.first == Trouble::stuck) log(LogLevel::warn, "{}", current.second);
    const Result<> written = co_await update(cx, [&, callee = waits_for_](Record& record) {
      record.notes.waits_for = callee;
      if (is_new) record.notes.tolerated = core_.divergence();
      if (record.notes.trouble == Trouble::diverged) return;
      std::tie(record.notes.trouble, record.notes.problem) = current;
    });
    if (!leaving_) ASPEN_CO_CHECK(written);
  }
  reporting_ = false;
  co_return Result<>();
}

// Daemons that call each other serve nobody until their replays end. The first by name gives way.
rt::Task<Result<>> Instance::watch_replay_call(rt::Cx& cx, std::string callee) {
  if (!broke_cycle_) ASPEN_CO_CHECK(co_await cx.sleep(kReplayWaitTime));
  waits_for_ = callee;
  const std::shared_ptr<void> waiting(nullptr, [this](void*) {
    waits_for_.clear();
    report();
  });
  report();
  for (rt::Backoff backoff = kRetries;;) {
    std::string next = callee;
    for (size_t hops = 0; next > name_ && hops < kReplayCycleMax; ++hops) {
      const Result<Stored> stored = co_await services_.storage(next).read(cx);
      next = stored && stored->hosted() ? stored->record.notes.waits_for : "";
    }
    if (next == name_) break;
    ASPEN_CO_CHECK(co_await cx.sleep(backoff.next()));
  }
  broke_cycle_ = true;
  core_.excuse();
  co_return fail(Code::UNAVAILABLE,
                 "the replays of {} and {} wait for each other; make no call while `replaying`", label(name_),
                 label(callee));
}

}  // namespace aspen::daemon
