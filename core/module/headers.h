// Named text values that travel with a message or a call. Names are case-sensitive.
#pragma once

#include <vector>

#include "core/module/access.h"

namespace aspen::module {

inline constexpr size_t kHeadersMax = 64;
inline constexpr size_t kHeaderBytesMax = 16u << 10;  // all names and values together

struct Header {
  std::string name;
  std::string value;

  bool operator==(const Header&) const = default;
  static void fields(auto& self, auto& field) {
    field("name", self.name, {.max = kNameBytesMax, .text = true});
    field("value", self.value, {.max = kHeaderBytesMax, .text = true});
  }
};

// In a frame: field("headers", self.headers, {.count = kHeadersMax}), then check_headers() on receipt.
using Headers = std::vector<Header>;

size_t header_bytes(const Headers& headers);
// Names follow check_name and are unique. Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<> check_headers(const Headers& headers);

}  // namespace aspen::module
