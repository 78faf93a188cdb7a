#include "capi/calls/continuation.h"

#include "core/base/wire.h"

namespace aspen::capi {

Bytes encode_continuation(BytesView mark, const Continuation& continuation) {
  wire::Writer writer;
  writer.u64(continuation.revision);
  writer.bytes(continuation.bound);
  return Bytes(mark).append(writer.view());
}

Continuation decode_continuation(BytesView mark, const void* data, size_t size) {
  if (data == nullptr) return {};
  const BytesView all(static_cast<const char*>(data), size);
  if (!all.starts_with(mark)) return {.bound = all};
  wire::Reader reader(all.substr(mark.size()));
  const Continuation continuation{reader.u64(), reader.bytes(size, "bound")};
  return reader.finish("continuation") ? continuation : Continuation{.bound = all};
}

}  // namespace aspen::capi
