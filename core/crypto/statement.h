// What a program signs with its node's key (docs/reference/wire.md). The hash has a domain of its own, so
// such a signature is never valid as one of the engine's, nor for another purpose.
#pragma once

#include "core/base/hash.h"

namespace aspen::crypto {

inline Hash statement_hash(std::string_view purpose, BytesView data) {
  return hash("aspen/statement/1", {purpose, data});
}

}  // namespace aspen::crypto
