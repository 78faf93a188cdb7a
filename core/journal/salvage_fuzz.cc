// The input is pairs of places and bits to flip in a segment of 32 records, or in its header. A salvage must
// give only records that were written, in their order, and each one whose frame was not touched.
#include <cstdlib>
#include <set>

#include "core/journal/memory_directory.h"
#include "core/journal/names.h"
#include "core/journal/salvage.h"

namespace aspen::journal {
namespace {

constexpr uint64_t kRecords = 32;
constexpr size_t kHeaderBytesUsed = 64;

// The first frame stands in for a lost salt. The same flips in a later frame's header then forge its
// checksum.
bool forges_checksum(BytesView segment, size_t frame_bytes) {
  const auto effect_at = [&](size_t offset) { return salt_effect(segment.substr(offset), offset); };
  if (decode_segment_header(segment, "") ||
      decode_frame_header(segment.substr(kSegmentHeaderBytes), {.salt = 77, .offset = kSegmentHeaderBytes}))
    return false;
  for (size_t offset = kSegmentHeaderBytes + frame_bytes; offset < segment.size(); offset += frame_bytes) {
    if (effect_at(offset) == effect_at(kSegmentHeaderBytes)) return true;
  }
  return false;
}

void salvage_damaged(BytesView input) {
  Bytes segment = encode(SegmentHeader{.salt = 77, .first_sequence = 1, .epoch = 1});
  for (uint64_t sequence = 1; sequence <= kRecords; ++sequence) {
    const Record record{.user = sequence, .payload = "text"};
    append_frame(segment, {.salt = 77, .offset = segment.size()}, {.first_sequence = sequence, .epoch = 1},
                 {&record, 1});
  }
  const size_t frames_bytes = segment.size() - kSegmentHeaderBytes;
  std::set<uint64_t> touched;  // 0 is the header
  for (size_t i = 0; i + 2 < input.size(); i += 3) {
    const size_t place =
        (byte_data(input)[i] | (byte_data(input)[i + 1] << 8U)) % (frames_bytes + kHeaderBytesUsed);
    const bool is_in_header = place >= frames_bytes;
    char& byte = segment[is_in_header ? place - frames_bytes : place + kSegmentHeaderBytes];
    byte = static_cast<char>(byte ^ input[i + 2]);
    touched.insert(is_in_header ? 0 : 1 + (place / (frames_bytes / kRecords)));
  }
  if (forges_checksum(segment, frames_bytes / kRecords)) return;

  MemoryDirectory disk({{file_name(1, kSegmentSuffix), segment}});
  std::set<uint64_t> found;
  const auto take = [&](uint64_t sequence, const Record& record) -> Result<> {
    if (record.user != sequence || record.payload != "text" || found.lower_bound(sequence) != found.end())
      std::abort();
    found.insert(sequence);
    return {};
  };
  if (!salvage(disk, take)) std::abort();
  if (touched.contains(0) && touched.contains(1)) return;  // the salt is lost
  for (uint64_t sequence = 1; sequence <= kRecords; ++sequence) {
    if (!touched.contains(sequence) && !found.contains(sequence)) std::abort();
  }
}

}  // namespace
}  // namespace aspen::journal

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  aspen::journal::salvage_damaged(aspen::as_bytes(data, size));
  return 0;
}
