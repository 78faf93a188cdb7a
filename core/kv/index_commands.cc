#include "core/kv/index_commands.h"

#include "core/base/mutant.h"
#include "core/base/utf8.h"
#include "core/kv/index_limits.h"
#include "core/kv/limits.h"
#include "core/kv/range_read.h"

namespace aspen::kv {
namespace {

using State = Index::State;

constexpr size_t kCursorBytesMax = kBoundBytesMax;  // of its row (layout.h)

void store_index(Revision& revision, Indexes& indexes, Index index) {
  revision.rows().put(layout::index_key(revision.generation(), index.id), encode(index));
  indexes.set(std::move(index));
}

Result<> build_some(Revision& revision, Indexes& indexes, Index index, size_t rows_max) {
  size_t rows = 0, bytes = 0;
  bool more = false;
  std::vector<Bytes> entries;  // written when the iterator is gone
  const Bytes from = std::max(index.cursor, index.prefix);
  ASPEN_CHECK(for_each_record(revision.rows(), revision.generation(), from, prefix_end(index.prefix),
                              [&](BytesView key, const RecordView& record) -> Result<bool> {
                                more = rows >= rows_max || (rows > 0 && bytes >= limits::kIndexStepBytes);
                                if (more) return false;
                                ++rows;
                                bytes += key.size() + record.value.size();
                                index.cursor = Bytes(key) + '\0';
                                const Extractor::Stored stored = indexes.stored(index.id, key, record.value);
                                for (const Bytes& value : stored.values) {
                                  entries.push_back(layout::index_entry_key(revision.generation(), index.id,
                                                                            index_entry(value, key)));
                                }
                                return true;
                              }));
  if (ASPEN_MUTANT("kv-index-step-misses-one") && !entries.empty()) entries.pop_back();
  for (Bytes& entry : entries) revision.rows().put(std::move(entry), Bytes());
  index.records += rows;
  if (!more) {
    index.state = State::ready;
    index.cursor.clear();
  }
  store_index(revision, indexes, std::move(index));
  return {};
}

// Adds what an older cluster version has cut.
Result<> complete_some(Revision& revision, Indexes& indexes, Index index, size_t rows_max) {
  std::vector<KeyRecord> records;
  size_t bytes = 0;
  const Bytes from = std::max(*std::exchange(index.cut_from, std::nullopt), index.prefix);
  const auto take = [&](BytesView key, const RecordView& record) -> Result<bool> {
    if (records.size() >= rows_max || bytes >= limits::kIndexStepBytes) {
      index.cut_from.emplace(key);
      return false;
    }
    bytes += key.size() + record.value.size();
    records.push_back({Bytes(key), record.copy()});
    return true;
  };
  ASPEN_CHECK(for_each_record(revision.rows(), revision.generation(), from, prefix_end(index.prefix), take));
  const Extractor& extractor = indexes.extractor(index.id);
  for (const auto& [key, record] : records) {
    const Extractor::Stored old = extractor.cut(record.value);
    if (!old.omits || ASPEN_MUTANT("kv-index-stays-cut")) continue;
    change_entries(revision.rows(), revision.generation().number, index.id, key, old.values,
                   extractor.whole(key, record.value).values);
  }
  store_index(revision, indexes, std::move(index));
  return {};
}

// What the steps before have erased is still passed over by an iterator that begins before it.
Result<> erase_some(Revision& revision, Indexes& indexes, Index index, size_t rows_max) {
  const Bytes prefix = layout::index_entry_key(revision.generation(), index.id, {});
  std::vector<Bytes> entries;
  bool more = false;
  {
    std::unique_ptr<store::Iterator> it = revision.rows().iterate_prefix(prefix);
    for (it->seek(prefix + index.cursor); it->valid() && it->key().starts_with(prefix); it->next()) {
      more = entries.size() >= rows_max;
      if (more) index.cursor = it->key().substr(prefix.size(), kCursorBytesMax);
      if (more) break;
      entries.emplace_back(it->key());
    }
    ASPEN_CHECK(it->status());
  }
  for (Bytes& entry : entries) revision.rows().erase(std::move(entry));
  if (more && !ASPEN_MUTANT("kv-index-dropped-in-part")) {
    store_index(revision, indexes, std::move(index));
    return {};
  }
  revision.rows().erase(layout::index_key(revision.generation(), index.id));
  indexes.erase(index.id);
  return {};
}

}  // namespace

Result<uint64_t> create_index(Revision& revision, Indexes& indexes, const IndexDeclaration& declaration,
                              uint32_t cluster_version) {
  const bool whole = cluster_version >= kClusterVersionWholeIndexes;
  const size_t count_max = whole ? limits::kIndexesMax : limits::kCutIndexesMax;
  const size_t depth_max = whole ? limits::kIndexesOfKeyMax : limits::kCutIndexesOfKeyMax;
  if (indexes.find(declaration.name) != nullptr) {
    return revision.refuse(Code::ALREADY_EXISTS, "there is an index \"{}\"; drop it or take another name",
                           declaration.name);
  }
  if (indexes.size() >= count_max) {
    return revision.refuse(Code::LIMIT_EXCEEDED,
                           "there are {} indexes, those being dropped counted; at most {}", indexes.size(),
                           count_max);
  }
  if (indexes.depth_with(declaration.prefix) > depth_max) {
    return revision.refuse(Code::LIMIT_EXCEEDED, "some keys would be under more than {} indexes; drop one",
                           depth_max);
  }
  Index index{revision.index(), Bytes(declaration.name), Bytes(declaration.prefix),
              Bytes(declaration.extractor)};
  if (whole) index.cut_from.reset();
  store_index(revision, indexes, std::move(index));
  return revision.index();
}

Result<uint64_t> drop_index(Revision& revision, Indexes& indexes, BytesView name) {
  const Index* found = indexes.find(name);
  if (found == nullptr) return revision.refuse(Code::NOT_FOUND, "there is no index \"{}\"", name);
  Index index = *found;
  index.state = State::dropping;
  index.cursor.clear();
  const uint64_t id = index.id;
  store_index(revision, indexes, std::move(index));
  return id;
}

Result<uint64_t> step_indexes(Revision& revision, Indexes& indexes, uint64_t rows_max,
                              uint32_t cluster_version) {
  if (rows_max == 0 || rows_max > limits::kIndexStepRows) rows_max = limits::kIndexStepRows;
  if (const Index* next = indexes.working(cluster_version)) {
    const Index index = *next;
    if (index.state == State::building) ASPEN_CHECK(build_some(revision, indexes, index, rows_max));
    if (index.state == State::ready) ASPEN_CHECK(complete_some(revision, indexes, index, rows_max));
    if (index.state == State::dropping) ASPEN_CHECK(erase_some(revision, indexes, index, rows_max));
  }
  uint64_t working = 0;
  for (const Index& index : indexes.all()) working += index.state == State::ready ? 0 : 1;
  return working;
}

Result<> validate_index_name(BytesView name) {
  if (name.empty()) return fail(Code::INVALID_ARGUMENT, "the index's name is empty; at least 1 byte");
  if (name.size() > limits::kIndexNameBytesMax) {
    return fail(Code::LIMIT_EXCEEDED, "the index's name is {} bytes; at most {}", name.size(),
                limits::kIndexNameBytesMax);
  }
  if (is_utf8(name)) return {};
  return fail(Code::INVALID_ARGUMENT, "the index's name is not UTF-8");
}

Result<> validate_index(const IndexDeclaration& declaration) {
  ASPEN_CHECK(validate_index_name(declaration.name));
  if (declaration.prefix.size() > limits::kKeyBytesMax) {
    return fail(Code::LIMIT_EXCEEDED, "the index's prefix is {} bytes; at most {}", declaration.prefix.size(),
                limits::kKeyBytesMax);
  }
  ASPEN_CHECK(Extractor::parse(declaration.extractor));
  return {};
}

}  // namespace aspen::kv
