#include "core/store/value_reader.h"

namespace aspen::store {
namespace {

using SharedPin = std::shared_ptr<const ValueFiles::Pin>;

class ValueIterator final : public Iterator {
 public:
  ValueIterator(const ValueFiles& files, bool may_wait, SharedPin pin, std::unique_ptr<Iterator> stored)
      : files_(files), may_wait_(may_wait), pin_(std::move(pin)), stored_(std::move(stored)) {}

  void seek(BytesView key) override {
    stored_->seek(key);
    load();
  }
  void seek_for_prev(BytesView key) override {
    stored_->seek_for_prev(key);
    load();
  }
  void seek_to_last() override {
    stored_->seek_to_last();
    load();
  }
  void next() override {
    stored_->next();
    load();
  }
  void prev() override {
    stored_->prev();
    load();
  }
  bool valid() const override { return valid_; }
  BytesView key() const override { return stored_->key(); }
  BytesView value() const override { return value_; }
  Result<> status() const override { return status_ ? stored_->status() : status_; }
  std::optional<Bytes> stopped_at() const override { return status_ ? stored_->stopped_at() : std::nullopt; }

 private:
  void load() {
    valid_ = status_ && stored_->valid();
    if (!valid_) return;
    value_ = stored_->value();
    const std::optional<ValueReference> reference = files_.parse(value_);
    if (!reference) return;
    status_ = files_.read(*reference, may_wait_, loaded_);
    valid_ = status_.has_value();
    value_ = loaded_;
  }

  const ValueFiles& files_;
  const bool may_wait_;
  const SharedPin pin_;
  const std::unique_ptr<Iterator> stored_;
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
  std::unique_ptr<Iterator> iterate() const override {
    return std::make_unique<ValueIterator>(*files_, true, pin_, stored_->iterate());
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
