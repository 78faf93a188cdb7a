// The rules for names of channels, services and daemons, and who may use them.
#pragma once

#include "core/crypto/grant.h"

namespace aspen::module {

inline constexpr size_t kNameBytesMax = 255;

// A name is 1 to kNameBytesMax bytes of UTF-8 without spaces or control characters. `what` is its noun in the
// error: "service name". Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<> check_name(const char* what, std::string_view name);

// The prefixes of the names that `who` may list: all with `admin`, else those of `permission`. Errors:
// PERMISSION_DENIED if there are none.
Result<std::vector<Bytes>> listed_prefixes(const crypto::Membership& who, crypto::Permission permission);

enum class Action : uint8_t { publish = 1, subscribe = 2, call = 3, serve = 4, daemon = 5 };

// Whether `who` may do that with `name`. Check the node's own membership for a quick error, and a peer's
// (Connection::membership) for all that is received from it or sent to it. An action without a rule is
// denied. Errors: PERMISSION_DENIED naming the action, the name and the ticket's prefix.
Result<> authorize(const crypto::Membership& who, Action action, std::string_view name);

}  // namespace aspen::module
