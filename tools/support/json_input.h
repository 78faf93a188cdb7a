// Reads the JSON that users type. It is strict: a repeated member is an error, because one of the two would
// be dropped. Errors have the code kUsage and name the line and column.
#pragma once

#include "tools/support/output.h"

namespace aspen::tools {

inline constexpr size_t kInputJsonDepthMax = 256;
// Per object, in parse_json only: building an ordered object takes quadratic time.
inline constexpr size_t kInputJsonMembersMax = 256;

// Converts a text file to UTF-8: drops a byte order mark and decodes UTF-16.
Result<std::string> decode_text_file(std::string_view bytes);

Result<> check_json(std::string_view text, size_t members_max = SIZE_MAX);
Result<Json> parse_json(std::string_view text);

}  // namespace aspen::tools
