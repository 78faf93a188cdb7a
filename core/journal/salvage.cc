#include "core/journal/salvage.h"

#include "core/journal/end_file.h"
#include "core/journal/limits.h"
#include "core/journal/names.h"

namespace aspen::journal {
namespace {

// A block that cannot be read stays zero.
Result<Bytes> readable_blocks(const File& file) {
  ASPEN_TRY(const uint64_t size, file.size());
  Bytes bytes(std::min<uint64_t>(size, limits::kJournalSegmentBytesMax), '\0');
  for (size_t at = 0; at < bytes.size(); at += kSegmentHeaderBytes)
    (void)file.read(at, std::span(bytes).subspan(at, std::min(kSegmentHeaderBytes, bytes.size() - at)));
  return bytes;
}

// The effect of a lost salt is taken from the first frame, which may be damaged too.
bool fits_a_later_frame(BytesView segment, FramePlace place) {
  while ((place.offset += kFrameAlign) < segment.size()) {
    if (decode_frame_header(segment.substr(place.offset), place)) return true;
  }
  return false;
}

class FrameSearch {
 public:
  using Take = std::function<Result<>(uint64_t sequence, const Record& record)>;
  explicit FrameSearch(const Take& take) : take_(take) {}

  Result<> search(BytesView segment, const std::string& name) {
    losses.may_lack_end = true;
    const Result<SegmentHeader> header = decode_segment_header(segment, name);
    if (!header && header.error().code != Code::CORRUPT) return std::unexpected(header.error());
    FramePlace place{.salt = header ? header->salt : 0, .offset = kSegmentHeaderBytes};
    if (header) journal = header->journal;
    if (segment.size() < place.offset + kFrameHeaderBytes) return {};
    if (!header) {
      place.salt_effect = salt_effect(segment.substr(place.offset), place.offset);
      if (!fits_a_later_frame(segment, place)) return {};
    }
    while (place.offset < segment.size()) {
      ASPEN_TRY(const size_t bytes, take_frame(segment.substr(place.offset), place));
      place.offset += bytes;
    }
    losses.may_lack_end |= header && segment.size() < header->bytes;
    return {};
  }

  uint64_t next_sequence() const { return sequence_; }

  Losses losses;
  uint64_t journal = 0;

 private:
  // Returns where to look next. What a torn write of an earlier run has left is of an older epoch.
  Result<size_t> take_frame(BytesView bytes, const FramePlace& place) {
    const std::optional<FrameHeader> frame = decode_frame_header(bytes, place);
    if (!frame || frame->first_sequence < sequence_ || frame->epoch < epoch_) return kFrameAlign;
    if (sequence_ != 0) losses.records += frame->first_sequence - sequence_;
    sequence_ = frame->first_sequence;
    epoch_ = frame->epoch;
    const BytesView body = bytes.substr(kFrameHeaderBytes, frame->body_bytes);
    const bool is_intact = body_valid(*frame, body);
    losses.may_lack_end = !is_intact || is_seal(*frame);
    if (!is_intact) return kFrameAlign;
    RecordReader records(body, frame->records);
    while (const std::optional<Record> record = records.next()) ASPEN_CHECK(take_(sequence_++, *record));
    return kFrameHeaderBytes + body.size();
  }

  const Take& take_;
  uint64_t sequence_ = 0;  // of the next record; 0: there was no frame yet
  uint32_t epoch_ = 0;
};

}  // namespace

Result<Losses> salvage(Directory& directory,
                       const std::function<Result<>(uint64_t sequence, const Record& record)>& take) {
  ASPEN_TRY(const std::vector<std::string> names, directory.list());
  FrameSearch frames(take);
  for (const std::string& name : names) {
    if (!number_of(name, kSegmentSuffix)) continue;
    ASPEN_TRY(const auto file, directory.open(name));
    ASPEN_TRY(const Bytes segment, readable_blocks(*file));
    ASPEN_CHECK(frames.search(segment, name));
  }
  frames.losses.may_lack_end |= EndFile::read(directory, frames.journal) >= frames.next_sequence();
  return frames.losses;
}

}  // namespace aspen::journal
