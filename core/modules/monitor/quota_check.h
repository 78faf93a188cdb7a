// What `aspen doctor` says about quotas.
#pragma once

#include "core/kv/quotas.h"
#include "core/module/module.h"

namespace aspen::monitor {

module::Diagnosis diagnose_quotas(const std::vector<kv::Quota>& quotas);

}  // namespace aspen::monitor
