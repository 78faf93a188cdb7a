#include "core/raft/log_appender.h"

namespace aspen::raft {
namespace {

constexpr size_t kFrameOverhead = journal::kFrameHeaderBytes + journal::kFrameAlign;

size_t append_bytes_max(const journal::Journal& journal) {
  return journal.batch_bytes_max() / 8;
}

}  // namespace

Result<> LogAppender::secure(journal::Journal& journal, uint64_t record_bytes) {
  // Of two appends that follow each other at least one is more than half full.
  const size_t append_max = append_bytes_max(journal);
  const uint64_t appends = 1 + 2 * record_bytes / (append_max - kFrameOverhead);
  return journal.secure(record_bytes + appends * kFrameOverhead, append_max);
}

Result<LogAppender::Place> LogAppender::add(GroupId group, Bytes record, BytesView rest) {
  Place place{.sequence = journal_.next_sequence() + records_.size()};
  size_t part_max = append_bytes_max(journal_) - kFrameOverhead - journal::kRecordHeaderBytes;
  if (record.size() + rest.size() > part_max) record += std::exchange(rest, {});
  for (Bytes& part : cut_record(std::move(record), part_max)) {
    place.size += part.size() + rest.size() + journal::kRecordHeaderBytes;
    ASPEN_CHECK(add_part(group, std::move(part), rest));
  }
  return place;
}

Result<> LogAppender::add_part(GroupId group, Bytes part, BytesView rest) {
  size_t size = part.size() + rest.size() + journal::kRecordHeaderBytes;
  if (kFrameOverhead + frame_bytes_ + size > append_bytes_max(journal_)) ASPEN_CHECK(flush());
  parts_.push_back(std::move(part));
  records_.push_back({.user = group, .payload = parts_.back(), .rest = rest});
  frame_bytes_ += size;
  return {};
}

Result<> LogAppender::flush() {
  if (records_.empty()) return {};
  auto appended = journal_.append(records_);
  records_.clear();
  parts_.clear();
  frame_bytes_ = 0;
  if (!appended) return forward_error(std::move(appended));
  return {};
}

}  // namespace aspen::raft
