// Decodes the input as a mesh message and as a peer record, and feeds a valid message to a node.
#include <cstdlib>

#include "core/modules/mesh/gossip.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  using namespace aspen::mesh;
  const BytesView bytes = as_bytes(data, size);
  if (!codec::refused_or_canonical<Frame>(bytes) || !codec::refused_or_canonical<Record>(bytes)) std::abort();
  if (!codec::refused_or_canonical<ProcessDetail>(bytes)) std::abort();
  const Result<Frame> frame = codec::decode<Frame>(bytes, "input");
  if (!frame) return 0;
  crypto::initialize();
  static const crypto::KeyPair key = crypto::KeyPair::from_seed({});
  Catalog catalog(key, {}, {.record = {.node = key.id(), .version = 1}}, {});
  Gossip gossip(catalog, false,
                [](const NodeId&) { return Gossip::Link{Gossip::Link::State::answering, kVersion}; });
  gossip.set_members({NodeId()});
  gossip.receive({}, "10.0.0.1:1", *frame);
  while (gossip.has_work()) gossip.work();
  gossip.tick();
  gossip.spread();
  if (catalog.all().size() != 1) std::abort();  // nobody has the key of this network
  for (const Gossip::Send& send : gossip.take_sends()) {
    if (!codec::decode<Frame>(send.frame, "output")) std::abort();
  }
  return 0;
}
