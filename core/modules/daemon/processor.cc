// What a Processor admits, and its timers and checkpoints.
#include "core/modules/daemon/processor.h"

#include "core/base/codes.h"
#include "core/base/mutant.h"

namespace aspen::daemon {

Processor::Processor(std::string name, const Stored& from, const Owner& owner, uint32_t version)
    : inbox(owner.epoch,
            from.record.settings.mailbox != 0 ? from.record.settings.mailbox : kBacklogEventsMax),
      name_(std::move(name)),
      from_(from),
      owner_(owner),
      version_(version),
      before_(from.record.notes) {}

void Processor::restore(Checkpoint& checkpoint) {
  inbox.restore(checkpoint);
  if (!ASPEN_MUTANT("daemon-forgets-timers")) timers_.restore(checkpoint);
  outputs.restore(checkpoint);
}

void Processor::stand_by() {
  standing_by_ = true;
  gate_ = inbox.processed();
}

void Processor::take_over(const Notes& before) {
  standing_by_ = false;
  before_ = Before(before);
}

// A host that stores no outcomes may have used any sequence number that its inputs allowed.
bool Processor::settle() {
  if (inbox.processed() == from_.record.checkpoint.position) return false;
  if (before_.unchecked && !settings().is_volatile) {
    outputs.continue_after(std::max(outputs.last(), inbox.processed() * kEffectsMax));
    return true;
  }
  return before_.accepted;
}

bool Processor::offer(const NodeId& sender, Event event, Respond respond, Share share) {
  std::optional<Answer> refusal = obstacle(event.source.has_value());
  // Outputs have no caller to handle an error.
  if (!refusal && inbox.full_for(share) && settings().reject_when_full && !event.source) {
    refusal = Reply{.error = Error(code::BACKPRESSURE,
                                   fmt::format("the mailbox of {} is full, with {} events; send again later",
                                               label(name_), inbox.backlog()))};
  }
  const bool refused = refusal || inbox.full_for(share);
  counted.refused += refused ? 1 : 0;
  inbox.offer(sender, std::move(event), std::move(respond), refusal, share);
  return !refused;
}

void Processor::withdraw(Batch refused, const Error& why) {
  inbox.withdraw(std::move(refused), why);
  timers_wait_for_ = std::min(timers_wait_for_, inbox.accepted());
  at_quota_ = true;
}

// Daemons may send for longer than others, so that two which send to each other can catch up.
std::optional<Answer> Processor::obstacle(bool from_daemon) const {
  if (!snapshot_outcome_ && log_bytes() >= kFailingLogBytesMax) {
    return Reply{
        .error = Error(code::BACKPRESSURE, fmt::format("the log of {} is full until a snapshot succeeds: {}",
                                                       label(name_), snapshot_outcome_.error().message))};
  }
  if (log_bytes() >= kLogBytesMax) return Retry{"its log is full until the next checkpoint"};
  if (failed_bytes_ >= kFailedBytesMax) return Retry{"its failed events wait for space in its quarantine"};
  if (outputs.bytes() >= (from_daemon ? 2 : 1) * kOutputBytesMax)
    return Retry{fmt::format("it has {} undelivered outputs", outputs.size())};
  return {};
}

std::optional<EventKind> Processor::pressure(bool refused) {
  const size_t events = 4 * inbox.backlog();
  const size_t bytes = 4 * inbox.backlog_bytes();
  const bool crowded =
      (refused && inbox.full()) ||
      (inbox.backlog() > 1 && (events > 3 * inbox.capacity() || bytes > 3 * kBacklogBytesMax));
  const bool relaxed = events <= inbox.capacity() && bytes <= kBacklogBytesMax;
  if (!(backpressure_ ? relaxed : crowded)) return {};
  backpressure_ = !backpressure_;
  return backpressure_ ? EventKind::backpressure_on : EventKind::backpressure_off;
}

DurationNs Processor::timer_delay(TimeNs now, WallNs wall) {
  if (timers_.next() == kNever || gate_ != kOpen || inbox.processed() < timers_wait_for_ || obstacle(false))
    return kNever;
  if (now >= check_clock_at_) {
    check_clock_at_ = now + kTimerRecheckPeriod;
    timers_.limit_waits(wall);
  }
  return std::clamp<DurationNs>(timers_.next() - wall, 0, kTimerRecheckPeriod);
}

void Processor::fire_timers(WallNs wall) {
  for (Input& input : timers_.due(wall)) inbox.offer_own(std::move(input));
  defer_timers();
}

TimeNs Processor::checkpoint_due() const {
  if (unsaved_.since == kNever) return kNever;
  if (at_quota_ || unsaved_.events >= kCheckpointEvents || unsaved_.bytes >= kCheckpointBytes ||
      unsaved_.work_time >= kCheckpointWorkTime)
    return rest_until_;
  DurationNs interval = settings().checkpoint_interval;
  if (interval == 0 && settings().is_volatile) interval = kVolatileCheckpointInterval;
  return interval == 0 ? kNever : std::max(rest_until_, unsaved_.since + interval);
}

// What another host has processed keeps its version.
void Processor::cut() {
  pause();
  const auto first = std::ranges::find_if(queued_, [this](const Queued& item) {
    return item.position != 0 && !is_replay(item) && item.position > history.known();
  });
  if (!limits_lookahead_ || first == queued_.end() || first->position > gate_) return;
  cut_at_ = gate_ = first->position - 1;
  const auto snapshot = std::ranges::find(first, queued_.end(), 0U, &Queued::position);
  if (snapshot != queued_.end()) queued_.splice(first, queued_, snapshot);
}

std::vector<Batch> Processor::unlogged_rest() const {
  std::vector<Batch> rows;
  size_t bytes = 0;
  for (const Queued& item : queued_) {
    if (item.logged) continue;
    if (rows.empty() || bytes >= kBatchBytes ||
        rows.back().first + rows.back().inputs.size() != item.position) {
      rows.push_back({.epoch = item.epoch, .first = item.position, .processed = inbox.processed()});
      rows.back().time = item.time;
      bytes = 0;
    }
    bytes += rows.back().inputs.emplace_back(item.input).cost();
  }
  return rows;
}

void Processor::note_logged(const Batch& batch) {
  for (Queued& item : queued_) item.logged |= item.position - batch.first < batch.inputs.size();
}

// The snapshot queues behind whole batches, so only a cut splits a row of the log.
void Processor::begin_checkpoint(bool held) {
  held_ = held;
  covered_ = std::exchange(unsaved_, {});
  auto behind = queued_.end();
  while (behind != queued_.begin() && std::prev(behind)->position > gate_) {
    const size_t cost = (--behind)->input.cost();
    covered_.bytes -= std::min(covered_.bytes, cost);
    unsaved_ = {unsaved_.events + 1, unsaved_.bytes + cost, 0, covered_.since};
  }
  queued_.insert(behind, Queued{});
}

Work Processor::run_snapshot(TimeNs now) {
  if (running_.empty()) working_since_ = now;
  running_.emplace_back();
  return {.kind = WorkKind::snapshot, .name = name_, .data = {}, .channel = {}};
}

void Processor::end_hold() {
  held_ = false;
  queued_.pop_front();
}

void Processor::snapshot_progress(TimeNs now) {
  if (!running_.empty() && busy_with() == 0) working_since_ = now;
}

Checkpoint Processor::finish_snapshot(TimeNs now) {
  running_.pop_front();
  working_since_ = now;
  unsaved_.work_time = 0;
  Checkpoint checkpoint = inbox.save();
  timers_.save(checkpoint);
  outputs.save(checkpoint);
  return checkpoint;
}

void Processor::end_checkpoint(const Result<>& outcome) {
  snapshot_outcome_ = outcome;
  at_quota_ = !outcome && outcome.error().code == Code::QUOTA_EXCEEDED;
  const Unsaved covered = std::exchange(covered_, {});
  if (outcome) return;
  unsaved_.events += covered.events;
  unsaved_.bytes += covered.bytes;
  unsaved_.since = std::min(unsaved_.since, covered.since);
}

Statistics Processor::statistics(TimeNs now) const {
  Statistics all = counted;
  if (!running_.empty() && busy_with() != 0) all.busy += now - working_since_;
  all.position = inbox.processed();
  all.mailbox = inbox.backlog();
  all.mailbox_bytes = inbox.backlog_bytes();
  all.outputs_pending = outputs.size();
  all.timers = timers_.size();
  all.log_bytes = log_bytes();
  all.checkpoint_position = from_.record.checkpoint.position;
  all.state_bytes = from_.record.checkpoint.state_bytes;
  all.quarantined = from_.record.quarantined;
  if (!snapshot_outcome_) all.snapshot_error = snapshot_outcome_.error().message;
  return all;
}

}  // namespace aspen::daemon
