#include "core/store/scratch.h"

#include <map>

namespace aspen::store {
namespace {

using ScratchRows = std::map<Bytes, RowPtr, std::less<>>;  // null: erased

// `base_` always stands at or beyond the current key, in the direction of travel.
class ScratchIterator final : public Iterator {
 public:
  ScratchIterator(std::unique_ptr<Iterator> base, const ScratchRows& rows)
      : base_(std::move(base)), rows_(rows) {}

  void seek(BytesView key) override {
    base_->seek(key);
    forward(Bytes(key), true);
  }
  void seek_for_prev(BytesView key) override {
    base_->seek_for_prev(key);
    backward(rows_.upper_bound(key));
  }
  void seek_to_last() override {
    base_->seek_to_last();
    backward(rows_.end());
  }
  void next() override {
    if (!forward_) base_->seek(key_);
    if (base_->valid() && base_->key() == key_) base_->next();
    forward(key_, false);
  }
  void prev() override {
    if (forward_) base_->seek_for_prev(key_);
    if (base_->valid() && base_->key() == key_) base_->prev();
    backward(rows_.lower_bound(key_));
  }
  bool valid() const override { return (row_ || base_->valid()) && base_->status(); }
  BytesView key() const override { return key_; }
  BytesView value() const override { return row_ ? row_->value() : base_->value(); }
  Result<> status() const override { return base_->status(); }
  void skip_values() override { base_->skip_values(); }
  bool is_outline() const override { return !row_ && base_->is_outline(); }
  Result<BytesView> load() override { return row_ ? value() : base_->load(); }

 private:
  void forward(const Bytes& from, bool inclusive) {
    forward_ = true;
    for (auto own = inclusive ? rows_.lower_bound(from) : rows_.upper_bound(from);; ++own) {
      if (own == rows_.end() || (base_->valid() && base_->key() < own->first)) return stand({});
      if (own->second) return stand(own->second);
      if (base_->valid() && base_->key() == own->first) base_->next();
    }
  }

  // Among the own rows before `end`.
  void backward(ScratchRows::const_iterator end) {
    forward_ = false;
    for (auto own = std::make_reverse_iterator(end);; ++own) {
      if (own == rows_.rend() || (base_->valid() && base_->key() > own->first)) return stand({});
      if (own->second) return stand(own->second);
      if (base_->valid() && base_->key() == own->first) base_->prev();
    }
  }

  // Null: at the base's row.
  void stand(RowPtr row) {
    row_ = std::move(row);
    if (valid()) key_ = row_ ? row_->key() : base_->key();
  }

  const std::unique_ptr<Iterator> base_;
  const ScratchRows& rows_;
  bool forward_ = true;
  RowPtr row_;
  Bytes key_;
};

class ScratchStore final : public Store {
 public:
  ScratchStore(std::shared_ptr<const Reader> base, ScratchRows rows)
      : base_(std::move(base)), rows_(std::move(rows)) {}

  Result<RowPtr> find(BytesView key) const override {
    const auto own = rows_.find(key);
    return own != rows_.end() ? own->second : base_->find(key);
  }
  Result<RowPtr> find_outline(BytesView key) const override {
    const auto own = rows_.find(key);
    return own != rows_.end() ? own->second : base_->find_outline(key);
  }
  Result<RowPtr> fill(RowPtr row) const override { return base_->fill(std::move(row)); }
  std::unique_ptr<Iterator> iterate() const override {
    return std::make_unique<ScratchIterator>(base_->iterate(), rows_);
  }

  Result<> write(Batch batch, Sync /*sync*/) override {
    for (const Batch::Change& change : batch.changes()) {
      if (change.kind != Batch::Change::Kind::erase_range) {
        ASPEN_TRY(rows_[Bytes(change.key())],
                  fill(change.kind == Batch::Change::Kind::put ? change.row : RowPtr()));
        continue;
      }
      const std::unique_ptr<Iterator> rows = iterate();
      for (rows->seek(change.key());
           rows->valid() && (change.value().empty() || rows->key() < change.value()); rows->next())
        rows_[Bytes(rows->key())] = {};
      ASPEN_CHECK(rows->status());
    }
    return {};
  }

  std::unique_ptr<Reader> snapshot() const override { return std::make_unique<ScratchStore>(base_, rows_); }
  Result<> flush() override { return {}; }
  void drop(Obsolete /*obsolete*/) override {}

 private:
  const std::shared_ptr<const Reader> base_;
  ScratchRows rows_;
};

}  // namespace

std::unique_ptr<Store> open_scratch(std::shared_ptr<const Reader> base) {
  return std::make_unique<ScratchStore>(std::move(base), ScratchRows());
}

}  // namespace aspen::store
