// Turns the administrative requests that a member serves into entries of the audit log.
#pragma once

#include "core/kv_service/service.h"
#include "core/module/attribution.h"
#include "core/module/module.h"

namespace aspen::admin {
class AuditLog;
}

namespace aspen::node {

// Both outlive the result's use.
std::unique_ptr<Auditor> make_auditor(admin::AuditLog& log, Replica& replica, const module::Identity& self,
                                      const module::Attributor& attributor);

}  // namespace aspen::node
