// The jobs of one kind during one step or hook, from loading their state to saving it.
//
// Each part owns some of the kind's tables. Those of the first group change only their own rows. Those of the
// second also change a job's status, and reach each other and other kinds through the Board.
//
// Thread safety: none.
#pragma once

#include <map>
#include <memory>

#include "core/modules/jobs/board/active_ids.h"
#include "core/modules/jobs/board/answers.h"
#include "core/modules/jobs/board/authors.h"
#include "core/modules/jobs/board/children.h"
#include "core/modules/jobs/board/details.h"
#include "core/modules/jobs/board/flow_table.h"
#include "core/modules/jobs/board/holds.h"
#include "core/modules/jobs/board/lifecycle.h"
#include "core/modules/jobs/board/management.h"
#include "core/modules/jobs/board/owners.h"
#include "core/modules/jobs/board/retention.h"
#include "core/modules/jobs/board/rights_table.h"
#include "core/modules/jobs/board/runs.h"
#include "core/modules/jobs/board/schedules.h"
#include "core/modules/jobs/board/submissions.h"
#include "core/modules/jobs/board/workers.h"
#include "core/modules/jobs/board/workflows.h"

namespace aspen::coord::board {

class Board {
 public:
  explicit Board(Object& object);
  ~Board();
  Result<> load();
  Result<> save();

  // An error undoes the command; a refusal is part of the outcome.
  Result<Outcome> run(const Operation& operation);
  // Fires timers, deletes expired jobs and serves waiters, as far as the entry has room.
  Result<> maintain();
  // As Rules::erase, and instead of save(). It takes several entries, between which the kind works as usual.
  Result<bool> erase();
  Result<Board*> board_of(const std::string& kind);

  Tables tables;
  Authors authors{tables};
  Details details{tables};
  RightsTable rights{tables, authors};
  Holds holds{tables};
  ActiveIds active_ids{tables};
  FlowTable flows{tables};
  Retention retention{tables, details, flows};

  Lifecycle lifecycle{*this, tables};
  Submissions submissions{*this, tables};
  Workers workers{*this, tables};
  Workflows workflows{*this, tables};
  Children children{*this, tables};
  Answers answers{*this, tables};
  Runs runs{*this, tables};
  Schedules schedules{*this, tables};
  Owners owners{*this, tables};
  Management management{*this, tables};

 private:
  struct Sibling;

  Result<> continue_ids();
  Result<> erase_jobs();

  Object& object_ = tables.object;
  State& state_ = tables.state;
  std::map<std::string, std::unique_ptr<Sibling>> siblings_;
};

}  // namespace aspen::coord::board
