// Application statuses: numbers that a program attaches to a REMOTE_ERROR. They are separate from the
// engine's error codes, so the two cannot collide. Error::revision holds the number, but wire::encode_error
// omits it, so a frame needs a field for it.
#pragma once

#include "core/base/codes.h"

namespace aspen::module {

inline constexpr uint32_t kStatusMax = 65'535;

// 0: none.
inline uint32_t status_of(const Error& error) {
  return error.code == code::REMOTE_ERROR ? static_cast<uint32_t>(error.revision) : 0;
}

inline Error with_status(Error error, uint32_t status) {
  if (error.code == code::REMOTE_ERROR) error.revision = status;
  return error;
}

}  // namespace aspen::module
