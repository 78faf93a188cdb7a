// Decodes the input as every message and record, and checks it as a store's part of a backup.
#include <cstdlib>

#include "core/modules/stores/backup.h"
#include "core/modules/stores/partitions.h"
#include "core/modules/stores/pins.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  using namespace aspen::stores;
  const BytesView bytes = as_bytes(data, size);
  if (!codec::refused_or_canonical<Entry>(bytes) || !codec::refused_or_canonical<Header>(bytes) ||
      !codec::refused_or_canonical<Request>(bytes) || !codec::refused_or_canonical<Outcome>(bytes) ||
      !codec::refused_or_canonical<BackupRecord>(bytes) ||
      !codec::refused_or_canonical<std::variant<PinCursor, PartitionCount>>(bytes)) {
    std::abort();
  }
  const std::unique_ptr<module::References> references = make_store_references();
  const bool listed = references->row(entry_key("any"), bytes, 0).has_value();
  (void)references->record(bytes);
  if (references->missing().size() > (listed ? 1 : 0)) std::abort();
  return 0;
}
