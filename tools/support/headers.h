// The --header option.
#pragma once

#include "tools/support/client.h"

namespace aspen::tools {

// Splits each NAME=VALUE in place. The result points into `texts`.
inline Result<std::vector<aspen_header_t>> split_headers(std::vector<std::string>& texts) {
  std::vector<aspen_header_t> headers;
  for (std::string& text : texts) {
    const size_t split = text.find_first_of("=:");
    if (split == std::string::npos) return fail(kUsage, "--header {} has no value; use NAME=VALUE", text);
    text[split] = '\0';
    headers.push_back({text.c_str(), &text[std::min(text.find_first_not_of(' ', split + 1), text.size())]});
  }
  return headers;
}

}  // namespace aspen::tools
