// Decodes the input as a report.
#include <cstdlib>

#include "core/modules/reports/report.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (!aspen::codec::refused_or_canonical<aspen::reports::Report>(aspen::as_bytes(data, size))) std::abort();
  return 0;
}
