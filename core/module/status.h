// Application statuses: numbers that a program attaches to a REMOTE_ERROR. They are separate from the
// engine's error codes, so the two cannot collide. Error::revision holds the number, but wire::encode_error
// omits it, so a frame needs a field for it.
#pragma once

#include "core/base/codes.h"
#include "core/module/headers.h"

namespace aspen {

// What a handler sent beside its reply or its error.
struct ReplyMetadata {
  module::Headers headers;   // before the reply
  module::Headers trailers;  // after it
  std::string message;       // of an error: the handler's own text, without a prefix or a stack trace
};

}  // namespace aspen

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
