// What `aspen doctor` says about quotas and the capacity for objects.
#pragma once

#include "core/kv/quotas.h"
#include "core/module/module.h"
#include "core/modules/monitor/types.h"

namespace aspen::monitor {

// The default store is "". A store that is absent is not known to lack anything.
using QuotasByStore = std::map<std::string, std::vector<kv::Quota>>;

// The quotas that are nearly full, and what each leaves out. None if there is no quota.
std::optional<module::Diagnosis> diagnose_quotas(const QuotasByStore& quotas);
// From the metrics of the members.
module::Diagnosis diagnose_object_capacity(const std::vector<Sample>& samples);

}  // namespace aspen::monitor
