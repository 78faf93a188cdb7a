// The continuation of a range or an index scan. It carries the list's revision from page to page, so every
// binding reads a snapshot by passing it back.
#pragma once

#include "core/base/bytes.h"

namespace aspen::capi {

struct Continuation {
  uint64_t revision = 0;  // 0: a bare bound, as transactions give
  BytesView bound = {};
};

// What an encoded one begins with, to tell it from a bare bound. No tuple begins with 0xff. A key can be any
// bytes, so that mark is long.
inline constexpr BytesView kScanMark = "\xff";
inline constexpr BytesView kRangeMark = "\xff\x9c\x1e\xd3\x85\x07\xb6\xe1";

Bytes encode_continuation(BytesView mark, const Continuation& continuation);
// The result borrows `data`, which may be null.
Continuation decode_continuation(BytesView mark, const void* data, size_t size);

}  // namespace aspen::capi
