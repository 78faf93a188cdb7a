// The command line's parsers. Accepted JSON survives a round trip, and a refusal is short and printable.
#include <cstdlib>

#include "tools/support/bytes_text.h"
#include "tools/support/json_input.h"
#include "tools/support/quantity.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen::tools;
  const Result<std::string> text = decode_text_file(std::string(data, data + size));
  if (!text) return 0;
  if (parse_duration(*text).value_or(1) <= 0) std::abort();
  if (const auto count = parse_count(*text); count && parse_size(*text).value_or(0) != *count) std::abort();
  const Result<Json> json = parse_json(*text);
  if (json) {
    const Result<Json> again = parse_json(json_text(*json));
    if (!again || *again != *json) std::abort();
  } else if (const std::string& message = json.error().message;
             message.size() > 1000 || escape_controls(message) != message) {
    std::abort();
  }
  return 0;
}
