// Selects JSON events by their fields. docs/guides/event-bus.md defines the language.
//
//   {"type": "order", "total": {"$gte": 100}, "$not": {"customer.tags.0": "test"}}
#pragma once

#include <memory>

#include "core/base/bytes.h"
#include "core/base/error.h"

namespace aspen::bus {

class Filter {
 public:
  struct Condition;

  // Empty text matches everything. Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
  static Result<Filter> parse(std::string_view text);
  bool matches(BytesView event) const;
  bool matches_all() const { return root_ == nullptr; }

 private:
  std::shared_ptr<const Condition> root_;
};

// Whether `text` is one JSON value that every language's parser accepts.
bool is_json(BytesView text);

}  // namespace aspen::bus
