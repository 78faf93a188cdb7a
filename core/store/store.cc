#include "core/store/store.h"

namespace aspen::store {
namespace {

class FailedIterator final : public Iterator {
 public:
  explicit FailedIterator(Error error) : error_(std::move(error)) {}
  void seek(BytesView /*key*/) override {}
  void seek_for_prev(BytesView /*key*/) override {}
  void seek_to_last() override {}
  bool valid() const override { return false; }
  void next() override {}
  void prev() override {}
  BytesView key() const override { return {}; }
  BytesView value() const override { return {}; }
  Result<> status() const override { return std::unexpected(error_); }

 private:
  const Error error_;
};

class FailedStore final : public Store {
 public:
  explicit FailedStore(Error error) : error_(std::move(error)) {}
  Result<RowPtr> find(BytesView /*key*/) const override { return std::unexpected(error_); }
  std::unique_ptr<Iterator> iterate() const override { return std::make_unique<FailedIterator>(error_); }
  Result<> write(Batch /*batch*/, Sync /*sync*/) override { return std::unexpected(error_); }
  std::unique_ptr<Reader> snapshot() const override { return open_failed(error_); }
  Result<> flush() override { return std::unexpected(error_); }
  void drop(Obsolete /*obsolete*/) override {}

 private:
  const Error error_;
};

}  // namespace

std::unique_ptr<Store> open_failed(Error error) {
  return std::make_unique<FailedStore>(std::move(error));
}

Result<std::optional<Bytes>> Reader::get(BytesView key) const {
  ASPEN_TRY(RowPtr row, find(key));
  if (!row) return std::nullopt;
  return Bytes(row->value());
}

std::unique_ptr<Iterator> Reader::iterate_range(Bytes start, Bytes end) const {
  return scan({std::move(start), std::move(end)}, SIZE_MAX);
}

std::unique_ptr<Iterator> Reader::iterate_prefix(const Bytes& prefix) const {
  return iterate_range(prefix, prefix_end(prefix));
}

}  // namespace aspen::store
