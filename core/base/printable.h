// Error messages and log lines quote text from users and peers, and end up on terminals.
#pragma once

#include <string>
#include <string_view>

namespace aspen {

// Redacts tickets, and writes control characters (C0, DEL, C1) and invalid UTF-8 as \xNN, except for the
// ASCII characters in `keep`.
std::string printable_message(std::string_view text, std::string_view keep = {});

}  // namespace aspen
