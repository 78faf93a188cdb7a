#include "capi/steps.h"

#include "core/coord/step.h"
#include "core/module/access.h"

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

}  // namespace aspen::capi
