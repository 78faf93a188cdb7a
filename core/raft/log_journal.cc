#include "core/raft/log_journal.h"

#include <algorithm>

#include "core/base/assert.h"
#include "core/base/buggify.h"
#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/journal/limits.h"
#include "core/raft/limits.h"
#include "core/raft/log_appender.h"

namespace aspen::raft {
namespace {

LogRecord beginning(LogRecord::Kind kind, const LogIndex& index) {
  return {.kind = kind,
          .peer = index.peer(),
          .hard_state = index.hard_state(),
          .meta = index.snapshot(),
          .chain = index.snapshot_chain()};
}

// Compacting a busy log frees about this many segments at once. Each that is not kept has to be zeroed again.
constexpr size_t kSparesOfLargeDisk = limits::kLogBytesMax / limits::kJournalSegmentBytes + 2;
// Reading a log again means reading the journal, which thousands of groups must not do one by one.
constexpr int kRecoveredPassesMax = 30;
constexpr size_t kMovesPerSliceMax = 32;     // of small logs, for which finding them is most of the work
constexpr uint64_t kOtherRecordBytes = 128;  // a hard state and a truncation, or a new log

// What it takes in the journal, at most.
uint64_t record_bytes(const LogWrite& write) {
  constexpr uint64_t kEntryHead = 56;
  uint64_t bytes = kOtherRecordBytes;
  for (const EntryPtr& entry : write.entries) bytes += entry->data.size() + kEntryHead;
  for (const std::optional<SnapshotMeta>& meta : {write.compact, write.reset}) {
    if (meta) bytes += encode({.meta = *meta}).size() + kOtherRecordBytes;
  }
  return bytes;
}

}  // namespace

Result<std::unique_ptr<LogJournal>> LogJournal::open(journal::Directory& directory,
                                                     LogJournalOptions options) {
  journal::Options journal_options{.random = std::move(options.random),
                                   .segment_bytes = options.segment_bytes,
                                   .writes_end_file = options.writes_end_file};
  journal_options.segments_max =
      std::max(limits::kJournalSegmentsMax, options.bytes_max / std::max<size_t>(options.segment_bytes, 1));
  // A small disk has smaller segments, and no space to spare.
  if (options.segment_bytes >= limits::kJournalSegmentBytes) journal_options.spares_max = kSparesOfLargeDisk;
  ASPEN_TRY(auto journal, journal::Journal::open(directory, std::move(journal_options)));
  std::unique_ptr<LogJournal> logs(new LogJournal(std::move(journal), options));
  ASPEN_CHECK(logs->recover());
  return logs;
}

// What is left undone by a failure is done at the next opening.
LogJournal::~LogJournal() {
  if (!failure_) (void)journal_->close();
}

Result<> LogJournal::recover() {
  std::map<GroupId, LogReplay> replays;
  journal::Cursor cursor = journal_->read(journal_->first_sequence());
  for (;;) {
    ASPEN_TRY(std::optional<journal::Entry> record, cursor.next());
    if (!record) break;
    LogReplay& replay = replays.try_emplace(record->user, record->user).first->second;
    ASPEN_CHECK(replay.add(record->sequence, record->payload));
  }
  for (auto& [group, replay] : replays) {
    if (replay.gone()) continue;
    ASPEN_TRY(LogReplay::Log log, std::move(replay).finish([this](uint64_t at) { return file_of(at); }));
    Group& known = groups_[group];
    known.index = log.index;
    known.recovered = std::move(log).durable();
    reweigh(known);
    ASPEN_CHECK(journal_->need(group, known.index.needed()));
  }
  group_count_ = groups_.size();
  return journal_->reclaim();
}

std::vector<GroupId> LogJournal::groups() const {
  std::lock_guard lock(mutex_);
  std::vector<GroupId> groups;
  for (const auto& [group, known] : groups_) groups.push_back(group);
  return groups;
}

std::optional<PeerId> LogJournal::peer(GroupId group) const {
  std::lock_guard lock(mutex_);
  auto found = groups_.find(group);
  if (found == groups_.end()) return std::nullopt;
  return found->second.index.peer();
}

Result<> LogJournal::create(GroupId group, PeerId peer) {
  ASPEN_ASSERT(peer != kNobody);
  std::lock_guard lock(mutex_);
  ASPEN_ASSERT(!groups_.contains(group));
  ASPEN_CHECK(check_usable());
  if (groups_.size() >= limits::kJournalUsersMax) {
    return fail(Code::LIMIT_EXCEEDED, "this node has the logs of {} groups, its limit: leave some",
                groups_.size());
  }
  LogRecord record{.kind = LogRecord::Kind::whole, .peer = peer};
  ASPEN_CHECK(find_room(kOtherRecordBytes));
  LogAppender out(*journal_);
  auto begin = [&]() -> Result<> {
    ASPEN_TRY(LogAppender::Place place, out.add(group, encode(record)));
    ASPEN_CHECK(out.flush());
    ASPEN_CHECK(journal_->sync());
    groups_[group].index.begin(record, place.sequence);
    reweigh(groups_[group]);
    group_count_ = groups_.size();
    return journal_->need(group, place.sequence);
  };
  return or_stop(begin());
}

// Its end is in no segment that is given up before those with the records that it ends.
Result<> LogJournal::erase(GroupId group) {
  std::lock_guard lock(mutex_);
  ASPEN_ASSERT(groups_.contains(group));
  ASPEN_CHECK(check_usable());
  ASPEN_CHECK(find_room(kOtherRecordBytes));
  written_on(group);
  auto end = [&]() -> Result<> {
    LogAppender out(*journal_);
    if (!ASPEN_MUTANT("raft-log-erased-in-memory")) {
      ASPEN_CHECK(out.add(group, encode({.kind = LogRecord::Kind::gone})));
    }
    ASPEN_CHECK(out.flush());
    ASPEN_CHECK(journal_->sync());
    live_bytes_ -= groups_.at(group).weighed;
    groups_.erase(group);
    group_count_ = groups_.size();
    journal_->leave(group);
    return journal_->reclaim();
  };
  return or_stop(end());
}

Result<Durable> LogJournal::load(GroupId group) {
  std::lock_guard lock(mutex_);
  Group& known = groups_.at(group);
  if (known.recovered) {
    passes_unloaded_ = 0;
    return *std::exchange(known.recovered, std::nullopt);
  }
  ASPEN_CHECK(sync_lazy());
  ASPEN_TRY(LogReplay::Log log, read(group));
  return std::move(log).durable();
}

Result<Durable> LogJournal::peek(GroupId group) {
  if (const std::lock_guard lock(mutex_); groups_.at(group).recovered) return *groups_.at(group).recovered;
  return load(group);
}

Result<LogReplay::Log> LogJournal::read(GroupId group) const {
  LogReplay replay(group);
  journal::Cursor cursor = journal_->read(groups_.at(group).index.needed(), group);
  for (;;) {
    ASPEN_TRY(std::optional<journal::Entry> record, cursor.next());
    if (!record) break;
    ASPEN_CHECK(replay.add(record->sequence, record->payload));
  }
  return std::move(replay).finish([this](uint64_t at) { return file_of(at); });
}

Result<> LogJournal::check_usable() const {
  if (!failure_) return {};
  return fail(Code::IO, "the logs take no more writes after a failure, open them again: {}",
              failure_->message);
}

Result<> LogJournal::or_stop(Result<> result) {
  if (!result) failure_ = result.error();
  return result;
}

Result<> LogJournal::write(std::span<Batch> batches) {
  std::lock_guard lock(mutex_);
  ASPEN_CHECK(check_usable());
  ASPEN_CHECK(find_room(batches));
  const uint64_t before = journal_->stats().bytes;
  ASPEN_CHECK(or_stop(append(batches)));
  ASPEN_CHECK(or_stop(release(batches)));
  // The logs have at most three eighths of the journal. So all of them are copied before the rest is full.
  const size_t written = journal_->stats().bytes - before;
  auto moved = move_slowest(4 * written + move_bytes_);
  return or_stop(moved ? Result<>() : std::unexpected(moved.error()));
}

Result<> LogJournal::sync() {
  std::lock_guard lock(mutex_);
  ASPEN_CHECK(check_usable());
  return sync_lazy();
}

Result<> LogJournal::sync_lazy() {
  if (!unsynced_) return {};
  ASPEN_CHECK(check_usable());
  ASPEN_CHECK(or_stop(journal_->sync()));
  unsynced_ = false;
  return {};
}

// Not a failure: who is refused may try again.
Result<> LogJournal::find_room(uint64_t record_bytes) {
  if (ASPEN_MUTANT("raft-log-room-not-secured")) return {};
  auto room = LogAppender::secure(*journal_, record_bytes);
  if (journal_->failure()) return or_stop(std::unexpected(*journal_->failure()));
  if (!room) miss_room(room.error());
  return room;
}

Result<> LogJournal::find_room(std::span<Batch> batches) {
  uint64_t bytes = 0;
  for (Batch& batch : batches) {
    uint64_t more = 0;
    for (const LogWrite& write : batch.writes) more += record_bytes(write);
    batch.refused = !find_room(bytes + more);
    if (failure_) return std::unexpected(*failure_);
    if (!batch.refused) bytes += more;
  }
  return {};
}

Result<> LogJournal::append(std::span<const Batch> batches) {
  LogAppender out(*journal_);
  for (const Batch& batch : batches) {
    if (batch.refused) continue;
    groups_.at(batch.group).recovered.reset();
    written_on(batch.group);
    for (const LogWrite& write : batch.writes) ASPEN_CHECK(append(out, batch.group, write));
    if (ASPEN_MUTANT("raft-log-first-group-synced")) {
      ASPEN_CHECK(out.flush());
      if (&batch == batches.data()) ASPEN_CHECK(journal_->sync());
    }
  }
  ASPEN_CHECK(out.flush());
  if (ASPEN_MUTANT("raft-log-not-synced") || ASPEN_MUTANT("raft-log-first-group-synced")) return {};
  const bool lazy = std::ranges::all_of(batches, [](const Batch& batch) {
    return !batch.writes.empty() && std::ranges::all_of(batch.writes, &LogWrite::lazy);
  });
  ASPEN_CHECK(lazy ? journal_->flush() : journal_->sync());
  unsynced_ = lazy;
  return {};
}

Result<> LogJournal::append(LogAppender& out, GroupId group, const LogWrite& write) {
  LogIndex& index = groups_.at(group).index;
  bool hard_state = write.hard_state && !ASPEN_MUTANT("raft-log-hard-state-not-stored");
  if (hard_state) {
    index.set_hard_state(*write.hard_state);
    ASPEN_CHECK(out.add(group, encode({.kind = LogRecord::Kind::hard, .hard_state = *write.hard_state})));
  }
  if (write.truncate_from != 0) {
    index.truncate(write.truncate_from);
    ASPEN_CHECK(out.add(group, encode({.kind = LogRecord::Kind::truncate, .index = write.truncate_from})));
  }
  for (const EntryPtr& entry : write.entries) {
    uint64_t chain = chain_after(index.chain_at(entry->index - 1), *entry);
    ASPEN_TRY(LogAppender::Place place,
              out.add(group, encode_log_entry_head(LogRecord::Kind::entry, chain, *entry), entry->data));
    index.append(entry->index, {.sequence = place.sequence, .chain = chain, .size = place.size});
  }
  if (write.compact) {
    LogRecord record = beginning(LogRecord::Kind::start, index);
    record.chain = index.chain_at(write.compact->index);
    record.meta = *write.compact;
    ASPEN_TRY(LogAppender::Place place, out.add(group, encode(record)));
    index.start(record, place.sequence);
  }
  if (write.reset) {
    LogRecord record = beginning(LogRecord::Kind::whole, index);
    record.chain = 0;  // of an entry that this log never had
    record.meta = *write.reset;
    ASPEN_TRY(LogAppender::Place place, out.add(group, encode(record)));
    index.begin(record, place.sequence);
  }
  return {};
}

// Now that it is durable.
Result<> LogJournal::release(std::span<const Batch> batches) {
  for (const Batch& batch : batches) {
    Group& known = groups_.at(batch.group);
    reweigh(known);
    ASPEN_CHECK(journal_->need(batch.group, known.index.needed()));
  }
  return journal_->reclaim();
}

void LogJournal::reweigh(Group& group) {
  live_bytes_ -= std::exchange(group.weighed, group.index.live_bytes());
  live_bytes_ += group.weighed;
}

// Returns how many segments the logs may have.
size_t LogJournal::weigh() {
  const size_t live = live_bytes_;
  half_full_ = live > bytes_max_ / 4;
  crowded_ = live > bytes_max_ / 8 * 3 || journal_->segments() * segment_bytes_ > bytes_max_ / 4 * 3;
  // From half on there might be no room for the copies. But copies take a little more than what they are of.
  const size_t most = ASPEN_MUTANT("raft-log-never-moved") ? SIZE_MAX : bytes_max_ / 2;
  const size_t bytes = std::max(std::min(2 * live, most), live + live / 4);
  return bytes / (segment_bytes_ - journal::kSegmentHeaderBytes) + limits::kLogsDeadSegmentsMax;
}

// Whose logs need records before this one, the one that needs the oldest first; but first of all the one that
// is being moved.
std::vector<GroupId> LogJournal::that_need_before(uint64_t sequence) const {
  std::vector<std::pair<uint64_t, GroupId>> found;
  for (const auto& [group, known] : groups_) {
    const bool moving = move_ && move_->group == group;
    if (const uint64_t needed = moving ? 0 : known.index.needed(); needed < sequence) {
      found.emplace_back(needed, group);
    }
  }
  std::ranges::sort(found);
  std::vector<GroupId> groups;
  for (const auto& [needed, group] : found) groups.push_back(group);
  return groups;
}

// Copies about so many bytes; returns whether more is to be done.
Result<bool> LogJournal::move_slowest(size_t bytes) {
  if (ASPEN_BUGGIFY("raft-log-moves-little")) bytes = 1;
  for (size_t enough = weigh(); journal_->segments() > enough && !groups_.empty(); enough = weigh()) {
    if (ASPEN_MUTANT("raft-log-idle-group-pins")) return false;
    ASPEN_CHECK(sync_lazy());
    auto all = move_some(that_need_before(journal_->first_after(journal_->segments() - enough)), bytes);
    if (!all) {
      move_.reset();  // what was copied counts for nothing without its end
      const Code code = all.error().code;
      const bool refused =
          all.error().applied == Applied::NO && (code == Code::OVERLOADED || code == Code::IO);
      if (!refused || journal_->failure()) return all;
      miss_room(all.error());
      return false;
    }
    if (!*all || ASPEN_MUTANT("raft-log-one-moved")) return true;
  }
  return false;
}

// Returns whether all of these logs are moved.
Result<bool> LogJournal::move_some(const std::vector<GroupId>& groups, size_t& bytes) {
  std::vector<GroupId> moved;
  Result<bool> all = true;
  for (GroupId group : groups) {
    all = bytes > 0 ? move(group, bytes) : false;
    if (!all || !*all) break;
    moved.push_back(group);
    if (moved.size() % kMovesPerSliceMax == 0) bytes -= std::min(bytes, move_bytes_);
    if (ASPEN_MUTANT("raft-log-one-moved")) break;
  }
  if (moved.empty()) return all;
  ASPEN_CHECK(journal_->sync());
  for (GroupId group : moved) ASPEN_CHECK(journal_->need(group, groups_.at(group).index.needed()));
  ASPEN_CHECK(journal_->reclaim());
  return all;
}

// Returns whether it has all of it.
Result<bool> LogJournal::move(GroupId group, size_t& bytes) {
  constexpr int kBrokenMax = 3;
  LogIndex& index = groups_.at(group).index;
  LogRecord whole = beginning(LogRecord::Kind::whole, index);
  whole.copies = index.size();
  Bytes first = move_ ? Bytes() : encode(whole);
  const size_t left = first.size() + index.live_bytes() - (move_ ? move_->index.live_bytes() : 0);
  // Without room a part would only take what is left for votes.
  const bool at_once = moves_broken_ >= kBrokenMax || short_of_room_;
  ASPEN_CHECK(LogAppender::secure(*journal_, at_once ? left : std::min(left, bytes)));
  LogAppender out(*journal_);
  if (!move_) {
    ASPEN_TRY(LogAppender::Place begin, out.add(group, std::move(first)));
    move_.emplace(Move{.group = group});
    move_->index.begin(whole, begin.sequence);
    bytes -= std::min(bytes, begin.size);
  }
  LogIndex& moved = move_->index;
  while (moved.size() < index.size() && (bytes > 0 || at_once)) {
    const Index at = index.first_index() + moved.size();
    ASPEN_CHECK(copy_entry(out, at));
    bytes -= std::min(bytes, moved.at(at).size);
  }
  ASPEN_CHECK(out.flush());
  if (moved.size() < index.size()) return false;
  index = std::move(moved);
  reweigh(groups_.at(group));
  move_.reset();
  moves_broken_ = 0;
  return true;
}

Result<> LogJournal::copy_entry(LogAppender& out, Index at) {
  const GroupId group = move_->group;
  const LogIndex::Position& from = groups_.at(group).index.at(at);
  // What lies between its entries is the others', and may be much.
  if (std::string file = file_of(from.sequence); !move_->cursor || file != move_->file) {
    move_->cursor = journal_->read(from.sequence, group);
    move_->file = std::move(file);
    move_->joiner = {};
  }
  for (;;) {
    ASPEN_TRY(std::optional<journal::Entry> record, move_->cursor->next());
    if (!record) return fail(Code::CORRUPT, "raft log of group {}: its end is missing", group);
    auto joined = move_->joiner.add(record->sequence, record->payload);
    if (!joined || joined->sequence != from.sequence) continue;
    ASPEN_CHECK(check_entry(group, at, *joined));
    Bytes copy(joined->record);
    copy[0] = static_cast<char>(LogRecord::Kind::copy);
    ASPEN_TRY(LogAppender::Place place, out.add(group, std::move(copy)));
    move_->index.append_copy(at, {.sequence = place.sequence, .chain = from.chain, .size = place.size});
    return {};
  }
}

// Its copy, as far as it has come, is not one any more (log_replay.h).
void LogJournal::written_on(GroupId group) {
  if (!move_ || move_->group != group || ASPEN_MUTANT("raft-log-moved-while-written")) return;
  move_.reset();
  ++moves_broken_;
}

void LogJournal::miss_room(const Error& error) {
  if (short_of_room_.exchange(true)) return;
  log(LogLevel::warn, "the journal finds no room: {}", error.to_string());
}

Result<bool> LogJournal::maintain() {
  std::lock_guard lock(mutex_);
  // Groups that wait for room write nothing. Their next write is to be tried and to fail, so that they stop.
  const auto give_up = [this](Error failure) {
    if (!ASPEN_MUTANT("raft-failed-log-waits-for-room")) short_of_room_ = false;
    return std::unexpected(std::move(failure));
  };
  if (const Result<> usable = check_usable(); !usable) return give_up(usable.error());
  auto more = journal_->maintain();
  if (journal_->failure()) return give_up(*journal_->failure());
  if (!more) {
    miss_room(more.error());
    return false;
  }
  if (journal_->spares() > 0 || !*more) short_of_room_ = false;
  if (*more) return true;
  auto moving = move_slowest(move_bytes_);
  if (moving) return moving;
  failure_ = moving.error();
  return give_up(*failure_);
}

Result<bool> LogJournal::verify(size_t bytes) {
  std::lock_guard lock(mutex_);
  ASPEN_CHECK(check_usable());  // an idle group would not notice that another's write has failed
  if (!verification_)
    verification_.emplace(Verification{.cursor = journal_->read(journal_->first_sequence())});
  for (size_t seen = 0; seen < bytes;) {
    auto record = verification_->cursor.next();
    // What it was to read next was given up.
    bool gone = !record && record.error().code == Code::NOT_FOUND;
    if (gone || (record && !*record)) {
      verification_.reset();
      // Of groups that nobody has opened for so long.
      if (++passes_unloaded_ != kRecoveredPassesMax) return false;
      for (auto& [group, known] : groups_) known.recovered.reset();
      return false;
    }
    if (!record) return forward_error(std::move(record));
    seen += (*record)->payload.size() + journal::kRecordHeaderBytes;
    ASPEN_CHECK(verify_record(**record));
  }
  return true;
}

Result<> LogJournal::verify_record(const journal::Entry& record) {
  if (std::exchange(verification_->group, record.user) != record.user) verification_->joiner = {};
  auto joined = verification_->joiner.add(record.sequence, record.payload);
  auto known = groups_.find(record.user);
  if (!joined || known == groups_.end()) return {};
  auto index = known->second.index.find(joined->sequence);
  return index ? check_entry(record.user, *index, *joined) : Result<>();
}

// It is where the entry is to be, and that is what it has to be.
Result<> LogJournal::check_entry(GroupId group, Index index, const RecordJoiner::Joined& joined) const {
  const LogIndex& log = groups_.at(group).index;
  auto record = decode_log_record(joined.record);
  bool right = record && record->entry && record->index == index && record->chain == log.at(index).chain &&
               chain_after(log.chain_at(index - 1), *record->entry) == record->chain;
  if (right || ASPEN_MUTANT("raft-log-chain-not-verified")) return {};
  return fail(Code::CORRUPT, "raft log of group {}: entry {} in {} is not the one that was written there",
              group, index, file_of(joined.sequence));
}

journal::Stats LogJournal::stats() const {
  std::lock_guard lock(mutex_);
  return journal_->stats();
}

size_t LogJournal::segments() const {
  std::lock_guard lock(mutex_);
  return journal_->segments();
}

}  // namespace aspen::raft
