// Typed capabilities: reading, checking and printing them, and the values that predicates see.
#pragma once

#include <variant>

#include "core/modules/mesh/types.h"

namespace aspen::mesh {

// Applies `change`, a JSON object or NAME=VALUE. Nested objects become dotted names, and null removes a name
// and those under it. Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<Capabilities> merge_capabilities(Capabilities capabilities, std::string_view change);
// Of a received record: within the limits, and in their one encoding.
Result<> check_capabilities(const Capabilities& capabilities);
// An object with dotted names.
std::string to_json(const Capabilities& capabilities);

// The capability `load`, from 0 (idle, or not set) to 1.
double load_of(const Capabilities& capabilities);

// These come only from tags, which a ticket can fix.
inline bool is_scope(std::string_view name) {
  return name == "tenant" || name == "region";
}

using Scalar = std::variant<bool, double, std::string>;

// Finite, in decimal notation.
std::optional<double> parse_number(std::string_view text);
// A list has one for each item.
std::vector<Scalar> values_of(const Capability& capability);
// A tag NAME gives that name the value true, and NAME=VALUE gives it the text, and the number that it spells.
std::string_view name_of_tag(std::string_view tag);
std::vector<Scalar> values_of_tag(std::string_view tag);

}  // namespace aspen::mesh
