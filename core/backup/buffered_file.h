// A file in memory, whose bytes its directory shares.
//
// Thread safety: none.
#pragma once

#include <algorithm>

#include "core/journal/directory.h"

namespace aspen::node {

class BufferedFile final : public journal::File {
 public:
  explicit BufferedFile(std::shared_ptr<Bytes> content) : content_(std::move(content)) {}
  Result<uint64_t> size() const override { return content_->size(); }
  Result<size_t> read(uint64_t offset, std::span<char> into) const override {
    if (offset >= content_->size()) return 0;
    return content_->copy(into.data(), into.size(), offset);
  }
  Result<> write(uint64_t offset, BytesView bytes) override {
    content_->resize(std::max<size_t>(content_->size(), offset + bytes.size()));
    content_->replace(offset, bytes.size(), bytes);
    return {};
  }
  Result<> sync() override { return {}; }
  Result<> write_synced(uint64_t offset, BytesView bytes) override { return write(offset, bytes); }

 private:
  std::shared_ptr<Bytes> content_;
};

}  // namespace aspen::node
