// Reads the input as a model's log with one record per line. Whatever is accepted must encode to itself, and
// so must the lines of the resulting table.
#include "core/base/assert.h"
#include "core/modules/projection/checkpoint.h"
#include "core/modules/projection/table.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  using namespace aspen::projection;
  ASPEN_ASSERT(codec::refused_or_canonical<CheckpointHeader>(as_bytes(data, size)));
  for (const ModelKind kind : {ModelKind::tasks, ModelKind::memories}) {
    Table table(kind);
    for (BytesView rest = as_bytes(data, size); !rest.empty();) {
      const BytesView record = rest.substr(0, rest.find('\n'));
      rest.remove_prefix(std::min(record.size() + 1, rest.size()));
      const std::optional<Event> event = parse_event(kind, record).value_or(std::nullopt);
      if (!event) continue;
      ASPEN_ASSERT(parse_event(kind, encode_event(kind, *event)).value() == event);
      std::ignore = table.apply(*event, kSecond);
    }
    Table copy(kind);
    for (const RowPtr& row : table.rows()) {
      const Bytes line = encode_line(kind, row->item);
      ASPEN_ASSERT(encode_line(kind, copy.apply(parse_line(kind, line).value(), 0)->after->item) == line);
    }
  }
  return 0;
}
