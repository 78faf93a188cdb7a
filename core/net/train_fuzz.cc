// Reads the input as datagrams, each after a byte with its size. A sound train between them must come out
// whole.
#include <algorithm>
#include <cstdlib>

#include "core/net/train.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  using namespace aspen::net;
  constexpr TrainTag kTag{'t', 'a', 'g', '!'};
  constexpr uint16_t kSoundNumber = 0xffff;
  constexpr size_t kDatagramBytes = 64;
  Bytes sound(as_bytes(data, size));
  sound.resize(std::clamp<size_t>(size, kDatagramBytes, 2000));
  TrainCutter cutter(sound, kDatagramBytes, kTag, kSoundNumber);
  TrainJoiner joiner;
  TimeNs now = 0;
  for (BytesView rest = as_bytes(data, size); !rest.empty() || !cutter.done(); now += kSecond / 64) {
    const BytesView datagram = rest.empty() ? rest : rest.substr(1, byte_data(rest)[0]);
    rest.remove_prefix(std::min(rest.size(), 1 + datagram.size()));
    joiner.expire(now);
    if (is_train_part(datagram, kTag) && datagram.substr(13, 2) != "\xff\xff")
      joiner.add(Bytes(datagram), now);
    if (joiner.held_bytes() > TrainJoiner::kBytesMax) std::abort();
    if (cutter.done()) continue;
    uint8_t part[kDatagramBytes];
    const std::optional<Bytes> joined = joiner.add(as_bytes(part, cutter.write_next(part)), now);
    if (cutter.done() ? joined != sound : joined.has_value()) std::abort();
  }
  joiner.expire(now + TrainJoiner::kPatience);
  if (joiner.held_bytes() != 0) std::abort();
  return 0;
}
