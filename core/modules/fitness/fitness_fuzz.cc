// Decodes the input as every message of the module, and judges by a decoded beat.
#include <cstdlib>

#include "core/modules/fitness/verdicts.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  const BytesView bytes = as_bytes(data, size);
  if (!codec::refused_or_canonical<fitness::Frame>(bytes)) std::abort();
  const auto beat = codec::decode<fitness::Beat>(bytes, "input");
  if (!beat) return 0;
  if (fitness::bound_clock({7, beat->wall, 7}, 3)->clamp(0) != 7) std::abort();
  fitness::DiskJudge judge(1);
  judge.judge(kMillisecond, std::array{*beat, *beat});
  if (judge.slow()) std::abort();
  return 0;
}
