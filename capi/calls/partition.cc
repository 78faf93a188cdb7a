#include "capi/include/aspen.h"
#include "core/module/partition_of.h"

uint32_t aspen_partition_of(const void* key, size_t key_size, uint32_t count) {
  if (count == 0) return 0;
  const aspen::BytesView bytes =
      key != nullptr ? aspen::as_bytes(static_cast<const uint8_t*>(key), key_size) : aspen::BytesView();
  return aspen::module::partition_of(bytes, count);
}
