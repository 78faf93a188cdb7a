// The messages of the blob subprotocol, the catalog's rows, the records of backups, and shards.
#include <cstdlib>

#include "core/modules/blob/catalog.h"
#include "core/modules/blob/objects.h"
#include "core/modules/blob/store_pin.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  const BytesView input = as_bytes(data, size);
  if (!codec::refused_or_canonical<blob::Request>(input) ||
      !codec::refused_or_canonical<blob::Reply>(input) || !codec::refused_or_canonical<blob::Entry>(input) ||
      !codec::refused_or_canonical<blob::Saved>(input) ||
      !codec::refused_or_canonical<blob::PinStep>(input) ||
      !codec::refused_or_canonical<
          std::variant<blob::DeferredPin, blob::OutboxRow, blob::SettledPin, blob::ObjectRow>>(input)) {
    std::abort();
  }
  if (const Result<blob::Entry> entry = blob::decode_entry(input);
      entry && blob::encode_entry(*entry) != input)
    std::abort();
  const std::string digest(blob::kDigestSize, '0');
  const std::string name = digest + Bytes(input.substr(0, input.find('/')));
  if (const std::optional<blob::Shard> shard = blob::Shard::of_file(name)) {
    if (shard->layout({digest, size, size}).matches(0, input)) std::abort();
    std::map<uint32_t, Bytes> pieces;
    for (uint32_t i = 0; i < shard->code.data; ++i) {
      const uint32_t number = (shard->number + i) % shard->code.shards();
      pieces[number] = shard->code.piece(input, number);
    }
    if (shard->code.join(pieces, size) != input) std::abort();
  }
  return 0;
}
