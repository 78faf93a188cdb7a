#include "core/modules/collections/rules.h"

#include "core/base/assert.h"
#include "core/modules/collections/protocol.h"

namespace aspen::collections {
namespace {

// Applies one checked write.
class Editor {
 public:
  Editor(coord::Object& object, Kind kind) : object_(object), rows_(kind, object.name()) {}

  Result<Outcome> apply(const Write& write) {
    ASPEN_TRY(const std::optional<Bytes> stored, object_.get(rows_.summary));
    if (stored) {
      ASPEN_TRY(summary_, codec::decode<Summary>(*stored, "collection"));
    }
    const uint64_t size_before = summary_.size;
    ASPEN_CHECK(rows_.kind == Kind::list ? edit_list(write) : edit_keyed(write));
    if (summary_.size != size_before || list_edited_) {
      const bool empty = summary_.size == 0;
      ASPEN_TEST_ASSERT(!empty || !has_item_rows());
      object_.state() = empty ? "" : "1";
      ASPEN_CHECK(empty ? object_.erase(rows_.summary) : object_.put(rows_.summary, codec::encode(summary_)));
    }
    if (write.action != Action::swap)
      outcome_.count = std::max(size_before, summary_.size) - std::min(size_before, summary_.size);
    outcome_.size = summary_.size;
    return std::move(outcome_);
  }

 private:
  bool has_item_rows() {
    const auto first = object_.scan(rows_.item(), prefix_end(rows_.item()), 1);
    return first && !first->empty();
  }

  Result<> edit_keyed(const Write& write) {
    const auto at = [](const std::vector<Bytes>& items, size_t i) {
      return i < items.size() ? BytesView(items[i]) : BytesView();
    };
    switch (write.action) {
      case Action::put:
        if (rows_.kind == Kind::once && summary_.size > 0) return {};
        for (size_t i = 0; i < std::max(write.keys.size(), write.values.size()); ++i) {
          ASPEN_CHECK(put(at(write.keys, i), at(write.values, i), write.number));
        }
        return {};
      case Action::remove:
        for (const Bytes& key : write.keys) ASPEN_CHECK(remove(key));
        return {};
      case Action::swap:
        return compare_and_set(at(write.keys, 0), write);
      default:
        return remove_first(write);
    }
  }

  Result<> compare_and_set(BytesView key, const Write& write) {
    ASPEN_TRY(const std::optional<Bytes> current, object_.get(rows_.item(key)));
    if (write.expected.empty() ? current.has_value() : current != write.expected.front()) return {};
    outcome_.count = 1;
    return write.values.empty() ? remove(key) : put(key, write.values.front(), 0);
  }

  Result<> put(BytesView key, BytesView value, uint64_t priority) {
    if (rows_.kind == Kind::priority_queue) {
      ASPEN_CHECK(remove(key));
      Bytes rank = coord::sortable(priority ^ kSignBit) + coord::sortable(object_.index());
      ASPEN_CHECK(object_.put(rows_.rank(key), rank));
      ++summary_.size;
      return object_.put(rows_.item(rank.append(key)), value);
    }
    ASPEN_TRY(const std::optional<Bytes> current, object_.get(rows_.item(key)));
    if (current && rows_.kind == Kind::set) return {};
    if (!current) ++summary_.size;
    return object_.put(rows_.item(key), value);
  }

  Result<> remove(BytesView key) {
    const bool ranked = rows_.kind == Kind::priority_queue;
    const Bytes row = ranked ? rows_.rank(key) : rows_.item(key);
    ASPEN_TRY(std::optional<Bytes> current, object_.get(row));
    if (!current) return {};
    if (ranked) ASPEN_CHECK(object_.erase(rows_.item(current->append(key))));
    ASPEN_TEST_ASSERT(summary_.size > 0);
    --summary_.size;
    return object_.erase(row);
  }

  // A pop, or one step of a clear.
  Result<> remove_first(const Write& write) {
    const bool pops = write.action == Action::pop;
    // An item of a priority queue has two rows, and the keys of one revision are limited.
    ASPEN_TRY(auto found, scan(pops ? 1 : kBatchItemsMax / 2, pops && write.number != 0));
    for (kv::KeyRecord& row : found) {
      Item item = rows_.parse(row.key, std::move(row.record.value));
      ASPEN_CHECK(remove(item.key));
      if (pops)
        outcome_ = {.key = std::move(item.key),
                    .value = std::move(item.value),
                    .priority = static_cast<uint64_t>(item.priority)};
    }
    return {};
  }

  Result<std::vector<kv::KeyRecord>> scan(uint64_t limit, bool reverse) {
    return object_.scan(rows_.item(), prefix_end(rows_.item()),
                        static_cast<uint32_t>(std::min(limit, summary_.size)), reverse);
  }

