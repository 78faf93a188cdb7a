#include "core/modules/daemon/migration.h"

#include "core/base/reason.h"
#include "core/modules/daemon/placement/drainer.h"
#include "core/modules/daemon/placement/placement.h"
#include "core/net/limits.h"

namespace aspen::daemon {
namespace {

constexpr DurationNs kCaughtUpTime = 20 * kMillisecond;

std::unexpected<Error> aborted_error() {
  return fail(Code::UNAVAILABLE, "an operator aborted it");
}

}  // namespace

bool is_fault_of_target(const Error& error) {
  return error.code != Code::DEADLINE_EXCEEDED && mention_of(Reason::restore_failed, error.message);
}

// A planned move is usually part of a deployment, and a kind need not have a version.
bool Migration::should_pause(const Services& services, const Instance& source, const NodeId& target) {
  if (source.parked()) return true;
  const mesh::Peer* peer = services.mesh.peer(target);
  if (peer != nullptr && offer_of(*peer, source.kind()).version != source.version()) return true;
  return services.drainer->must_leave(source) && source.state_bytes() <= kPausedStateBytesMax &&
         !source.pause_was_wasted;
}

Migration::Migration(Services& services, Instance& source, const Migrate& request, bool pause)
    : services_(services),
      source_(source),
      storage_(services.storage(source.name())),
      request_(request),
      id_(services.node.executor.env().random_u64() | 1U),
      pause_(pause) {}

rt::Task<Result<Answer>> Migration::run(rt::Cx& cx) {
  if (request_.target == services_.id()) co_return Moved{source_.owner().epoch, 0};
  Result<> outcome = co_await within(cx, request_.timeout, [this](rt::Cx& task) {
    return first_of(task, std::bind_front(&Migration::run_phases, this),
                    std::bind_front(&Migration::watch_record, this));
  });
  services_.totals.migrating.erase(source_.name());
  Result<Answer> answer = co_await conclude(cx, std::move(outcome));
  ++(answer && std::holds_alternative<Moved>(*answer) ? services_.totals.migrations
                                                      : services_.totals.migration_failures);
  co_return answer;
}

// Fails once an operator has aborted the migration, even if its phase hangs.
rt::Task<Result<>> Migration::watch_record(rt::Cx& cx) {
  for (;;) {
    ASPEN_CO_CHECK(co_await cx.sleep(kRetryDelayMax));
    if (!recorded_) continue;
    const auto stored = co_await storage_.read(cx);
    if (stored && stored->owner == source_.owner() && stored->record.migration != id_)
      co_return aborted_error();
  }
}

rt::Task<Result<Answer>> Migration::conclude(rt::Cx& cx, Result<> outcome) {
  const uint64_t epoch = source_.owner().epoch;
  if (outcome) {
    source_.end({kFenced, "it has migrated"});
    if (pause_) moved_.pause = cx.now() - paused_at_;
    co_return moved_;
  }
  if (pause_ && phase_ == Phase::restore && cx.now() - phase_began_ >= kStuckTime)
    source_.pause_was_wasted = true;
  std::optional<bool> aborted;
  const Result<> abandoned = co_await storage_.update(cx, source_.owner(), [&](Record& record) {
    if (!aborted) aborted = recorded_ && record.migration != id_;
    record.phase = Phase::running;
    record.migration = 0;
    record.notes.paused = record.notes.paused && source_.holding();
  });
  if (aborted == true) outcome = aborted_error();
  if (abandoned) co_return std::unexpected(explain(outcome.error()));

  source_.end(abandoned.error());
  const auto stored = co_await storage_.read(cx);
  if (stored && stored->record.epoch == epoch + 1 && stored->record.host == request_.target) {
    co_return Moved{epoch + 1, cx.now() - phase_began_};
  }
  co_return Retry{abandoned.error().message, true};
}

rt::Task<Result<>> Migration::run_phases(rt::Cx& cx) {
  const bool is_saved = source_.parked();
  if (!is_saved) ASPEN_CO_CHECK(co_await enter(cx, Phase::snapshot));
  ASPEN_CO_CHECK(co_await source_.snapshot(cx, pause_ && !ASPEN_MUTANT("daemon-migrates-unpaused")));
  paused_at_ = cx.now();
  if (!is_saved) ASPEN_CO_CHECK(co_await enter(cx, Phase::transfer));
  ASPEN_CO_CHECK(co_await source_.wait_checkpoint(cx));
  ASPEN_CO_CHECK(co_await enter(cx, Phase::restore));
  ASPEN_CO_CHECK(co_await step_target(cx));
  if (!is_saved) ASPEN_CO_CHECK(co_await enter(cx, Phase::replay));
  // Messages from before the target subscribed can reach it only through the log.
  ASPEN_CO_CHECK(co_await source_.drain_subscriptions(cx));
  if (!is_saved) ASPEN_CO_CHECK(co_await catch_up(cx));
  // A target of an earlier release repeats all outputs after Record::delivered.
  Deliveries& outputs = source_.deliveries();
  auto stopped = services_.links.takes(request_.target, kProgressVersion)
                     ? outputs.hand_over(cx)
                     : outputs.flush(cx, kCloseFlushTime);
  ASPEN_CO_CHECK(co_await std::move(stopped));
  ASPEN_CO_CHECK(co_await enter(cx, Phase::cutover));
  co_return co_await step_target(cx);
}

rt::Task<Result<>> Migration::enter(rt::Cx& cx, Phase phase) {
  phase_ = phase;
  phase_began_ = cx.now();
  services_.totals.migrating[source_.name()] = phase;
  bool aborted = false;
  ASPEN_CO_CHECK(co_await storage_.update(cx, source_.owner(), [&](Record& record) {
    aborted = recorded_ && record.migration != id_;
    if (aborted) return;
    record.phase = phase_;
    record.target = request_.target;
    record.notes.paused = pause_ && phase_ >= Phase::restore;
    if (phase_ == Phase::cutover) source_.deliveries().write_to(record);
    if (std::exchange(record.migration, id_) != id_) record.forced = false;
  }));
  recorded_ = true;
  co_return aborted ? aborted_error() : Result<>();
}

// Steps may be repeated, so a lost connection is retried while the target seems alive.
rt::Task<Result<>> Migration::step_target(rt::Cx& cx) {
  const TimeNs give_up = cx.after(limits::kHandshakeTimeout);
  for (rt::Backoff backoff = kRetries;;) {
    const Step step{phase_, id_, source_.processed()};
    ASPEN_CO_CHECK(co_await source_.store_outcomes(cx));
    ASPEN_CO_TRY(const Answer answer,
                 co_await services_.links.ask(cx, request_.target, source_.name(), step));
    if (const auto* moved = std::get_if<Moved>(&answer)) {
      moved_ = *moved;
      co_return Result<>();
    }
    const auto* retry = std::get_if<Retry>(&answer);
    if (retry == nullptr) co_return fail(Code::PROTOCOL, "the target gave an unexpected answer");
    const mesh::Peer* target = services_.mesh.peer(request_.target);
    if (cx.now() >= give_up || (target != nullptr && !target->live()))
      co_return fail(Code::UNAVAILABLE, "{}", retry->reason);
    ASPEN_CO_CHECK(co_await cx.sleep(backoff.next()));
  }
}

// Each round replays what the source processed during the round before, for as long as that halves the lag.
rt::Task<Result<>> Migration::catch_up(rt::Cx& cx) {
  for (DurationNs previous = kNever;;) {
    const TimeNs began = cx.now();
    ASPEN_CO_CHECK(co_await step_target(cx));
    const DurationNs took = cx.now() - began;
    if (took <= kCaughtUpTime || took > previous / 2) co_return Result<>();
    previous = took;
  }
}

Error Migration::explain(const Error& cause) const {
  return {
      cause.code, Applied::NO,
      fmt::format(
          "{} stays on node {}: its migration to node {} failed in the {} phase: {}", label(source_.name()),
          services_.id().short_string(), request_.target.short_string(), to_string(phase_),
          cause.code == Code::DEADLINE_EXCEEDED ? "it did not finish before the deadline" : cause.message)};
}

}  // namespace aspen::daemon
