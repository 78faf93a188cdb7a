#include "core/module/headers.h"

#include <algorithm>

#include "core/base/utf8.h"

namespace aspen::module {

size_t header_bytes(const Headers& headers) {
  size_t bytes = 0;
  for (const Header& header : headers) bytes += header.name.size() + header.value.size();
  return bytes;
}

Result<> check_headers(const Headers& headers) {
  if (headers.size() > kHeadersMax || header_bytes(headers) > kHeaderBytesMax) {
    return fail(Code::LIMIT_EXCEEDED, "{} headers take {} bytes; at most {} headers and {} bytes",
                headers.size(), header_bytes(headers), kHeadersMax, kHeaderBytesMax);
  }
  for (const Header& header : headers) {
    ASPEN_CHECK(check_name("header name", header.name));
    if (std::ranges::count(headers, header.name, &Header::name) > 1) {
      return fail(Code::INVALID_ARGUMENT, "header {} is given twice; join its values",
                  aspen::quoted(header.name, kNameBytesMax));
    }
  }
  return {};
}

}  // namespace aspen::module
