// The stored rights of a kind's jobs; see rights.h.
#pragma once

#include "core/modules/jobs/board/authors.h"

namespace aspen::coord::board {

class RightsTable {
 public:
  RightsTable(Tables& tables, Authors& authors) : tables_(tables), authors_(authors) {}

  Result<> store_rights(JobRow& job, const Submit& submit);
  Result<std::optional<RightsRow>> read_rights(const JobRow& job);
  Result<bool> has_revoked(const module::Author& submitter);
  // Requires: the job has its attempt's token.
  Result<std::optional<AttemptRights>> rights_for(const JobRow& job, const Open& offer);
  // Puts the child's rights into `submit`. An error in the result is a refusal.
  Result<std::optional<Error>> pass_rights(const JobRow& parent, const StartChild& child, Submit& submit);

 private:
  Tables& tables_;
  Authors& authors_;
  Object& object_ = tables_.object;
};

}  // namespace aspen::coord::board
