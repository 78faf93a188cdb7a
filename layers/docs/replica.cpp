#include "layers/docs/replica.hpp"

#include "layers/support/basics.hpp"
#include "layers/support/text.hpp"

namespace layers::docs {
namespace {

// A snapshot, a chunk and the record must fit into one transaction of 8 MiB.
constexpr size_t kStoredBytesMax = 6 << 20;
constexpr size_t kPieceBytesMax = 1 << 20;
constexpr size_t kChunkBytesMax = 256 << 10;
constexpr uint64_t kChunksMax = 4000;
// Compaction is due at this many chunks, or when they are larger than both this and the snapshot.
constexpr uint64_t kChunksDue = 500;
constexpr size_t kChunkBytesDue = 256 << 10;

bool has_space(const Record& record, size_t chunk_bytes) {
  return chunk_bytes <= kChunkBytesMax && record.next - record.first < kChunksMax &&
         record.snapshot_bytes + record.chunk_bytes + chunk_bytes <= kStoredBytesMax;
}

// Spreads out the writers that lost a conflict.
void back_off(unsigned conflicts) {
  layers::sleep_randomly(std::chrono::microseconds(500U << std::min(conflicts, 6U)));
}

}  // namespace

Json Replica::info() const {
  if (!exists()) throw not_found(name_);
  return record_.info(name_);
}

void Replica::forget() {
  document_.reset();
  summary_ = {};
  record_ = {};
  revision_ = 0;
}

std::vector<aspen::Entry> Replica::scan_from(const aspen::PluginCall& call, const std::string& start) const {
  std::vector<aspen::Entry> entries;
  const aspen::RangeOptions range{.timeout = call.timeout, .start = start, .end = keys_.end()};
  for (aspen::Entry& entry : call.node.kv_scan(range, call.stop_token())) entries.push_back(std::move(entry));
  return entries;
}

// Adds the stored bytes to the copy. Unless they are the `whole` document, they must continue the copy.
bool Replica::take(const std::vector<aspen::Entry>& entries, bool whole) {
  if (entries.empty() || entries.back().key != keys_.record()) return false;
  if (entries.back().mod_revision == revision_) return true;
  const Record record = Record::decode(name_, entries.back().value);
  if (!whole && (record.epoch != record_.epoch || record.first > record_.next)) return false;
  std::string bytes;
  for (size_t i = 0; i + 1 < entries.size(); ++i) bytes += entries[i].value;
  document_->load(bytes);
  summary_ = document_->summary();
  record_ = record;
  revision_ = entries.back().mod_revision;
  return true;
}

bool Replica::matches_record() const {
  return summary_.heads == record_.heads && summary_.waiting == record_.waiting;
}

bool Replica::catch_up(const aspen::PluginCall& call) {
  try {
    return exists() && take(scan_from(call, keys_.chunk(record_.next)), false);
  } catch (const Refusal&) {
    return false;
  }
}

void Replica::load(const aspen::PluginCall& call) {
  forget();
  const std::vector<aspen::Entry> entries = scan_from(call, keys_.start());
  document_.emplace();
  if (entries.empty()) return;
  std::string cause = "its keys do not add up to its heads";
  try {
    if (take(entries, true) && matches_record()) return;
  } catch (const Refusal& refusal) {
    cause = refusal.what();
  }
  forget();
  throw damaged(name_, cause);
}

void Replica::read(const aspen::PluginCall& call, const std::string& id) {
  if (!document_ || document_->spoiled() || !catch_up(call) || !matches_record()) load(call);
  if (!id.empty() && !exists()) throw not_found(name_);
  check_id(name_, record_, id);
}

uint64_t Replica::write(const aspen::PluginCall& call, const std::string& id, Mode mode, const Edit& edit) {
  for (;;) {
    read(call, id);
    if (mode >= Mode::kCompact && !exists()) throw not_found(name_);
    const std::string added = edit(*document_);
    if (added.empty() && (mode == Mode::kEdit || (mode == Mode::kCreate && exists()))) return 0;
    try {
      const uint64_t before = summary_.changes + summary_.waiting;
      summary_ = document_->summary();
      const uint64_t count = added.empty() ? 0 : summary_.changes + summary_.waiting - before;
      if (commit(call, added, mode)) return count;
    } catch (...) {
      forget();
      throw;
    }
    forget();
  }
}

// False if the write must start again from the store.
bool Replica::commit(const aspen::PluginCall& call, const std::string& added, Mode mode) {
  const bool fits = has_space(record_, added.size());
  const bool needed = !fits || mode >= Mode::kCompact;
  std::optional<Snapshot> snapshot = snapshot_for(call, added.size(), needed);
  // Beside a snapshot, the chunk lets other replicas follow without loading it.
  const std::string_view chunk = fits ? added : std::string_view();
  for (unsigned conflicts = 0; !try_commit(call, chunk, snapshot, !fits || mode == Mode::kRewrite);
       ++conflicts) {
    back_off(conflicts);
    if (!catch_up(call)) return false;
    if (snapshot && snapshot->covered.first != record_.first) {
      if (needed) return false;
      snapshot.reset();
    }
    if (!snapshot && !has_space(record_, chunk.size())) return false;
  }
  if (snapshot) ++call.metric("compactions_total");
  return true;
}

// A compaction that is only due does not fail the write.
std::optional<Replica::Snapshot> Replica::snapshot_for(const aspen::PluginCall& call, size_t added_bytes,
                                                       bool needed) {
  const bool due =
      record_.next - record_.first >= kChunksDue ||
      record_.chunk_bytes + added_bytes > std::max<uint64_t>(kChunkBytesDue, record_.snapshot_bytes);
  if (!needed && (!due || record_.next < compact_after_)) return std::nullopt;
  try {
    std::string bytes = document_->snapshot();
    if (bytes.size() > kStoredBytesMax)
      throw Refusal("it would have more than 6 MiB when saved; keep large values in blobs", true);
    return Snapshot{std::move(bytes), record_};
  } catch (const Refusal&) {
    if (needed) throw;
    ++call.metric("failed_compactions_total");
    compact_after_ = record_.next + kChunksDue;
    return std::nullopt;
  }
}

bool Replica::try_commit(const aspen::PluginCall& call, std::string_view chunk,
                         const std::optional<Snapshot>& snapshot, bool new_epoch) {
  Record next = record_;
  if (!exists()) next.id = layers::random_hex(12);
  if (!exists() || new_epoch) next.epoch = layers::random_hex(12);
  next.heads = summary_.heads, next.changes = summary_.changes, next.waiting = summary_.waiting;

  aspen::Batch batch;
  batch.check(keys_.record(), exists() ? aspen::If::revision(revision_) : aspen::If::absent());
  if (snapshot) {
    const std::string_view bytes = snapshot->bytes;
    size_t pieces = 0;
    for (; pieces * kPieceBytesMax < bytes.size(); ++pieces)
      batch.put(keys_.piece(pieces), bytes.substr(pieces * kPieceBytesMax, kPieceBytesMax));
    batch.erase_range(keys_.piece(pieces), keys_.chunk(snapshot->covered.next));
    next.first = snapshot->covered.next;
    next.snapshot_bytes = bytes.size();
    next.chunk_bytes -= snapshot->covered.chunk_bytes;
  }
  if (!chunk.empty()) batch.put(keys_.chunk(next.next++), chunk);
  next.chunk_bytes += chunk.size();
  batch.put(keys_.record(), next.encode());

  const aspen::Outcome outcome = call.wait(call.node.kv_apply(batch, {.timeout = call.timeout}));
  if (outcome.succeeded) record_ = std::move(next), revision_ = outcome.revision;
  return outcome.succeeded;
}

}  // namespace layers::docs
