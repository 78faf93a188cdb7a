// Decodes the input as each message of relays and NAT traversal.
#include <cstdlib>

#include "core/modules/relay/protocol.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  const BytesView bytes = as_bytes(data, size);
  if (!codec::refused_or_canonical<relay::Envelope>(bytes) ||
      !codec::refused_or_canonical<relay::NatMessage>(bytes) ||
      !codec::refused_or_canonical<relay::TunnelProbe>(bytes) ||
      !codec::refused_or_canonical<relay::GatewayUrls>(bytes) ||
      !codec::refused_or_canonical<relay::Knock>(bytes)) {
    std::abort();
  }
  return 0;
}
