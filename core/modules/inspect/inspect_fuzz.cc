// Decodes the input as a message, then shows a decoded listing and looks for deadlocks in it.
#include <cstdlib>

#include "core/modules/inspect/deadlocks.h"
#include "core/modules/inspect/rows.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  using namespace aspen::inspect;
  const BytesView bytes = as_bytes(data, size);
  if (!codec::refused_or_canonical<Frame>(bytes)) std::abort();
  const Result<Listing> listing = codec::decode<Listing>(bytes, "input");
  if (!listing) return 0;
  const Listings all{{NodeId(), *listing}};
  const std::vector<Row> rows = to_rows(all);
  if (rows.size() != listing->entries.size()) std::abort();
  for (const Row& row : rows) {
    if (row.parent >= row.id || row.awaits.contains('\x1b')) std::abort();
  }
  if (find_deadlocks(all, {}).size() > kDeadlocksMax) std::abort();
  return 0;
}
