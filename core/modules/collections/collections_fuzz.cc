// Decodes the input as a step or row of a collection or of the registry.
#include <cstdlib>

#include "core/modules/collections/endpoint.h"
#include "core/modules/collections/protocol.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen::collections;
  using Message = std::variant<Write, Outcome, Summary, Listing>;
  if (!aspen::codec::refused_or_canonical<Message>(aspen::as_bytes(data, size))) std::abort();
  return 0;
}
