// Reads the input as capabilities and as a predicate. The index, the explanation and the predicate must
// agree.
#include <cstdlib>

#include "core/modules/mesh/peer_index.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  using namespace aspen::mesh;
  const BytesView text = as_bytes(data, size);
  if (const Result<Capabilities> given = merge_capabilities({}, text)) {
    if (merge_capabilities({}, to_json(*given)).value() != *given) std::abort();
  }
  const Result<Predicate> predicate = Predicate::parse(text);
  if (!predicate) return 0;
  Peer peer{.record = {.tags = {"edge", "rack=7", "tenant=acme"}}, .membership = {}};
  peer.record.capabilities =
      *merge_capabilities({}, R"({"gpu":{"count":2},"os":"linux","models":["a","b"]})");
  const bool matches = predicate->matches(peer.record);
  if (matches != predicate->explain(peer.record).empty()) std::abort();
  if (matches && !predicate->could_match(peer.record.tags)) std::abort();
  std::vector<Peer> peers(4, peer);  // enough for the index to be used
  PeerIndex index;
  for (size_t i = 0; i < peers.size(); ++i) {
    peers[i].record.node.key[0] = static_cast<uint8_t>(i);
    index.update(peers[i]);
  }
  if (index.find(*predicate).size() != (matches ? peers.size() : 0)) std::abort();
  return 0;
}
