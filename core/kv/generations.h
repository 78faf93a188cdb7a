// Finds the generations (layout.h) of which a store has rows. It only seeks forward.
#pragma once

#include "core/kv/layout.h"
#include "core/store/store.h"

namespace aspen::kv {

// In ascending order. Errors: CORRUPT, IO.
inline Result<std::vector<uint32_t>> generations_after(const store::Reader& rows, uint32_t after) {
  std::vector<uint32_t> found;
  const std::unique_ptr<store::Iterator> row = rows.iterate();
  row->skip_values();
  for (uint32_t last = after; last < UINT32_MAX; found.push_back(last)) {
    row->seek(layout::generation_prefix(last + 1));
    if (!row->valid() || row->key().size() < layout::kGenerationBytes) break;
    for (const char byte : row->key().substr(0, layout::kGenerationBytes))
      last = last << 8U | static_cast<uint8_t>(byte);
  }
  ASPEN_CHECK(row->status());
  return found;
}

}  // namespace aspen::kv
