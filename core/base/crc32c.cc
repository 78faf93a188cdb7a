#include "core/base/crc32c.h"

#include <isa-l/crc.h>

#include <climits>

namespace aspen {

uint32_t crc32c(BytesView bytes, uint32_t crc) {
  while (!bytes.empty()) {
    const BytesView part = bytes.substr(0, INT_MAX);
    crc = ~crc32_iscsi(const_cast<uint8_t*>(byte_data(part)), static_cast<int>(part.size()), ~crc);
    bytes.remove_prefix(part.size());
  }
  return crc;
}

}  // namespace aspen
