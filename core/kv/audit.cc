#include "core/kv/audit.h"

#include <ranges>

#include "core/base/crc32c.h"
#include "core/base/mutant.h"

namespace aspen::kv {
namespace {

constexpr raft::Index kEntriesPerMark = 4096;  // busy copies are never at the same entry, but all pass these

// The finalizer of SplitMix64 (Steele, Lea and Flood, 2014).
uint64_t mixed(uint64_t bits) {
  bits = (bits ^ (bits >> 30U)) * 0xbf58476d1ce4e5b9;
  bits = (bits ^ (bits >> 27U)) * 0x94d049bb133111eb;
  return bits ^ (bits >> 31U);
}

}  // namespace

uint64_t record_digest(Keyspace keyspace, BytesView key, uint64_t mod_revision) {
  const uint64_t name = (uint64_t{crc32c(key)} << 32U) | (key.size() << 1U) | std::to_underlying(keyspace);
  return mixed(mixed(name) + mod_revision);
}

Result<> check_digest(std::optional<uint64_t> expected, uint64_t found) {
  if (expected.value_or(found) == found || ASPEN_MUTANT("kv-digest-unchecked")) return {};
  return fail(Code::CORRUPT, "the stored keys do not match their digest: some are missing or outdated");
}

std::optional<uint64_t> DigestMarks::difference_to(const DigestMarks& other) const {
  for (const DigestMark& own : std::views::reverse(all)) {
    for (const DigestMark& theirs : other.all) {
      if (own.first <= theirs.last && theirs.first <= own.last) return theirs.digest - own.digest;
    }
  }
  return std::nullopt;
}

Bytes encode(const DigestMarks& marks) {
  wire::Writer writer;
  writer.u64(marks.all.size());
  for (const DigestMark& mark : marks.all) {
    for (const uint64_t number : {mark.first, mark.last, mark.digest}) writer.u64(number);
  }
  return writer.take();
}

Result<DigestMarks> decode_digest_marks(BytesView bytes) {
  wire::Reader reader(bytes);
  DigestMarks marks;
  marks.all.resize(reader.count(DigestMarks::kMax, "digests"));
  for (DigestMark& mark : marks.all) {
    mark = {reader.u64(), reader.u64(), reader.u64()};
    if (mark.first > mark.last) reader.refuse("a digest of no entry");
  }
  ASPEN_CHECK(reader.finish("digests"));
  return marks;
}

// The row has the applied index, the refused one, and the digest if that is known.
Result<Audit> Audit::load(const store::Reader& rows, raft::Index applied) {
  ASPEN_TRY(const std::optional<Bytes> row, rows.get(row_key()));
  if (!row) return Audit(applied, applied == 0 ? std::optional<uint64_t>(0) : std::nullopt);
  wire::Reader reader(*row);
  const bool is_current = reader.u64() == applied;
  const raft::Index refused = reader.u64();
  const std::optional<uint64_t> digest = reader.at_end() ? std::nullopt : std::optional(reader.u64());
  if (!reader.finish("audit")) return fail(Code::CORRUPT, "the stored digest of the keys cannot be decoded");
  Audit audit(applied, is_current ? digest : std::nullopt);
  audit.refuse(refused);
  return audit;
}

void Audit::store(store::Batch& batch) const {
  wire::Writer row;
  row.u64(current_.last);
  row.u64(refused_);
  if (is_known_) row.u64(current_.digest);
  batch.put(row_key(), row.view());
}

void Audit::apply(raft::Index index, uint64_t difference) {
  current_ = {difference != 0 ? index : current_.first, index, current_.digest + difference};
  if (index % kEntriesPerMark != 0) return;
  earlier_.push_back(current_);
  if (earlier_.size() == DigestMarks::kMax) earlier_.pop_front();
}

void Audit::learn(const Audit& then, uint64_t found) {
  current_.digest += found - then.current_.digest;
  earlier_.clear();
  is_known_ = true;
}

DigestMarks Audit::marks() const {
  if (!is_known_) return {};
  DigestMarks marks{{earlier_.begin(), earlier_.end()}};
  marks.all.push_back(current_);
  return marks;
}

}  // namespace aspen::kv
