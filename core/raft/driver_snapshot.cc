// Snapshots, which others are sent and this member takes, and the log, which is cut where they are.
#include <algorithm>

#include "core/base/buggify.h"
#include "core/base/memory_budget.h"
#include "core/base/mutant.h"
#include "core/raft/driver.h"
#include "core/raft/limits.h"

namespace aspen::raft {
namespace {

// A log grows to so many times its limit for followers that would need a snapshot else, and for newcomers,
// which would need another one.
constexpr size_t kKeptForFollowers = 4;
constexpr size_t kKeptForNewcomers = 16;
// What is more is not cut, because the state is not saved, and would take the other groups' room.
constexpr size_t kKeptForTheState = 20;
constexpr DurationNs kForcedCompactionPause = 5 * kSecond;

}  // namespace

// --- to others ---

void Driver::send_snapshot(Message offer) {
  if (halted_ || (!damage_.empty() && !ASPEN_MUTANT("raft-damaged-state-is-copied")))
    return core_.snapshot_sent(offer.to, false, executor_.now());
  auto copy = unfinished_.take_copy(offer.to, core_.first_index() - 1);
  if (!copy) {
    auto source = machine_.snapshot();
    if (!source && source.error().code == Code::UNAVAILABLE) {
      return core_.snapshot_sent(offer.to, false, executor_.now());
    }
    if (!source) return fail_stop(source.error());
    const Index index = (*source)->index().value_or(machine_.applied());
    copy = SnapshotCopy{core_.snapshot_meta(index), std::move(*source)};
  }
  core_.snapshot_sends(offer.to, copy->meta.index);
  offer.snapshot = copy->meta;
  transport_.send_snapshot(std::move(offer), copy->source);
}

void Driver::snapshot_sent(const Message& offer, std::shared_ptr<SnapshotSource> source,
                           const Result<>& result) {
  const bool again = !result && result.error().code != Code::CORRUPT && core_.role() == Role::leader;
  // A later copy may be smaller, and nothing that this one has gives its room back here.
  const bool too_large =
      again && result.error().code == Code::OVERLOADED && !ASPEN_MUTANT("raft-snapshot-copy-holds-the-room");
  if (again && !too_large) unfinished_.keep_copy(offer.to, {*offer.snapshot, std::move(source)});
  core_.snapshot_sent(offer.to, result.has_value(), executor_.now());
  wake();
}

// --- from the leader ---

Result<IncomingSnapshot> Driver::receive_snapshot(const Message& offer) {
  if (frozen() || paused_ || ASPEN_BUGGIFY("raft-driver-snapshot-refused")) {
    return fail(Code::UNAVAILABLE, "this member takes no messages at the moment");
  }
  // Also when it is not wanted: the core's answer tells the leader how far this member is.
  core_.step(offer, executor_.now());
  wake();
  if (receiving_ || !core_.snapshot_wanted(offer)) {
    return fail(Code::UNAVAILABLE, "the snapshot at {} is not wanted",
                offer.snapshot ? offer.snapshot->index : 0);
  }
  if (core_.leader() != offer.from) {
    return fail(Code::UNAVAILABLE, "peer {:x} does not lead term {}", offer.from, offer.term);
  }
  auto incoming = unfinished_.take_incoming(offer);
  if (!incoming) {
    ASPEN_TRY(auto sink, machine_.restore(*offer.snapshot));
    const uint64_t chunks = sink->chunks();
    incoming = IncomingSnapshot{std::move(sink), chunks};
  }
  receiving_ = true;
  lag_.committed(offer.snapshot->index, awake_);
  return *std::move(incoming);
}

void Driver::abandon_snapshot(const Message& offer, IncomingSnapshot incoming) {
  receiving_ = false;
  if (incoming.sink && !closing_ && !failure_) unfinished_.keep_incoming(offer, std::move(incoming));
}

void Driver::install_snapshot(Message offer, std::shared_ptr<SnapshotSink> sink,
                              std::move_only_function<void(Result<>)> done) {
  receiving_ = false;
  bool wanted = core_.snapshot_wanted(offer) || ASPEN_MUTANT("raft-driver-stale-snapshot-installed");
  if (frozen() || paused_ || !wanted) {
    return done(fail(Code::UNAVAILABLE, "the snapshot is no longer wanted"));
  }
  installing_ = true;
  install_ = std::make_shared<Install>(std::move(offer), std::move(sink), std::move(done));
  begin_install();
}

// Writes in flight end first: an append acknowledged after the reset would be wiped with the old log.
void Driver::begin_install() {
  start_write();
  if (!install_ || write_in_flight_ || compacting_) return;
  auto install = std::exchange(install_, nullptr);
  if (failure_) return install_done(install, std::unexpected(*failure_));
  auto result = std::make_shared<Result<>>();
  auto reset_log = [this, install, result] {
    // What was refused, also for want of room, replaced nothing. After any other error the disk may hold the
    // new state.
    const bool refused =
        !*result && (result->error().code == Code::CORRUPT || result->error().code == Code::OVERLOADED);
    if (!*result && !refused) fail_stop(result->error());
    if (!*result) return install_done(install, *result);
    std::vector<LogWrite> log;
    bool reset = !ASPEN_MUTANT("raft-driver-no-log-reset-after-snapshot");
    if (reset) log.push_back({.reset = *install->offer.snapshot});
    log_.write(std::move(log), [this, install](Result<> result) {
      if (!result) fail_stop(result.error());
      install_done(install, result);
    });
  };
  auto submitted = background_.submit([install, result] { *result = install->sink->finish(); }, reset_log);
  if (!submitted) install_done(install, submitted);
}

void Driver::install_done(const std::shared_ptr<Install>& install, const Result<>& result) {
  installing_ = false;
  if (result) {
    skip_applied();
    const Error in_doubt = not_leader(Applied::MAYBE);
    for (auto& [index, reply] : std::exchange(waiting_, {})) reply(std::unexpected(in_doubt));
    for (auto& [index, done] : std::exchange(changes_, {})) done(std::unexpected(in_doubt));
    core_.snapshot_installed(install->offer, executor_.now());
  }
  wake();
  install->done(result);
  finish_close();
}

// --- compaction ---

size_t Driver::held_bytes_max() const {
  return fit_memory(MemoryPart::held_log, log_.share_bytes());
}

// Whether the log has so many times what it should.
bool Driver::log_is_over(size_t times) const {
  const Index count = core_.last_index() - core_.first_index() + 1;
  return count > times * options_.log_entries_max ||
         core_.log_size_bytes() > std::min(times * options_.log_bytes_max, held_bytes_max());
}

// Half of the log stays, and what others are still to get from it, while it does not grow too large.
Result<> Driver::check_log() const {
  const size_t limit = options_.log_bytes_max;
  const size_t most = std::max(2 * limit, std::min(kKeptForTheState * limit, log_.share_bytes()));
  if (core_.log_size_bytes() <= most || ASPEN_MUTANT("raft-driver-log-without-end")) return {};
  return fail(Code::OVERLOADED,
              "the log has {} bytes; at most {}, until the state that would replace it is saved",
              core_.log_size_bytes(), most);
}

Index Driver::compactable() const {
  const Index half = core_.last_index() - (core_.last_index() - core_.first_index() + 1) / 2;
  if (machine_.unrepeatable() >= core_.first_index()) return std::max(half, machine_.unrepeatable());
  if (ASPEN_MUTANT("raft-driver-compacts-what-followers-need")) return half;
  // A copy whose stream broke is sent again, with what comes after it.
  const Index needed = std::min(half, unfinished_.oldest_copy());
  if (!log_is_over(kKeptForFollowers)) return std::min(needed, core_.followers_have());
  if (!log_is_over(kKeptForNewcomers)) return std::min(needed, core_.newcomers_have());
  return half;
}

void Driver::maybe_compact() {
  const Index count = core_.last_index() - core_.first_index() + 1;
  const bool must = !frozen() && machine_.unrepeatable() >= core_.first_index();
  bool over = must || log_is_over(1) || ASPEN_BUGGIFY("raft-driver-compact-early");
  if (!over || compacting_ || frozen() || halted_ || executor_.now() < compact_after_) return;
  // For little, one flush would follow the other.
  if (!must && std::min(machine_.applied(), compactable()) < core_.first_index() + count / 4) return;
  if (must) compact_after_ = executor_.now() + kForcedCompactionPause;
  compacting_ = true;
  auto durable = std::make_shared<Result<Index>>(0);
  auto flush = [this, durable] {
    *durable = ASPEN_MUTANT("raft-driver-compacts-unflushed") ? machine_.applied() : machine_.flush();
  };
  auto submitted = background_.submit(std::move(flush), [this, durable] { compact_done(*durable); });
  if (!submitted) compacting_ = false;  // the lane is busy; the next turn asks again
}

void Driver::compact_done(const Result<Index>& durable) {
  const bool no_room = !durable && durable.error().code == Code::OVERLOADED;
  if (!durable && !no_room) {
    halted_ = true;
    if (!survives(durable.error(), true)) fail_stop(durable.error());
  }
  Index target = durable ? std::min(*durable, compactable()) : 0;
  if (target < core_.first_index()) compact_after_ = executor_.now() + limits::kLogRoomPeriod;
  bool forgone = ASPEN_BUGGIFY("raft-driver-compact-forgone");  // flushed for nothing, as before a crash
  if (failure_ || closing_ || installing_ || forgone || target < core_.first_index()) {
    return compact_ended({});
  }
  if (ASPEN_BUGGIFY("raft-driver-compact-little")) target = core_.first_index();
  SnapshotMeta meta = core_.snapshot_meta(target);
  std::vector<LogWrite> log;
  log.push_back({.compact = meta});
  log_.write(std::move(log), [this, meta](Result<> result) {
    if (result) core_.compacted(meta);
    compact_ended(result);
  });
}

void Driver::compact_ended(const Result<>& result) {
  compacting_ = false;
  if (!result && !given_up_on_close(result)) fail_stop(result.error());
  if (installing_) begin_install();
  finish_close();
}

}  // namespace aspen::raft
