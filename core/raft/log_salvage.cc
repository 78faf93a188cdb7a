#include "core/raft/log_salvage.h"

#include <ranges>

#include "core/base/mutant.h"
#include "core/journal/salvage.h"

namespace aspen::raft {
namespace {

constexpr size_t kSalvageWriteBytes = 1U << 20U;

// Returns how many entries are missing right before the record.
uint64_t take_record(SalvagedLog& log, const LogRecord& record) {
  using Kind = LogRecord::Kind;
  const auto erase_from = [&](Index first) {
    log.entries.erase(log.entries.lower_bound(first), log.entries.end());
  };
  const Index last = log.last_index();
  switch (record.kind) {
    case Kind::whole:
      // Its copies may be lost, so the entries that they repeat stay.
      if (record.copies == 0) erase_from(0);
      [[fallthrough]];
    case Kind::start:
      log.peer = record.peer;
      log.start = record.meta;
      log.entries.erase(log.entries.begin(), log.entries.upper_bound(record.meta.index));
      [[fallthrough]];
    case Kind::hard:
      log.hard_state = record.hard_state;
      return 0;
    case Kind::truncate:
      erase_from(record.index);
      return 0;
    case Kind::entry:
      erase_from(record.index);
      [[fallthrough]];
    default:
      log.entries[record.index] = record.entry;
      log.hard_state.term = std::max(log.hard_state.term, record.entry->term);
      return record.kind == Kind::entry && last != 0 && record.index > last ? record.index - last - 1 : 0;
  }
}

}  // namespace

Index SalvagedLog::last_index() const {
  if (!entries.empty()) return entries.rbegin()->first;
  return start ? start->index : 0;
}

Config SalvagedLog::config() const {
  for (const EntryPtr& entry : entries | std::views::values | std::views::reverse) {
    if (entry->kind == EntryKind::config) return decode_config(entry->data).value_or(Config());
  }
  return start ? start->config : Config();
}

std::vector<std::pair<Index, Index>> SalvagedLog::gaps_after(Index applied) const {
  std::vector<std::pair<Index, Index>> gaps;
  for (const Index index : entries | std::views::keys) {
    if (index > applied + 1) gaps.emplace_back(applied + 1, index - 1);
    applied = std::max(applied, index);
  }
  if (last_index() > applied) gaps.emplace_back(applied + 1, last_index());
  return gaps;
}

void SalvagedLog::continue_from(Index applied, Config config) {
  SnapshotMeta meta = start.value_or(SnapshotMeta());
  meta.index = std::max(meta.index, applied);
  meta.term = std::max<Term>(meta.term, 1);
  meta.config = std::move(config);
  while (!entries.empty() && entries.begin()->first <= meta.index) {
    const EntryPtr entry = entries.extract(entries.begin()).mapped();
    meta.term = entry->term;
    meta.time = entry->time;
  }
  Entry filler{.term = meta.term, .kind = EntryKind::noop, .time = meta.time};
  for (filler.index = meta.index + 1; !entries.empty() && filler.index < last_index(); ++filler.index) {
    const EntryPtr& entry = entries.try_emplace(filler.index, std::make_shared<Entry>(filler)).first->second;
    filler.term = entry->term;
    filler.time = entry->time;
  }
  start = std::move(meta);
}

Result<> SalvagedLog::write(LogJournal& logs, GroupId group) const {
  const auto write_one = [&](LogWrite write) -> Result<> {
    LogJournal::Batch batch{.group = group, .writes = {std::move(write)}};
    ASPEN_CHECK(logs.write(std::span(&batch, 1)));
    if (batch.refused) return fail(Code::IO, "the disk has no room for the new journal; free disk space");
    return {};
  };
  ASPEN_CHECK(logs.create(group, peer));
  ASPEN_CHECK(write_one({.hard_state = hard_state, .reset = start}));
  LogWrite part;
  size_t bytes = 0;
  for (const auto& [index, entry] : entries) {
    part.entries.push_back(entry);
    bytes += entry->size_bytes();
    if (bytes < kSalvageWriteBytes && index < last_index()) continue;
    ASPEN_CHECK(write_one(std::exchange(part, {})));
    bytes = 0;
  }
  return {};
}

Result<SalvagedLogs> salvage_logs(journal::Directory& directory) {
  SalvagedLogs logs;
  std::map<GroupId, RecordJoiner> joiners;
  uint64_t missing_entries = 0;
  const auto take = [&](uint64_t sequence, const journal::Record& stored) -> Result<> {
    const auto joined = joiners[stored.user].add(sequence, stored.payload);
    if (!joined) return {};
    ASPEN_TRY(const LogRecord record, decode_log_record(joined->record));
    if (record.kind == LogRecord::Kind::gone) {
      logs.groups.erase(stored.user);
    } else {
      missing_entries += take_record(logs.groups[stored.user], record);
    }
    return {};
  };
  ASPEN_TRY(const journal::Losses losses, journal::salvage(directory, take));
  logs.may_lack_ends = losses.may_lack_end || losses.records != missing_entries;
  if (ASPEN_MUTANT("salvage-hides-lost-end")) logs.may_lack_ends = false;
  return logs;
}

}  // namespace aspen::raft
