#include "core/modules/jobs/board/authors.h"

namespace aspen::coord::board {

Result<> Authors::record_author(const Bytes& row) {
  if (!author_) return {};
  if (author_->tickets.empty()) return erase_author(row);  // the founder cannot be revoked
  return object_.put(module::author_key(row), codec::encode(module::AuthorRow{*author_}));
}

Result<> Authors::erase_author(const Bytes& row) {
  ASPEN_TRY(const std::optional<Bytes> stored, object_.get(module::author_key(row)));
  return stored ? object_.erase(module::author_key(row)) : Result<>();
}

Result<bool> Authors::has_revoked_author(const Bytes& row) {
  return module::has_revoked_author(row, [this](const Bytes& wanted) { return object_.get(wanted); });
}

}  // namespace aspen::coord::board
