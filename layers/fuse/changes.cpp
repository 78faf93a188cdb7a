#include "layers/fuse/changes.hpp"

#include <algorithm>

namespace layers::fuse {
namespace {

// Consecutive writes within this time share one entry. Another mount's commit takes longer.
constexpr int64_t kSameTimeNs = 100'000;

uint64_t end_of(const Changes::Extents::value_type& extent) {
  return extent.first + extent.second.size();
}

// No earlier extent reaches `offset`.
Changes::Extents::const_iterator first_near(const Changes::Extents& extents, uint64_t offset) {
  const auto next = extents.upper_bound(offset);
  return next == extents.begin() ? next : std::prev(next);
}

}  // namespace

void Changes::write(uint64_t offset, std::string_view data, int64_t time_ns) {
  if (data.empty()) return;
  movable_ = false;
  insert(offset, data);
  const uint64_t end = offset + data.size();
  split_times(offset);
  split_times(end);
  const auto next = times_.erase(times_.lower_bound(offset), times_.lower_bound(end));
  Written* before = next == times_.begin() ? nullptr : &std::prev(next)->second;
  if (before && before->end == offset && time_ns - before->time_ns < kSameTimeNs) {
    before->end = end;
  } else {
    times_[offset] = {end, time_ns};
  }
}

void Changes::split_times(uint64_t offset) {
  const auto next = times_.lower_bound(offset);
  if (next == times_.begin()) return;
  Written& before = std::prev(next)->second;
  if (before.end <= offset) return;
  times_[offset] = before;
  before.end = offset;
}

// It goes backwards, so that erase() copies each byte at most once.
void Changes::drop_older(uint64_t start, uint64_t end, int64_t time_ns) {
  split_times(start);
  split_times(end);
  for (auto each = times_.lower_bound(end); each != times_.begin() && (--each)->first >= start;) {
    if (each->second.time_ns >= time_ns) continue;
    erase(each->first, each->second.end);
    each = times_.erase(each);
  }
}

void Changes::erase(uint64_t start, uint64_t end) {
  for (auto each = extents_.lower_bound(end); each != extents_.begin() && end_of(*--each) > start;) {
    auto& [offset, data] = *each;
    if (end_of(*each) > end) extents_.emplace(end, data.substr(end - offset));
    bytes_ -= std::min(end, end_of(*each)) - std::max(start, offset);
    data.resize(start - std::min(start, offset));
    if (data.empty()) each = extents_.erase(each);
  }
}

void Changes::append(uint64_t stored_size, std::string_view data) {
  insert(size(stored_size), data);
}

// Overwrites the extents that exist, and fills the gaps between them.
void Changes::insert(uint64_t offset, std::string_view data) {
  while (!data.empty()) {
    const auto next = extents_.upper_bound(offset);
    const auto before = next == extents_.begin() ? extents_.end() : std::prev(next);
    size_t count =
        next == extents_.end() ? data.size() : std::min<uint64_t>(data.size(), next->first - offset);
    if (before == extents_.end() || end_of(*before) < offset) {
      extents_.emplace(offset, data.substr(0, count));
      bytes_ += count;
    } else if (end_of(*before) == offset) {
      before->second.append(data.substr(0, count));
      bytes_ += count;
    } else {
      count = std::min<uint64_t>(count, end_of(*before) - offset);
      data.copy(before->second.data() + (offset - before->first), count);
    }
    offset += count;
    data.remove_prefix(count);
  }
}

void Changes::truncate(uint64_t size) {
  movable_ = false;
  cut_ = std::min(cut_, size);
  size_min_ = size;
  erase(size, kNoCut);
}

void Changes::extend(uint64_t size) {
  movable_ = false;
  size_min_ = std::max(size_min_, size);
}

void Changes::drop_appended(uint64_t count) {
  if (count == 0) return;
  bytes_ -= count;
  if (extents_.begin()->second.erase(0, count).empty()) extents_.clear();
}

void Changes::rebase(uint64_t stored_size) {
  if (!movable_ || extents_.empty()) return;
  auto appended = extents_.extract(extents_.begin());
  appended.key() = stored_size;
  extents_.insert(std::move(appended));
}

uint64_t Changes::size(uint64_t stored_size) const {
  return std::max(
      {cut_ == kNoCut ? stored_size : 0, size_min_, extents_.empty() ? 0 : end_of(*extents_.rbegin())});
}

void Changes::overlay(uint64_t offset, std::span<char> bytes) const {
  const uint64_t end = offset + bytes.size();
  if (cut_ < end) std::ranges::fill(bytes.subspan(cut_ - std::min(cut_, offset)), '\0');
  overlay(extents_, offset, bytes);
}

void Changes::overlay(const Extents& extents, uint64_t offset, std::span<char> bytes) {
  const uint64_t end = offset + bytes.size();
  for (auto extent = first_near(extents, offset); extent != extents.end() && extent->first < end; ++extent) {
    const uint64_t from = std::max(offset, extent->first), to = std::min(end, end_of(*extent));
    if (from < to) extent->second.copy(bytes.data() + (from - offset), to - from, from - extent->first);
  }
}

Changes::Extents Changes::merged_into(const Extents& older, uint64_t start, uint64_t end) const {
  Changes merged;
  for (const auto& [offset, data] : older) merged.insert(offset, data);
  for (auto extent = first_near(extents_, start); extent != extents_.end() && extent->first < end; ++extent) {
    const uint64_t from = std::max(start, extent->first), to = std::min(end, end_of(*extent));
    if (from < to)
      merged.insert(from - start, std::string_view(extent->second).substr(from - extent->first, to - from));
  }
  return std::move(merged.extents_);
}

}  // namespace layers::fuse
