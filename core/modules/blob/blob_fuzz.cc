// The messages of the blob subprotocol, the catalog's rows and the records of backups.
#include <cstdlib>

#include "core/modules/blob/pin_step.h"
#include "core/modules/blob/protocol.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  const BytesView input = as_bytes(data, size);
  if (!codec::refused_or_canonical<blob::Request>(input) ||
      !codec::refused_or_canonical<blob::Reply>(input) || !codec::refused_or_canonical<blob::Entry>(input) ||
      !codec::refused_or_canonical<blob::Saved>(input) ||
      !codec::refused_or_canonical<blob::PinStep>(input)) {
    std::abort();
  }
  return 0;
}
