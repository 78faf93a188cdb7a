// Decodes the input as every message of named groups, and as what a call or a data member's request carries.
#include <cstdlib>

#include "core/group/group_requests.h"
#include "core/modules/named_groups/protocol.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  const BytesView bytes = as_bytes(data, size);
  if (!codec::refused_or_canonical<named_groups::Frame>(bytes)) std::abort();
  (void)node::decode_request(bytes, node::kDeadlinesVersion);
  if (const auto asked = node::decode_request(bytes)) (void)node::group_of(asked->request);
  const auto canonical = [bytes](const auto& decoded) { return !decoded || node::encode(*decoded) == bytes; };
  if (!canonical(node::decode_roster(bytes)) || !canonical(node::decode_member_list(bytes)) ||
      !canonical(node::decode_join(bytes)))
    std::abort();
  return 0;
}
