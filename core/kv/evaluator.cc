#include "core/kv/evaluator.h"

#include <set>
#include <tuple>

#include "core/base/mutant.h"
#include "core/kv/history.h"
#include "core/kv/key_ranges.h"
#include "core/kv/limits.h"
#include "core/kv/range_read.h"
#include "core/kv/transaction_limits.h"

namespace aspen::kv {
namespace {

// More than the encoding of a result, and of a record without its key and value, takes.
constexpr size_t kResultBytes = 16;
constexpr size_t kRecordBytes = 64;
// What changes take leaves room for the results after them.
constexpr size_t kChangesBytesMax =
    limits::kTransactionReplyBytesMax - limits::kTransactionOpsMax * kResultBytes;

bool in_relation(Compare::Relation relation, std::strong_ordering order) {
  switch (relation) {
    case Compare::Relation::equal:
      return order == 0;
    case Compare::Relation::not_equal:
      return order != 0;
    case Compare::Relation::less:
      return order < 0;
    case Compare::Relation::greater:
      return order > 0;
  }
  return false;
}

// Of a key that exists, or, as `record` of nothing but zeros, does not.
bool record_holds(const Compare& compare, const RecordView& record) {
  const bool exists = record.mod_revision != 0;
  switch (compare.target) {
    case Compare::Target::value:
      return exists && in_relation(compare.relation, record.value <=> BytesView(compare.value));
    case Compare::Target::version:
      return in_relation(compare.relation, record.version <=> compare.number);
    case Compare::Target::create_revision:
      return in_relation(compare.relation, record.create_revision <=> compare.number);
    case Compare::Target::mod_revision:
      return in_relation(compare.relation, record.mod_revision <=> compare.number) ||
             (ASPEN_MUTANT("kv-condition-ignored") && exists);
    case Compare::Target::lease:
      return in_relation(compare.relation, record.lease <=> compare.number);
    case Compare::Target::exists:
      return exists == (compare.number == 1);
    case Compare::Target::unchanged_since:
      return record.mod_revision <= compare.number;
  }
  return false;
}

}  // namespace

Result<WriteReply> Evaluator::run(const Transaction& transaction) {
  WriteReply reply;
  reply.revision = revision_.index();
  ASPEN_TRY(std::optional<Failed> failed, compare_all(transaction.compares));
  reply.succeeded = !failed;
  if (failed) {
    reply.failed_compare = failed->compare;
    reply.current = std::move(failed->current);
    if (reply.current) ASPEN_CHECK(spend(reply.current->key, reply.current->record));
  }
  ASPEN_TRY(reply.results, run_all(failed ? transaction.otherwise : transaction.then));
  return reply;
}

// --- what must hold ---

Result<std::optional<Evaluator::Failed>> Evaluator::compare_all(const std::vector<Compare>& compares) {
  for (size_t i = 0; i < compares.size(); ++i) {
    Failed failed{static_cast<uint32_t>(i), {}};
    if (compares[i].target == Compare::Target::unchanged_since) ASPEN_CHECK(check_kept(compares[i].number));
    ASPEN_TRY(bool good, compares[i].end ? range_holds(compares[i], failed.current)
                                         : holds(compares[i], failed.current));
    if (!good) return failed;
  }
  return std::nullopt;
}

Result<bool> Evaluator::holds(const Compare& compare, std::optional<KeyRecord>& current) {
  const bool of_value = compare.target == Compare::Target::value;
  ASPEN_TRY(Found found, of_value ? revision_.find(compare.key) : revision_.find_head(compare.key));
  bool good = record_holds(compare, {found.exists() && of_value ? found.value() : BytesView(),
                                     found.create_revision, found.mod_revision, found.version, found.lease});
  if (!good && found.exists()) {
    ASPEN_TRY(found, revision_.find(compare.key));
    current = {compare.key, found.copy()};
  }
  if (good && compare.target == Compare::Target::unchanged_since) return unchanged(compare);
  return good;
}

Result<bool> Evaluator::range_holds(const Compare& compare, std::optional<KeyRecord>& current) {
  const bool wants_one = compare.target == Compare::Target::exists && compare.number == 1;
  bool good = !wants_one;
  ASPEN_CHECK(look_over(compare.key, *compare.end));
  ASPEN_CHECK(for_each_record(revision_.rows(), revision_.generation(), compare.key, *compare.end,
                              [&](BytesView key, const RecordView& record) -> Result<bool> {
                                ASPEN_CHECK(look_at(record));
                                good = record_holds(compare, record);
                                if (!good) current = {Bytes(key), record.copy()};
                                return good && !wants_one;
                              }));
  if (good && compare.target == Compare::Target::unchanged_since) return unchanged(compare);
  return good;
}

Result<> Evaluator::check_kept(uint64_t revision) {
  if (revision >= compacted_) return {};
  return revision_.refuse(compacted_error(revision, compacted_));
}

// As far as it does not show in the records that are there.
Result<bool> Evaluator::unchanged(const Compare& compare) {
  if (compare.number < revision_.index()) {
    bool changes =
        compare.end ? revision_.changes(compare.key, *compare.end) : revision_.changes(compare.key);
    if (changes) return false;
  }
  if (ASPEN_MUTANT("kv-unchanged-ignores-erases")) return true;
  bool superseded = false;
  if (!compare.end) {
    ASPEN_TRY(superseded,
              superseded_since(revision_.rows(), revision_.generation(), compare.key, compare.number));
    return !superseded;
  }
  // A branch may hold an hour of erased keys. They must not make a young transaction exceed its rows.
  size_t passed = 0;
  const auto visit = [&](BytesView, bool since) -> Result<bool> {
    superseded = since;
    if (since) return false;
    if (++passed == limits::kRangeRowsMax && cluster_version_ >= kClusterVersionBranches) {
      ASPEN_TRY(const std::optional<bool> changed, range_changed_lately(compare));
      superseded = changed.value_or(false);
      if (changed) return false;
    }
    ASPEN_CHECK(look());
    return true;
  };
  ASPEN_CHECK(each_superseded(revision_.rows(), revision_.generation(), compare.key, *compare.end,
                              compare.number, compacted_, visit));
  return !superseded;
}

Result<std::optional<bool>> Evaluator::range_changed_lately(const Compare& compare) {
  if (compare.number >= revision_.index()) return false;
  const Bytes prefix = layout::rows_prefix(revision_.generation(), layout::RowKind::changes);
  const std::unique_ptr<store::Iterator> it = revision_.rows().iterate_prefix(prefix);
  it->seek(layout::changes_key(revision_.generation(), compare.number + 1));
  for (; it->valid() && it->key().starts_with(prefix); it->next()) {
    ASPEN_TRY(const layout::ChangeRow row, layout::decode_changes(it->value()));
    for (const layout::ChangeRow::Item& item : row.items) {
      if (++late_changes_ > limits::kTransactionRowsMax) return std::nullopt;
      if (item.key >= compare.key && before_end(item.key, *compare.end)) return true;
    }
  }
  ASPEN_CHECK(it->status());
  return false;
}

// --- what happens ---

Result<std::vector<OpResult>> Evaluator::run_all(const std::vector<Op>& ops) {
  std::vector<OpResult> results;
  results.reserve(ops.size());
  for (const Op& op : ops) {
    if (ASPEN_MUTANT("kv-transaction-first-only") && !results.empty()) break;
    ASPEN_CHECK(spend(kResultBytes));
    ASPEN_TRY(OpResult result, run_one(op));
    results.push_back(std::move(result));
  }
  return results;
}

Result<OpResult> Evaluator::run_one(const Op& op) {
  switch (op.kind) {
    case Op::Kind::put:
      return put(op);
    case Op::Kind::erase:
      return erase(op);
    case Op::Kind::erase_range:
      return erase_range(op);
    case Op::Kind::get:
      return get(op);
    case Op::Kind::range:
      return range(op);
    case Op::Kind::transaction:
      return nested(op);
    case Op::Kind::attach:
      return attach(op);
    case Op::Kind::changes:
      return changes(op);
    case Op::Kind::step:
      return step(op);
  }
  return fail(Code::INTERNAL, "unknown operation {}", static_cast<uint8_t>(op.kind));
}

Result<OpResult> Evaluator::put(const Op& op) {
  ASPEN_TRY(Found found, op.previous ? revision_.find(op.key) : revision_.find_head(op.key));
  OpResult result{found.exists(), found.mod_revision};
  if (op.previous && found.exists()) {
    result.record = found.copy();
    ASPEN_CHECK(spend({}, *result.record));
  }
  ASPEN_CHECK(replace(found.value_size));
  ASPEN_CHECK(revision_.put(op.key, std::move(found), op.value, op.lease));
  return result;
}

Result<OpResult> Evaluator::attach(const Op& op) {
  ASPEN_TRY(Found found, revision_.find(op.key));
  OpResult result{found.exists(), found.mod_revision};
  if (!found.exists()) return result;
  ASPEN_CHECK(replace(found.value_size));
  const store::RowPtr row = found.row;  // which has the value
  const BytesView value = found.value();
  ASPEN_CHECK(revision_.put(op.key, std::move(found), value, op.lease));
  return result;
}

Result<OpResult> Evaluator::erase(const Op& op) {
  ASPEN_TRY(Found found, op.previous ? revision_.find(op.key) : revision_.find_head(op.key));
  OpResult result{found.exists(), found.mod_revision};
  if (op.previous && found.exists()) {
    result.record = found.copy();
    ASPEN_CHECK(spend({}, *result.record));
  }
  ASPEN_CHECK(replace(found.value_size));
  ASPEN_CHECK(revision_.erase(op.key, std::move(found)));
  return result;
}

Result<OpResult> Evaluator::erase_range(const Op& op) {
  OpResult result{.kind = OpResult::Kind::erased};
  ASPEN_CHECK(look_over(op.range.start, op.range.end));
  std::vector<Bytes> keys;
  size_t key_bytes = 0;
  ASPEN_CHECK(for_each_head(
      revision_.rows(), revision_.generation(), op.range.start, op.range.end,
      [&](BytesView key, const layout::RecordHead& record) -> Result<bool> {
        key_bytes += key.size();
        if (keys.size() == limits::kRevisionKeysMax || key_bytes > limits::kRevisionKeyBytesMax) {
          return revision_.refuse(Code::LIMIT_EXCEEDED,
                                  "the range to erase has more than {} keys, or {} bytes of keys",
                                  limits::kRevisionKeysMax, limits::kRevisionKeyBytesMax);
        }
        ASPEN_CHECK(replace(record.value_size));
        keys.emplace_back(key);
        if (!op.previous) return true;
        ASPEN_TRY(const Found found, revision_.find(key));
        result.erased.push_back({Bytes(key), found.copy()});
        ASPEN_CHECK(spend(key, result.erased.back().record));
        return true;
      }));
  result.count = keys.size();
  for (const Bytes& key : keys) {
    ASPEN_TRY(Found found, revision_.find_head(key));
    ASPEN_CHECK(revision_.erase(key, std::move(found)));
  }
  return result;
}

Result<OpResult> Evaluator::get(const Op& op) {
  OpResult result{.kind = OpResult::Kind::got};
  ASPEN_TRY(Found found, revision_.find(op.key));
  if (!found.exists()) return result;
  result.record = found.copy();
  ASPEN_CHECK(spend({}, *result.record));
  return result;
}

Result<OpResult> Evaluator::range(const Op& op) {
  OpResult result{.kind = OpResult::Kind::ranged};
  ASPEN_CHECK(look_over(op.range.start, op.range.end));
  ASPEN_TRY(result.range, read_range(revision_.rows(), revision_.generation(), op.range));
  result.range.revision = revision_.index();
  ASPEN_CHECK(spend(result.range.continuation.size()));
  for (const KeyRecord& entry : result.range.entries) ASPEN_CHECK(spend(entry.key, entry.record));
  return result;
}

Result<OpResult> Evaluator::changes(const Op& op) {
  const auto& [start, end, revision] = std::tie(op.range.start, op.range.end, op.range.revision);
  ASPEN_CHECK(check_kept(revision));
  std::set<Bytes, std::less<>> keys;
  // Whether one more can be looked at, and told. What there is no room for is left out: it refuses nothing.
  // As many are looked at as compares may, so that what they have met is found again.
  size_t bytes = reply_bytes_;
  auto see = [&](BytesView key, bool changed) {
    const size_t more = key.size() + kRecordBytes;
    if (changes_rows_ == limits::kTransactionRowsMax || keys.size() == limits::kRangeEntriesMax ||
        bytes + more > kChangesBytesMax) {
      return false;
    }
    ++changes_rows_;
    if (changed && keys.emplace(key).second) bytes += more;
    return true;
  };
  if (revision < revision_.index()) revision_.each_change(start, end, see);
  ASPEN_CHECK(for_each_head(revision_.rows(), revision_.generation(), start, end,
                            [&](BytesView key, const layout::RecordHead& record) -> Result<bool> {
                              return see(key, record.mod_revision > revision);
                            }));
  ASPEN_CHECK(each_superseded(revision_.rows(), revision_.generation(), start, end, revision, compacted_,
                              [&](BytesView key, bool since) -> Result<bool> { return see(key, since); }));
  reply_bytes_ = bytes;
  OpResult result{.kind = OpResult::Kind::ranged};
  result.range.revision = revision_.index();
  for (const Bytes& key : keys) result.range.entries.push_back({key, {}});
  return result;
}

Result<OpResult> Evaluator::nested(const Op& op) {
  const Transaction& inner = op.nested[0];
  OpResult result{.kind = OpResult::Kind::nested};
  ASPEN_TRY(std::optional<Failed> failed, compare_all(inner.compares));
  result.succeeded = !failed;
  ASPEN_TRY(result.results, run_all(failed ? inner.otherwise : inner.then));
  return result;
}

Result<OpResult> Evaluator::step(const Op& op) {
  ASPEN_TRY(Bytes reply, run_step_(op));
  if (revision_.generation().keyspace == Keyspace::user) return OpResult{};
  if (reply.size() > limits::kValueBytesMax) {
    return revision_.refuse(Code::LIMIT_EXCEEDED, "the reply is over {} bytes; ask for less",
                            limits::kValueBytesMax);
  }
  Record record{std::move(reply), revision_.index(), revision_.index(), 1};
  ASPEN_CHECK(spend({}, record));
  return OpResult{.kind = OpResult::Kind::got, .record = std::move(record)};
}

// --- bounds ---

Result<> Evaluator::spend(size_t bytes) {
  reply_bytes_ += bytes;
  if (reply_bytes_ <= limits::kTransactionReplyBytesMax) return {};
  return revision_.refuse(Code::LIMIT_EXCEEDED, "the transaction's reply is over {} bytes; ask for less",
                          limits::kTransactionReplyBytesMax);
}

Result<> Evaluator::spend(BytesView key, const Record& record) {
  return spend(key.size() + record.value.size() + kRecordBytes);
}

// A large value takes as long as several small ones.
Result<> Evaluator::look_at(const RecordView& record) {
  return look(1 + record.value.size() / limits::kTransactionRowBytes);
}

Result<> Evaluator::look(size_t rows) {
  rows_ += rows;
  if (rows_ <= limits::kTransactionRowsMax) return {};
  return revision_.refuse(Code::LIMIT_EXCEEDED,
                          "the transaction compares or passes over more than {} records",
                          limits::kTransactionRowsMax);
}

Result<> Evaluator::look_over(BytesView start, BytesView end) {
  if (ASPEN_MUTANT("kv-erased-rows-uncounted")) return {};
  return look(revision_.count_changes(start, end));
}

Result<> Evaluator::replace(size_t bytes) {
  replaced_bytes_ += bytes;
  if (replaced_bytes_ <= limits::kTransactionReplacedBytesMax) return {};
  return revision_.refuse(
      Code::LIMIT_EXCEEDED,
      "the transaction replaces or deletes more than {} bytes of values; do it in several",
      limits::kTransactionReplacedBytesMax);
}

}  // namespace aspen::kv
