#include "core/store/layer.h"

#include <algorithm>

#include "core/base/mutant.h"

namespace aspen::store {
namespace {

// The two in step: on the way up both stand at or after the position, on the way down at or before it.
class LayeredIterator final : public Iterator {
 public:
  LayeredIterator(Layer above, std::unique_ptr<Iterator> below, size_t* passed, size_t marks_max,
                  KeyRange range)
      : erased_(std::move(above.erased)),
        above_(std::move(above.rows)),
        below_(std::move(below)),
        passed_(passed),
        marks_max_(marks_max),
        range_(std::move(range)) {}

  void seek(BytesView key) override {
    forward_ = true;
    below_ended_ = false;
    above_.seek(key);
    below_->seek(key);
    settle();
  }
  void seek_for_prev(BytesView key) override {
    forward_ = false;
    below_ended_ = false;
    above_.seek_for_prev(key);
    below_->seek_for_prev(key);
    settle();
  }
  void seek_to_last() override {
    forward_ = false;
    below_ended_ = false;
    above_.seek_to_last();
    below_->seek_to_last();
    settle();
  }
  bool valid() const override { return at_ != At::nothing; }
  void next() override {
    if (!forward_) return seek(Bytes(key()) + '\0');
    leave();
    settle();
  }
  void prev() override {
    if (forward_) {
      const Bytes at(key());
      seek_for_prev(at);
      if (!valid() || key() != at) return;
    }
    leave();
    settle();
  }
  BytesView key() const override { return at_ == At::above ? above_.row().key() : below_->key(); }
  BytesView value() const override { return at_ == At::above ? above_.row().value() : below_->value(); }
  Result<> status() const override { return below_->status(); }
  std::optional<Bytes> stopped_at() const override { return stopped_at_; }
  void skip_values() override { below_->skip_values(); }
  bool is_outline() const override { return at_ != At::above && below_->is_outline(); }
  Result<BytesView> load() override { return at_ == At::above ? value() : below_->load(); }

 private:
  enum class At : uint8_t { nothing, above, below };

  void move_above() { forward_ ? above_.next() : above_.prev(); }
  void move_below() { forward_ ? below_->next() : below_->prev(); }
  void leave() { at_ == At::above ? move_above() : move_below(); }

  // Past erased ranges that it stands in.
  void pass_erased() {
    for (size_t i = 0; i < erased_.size() && below_->valid(); ++i) {
      const KeyRange& range = erased_[i];
      if (!range.contains(below_->key())) continue;
      if (forward_ && range.end.empty()) {
        below_ended_ = true;  // as all from here on is in the range
        return;
      }
      forward_ ? below_->seek(range.end) : below_->seek_for_prev(range.start);
      if (!forward_ && below_->valid() && below_->key() == range.start) below_->prev();
      i = SIZE_MAX;  // all of them again
    }
  }

  // The one above, on the way.
  bool stands_before(BytesView key) const {
    if (!above_.valid()) return false;
    const int order = above_.row().key().compare(key);
    return order != 0 && (order < 0) == forward_;
  }
  bool is_beyond_range(BytesView key) const {
    return forward_ ? !range_.end.empty() && key >= range_.end : key < range_.start;
  }
  void stop(std::optional<Bytes> key) {
    at_ = At::nothing;
    stopped_at_ = std::move(key);
  }

  // To the nearer of the two. When the one below has failed, what the other one has is not what comes next;
  // nor is it when that one has stopped before it.
  void settle() {
    stopped_at_.reset();
    for (size_t marks = 0;; ++marks) {
      if (!erased_.empty() && !below_ended_) pass_erased();
      const bool has_below = !below_ended_ && below_->valid();
      if (!has_below && !below_->status() && !ASPEN_MUTANT("store-layer-goes-on-without-the-one-below")) {
        at_ = At::nothing;
        return;
      }
      if (!has_below && !below_ended_) {
        std::optional<Bytes> tired = below_->stopped_at();
        if (tired && !stands_before(*tired)) return stop(std::move(tired));
      }
      if (!above_.valid()) {
        at_ = has_below ? At::below : At::nothing;
        return;
      }
      const int order = has_below ? below_->key().compare(above_.row().key()) : 0;
      if (has_below && order != 0 && (order < 0) == forward_) {
        at_ = At::below;
        return;
      }
      if (has_below && order == 0) move_below();
      if (!above_.row().erased()) {
        at_ = At::above;
        return;
      }
      if (is_beyond_range(above_.row().key())) return stop(std::nullopt);
      if (marks == marks_max_) return stop(Bytes(above_.row().key()));
      move_above();
      if (passed_ != nullptr) ++*passed_;
    }
  }

  const std::vector<KeyRange> erased_;
  TreeCursor above_;
  const std::unique_ptr<Iterator> below_;
  size_t* const passed_;
  const size_t marks_max_;
  const KeyRange range_;
  std::optional<Bytes> stopped_at_;
  bool forward_ = true;
  bool below_ended_ = false;
  At at_ = At::nothing;
};

}  // namespace

void Layer::apply(const Batch& batch) {
  for (const Batch::Change& change : batch.changes()) {
    switch (change.kind) {
      case Batch::Change::Kind::put:
      case Batch::Change::Kind::erase:
        if (const RowPtr before = rows.put(change.row); before && before->wanted()) change.row->want();
        break;
      case Batch::Change::Kind::erase_range:
        if (!change.value().empty() && change.key() >= change.value()) break;
        rows.erase_range(change.key(), change.value());
        erased.push_back({Bytes(change.key()), Bytes(change.value())});
        break;
    }
  }
}

bool Layer::hides(BytesView key) const {
  return std::ranges::any_of(erased, [key](const KeyRange& range) { return range.contains(key); });
}

std::unique_ptr<Iterator> iterate_over(Layer above, std::unique_ptr<Iterator> below, size_t* passed,
                                       size_t marks_max, const KeyRange& range) {
  if (above.empty()) return below;
  return std::make_unique<LayeredIterator>(std::move(above), std::move(below), passed, marks_max, range);
}

}  // namespace aspen::store
