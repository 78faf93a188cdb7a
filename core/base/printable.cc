#include "core/base/printable.h"

#include <fmt/format.h>

#include <algorithm>

#include "core/base/redact.h"
#include "core/base/utf8.h"

namespace aspen {

std::string printable_message(std::string_view text, std::string_view keep) {
  std::string redacted = redact_tickets(text);
  // Under overload this runs for every refusal.
  if (std::ranges::all_of(redacted, [](char byte) { return byte >= ' ' && byte <= '~'; })) return redacted;
  std::string result;
  for (size_t at = 0; at < redacted.size();) {
    const std::string_view character =
        std::string_view(redacted).substr(at, utf8_character_size(redacted, at));
    const bool control = character < " " || (character >= "\x7f" && character < "\xc2\xa0");
    if (control && !keep.contains(redacted[at])) {
      result += fmt::format("\\x{:02x}", static_cast<uint8_t>(redacted[at++]));
    } else {
      result += character;
      at += character.size();
    }
  }
  return result;
}

}  // namespace aspen
