// Why an operation failed, beyond its code. capi/reasons.def is the table.
//
//   if (error.reason() == Reason::disk_full) ...
//
// No other code searches the message of an error.
#pragma once

#include <optional>
#include <string_view>

#include "core/base/error.h"

namespace aspen {

enum class Reason : uint8_t {
  none,
#define ASPEN_REASON(name, codes, text, hint) name,
#define ASPEN_PHRASE(name, places, phrase)
#include "capi/reasons.def"
#undef ASPEN_PHRASE
#undef ASPEN_REASON
};

Reason find_reason(Code code, std::string_view message);
// Empty for Reason::none.
const char* reason_name(Reason reason);

struct Mention {
  std::string_view before, after;  // the reason's phrase
};
// Whatever the code, and also for the reasons that are only for the engine. Quoted text is a
// user's, and does not count.
std::optional<Mention> mention_of(Reason reason, std::string_view message);

// The name of the exception in a handler's failure, such as KeyError; empty if the message names none.
std::string_view exception_type(std::string_view message);

// Whether the message has the system's words for that `errno`.
bool mentions_errno(const Error& error, int number);

}  // namespace aspen
