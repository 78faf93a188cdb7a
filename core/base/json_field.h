// Scans JSON text without parsing it: limits its depth, and names a place in it as the bindings do.
#pragma once

#include "core/base/bytes.h"
#include "core/base/error.h"

namespace aspen {

// What the parsers of all bindings can read.
inline constexpr size_t kReadableJsonDepthMax = 256;

// The offset after the string whose opening quote is at `start`; json.size() if it does not end.
size_t json_string_end(BytesView json, size_t start);

// `field "items[2].price"` for the value at `offset`, or `the value` at the top level. Any input is safe.
std::string json_field_at(BytesView json, size_t offset);

// Does not check the syntax. `what` begins the message: "the event". Errors: LIMIT_EXCEEDED.
Result<> check_json_depth(std::string_view what, BytesView json);

}  // namespace aspen
