// The authors of schedules, and of jobs that have not become ready yet (core/module/author.h). A log from
// before kv::kClusterVersionTeams has none, and so keeps its effect.
#include "core/modules/jobs/board/board.h"

namespace aspen::coord::board {

Result<> Board::record_author(const Bytes& row) {
  if (!author_) return {};
  if (author_->tickets.empty()) return erase_author(row);  // the founder cannot be revoked
  return object_.put(module::author_key(row), codec::encode(module::AuthorRow{*author_}));
}

Result<> Board::erase_author(const Bytes& row) {
  ASPEN_TRY(const std::optional<Bytes> stored, object_.get(module::author_key(row)));
  return stored ? object_.erase(module::author_key(row)) : Result<>();
}

Result<bool> Board::has_revoked_author(const Bytes& row) {
  return module::has_revoked_author(row, [this](const Bytes& wanted) { return object_.get(wanted); });
}

}  // namespace aspen::coord::board
