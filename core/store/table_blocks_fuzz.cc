// The input is a table whose checksums are all zero. Its rows must be in order, with values that lie in it.
#include <cstdlib>

#include "core/store/table_blocks.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using aspen::store::TableRow;
  const aspen::BytesView table = aspen::as_bytes(data, size);
  const std::vector<TableRow> rows =
      aspen::store::leading_rows(table, "\xff", [](const void*, size_t) -> uint64_t { return 0; });
  for (size_t i = 0; i < rows.size(); ++i) {
    if ((i > 0 && rows[i - 1].key >= rows[i].key) || !table.contains(rows[i].value.value_or("")))
      std::abort();
  }
  return 0;
}
