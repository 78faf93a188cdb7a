// Decodes the input as both messages. A granted ballot is never promised again.
#include <cstdlib>

#include "core/node/forming_protocol.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  using namespace aspen::node::forming;
  const BytesView bytes = as_bytes(data, size);
  if (!codec::refused_or_canonical<Ask>(bytes) || !codec::refused_or_canonical<Tell>(bytes)) std::abort();
  const Result<Ask> ask = codec::decode<Ask>(bytes, "input");
  const std::optional<Votes> votes = ask ? grant({}, *ask) : std::nullopt;
  if (votes && grant(*votes, {.terms = {}, .ballot = ask->ballot})) std::abort();
  return 0;
}
