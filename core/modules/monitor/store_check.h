// What `aspen doctor` finds inside the named stores.
#pragma once

#include "core/modules/monitor/quota_check.h"
#include "core/modules/monitor/survey.h"
#include "core/modules/stores/stores.h"

namespace aspen::monitor {

struct StoreFindings {
  std::optional<module::Diagnosis> diagnosis;  // none: this node's ticket may use no named store
  QuotasByStore quotas;                        // of the stores that answered
};

// Runs every module's checks in each store, but does not wait for one that the survey found without a quorum.
rt::Task<StoreFindings> check_stores(rt::Cx& cx, stores::Stores& stores, const Survey& survey,
                                     DurationNs patience);
// What layers have reported as wrong in the stores that answer.
rt::Task<std::vector<std::string>> reports_in_stores(rt::Cx& cx, stores::Stores& stores, const Survey& survey,
                                                     DurationNs patience);

}  // namespace aspen::monitor
