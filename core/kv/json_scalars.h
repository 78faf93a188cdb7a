// The scalars at one place of a JSON text, found without building the document.
//
// The text is parsed as it comes (RFC 8259, by nlohmann::json's event interface, which does not recurse), and
// only what the place holds is kept: a value of 4 MiB of brackets costs a bit for each.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "core/kv/tuple.h"

namespace aspen::kv {

// What is at the place that the tokens of an RFC 6901 pointer name: a scalar, or the scalars that are
// elements of an array there, at most the first `count_max`. Empty when there is nothing or an object, and
// none when the parser refuses the text. Of a name that an object has twice the last one counts.
std::optional<Tuple> json_scalars(BytesView text, const std::vector<std::string>& path, size_t count_max);

// Replaces what common encoders write and the parser refuses. A lone surrogate becomes U+FFFD, an infinite
// number the greatest finite one, and NaN an object.
Bytes repaired_json(BytesView text);

}  // namespace aspen::kv
