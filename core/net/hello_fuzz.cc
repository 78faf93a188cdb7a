// Decodes the input as a hello, and checks it as a node of the network that it names.
#include <cstdlib>

#include "core/net/hello.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  using namespace aspen::net;
  const Result<Hello> hello = decode_hello(as_bytes(data, size));
  if (!hello) return 0;
  // The bytes may differ, because the extra fields of a newer version are skipped.
  if (decode_hello(encode_hello(*hello)).value() != *hello) std::abort();
  crypto::initialize();
  const Hello ours{.network = hello->network, .subprotocols = {{1, 1, 2}, {3, 1, 1}}};
  const NodeId peer = hello->membership.empty() ? NodeId() : hello->membership.back().subject;
  const Result<Acceptance> accepted = accept_hello(ours, *hello, peer, kSecond);
  if (accepted &&
      (accepted->membership.links.empty() || accepted->versions.size() > ours.subprotocols.size()))
    std::abort();
  return 0;
}
