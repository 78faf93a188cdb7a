#include "core/modules/relay/protocol.h"

#include <sodium.h>

namespace aspen::relay {

Bytes prove(const Hash& secret, std::string_view purpose, const NodeId& sender, uint64_t number,
            BytesView more) {
  wire::Writer varint;
  varint.u64(number);
  const Hash digest =
      hash("aspen/relay/proof/1", {hash_view(secret), purpose, sender.view(), varint.view(), more});
  return Bytes(hash_view(digest).substr(0, kProofBytes));
}

bool same_proof(BytesView given, BytesView expected) {
  return given.size() == expected.size() && sodium_memcmp(given.data(), expected.data(), given.size()) == 0;
}

}  // namespace aspen::relay
