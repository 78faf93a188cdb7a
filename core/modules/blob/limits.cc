#include "core/modules/blob/limits.h"

#include "core/base/limit_settings.h"

namespace aspen::blob {

size_t files_max() {
  return limit_setting(LimitSetting::blobs, kFilesMax);
}

}  // namespace aspen::blob
