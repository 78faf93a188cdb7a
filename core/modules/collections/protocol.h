// The steps and rows of collections. All rows of one start with its name, a zero byte and its kind; then:
//
//   (nothing)                     Summary
//   "i", key                      a value of a map, set (empty) or cell (with an empty key)
//   "i", position                 a value of a list; positions are consecutive from Summary::head
//   "i", priority, revision, key  a value of a priority queue
//   "k", key                      the priority and revision of that row
//
// An empty collection has no rows, and its name is free.
#pragma once

#include "core/module/steps/step.h"
#include "core/modules/collections/limits.h"

namespace aspen::collections {

enum class Kind : uint8_t { map = 0, set = 1, list = 2, cell = 3, once = 4, priority_queue = 5 };
// capi/api/collection.toml describes them.
enum class Action : uint8_t { put = 0, remove = 1, swap = 2, append = 3, insert = 4, pop = 5, clear = 6 };
inline constexpr codec::Bounds kActionBounds{.max = static_cast<uint64_t>(Action::clear)};

coord::Kind object_kind(Kind kind);
// Requires: it is a collection's.
Kind collection_kind(coord::Kind kind);

struct Write {
  static constexpr uint64_t kKind = 1;
  Action action = Action::put;
  std::vector<Bytes> keys = {};
  std::vector<Bytes> values = {};
  uint64_t number = 0;  // an index or a priority, in two's complement
  std::vector<Bytes> expected = {};

  static void fields(auto& self, auto& field) {
    field("action", self.action, kActionBounds);
    field("keys", self.keys, {.max = kKeyBytesMax, .count = kBatchItemsMax});
    field("values", self.values, {.max = kValueBytesMax, .count = kBatchItemsMax});
    field("number", self.number);
    field("expected", self.expected, {.max = kValueBytesMax, .count = 1});
  }
};

// Errors: INVALID_ARGUMENT if the kind lacks the action or the arguments do not fit it; LIMIT_EXCEEDED.
Result<> check_write(Kind kind, const Write& write);

struct Outcome {
  static constexpr uint64_t kKind = 2;
  uint64_t count = 0;  // items added or removed; 1 if a swap took place
  uint64_t size = 0;
  // Of the item that was popped or read.
  Bytes key = {};
  Bytes value = {};
  uint64_t priority = 0;  // in two's complement

  static void fields(auto& self, auto& field) {
    field("count", self.count);
    field("size", self.size);
    field("key", self.key);
    field("value", self.value);
    field("priority", self.priority);
  }
};

inline constexpr uint64_t kSignBit = uint64_t{1} << 63;

struct Summary {
  static constexpr uint64_t kKind = 3;
  uint64_t size = 0;
  uint64_t head = kSignBit;
  // A list's last edit (put, insert or remove). Watchers cannot tell it from the rows that moved.
  Action edit = Action::put;
  uint64_t index = 0;
  uint64_t count = 0;

  // Counts a negative index from the end. The result is above `size` if it lies before the start.
  uint64_t resolve(uint64_t number) const { return number >= kSignBit ? size + number : number; }

  static void fields(auto& self, auto& field) {
    field("size", self.size);
    field("head", self.head);
    field("edit", self.edit, kActionBounds);
    field("index", self.index);
    field("count", self.count, {.max = kBatchItemsMax});
  }
};

enum class Change : uint8_t { put = 0, insert = 1, remove = 2 };

struct Item {
  Bytes key = {};
  Bytes value = {};
  int64_t priority = 0;
  uint64_t index = 0;
  Change change = Change::put;
  uint64_t revision = 0;
};

struct Layout {
  Layout(Kind of, std::string_view name);

  Bytes item(BytesView rest = {}) const { return (summary + 'i').append(rest); }
  Bytes slot(uint64_t position) const { return item(coord::sortable(position)); }
  Bytes rank(BytesView key = {}) const { return (summary + 'k').append(key); }
  // Requires: `row` starts with item().
  Item parse(BytesView row, Bytes value) const;

  Kind kind;
  Bytes summary;
};

}  // namespace aspen::collections
