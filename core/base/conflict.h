// Warns a program that names no release when it meets a rule that release 0.3 had otherwise.
#pragma once

#include <string_view>

#include "core/base/defaults.h"

namespace aspen {

// Once for each rule and process. `behaviour` says what happens now. May be called from any thread.
void warn_of_conflict(Defaults defaults, const defaults::Option& rule, std::string_view behaviour);

}  // namespace aspen
