// Where a store is known to have no rows, so that nobody has to pass over what was erased there twice.
//
// What is erased leaves marks, until the store's files are merged. A queue whose jobs are taken from its
// front is read past the marks of all that are done, each time. So who has passed over many of them remembers
// the range in which there was nothing, and the next one goes on behind it.
//
// Thread safety: none; who shares Gaps changes a copy.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "core/store/layer.h"

namespace aspen::store {

class Gaps {
 public:
  static constexpr size_t kMax = 256;

  bool empty() const { return ranges_.empty(); }
  size_t size() const { return ranges_.size(); }
  // There are no rows in it; it has an end. Of more than kMax, another one that saves few marks is forgotten.
  void add(KeyRange range, size_t marks = 0);
  // There may be this one from now on.
  void put(BytesView key);
  // The range that has the key; null: there may be rows. Borrowed until the next change.
  const KeyRange* find(BytesView key) const;
  // The one that has what comes right after the key.
  const KeyRange* behind(BytesView key) const;
  // The one that has what comes right before the key.
  const KeyRange* before(BytesView key) const;

 private:
  struct Gap : KeyRange {
    size_t marks;  // an estimate, which decays because merges of files remove them
  };
  void forget_lightest();

  std::vector<Gap> ranges_;  // by key, apart from each other
};

// An iterator over `rows` that goes on behind `gaps` and tells `found` of new ones. When it has passed over
// `marks_max` marks it stops (Iterator::stopped_at), until it is to seek.
class GapIterator final : public Iterator {
 public:
  static constexpr size_t kWorthKnowing = 128;  // marks passed over in one move
  // Beyond `marks_max` so many rows are still reached: a row may have marks behind it that have to be passed
  // over each time, and who asks again is to get further than that row.
  static constexpr int kLongMovesMin = 6;
  // `rows` should stop after so many marks, so that a move can leave out the gaps on its way.
  static constexpr size_t kStride = 256;
  using Found = std::function<void(KeyRange, size_t marks)>;

  // `passed` counts the marks that `rows` passes over. `rows` may miss what is outside `range`.
  GapIterator(std::unique_ptr<Iterator> rows, std::function<size_t()> passed, size_t marks_max,
              std::shared_ptr<const Gaps> gaps, Found found, KeyRange range = {})
      : rows_(std::move(rows)),
        passed_(std::move(passed)),
        marks_max_(marks_max),
        began_(passed_()),
        gaps_(std::move(gaps)),
        found_(std::move(found)),
        range_(std::move(range)) {}

  void seek(BytesView key) override;
  void seek_for_prev(BytesView key) override;
  void seek_to_last() override;
  bool valid() const override { return !stopped_at_ && rows_->valid(); }
  void next() override;
  void prev() override;
  BytesView key() const override { return rows_->key(); }
  BytesView value() const override { return rows_->value(); }
  Result<> status() const override { return rows_->status(); }
  std::optional<Bytes> stopped_at() const override { return stopped_at_; }

 private:
  void jump(BytesView key, bool forward);
  // Completes the move that began when `before` marks were passed over. Returns whether it is worth
  // remembering. It always is when it stopped: the next one is to get further.
  bool came_far(size_t before, bool forward);
  // There are no rows between that bound and where the move has led.
  void report(Bytes from, size_t before, bool forward);
  // What was passed over so far counts no more.
  void rest();

  const std::unique_ptr<Iterator> rows_;
  const std::function<size_t()> passed_;
  const size_t marks_max_;
  size_t began_;  // what was passed over then
  const std::shared_ptr<const Gaps> gaps_;
  const Found found_;
  const KeyRange range_;
  Bytes left_;          // the key that next() or prev() leaves
  int long_moves_ = 0;  // beyond marks_max_
  std::optional<Bytes> stopped_at_;
};

}  // namespace aspen::store
