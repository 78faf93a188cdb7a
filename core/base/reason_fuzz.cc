// The first byte is an error's code, and the rest its message.
#include "core/base/assert.h"
#include "core/base/bytes.h"
#include "core/base/reason.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  if (size == 0 || Code{data[0]} == Code::GRANT_EXPIRED) return 0;
  const BytesView message = as_bytes(data + 1, size - 1);
  const Reason reason = find_reason(Code{data[0]}, message);
  const std::optional<Mention> mention = mention_of(reason, message);
  ASPEN_ASSERT(mention.has_value() == (reason != Reason::none));
  ASPEN_ASSERT(!mention || (message.starts_with(mention->before) && message.ends_with(mention->after)));
  return 0;
}
