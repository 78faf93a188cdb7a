// Decodes the input as every message and row.
#include <cstdlib>

#include "core/modules/placement/protocol.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  using namespace aspen::placement;
  const BytesView bytes = as_bytes(data, size);
  if (!codec::refused_or_canonical<Request>(bytes) || !codec::refused_or_canonical<Reply>(bytes) ||
      !codec::refused_or_canonical<Pins>(bytes)) {
    std::abort();
  }
  return 0;
}
