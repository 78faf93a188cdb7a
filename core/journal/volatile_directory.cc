#include "core/journal/volatile_directory.h"

#include <algorithm>

namespace aspen::journal {
namespace {

class VolatileFile final : public File {
 public:
  explicit VolatileFile(std::shared_ptr<Bytes> bytes) : bytes_(std::move(bytes)) {}

  Result<uint64_t> size() const override { return bytes_->size(); }
  Result<size_t> read(uint64_t offset, std::span<char> into) const override {
    return bytes_->copy(into.data(), into.size(), std::min<uint64_t>(offset, bytes_->size()));
  }
  Result<> write(uint64_t offset, BytesView bytes) override {
    if (offset > bytes_->size()) bytes_->resize(offset);
    bytes_->replace(offset, bytes.size(), bytes);
    return {};
  }
  Result<> sync() override { return {}; }
  Result<> write_synced(uint64_t offset, BytesView bytes) override { return write(offset, bytes); }

 private:
  std::shared_ptr<Bytes> bytes_;
};

std::unexpected<Error> missing(const std::string& name) {
  return fail(Code::IO, "there is no file {} in memory", name);
}

}  // namespace

Result<std::vector<std::string>> VolatileDirectory::list() const {
  std::vector<std::string> names;
  names.reserve(files_.size());
  for (const auto& [name, bytes] : files_) names.push_back(name);
  return names;
}

Result<std::unique_ptr<File>> VolatileDirectory::create(const std::string& name) {
  files_[name] = std::make_shared<Bytes>();
  return open(name);
}

Result<std::unique_ptr<File>> VolatileDirectory::open(const std::string& name) {
  const auto found = files_.find(name);
  if (found == files_.end()) return missing(name);
  return std::make_unique<VolatileFile>(found->second);
}

Result<> VolatileDirectory::rename(const std::string& from, const std::string& to) {
  auto file = files_.extract(from);
  if (!file) return missing(from);
  files_[to] = std::move(file.mapped());
  return {};
}

Result<> VolatileDirectory::remove(const std::string& name) {
  if (files_.erase(name) == 0) return missing(name);
  return {};
}

}  // namespace aspen::journal
