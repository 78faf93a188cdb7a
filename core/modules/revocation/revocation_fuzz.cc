// Decodes the input as a message, a stored entry and a user's text, and offers a decoded list to a node.
#include <cstdlib>

#include "core/modules/revocation/list.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  using namespace aspen::revocation;
  crypto::initialize();
  const BytesView bytes = as_bytes(data, size);
  if (!codec::refused_or_canonical<Frame>(bytes) || !codec::refused_or_canonical<StoredEntry>(bytes))
    std::abort();
  if (const Result<std::string> id = parse_target(bytes, {}); id && !is_id(*id)) std::abort();
  Result<SignedList> heard = codec::decode<SignedList>(bytes, "input");
  if (!heard) return 0;
  static const crypto::KeyPair key = crypto::KeyPair::from_seed({});
  const module::Identity identity{key, {}, {}, {}};
  List list(identity);
  (void)list.merge(*std::move(heard), {}, 0);
  if (list.size() != 0) std::abort();  // nobody has the key of this network
  return 0;
}
