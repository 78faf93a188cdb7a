#include "capi/include/aspen.h"
#include "core/base/hash.h"

uint32_t aspen_partition_of(const void* key, size_t key_size, uint32_t count) {
  if (count == 0) return 0;
  const aspen::BytesView bytes =
      key != nullptr ? aspen::as_bytes(static_cast<const uint8_t*>(key), key_size) : aspen::BytesView();
  const aspen::Hash digest = aspen::hash("aspen/partition/1", {bytes});
  uint64_t number = 0;
  for (size_t i = 0; i < sizeof number; ++i) number = (number << 8U) | digest[i];
  return static_cast<uint32_t>(number % count);
}
