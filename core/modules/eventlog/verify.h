// `aspen verify` for event logs. It reports `event_logs` and `event_log_bytes`.
#pragma once

#include "core/module/verifier.h"

namespace aspen::eventlog {

std::unique_ptr<module::Verifier> make_log_verifier();

}  // namespace aspen::eventlog
