// Any part of a stream is refused, or decodes to items that survive being encoded again.
#include <cstdlib>

#include "layers/mirror/message.hpp"

namespace {

void check_items(std::string_view body, auto take, auto put) {
  for (mirror::Decoder in(body); !in.done();) {
    std::string once, twice;
    put(once, take(in));
    mirror::Decoder again(once);
    put(twice, take(again));
    if (once != twice || !again.done()) std::abort();
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  try {
    mirror::Inbox inbox;
    inbox.add({reinterpret_cast<const char*>(data), size});
    if (inbox.front() == nullptr) return 0;
    const mirror::Message message = inbox.take();
    message.is("messages") ? check_items(message.body, mirror::take_published, mirror::put_published)
                           : check_items(message.body, mirror::take_change, mirror::put_change);
  } catch (const aspen::BadRequest&) {
    return 0;
  } catch (const aspen::Error&) {
    return 0;
  }
  return 0;
}
