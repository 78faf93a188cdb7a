// The limits that $ASPEN_LIMITS sets for a process, as in `operations=20000,connections=65536`. Members may
// differ in them, so a replicated rule must not read one.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/base/error.h"

namespace aspen {

enum class LimitSetting : uint8_t {
#define ASPEN_LIMIT(name, least, most) name,
#include "core/base/limit_settings.def"
#undef ASPEN_LIMIT
};

// The value that is set, or else `usual`. May be called from any thread.
uint64_t limit_setting(LimitSetting setting, uint64_t usual);

// Replaces all settings, or none. Errors: INVALID_ARGUMENT.
Result<> set_limits(std::string_view text);

}  // namespace aspen
