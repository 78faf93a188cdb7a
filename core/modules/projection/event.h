// The JSON forms of the models, which docs/guides/event-logs.md specifies: an event in the log, and a line of
// an export or a checkpoint. A line is a `put` event without its type.
#pragma once

#include <optional>

#include "core/base/error.h"
#include "core/modules/projection/types.h"

namespace aspen::projection {

struct Event {
  // `put` creates or replaces an item, and may give its times.
  enum class Type : uint8_t { create, update, remove, put } type = Type::put;
  std::string request = {};  // lets its writer find the outcome
  std::string id = {};
  std::optional<std::string> text = {};
  std::optional<std::vector<std::string>> tags = {};
  std::optional<std::string> source = {};
  std::optional<bool> marked = {};
  std::optional<uint64_t> created_us = {};
  std::optional<uint64_t> updated_us = {};

  bool operator==(const Event&) const = default;
};

// "task" or "memory".
const char* noun_of(ModelKind kind);

// Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<> check_event(ModelKind kind, const Event& event);
// Requires: check_event.
Bytes encode_event(ModelKind kind, const Event& event);
// Checked. None for an event whose type belongs to something else.
Result<std::optional<Event>> parse_event(ModelKind kind, BytesView json);

// Ends with a line end.
Bytes encode_line(ModelKind kind, const Item& item);
Result<Event> parse_line(ModelKind kind, BytesView json);

}  // namespace aspen::projection
