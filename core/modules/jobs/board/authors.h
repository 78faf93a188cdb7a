// The authors of schedules, and of jobs that have not become ready yet (core/module/author.h). A log from
// before kv::kClusterVersionTeams has none, and so keeps its effect.
#pragma once

#include "core/modules/jobs/board/tables.h"

namespace aspen::coord::board {

class Authors {
 public:
  explicit Authors(Tables& tables) : tables_(tables) {}

  // Of the operations that follow.
  void set(module::Author author) { author_ = std::move(author); }
  const std::optional<module::Author>& current() const { return author_; }
  // `row` is the key of a job or a schedule.
  Result<> record_author(const Bytes& row);
  Result<> erase_author(const Bytes& row);
  Result<bool> has_revoked_author(const Bytes& row);

 private:
  Tables& tables_;
  Object& object_ = tables_.object;
  std::optional<module::Author> author_;
};

}  // namespace aspen::coord::board