  Result<> edit_list(const Write& write) {
    if (write.action == Action::clear) {
      ASPEN_TRY(const auto found, scan(kBatchItemsMax, false));
      return remove_at(0, found.size());
    }
    const uint64_t index = write.action == Action::append ? summary_.size : summary_.resolve(write.number);
    if (write.action == Action::pop) {
      if (index >= summary_.size) return {};
      ASPEN_TRY(outcome_.value, value_at(summary_.head + index));
      return remove_at(index, 1);
    }
    const bool replaces = write.action == Action::put;
    if (index >= summary_.size + (replaces ? 0 : 1)) {
      return fail(Code::NOT_FOUND, "list \"{}\" has {} items, so index {} is out of range", object_.name(),
                  summary_.size, static_cast<int64_t>(write.number));
    }
    if (write.values.empty()) return {};
    if (!replaces) ASPEN_CHECK(open_gap(index, write.values.size()));
    record_edit(replaces ? Action::put : Action::insert, index, write.values.size());
    uint64_t position = summary_.head + index;
    for (const Bytes& value : write.values) ASPEN_CHECK(object_.put(rows_.slot(position++), value));
    return {};
  }

  // This and remove_at() move the shorter side of the list.
  Result<> open_gap(uint64_t index, uint64_t count) {
    const uint64_t head = summary_.head;
    const uint64_t after = summary_.size - index;
    summary_.size += count;
    if (after <= index) return shift(head + index, head + index + count, after);
    summary_.head -= count;
    return shift(head, summary_.head, index);
  }

  Result<> remove_at(uint64_t index, uint64_t count) {
    if (count == 0) return {};
    const uint64_t head = summary_.head;
    summary_.size -= count;
    const uint64_t after = summary_.size - index;
    const bool moves_tail = after < index;
    ASPEN_CHECK(moves_tail ? shift(head + index + count, head + index, after)
                           : shift(head, head + count, index));
    if (!moves_tail) summary_.head += count;
    const uint64_t vacated = moves_tail ? head + summary_.size : head;
    for (uint64_t i = 0; i < count; ++i) ASPEN_CHECK(object_.erase(rows_.slot(vacated + i)));
    record_edit(Action::remove, index, count);
    return {};
  }

  Result<> shift(uint64_t from, uint64_t to, uint64_t count) {
    size_t bytes = 0;
    for (uint64_t i = 0; i < count; ++i) {
      const uint64_t offset = to < from ? i : count - 1 - i;  // the ranges overlap
      ASPEN_TRY(const Bytes value, value_at(from + offset));
      bytes += value.size();
      if (count > kBatchItemsMax || bytes > kBatchBytesMax) {
        return fail(Code::LIMIT_EXCEEDED,
                    "list \"{}\" can grow or shrink only within {} items and {} bytes of an end; consider a "
                    "map or a priority queue",
                    object_.name(), kBatchItemsMax, kBatchBytesMax);
      }
      ASPEN_CHECK(object_.put(rows_.slot(to + offset), value));
    }
    return {};
  }

  Result<Bytes> value_at(uint64_t position) {
    ASPEN_TRY(std::optional<Bytes> value, object_.get(rows_.slot(position)));
    if (!value) return fail(Code::CORRUPT, "list \"{}\" lacks an item", object_.name());
    return *std::move(value);
  }

  void record_edit(Action edit, uint64_t index, uint64_t count) {
    summary_ = {summary_.size, summary_.head, edit, index, count};
    list_edited_ = true;
  }

  coord::Object& object_;
  const Layout rows_;
  Summary summary_;
  Outcome outcome_;
  bool list_edited_ = false;
};

Result<Bytes> apply_write(coord::Object& object, const coord::Step& step) {
  ASPEN_TRY(const Write write, codec::decode<Write>(step.body, "collection write"));
  const Kind kind = collection_kind(step.kind);
  ASPEN_CHECK(check_write(kind, write));
  ASPEN_TRY(const Outcome outcome, Editor(object, kind).apply(write));
  return codec::encode(outcome);
}

bool write_adds_data(const coord::Step& step) {
  const Result<Write> write = codec::decode<Write>(step.body, "collection write");
  return !write || write->action == Action::put || !write->values.empty();
}

bool is_clear(const coord::Step& step) {
  const Result<Write> write = codec::decode<Write>(step.body, "collection write");
  return write && write->action == Action::clear;
}

Result<bool> erase_collection(coord::Object& object) {
  ASPEN_TRY(const Outcome outcome,
            Editor(object, collection_kind(object.kind())).apply({.action = Action::clear}));
  return outcome.size == 0;
}

}  // namespace

const coord::Rules kCollectionRules{.apply = apply_write,
                                    .adds_data = write_adds_data,
                                    .only_removes = is_clear,
                                    .erase = erase_collection,
                                    .mending = &kCollectionMending};

}  // namespace aspen::collections
