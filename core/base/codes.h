// Every error code of capi/errors.def as a constant: `fail(code::REMOTE_ERROR, ...)`.
//
// `Code` (error.h) names only the general codes, because nearly every file includes it. Include this header
// from the source files that need a module's code, so that a new code recompiles only those.
#pragma once

#include "core/base/error.h"

namespace aspen::code {

#define ASPEN_ERROR(name, number, applied, retryable, text) inline constexpr Code name{number};
#include "capi/errors.def"
#undef ASPEN_ERROR

}  // namespace aspen::code
