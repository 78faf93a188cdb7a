// What rows and objects count against the limits of stored bytes.
#pragma once

#include "core/kv/charge.h"
#include "core/module/steps/step.h"

namespace aspen::coord {

inline uint64_t row_bytes(BytesView key, size_t value_size) {
  return key.size() + value_size + kv::kRowOverheadBytes;
}

inline uint64_t stored_bytes(std::string_view name, const Header& header) {
  return header == Header{.kind = header.kind} ? 0 : header.bytes + row_bytes(name, header.state.size());
}

}  // namespace aspen::coord
