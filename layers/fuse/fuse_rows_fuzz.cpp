// The rows of a volume, which any holder of its ticket can write.
#include <cstdlib>

#include "layers/fuse/rows.hpp"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace layers::fuse;
  const aspen::Entry row{.key = Layout("v/", "0").lock(2, 3),
                         .value = {reinterpret_cast<const char*>(data), size}};
  const auto round_trip = [&](const auto& encode_again) {
    try {
      if (!row.value.starts_with(encode_again())) std::abort();
    } catch (const Errno& refused) {
      if (refused.number != EIO) std::abort();
    }
  };
  round_trip([&] { return Attributes::decode(row).encode(); });
  round_trip([&] { return Chunk::decode(row).encode(); });
  round_trip([&] { return Link::decode(row).encode(); });
  round_trip([&] {
    LockSet locks;
    decode_locks(row, locks);
    for (const FileLock& each : locks) {
      find_blocker(with_lock(locks, each), each);
      would_deadlock(locks, each);
    }
    return encode_locks(locks);
  });
  return 0;
}
