#include "capi/calls/steps.h"

#include "capi/calls/arguments.h"
#include "core/kv/limits.h"
#include "core/module/access.h"
#include "core/modules/blob/pin_step.h"
#include "core/modules/queue/protocol.h"

namespace aspen::capi {

Result<kv::Op> fence_op(const char* name, uint64_t token) {
  const std::string_view text = name != nullptr ? name : "";
  ASPEN_CHECK(module::check_name("the fence's name", text));
  return coord::to_op(coord::fence_step(std::string(text), token));
}

Result<std::vector<kv::Op>> fence_ops(const char* name, uint64_t token) {
  std::vector<kv::Op> ops;
  if (name == nullptr && token == 0) return ops;
  ASPEN_TRY(ops.emplace_back(), fence_op(name, token));
  return ops;
}

Result<kv::Op> enqueue_op(const char* queue, const void* data, size_t size, int64_t delay_ns, const char* key,
                          const char* dedup_id) {
  Arguments in;
  std::tuple given{in.text("queue", queue), in.bytes("data", data, size, limits::kValueBytesMax),
                   in.duration("delay_ns", delay_ns), in.optional_text("key", key),
                   in.optional_text("dedup_id", dedup_id)};
  if (const std::optional<Error>& error = in.error()) return std::unexpected(*error);
  ASPEN_CHECK(module::check_name("queue name", queue));
  ASPEN_TRY(const coord::Step step, std::apply(coord::queue::enqueue_step, std::move(given)));
  return coord::to_op(step);
}

Result<kv::Op> ack_op(const char* queue, const char* receipt) {
  if (queue == nullptr || receipt == nullptr)
    return fail(Code::INVALID_ARGUMENT, "an ack needs a queue and a receipt");
  ASPEN_CHECK(module::check_name("queue name", queue));
  ASPEN_TRY(const coord::Step step, coord::queue::ack_step(queue, receipt));
  return coord::to_op(step);
}

Result<kv::Op> pin_op(const char* digest, const char* name, int64_t ttl_ns, bool remove) {
  Arguments in;
  const std::string blob = in.text("digest", digest);
  const blob::PinStep step{in.optional_text("name", name), in.duration("ttl_ns", ttl_ns), remove};
  if (const std::optional<Error>& error = in.error()) return std::unexpected(*error);
  return blob::pin_op(blob, step);
}

}  // namespace aspen::capi
