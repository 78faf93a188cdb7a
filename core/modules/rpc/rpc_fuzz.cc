// The input is read as a frame, a method list, a target, a traceparent and a JSON body.
#include <cstdlib>

#include "core/base/utf8.h"
#include "core/modules/rpc/validate.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  const BytesView bytes = as_bytes(data, size);
  if (!codec::refused_or_canonical<rpc::Frame>(bytes)) std::abort();
  if (!codec::refused_or_canonical<rpc::MethodList>(bytes)) std::abort();
  const auto target = rpc::parse_target(bytes);
  if (target && fmt::format("{}.{}", target->service, target->method) != bytes) std::abort();
  if (rpc::check_body("input", {bytes, rpc::Encoding::json}) && !is_utf8(bytes)) std::abort();
  module::Headers trace{{"traceparent", Bytes(bytes)}};
  rpc::drop_malformed_trace(trace);
  if (!trace.empty() && size < 55) std::abort();
  return 0;
}
