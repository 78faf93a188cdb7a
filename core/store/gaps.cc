#include "core/store/gaps.h"

#include <algorithm>

#include "core/base/mutant.h"

namespace aspen::store {
namespace {

bool is_successor(BytesView next, BytesView key) {
  return next.size() == key.size() + 1 && next.starts_with(key) && next.back() == '\0';
}

}  // namespace

void Gaps::forget_lightest() {
  ranges_.erase(std::ranges::min_element(ranges_, {}, &Gap::marks));
}

void Gaps::add(KeyRange range, size_t marks) {
  auto first = std::ranges::lower_bound(ranges_, range.start, {}, &KeyRange::end);
  auto last = first;
  for (; last != ranges_.end() && last->start <= range.end; ++last) {
    range.start = std::min(range.start, last->start);
    range.end = std::max(range.end, last->end);
    marks += last->marks;
  }
  ranges_.erase(first, last);
  if (ranges_.size() == kMax) {
    forget_lightest();
    for (Gap& one : ranges_) one.marks -= one.marks / kMax;
  }
  const auto place = std::ranges::upper_bound(ranges_, range.start, {}, &KeyRange::start);
  ranges_.insert(place, {std::move(range), marks});
}

void Gaps::put(BytesView key) {
  if (ASPEN_MUTANT("store-gap-stays") || find(key) == nullptr) return;
  auto place = std::ranges::upper_bound(ranges_, key, {}, &KeyRange::start) - 1;
  const Gap whole = std::move(*place);
  place = ranges_.erase(place);
  const Bytes behind = Bytes(key) + '\0';
  if (behind < whole.end) place = ranges_.insert(place, {{behind, whole.end}, whole.marks / 2});
  if (whole.start < key) ranges_.insert(place, {{whole.start, Bytes(key)}, whole.marks / 2});
  if (ranges_.size() > kMax) forget_lightest();
}

const KeyRange* Gaps::find(BytesView key) const {
  auto after = std::ranges::upper_bound(ranges_, key, {}, &KeyRange::start);
  return after != ranges_.begin() && key < (after - 1)->end ? &*(after - 1) : nullptr;
}

const KeyRange* Gaps::behind(BytesView key) const {
  if (const KeyRange* here = find(key)) return here;
  auto after = std::ranges::upper_bound(ranges_, key, {}, &KeyRange::start);
  return after != ranges_.end() && is_successor(after->start, key) ? &*after : nullptr;
}

const KeyRange* Gaps::before(BytesView key) const {
  auto after = std::ranges::lower_bound(ranges_, key, {}, &KeyRange::start);
  return after != ranges_.begin() && key <= (after - 1)->end ? &*(after - 1) : nullptr;
}

void GapIterator::jump(BytesView key, bool forward) {
  if (const KeyRange* gap = gaps_->find(key)) key = forward ? gap->end : gap->start;
  forward ? rows_->seek(key) : rows_->seek_for_prev(key);
}

bool GapIterator::came_far(size_t before, bool forward) {
  for (size_t marks = kStride; !rows_->valid() && (stopped_at_ = rows_->stopped_at()) && marks < marks_max_;
       marks += kStride)
    jump(*std::exchange(stopped_at_, {}), forward);
  const size_t passed = passed_();
  if (rows_->valid() && passed - began_ > marks_max_ && ++long_moves_ > kLongMovesMin)
    stopped_at_ = rows_->key();
  return stopped_at_ || (passed - before > kWorthKnowing && rows_->status());
}

void GapIterator::report(Bytes from, size_t before, bool forward) {
  Bytes to = forward ? range_.end : range_.start;
  if (stopped_at_ || rows_->valid())
    to = (stopped_at_ ? *stopped_at_ : Bytes(rows_->key())).append(forward ? 0 : 1, '\0');
  KeyRange gap =
      forward ? KeyRange{std::move(from), std::move(to)} : KeyRange{std::move(to), std::move(from)};
  if (!ASPEN_MUTANT("store-gap-beyond-bounds")) {
    gap.start = std::max(gap.start, range_.start);
    if (!range_.end.empty()) gap.end = std::min(gap.end, range_.end);
  }
  const KeyRange* known = gaps_->find(gap.start);
  if (gap.start < gap.end && (known == nullptr || known->end < gap.end))
    found_(std::move(gap), passed_() - before);
}

void GapIterator::rest() {
  stopped_at_.reset();
  began_ = passed_();
  long_moves_ = 0;
}

void GapIterator::seek(BytesView key) {
  if (stopped_at_) rest();
  const size_t before = passed_();
  jump(key, true);
  if (came_far(before, true)) report(Bytes(key), before, true);
}

void GapIterator::seek_for_prev(BytesView key) {
  if (stopped_at_) rest();
  const size_t before = passed_();
  jump(key, false);
  if (came_far(before, false)) report(Bytes(key) + '\0', before, false);
}

void GapIterator::seek_to_last() {
  if (stopped_at_) rest();
  const size_t before = passed_();
  rows_->seek_to_last();
  (void)came_far(before, false);
}

void GapIterator::next() {
  const size_t before = passed_();
  left_.assign(rows_->key());
  const KeyRange* gap = gaps_->empty() ? nullptr : gaps_->behind(left_);
  gap != nullptr ? rows_->seek(gap->end) : rows_->next();
  if (came_far(before, true)) report(left_ + '\0', before, true);
}

void GapIterator::prev() {
  const size_t before = passed_();
  left_.assign(rows_->key());
  const KeyRange* gap = gaps_->empty() ? nullptr : gaps_->before(left_);
  gap != nullptr ? rows_->seek_for_prev(gap->start) : rows_->prev();
  if (came_far(before, false)) report(left_, before, false);
}

}  // namespace aspen::store
