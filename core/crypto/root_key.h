// A network's root key as text, so that it can be kept away from the founder: "aspenroot1" and the base32 of
// the seed followed by the first 8 bytes of its hash (domain "aspen/root-key/1").
#pragma once

#include <string>

#include "core/base/error.h"
#include "core/crypto/key.h"

namespace aspen::crypto {

std::string format_root_key(const Seed& seed);
// Whether the text begins like one.
bool is_root_key(BytesView text);

// The root key of a secret file: the exported key that it holds, or else the hash of the secret. An exported
// key is normalized like a ticket. Errors: INVALID_ARGUMENT for a damaged exported key.
Result<KeyPair> root_key_of_secret(BytesView secret);

}  // namespace aspen::crypto
