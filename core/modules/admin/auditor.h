// Turns the administrative requests that a member serves into entries of the audit log.
#pragma once

#include "core/kv_service/service.h"

namespace aspen::admin {
class AuditLog;
}

namespace aspen::node {

// Both outlive the result's use.
std::unique_ptr<Auditor> make_auditor(admin::AuditLog& log, Replica& replica);

}  // namespace aspen::node
