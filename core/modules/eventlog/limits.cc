#include "core/modules/eventlog/limits.h"

#include "core/base/limit_settings.h"

namespace aspen::eventlog {

size_t logs_max() {
  return limit_setting(LimitSetting::logs, kLogsMax);
}

}  // namespace aspen::eventlog
