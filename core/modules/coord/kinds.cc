// The rules of each kind of object.
#include "core/modules/collections/rules.h"
#include "core/modules/coord/barrier_rules.h"
#include "core/modules/coord/lock_rules.h"
#include "core/modules/coord/number_rules.h"
#include "core/modules/jobs/board/rules.h"
#include "core/modules/queue/rules.h"

namespace aspen::coord {

const Rules* rules_of(Kind kind) {
  switch (kind) {
    case Kind::lock:
    case Kind::semaphore:
    case Kind::election:
      return &kLockRules;
    case Kind::queue:
      return &kQueueRules;
    case Kind::job_board:
      return &kJobBoardRules;
    case Kind::map:
    case Kind::set:
    case Kind::list:
    case Kind::cell:
    case Kind::once:
    case Kind::priority_queue:
      return &collections::kCollectionRules;
    case Kind::registry:
      return &collections::kRegistryRules;
    case Kind::barrier:
      return &kBarrierRules;
    case Kind::counter:
      return &kCounterRules;
    case Kind::sequence:
      return &kSequenceRules;
    case Kind::rate_limiter:
      return &kRateLimiterRules;
    default:
      return nullptr;
  }
}

}  // namespace aspen::coord
