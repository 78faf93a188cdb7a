#include "core/raft/log_writer.h"

#include <algorithm>

#include "core/base/log.h"
#include "core/raft/limits.h"

namespace aspen::raft {
namespace {

constexpr DurationNs kTimePerByte = 20;  // 50 MB/s
constexpr DurationNs kOverdue = 250 * kMillisecond;

DurationNs delay_of(DurationNs took, size_t bytes) {
  return std::max<DurationNs>(took - (static_cast<DurationNs>(bytes) * kTimePerByte), 0);
}

}  // namespace

LogWriter::LogWriter(rt::Executor& executor, rt::Lane& lane, LogJournal& logs)
    : executor_(executor), lane_(lane), logs_(logs), turn_end_([this] { start(); }), timer_(executor, [this] {
        maintain();
      }) {
  maintain_after(limits::kLogMaintainPeriod);
}

void LogWriter::Queue::add(LogJournal::Batch batch, Done done) {
  batches.push_back(std::move(batch));
  dones.push_back(std::move(done));
}

void LogWriter::write(GroupId group, std::vector<LogWrite> writes, Done done) {
  queue_.add({.group = group, .writes = std::move(writes)}, std::move(done));
  // Not at once: other groups may have something to write in this turn.
  executor_.at_turn_end(turn_end_);
}

void LogWriter::start() {
  end_closed();
  if (writing_ || queue_.batches.empty()) return;
  writing_ = true;
  write_began_ = executor_.now();
  auto queue = std::make_shared<Queue>(std::exchange(queue_, {}));
  bool syncs = false;
  write_bytes_ = 0;
  for (const LogJournal::Batch& batch : queue->batches) {
    for (const LogWrite& write : batch.writes) {
      syncs |= !write.lazy;
      for (const EntryPtr& entry : write.entries) write_bytes_ += entry->size_bytes();
    }
  }
  // Timed on the lane, or a busy engine thread would pass for a slow disk.
  struct Outcome {
    Result<> result;
    DurationNs took = 0;  // stays 0 on a simulated lane, which delays the completion instead
  };
  auto outcome = std::make_shared<Outcome>();
  auto work = [&logs = logs_, &env = executor_.env(), queue, outcome] {
    const TimeNs began = env.now();
    outcome->result = logs.write(queue->batches);
    outcome->took = env.now() - began;
  };
  auto done = [this, queue, outcome, syncs, alive = std::weak_ptr(alive_)] {
    if (alive.expired()) return;
    if (syncs) note_sync(outcome->took > 0 ? outcome->took : executor_.now() - write_began_, write_bytes_);
    finished(std::move(*queue), outcome->result);
  };
  auto submitted = lane_.submit(std::move(work), std::move(done));
  if (!submitted) finished(std::move(*queue), submitted);
}

void LogWriter::note_sync(DurationNs took, size_t bytes) {
  sync_delays_ += delay_of(took, bytes);
  ++syncs_;
}

std::optional<DurationNs> LogWriter::take_sync_delay() {
  std::optional<DurationNs> delay;
  if (syncs_ > 0) delay = std::exchange(sync_delays_, 0) / std::exchange(syncs_, 0);
  const DurationNs pending = writing_ ? delay_of(executor_.now() - write_began_, write_bytes_) : 0;
  return pending >= kOverdue ? std::max(pending, delay.value_or(0)) : delay;
}

void LogWriter::finished(Queue queue, const Result<>& result) {
  writing_ = false;
  if (result) sync_times_.add(executor_.now() - write_began_);
  executor_.at_turn_end(turn_end_);
  std::vector<Done> ended;
  bool shorter = false;
  for (size_t i = 0; i < queue.batches.size(); ++i) {
    LogJournal::Batch& batch = queue.batches[i];
    if (result && batch.refused) {
      waiting_.add(std::move(batch), std::move(queue.dones[i]));
      continue;
    }
    shorter |= std::ranges::any_of(batch.writes, [](const LogWrite& w) { return w.compact || w.reset; });
    ended.push_back(std::move(queue.dones[i]));
  }
  if (shorter) try_waiting();
  if (!maintaining_) {
    maintain_after(waiting_.batches.empty() ? limits::kLogMaintainPeriod : limits::kLogRoomPeriod);
  }
  for (Done& done : ended) done(result);
}

void LogWriter::try_waiting() {
  Queue next = std::exchange(waiting_, {});
  for (size_t i = 0; i < queue_.batches.size(); ++i) {
    next.add(std::move(queue_.batches[i]), std::move(queue_.dones[i]));
  }
  queue_ = std::move(next);
  executor_.at_turn_end(turn_end_);
}

void LogWriter::close(GroupId group) {
  closed_.insert(group);
  executor_.at_turn_end(turn_end_);
}

void LogWriter::end_closed() {
  std::vector<Done> ended;
  Queue waiting = std::exchange(waiting_, {});
  for (size_t i = 0; i < waiting.batches.size(); ++i) {
    if (closed_.contains(waiting.batches[i].group)) {
      ended.push_back(std::move(waiting.dones[i]));
    } else {
      waiting_.add(std::move(waiting.batches[i]), std::move(waiting.dones[i]));
    }
  }
  const Error error(Code::IO, Applied::NO, "the disk has no room for the log, and the group is closing");
  for (Done& done : ended) done(std::unexpected(error));
}

void LogWriter::maintain_after(DurationNs pause) {
  maintaining_ = true;
  timer_.arm(executor_.now() + pause);
}

void LogWriter::maintain() {
  auto more = std::make_shared<Result<bool>>(false);
  auto submitted = lane_.submit([&logs = logs_, more] { *more = logs.maintain(); },
                                [this, more, alive = std::weak_ptr(alive_)] {
                                  if (!alive.expired()) maintained(*more);
                                });
  if (!submitted) maintain_after(limits::kLogMaintainPeriod);
}

void LogWriter::maintained(const Result<bool>& more) {
  maintaining_ = false;
  if (!waiting_.batches.empty()) try_waiting();
  if (!more) return log(LogLevel::warn, "the journal takes no more records: {}", more.error().to_string());
  if (*more) return maintain_after(0);
  if (logs_.short_of_room()) maintain_after(limits::kLogRoomPeriod);
}

}  // namespace aspen::raft
