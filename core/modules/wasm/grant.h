// What guests may do. A grant only narrows: from the host to a run, and from an instance to its children.
#pragma once

#include "core/modules/wasm/protocol.h"

namespace aspen::wasm {

Terms terms_of(const auto& options) {
  return {options.allow, options.memory_bytes, options.fuel, options.children, options.time_limit};
}

// Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<Grant> parse_grant(const Terms& terms);
// Fills in the limits that are 0. `owner` names the holder of `ceiling`. Errors: PERMISSION_DENIED.
Result<Grant> narrow(Grant wanted, const Grant& ceiling, std::string_view owner);

bool allows(const Grant& grant, crypto::Permission permission, BytesView name);
// Errors: PERMISSION_DENIED, naming the permission to grant.
Result<> require(const Grant& grant, crypto::Permission permission, BytesView name);

}  // namespace aspen::wasm
