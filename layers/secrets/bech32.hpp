// Bech32 (BIP 173) without its length limit, as age uses it. The checksum catches a mistyped key.
#pragma once

#include "layers/secrets/common.hpp"

namespace secrets {

// The result has the case of `label`.
string to_bech32(string_view label, string_view bytes);
// Ignores case.
std::optional<string> from_bech32(string_view label, string_view text);

string lower_case(string_view text);
string upper_case(string_view text);

}  // namespace secrets
