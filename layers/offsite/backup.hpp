// `aspen offsite backup`: one backup, or a schedule of them.
#pragma once

#include "layers/offsite/repository.hpp"

namespace offsite {

struct BackupPlan {
  bool repeats() const { return period > aspen::Duration(); }

  aspen::Strings omitted_stores;
  std::optional<aspen::Duration> period;  // 0: one backup, which ends the schedule
  uint64_t keep = 0;                      // 0: all
  bool stale = false;
  bool full = false;
  bool json = false;
};

void back_up(const aspen::PluginCommand& command, const Access& access, const BackupPlan& plan);

}  // namespace offsite
