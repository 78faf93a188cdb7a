#include "core/backup/mender.h"

#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/rt/backoff.h"

namespace aspen::node {
namespace {

constexpr DurationNs kMendPauseMax = 30 * kSecond;
constexpr DurationNs kMendPoll = 5 * kMillisecond;
constexpr DurationNs kMendPatience = 5 * kSecond;  // for entries to arrive, and for readers to end

}  // namespace

rt::Task<Result<>> Mender::run(rt::Cx& cx) {
  Scrubber& scrubber = replica_.scrubber();
  raft::Driver& driver = replica_.driver();
  rt::Backoff pause(100 * kMillisecond, kMendPauseMax);
  for (;;) {
    const bool is_intact = !scrubber.damage();
    (void)co_await replica_.background().run(cx, [&] { return home_.erase_spare_states(is_intact); });
    if (is_intact) pause.reset();
    while (!scrubber.damage() && is_intact) ASPEN_CO_CHECK(co_await scrubber.await_change(cx));
    // A leader hands over first. One that cannot serves what it has.
    while (scrubber.damage() && (driver.failure() || driver.receiving() ||
                                 ((replica_.group().leads() || replica_.group().is_alone()) && !rebuilds())))
      ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), kHousekeepingPeriod)));
    if (!scrubber.damage()) continue;
    const TimeNs began = cx.now();
    driver.pause(true);
    const Result<> mended = co_await mend(cx);
    driver.pause(false);
    ASPEN_CO_CHECK(cx.checkpoint());
    if (mended) {
      log(LogLevel::warn, "the damaged state is replaced by a new copy; check the disk");
      continue;
    }
    log(LogLevel::warn, "the damaged state is not replaced yet: {}", mended.error().message);
    (void)co_await replica_.background().run(cx, [this] { return home_.erase_spare_states(false); });
    // It has applied nothing meanwhile, and its watches and named stores have waited.
    ASPEN_CO_CHECK(
        co_await cx.sleep(std::max(pause.next(), std::min(3 * (cx.now() - began), kMendPauseMax))));
  }
}

rt::Task<Result<>> Mender::mend(rt::Cx& cx) {
  const store::Store& old = replica_.machine().store();
  ASPEN_CO_CHECK(old.check_room_for_data(old.stored_bytes()));
  const bool skips_entries = !rebuilds();
  ASPEN_CO_CHECK(co_await make_copy(cx));
  co_return co_await exchange(cx, skips_entries);
}

rt::Task<Result<>> Mender::make_copy(rt::Cx& cx) {
  std::shared_ptr<FrameInbox> chunks;
  if (!rebuilds()) {
    ASPEN_CO_TRY(chunks, co_await backups_.ask_for_state(cx));
  }
  std::unique_ptr<kv::StateMachine> copy;
  Result<> made = co_await replica_.background().run(cx, [&]() -> Result<> {
    ASPEN_TRY(auto rows, home_.open_state_copy());
    ASPEN_TRY(copy, kv::StateMachine::open(std::move(rows), replica_.machine().extension()));
    return {};
  });
  if (made) made = co_await (chunks != nullptr ? fetch(cx, *copy, *chunks) : replay(cx, *copy));
  if (chunks != nullptr) {
    chunks->stop();
    if (chunks->stream() != nullptr) chunks->stream()->reset(Code::CANCELLED, "the copy has ended");
  }
  const rt::Cx::Mask mask(cx);
  const Result<> closed = co_await replica_.background().run(cx, [&]() -> Result<> {
    const std::unique_ptr<kv::StateMachine> closing = std::move(copy);
    if (made) ASPEN_CHECK(closing->flush());
    return {};
  });
  co_return made ? closed : made;
}

// Up to the old state's entry, so that nobody who follows the changes misses one.
rt::Task<Result<>> Mender::replay(rt::Cx& cx, kv::StateMachine& copy) {
  constexpr size_t kStepBytes = 1U << 20U;
  const raft::Log& log = replica_.driver().core().log();
  while (copy.applied() < replica_.machine().applied()) {
    if (!replica_.can_rebuild()) co_return fail(Code::UNAVAILABLE, "the log was compacted meanwhile");
    const std::vector<raft::EntryPtr> entries =
        log.slice(copy.applied() + 1, replica_.machine().applied(), kStepBytes);
    ASPEN_CO_CHECK(co_await replica_.background().run(cx, [&] { return copy.apply(entries); }));
  }
  co_return Result<>();
}

rt::Task<Result<>> Mender::fetch(rt::Cx& cx, kv::StateMachine& copy, FrameInbox& chunks) {
  const raft::Driver& driver = replica_.driver();
  std::unique_ptr<raft::SnapshotSink> sink;
  for (;;) {
    ASPEN_CO_TRY(const std::optional<Bytes> chunk, co_await chunks.next(cx));
    if (!chunk) break;
    if (sink == nullptr) {
      kv::SnapshotScan first;
      ASPEN_CO_CHECK(first.add(*chunk));
      for (const TimeNs until = cx.after(kMendPatience);
           driver.known_commit() < first.applied() && cx.now() < until;)
        ASPEN_CO_CHECK(co_await cx.sleep(kMendPoll));
      const raft::Index oldest = std::max(replica_.machine().applied(), driver.core().first_index() - 1);
      if (first.applied() < oldest || first.applied() > driver.known_commit())
        co_return fail(Code::UNAVAILABLE, "the log does not reach the copy's entry {}", first.applied());
      ASPEN_CO_TRY(sink, copy.restore(driver.core().snapshot_meta(first.applied())));
    }
    ASPEN_CO_CHECK(co_await replica_.background().run(cx, [&] { return sink->write(*chunk); }));
  }
  if (!chunks.complete() || sink == nullptr) co_return std::unexpected(chunks.why());
  co_return co_await replica_.background().run(cx, [&] { return sink->finish(); });
}

rt::Task<Result<>> Mender::exchange(rt::Cx& cx, bool skips_entries) {
  raft::Driver& driver = replica_.driver();
  const auto open = [this]() -> Result<std::unique_ptr<store::Store>> {
    if (!ASPEN_MUTANT("node-mended-state-not-taken")) ASPEN_CHECK(home_.replace_state());
    return home_.open_state(cache_bytes_);
  };
  for (const TimeNs until = cx.after(kMendPatience);;) {
    // A leader's lease timers have to hear of every entry.
    if (driver.failure() || (skips_entries && replica_.group().leads()))
      co_return fail(Code::UNAVAILABLE, "this member has stopped, or has begun to lead");
    const Result<bool> replaced = replica_.machine().replace_store(open);
    if (!replaced) driver.storage_failed(replaced.error());
    ASPEN_CO_CHECK(replaced);
    if (*replaced) break;
    if (cx.now() >= until) co_return fail(Code::UNAVAILABLE, "the old state is still being read");
    ASPEN_CO_CHECK(co_await cx.sleep(kMendPoll));
  }
  driver.state_replaced();
  replica_.scrubber().state_replaced();
  co_return Result<>();
}

}  // namespace aspen::node
