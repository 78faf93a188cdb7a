#include "layers/sql/undo_log.hpp"

namespace sql {
namespace {

constexpr std::chrono::milliseconds kUndoDelay{2000}, kUndoProgress{200}, kUndoPoll{20};
constexpr uint64_t kUndoEntryBytes = 256;

}  // namespace

UndoLog::UndoLog(aspen::Node node, Strings prefixes, uint64_t revision, uint64_t bytes_max)
    : revision(revision),
      node_(std::move(node)),
      prefixes_(std::move(prefixes)),
      bytes_max_(bytes_max),
      complete_to_(revision),
      thread_([this](const std::stop_token& stop) {
        try {
          watch(stop);
        } catch (const std::exception& error) {
          const std::lock_guard lock(mutex_);
          failure_ = error.what();
          before_.clear();
        }
      }) {}

uint64_t UndoLog::complete_to() const {
  const std::lock_guard lock(mutex_);
  if (failure_.empty()) return complete_to_;
  throw Error(Code::kCompacted, "the store has compacted revision " + std::to_string(revision) +
                                    ", and the query could not keep it: " + failure_);
}

void UndoLog::undo(const std::string& start, const std::string& end, Entries& entries) const {
  {
    const std::lock_guard lock(mutex_);
    for (auto each = before_.lower_bound(start); each != before_.end() && (end.empty() || each->first < end);
         ++each)
      entries[each->first] = each->second;
  }
  complete_to();  // a failure has emptied the log
}

void UndoLog::watch(const std::stop_token& stop) {
  {
    std::unique_lock lock(mutex_);
    std::condition_variable_any().wait_for(lock, stop, kUndoDelay, [] { return false; });
  }
  struct Followed {
    aspen::Watch watch;
    aspen::Op<aspen::WatchBatch> next;
    uint64_t revision;
  };
  std::vector<Followed> all;
  for (const std::string& prefix : prefixes_) {
    if (stop.stop_requested()) return;
    aspen::Watch watch =
        node_
            .watch_open(
                {.prefix = prefix, .revision = revision + 1, .previous = true, .progress = kUndoProgress})
            .get(stop);
    aspen::Op<aspen::WatchBatch> next = watch.next();
    all.push_back({std::move(watch), std::move(next), revision});
  }
  while (!all.empty() && !stop.stop_requested()) {
    Followed& last = *std::ranges::min_element(all, {}, &Followed::revision);
    {
      const std::lock_guard lock(mutex_);
      complete_to_ = last.revision;
    }
    if (!last.next.wait_for(kUndoPoll)) continue;
    aspen::WatchBatch batch = last.next.get();
    last.next = last.watch.next();
    for (aspen::WatchEvent& event : batch.events) record(std::move(event));
    last.revision = std::max(last.revision, batch.revision);
  }
}

void UndoLog::record(aspen::WatchEvent event) {
  const std::lock_guard lock(mutex_);
  if (before_.contains(event.entry.key)) return;
  const bool created = !event.deleted && event.entry.create_revision == event.revision;
  if (!event.previous && !created) throw Error(Code::kCompacted, "it was compacted too soon");
  bytes_ +=
      kUndoEntryBytes + 2 * event.entry.key.size() + (event.previous ? event.previous->value.size() : 0);
  if (bytes_ > bytes_max_) {
    throw Error(Code::kLimitExceeded, "the keys that changed meanwhile exceed " + std::to_string(bytes_max_) +
                                          " bytes; raise memory_max, or the members' history");
  }
  before_.emplace(std::move(event.entry.key), std::move(event.previous));
}

}  // namespace sql
