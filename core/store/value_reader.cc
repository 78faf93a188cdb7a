#include "core/store/value_reader.h"

namespace aspen::store {
namespace {

using SharedPin = std::shared_ptr<const ValueFiles::Pin>;

class ValueIterator final : public Iterator {
 public:
  ValueIterator(const ValueFiles& files, bool may_wait, SharedPin pin, std::unique_ptr<Iterator> stored,
                KeyRange range = {})
      : files_(files),
        may_wait_(may_wait),
        pin_(std::move(pin)),
        stored_(std::move(stored)),
        range_(std::move(range)) {}

  void seek(BytesView key) override {
    stored_->seek(key);
    settle();
  }
  void seek_for_prev(BytesView key) override {
    stored_->seek_for_prev(key);
    settle();
  }
  void seek_to_last() override {
    stored_->seek_to_last();
    settle();
  }
  void next() override {
    stored_->next();
    settle();
  }
  void prev() override {
    stored_->prev();
    settle();
  }
  bool valid() const override { return valid_; }
  BytesView key() const override { return stored_->key(); }
  BytesView value() const override { return value_; }
  Result<> status() const override { return status_ ? stored_->status() : status_; }
  std::optional<Bytes> stopped_at() const override { return status_ ? stored_->stopped_at() : std::nullopt; }
  void skip_values() override { skips_ = true; }
  bool is_outline() const override { return files_.parse(value_).has_value(); }

  Result<BytesView> load() override {
    const std::optional<ValueReference> reference = files_.parse(value_);
    if (!reference) return value_;
    ASPEN_CHECK(files_.read(*reference, may_wait_, loaded_));
    return value_ = loaded_;
  }

 private:
  void settle() {
    valid_ = status_ && stored_->valid();
    if (!valid_) return;
    value_ = stored_->value();
    if (skips_ || !range_.contains(key())) return;
    if (Result<BytesView> loaded = load(); !loaded) status_ = forward_error(std::move(loaded));
    valid_ = status_.has_value();
  }

  const ValueFiles& files_;
  const bool may_wait_;
  const SharedPin pin_;
  const std::unique_ptr<Iterator> stored_;
  const KeyRange range_;  // values outside it are not read, so their damage is in nobody's way
  bool skips_ = false;
  bool valid_ = false;
  Result<> status_;
  BytesView value_;
  Bytes loaded_;
};

class ValueSnapshot final : public Reader {
 public:
  ValueSnapshot(std::shared_ptr<const ValueFiles> files,
                const std::function<std::unique_ptr<Reader>()>& snapshot)
      : files_(std::move(files)), pin_(std::make_shared<ValueFiles::Pin>(*files_)), stored_(snapshot()) {
    pin_->taken();
  }

  Result<RowPtr> find(BytesView key) const override { return with_value(*files_, true, stored_->find(key)); }
  Result<RowPtr> find_outline(BytesView key) const override { return stored_->find(key); }
  Result<RowPtr> fill(RowPtr row) const override { return with_value(*files_, true, std::move(row)); }
  std::unique_ptr<Iterator> iterate() const override { return scan({}, SIZE_MAX); }
  std::unique_ptr<Iterator> scan(const KeyRange& range, size_t /*marks_max*/) const override {
    return std::make_unique<ValueIterator>(*files_, true, pin_, stored_->iterate(), range);
  }

 private:
  const std::shared_ptr<const ValueFiles> files_;
  const SharedPin pin_;
  const std::unique_ptr<Reader> stored_;
};

}  // namespace

std::unique_ptr<Iterator> iterate_with_values(const ValueFiles& files, bool may_wait,
                                              const std::function<std::unique_ptr<Iterator>()>& iterate) {
  const auto pin = std::make_shared<ValueFiles::Pin>(files);
  auto rows = std::make_unique<ValueIterator>(files, may_wait, pin, iterate());
  pin->taken();
  return rows;
}

std::unique_ptr<Reader> snapshot_with_values(std::shared_ptr<const ValueFiles> files,
                                             const std::function<std::unique_ptr<Reader>()>& snapshot) {
  return std::make_unique<ValueSnapshot>(std::move(files), snapshot);
}

Result<RowPtr> with_value(const ValueFiles& files, bool may_wait, Result<RowPtr> stored) {
  const auto reference = stored && *stored ? files.parse((*stored)->value()) : std::nullopt;
  if (!reference) return stored;
  Bytes value;
  ASPEN_CHECK(files.read(*reference, may_wait, value));
  return Row::make((*stored)->key(), value);
}

}  // namespace aspen::store
