// The input is read as a cursor and as a URL. Its first line is also a filter, and the rest an event.
#include <cstdlib>

#include "core/modules/bus/cursor.h"
#include "core/modules/bus/filter.h"
#include "core/modules/bus/url.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  const BytesView bytes = as_bytes(data, size);
  const auto cursor = bus::decode_cursor(bytes);
  if (cursor && !bytes.contains(bus::encode_cursor(*cursor))) std::abort();
  const auto url = bus::parse_url(bytes);
  if (url && url->address().contains('@')) std::abort();

  const BytesView text = bytes.substr(0, bytes.find('\n')), event = bytes.substr(text.size());
  const auto filter = bus::Filter::parse(text);
  const auto opposite = bus::Filter::parse(fmt::format(R"({{"$not":{}}})", text));
  const bool matches = filter && filter->matches(event);
  if (filter && opposite && bus::is_json(event) && matches == opposite->matches(event)) std::abort();
  return 0;
}
