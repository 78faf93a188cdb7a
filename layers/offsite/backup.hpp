// `aspen offsite backup`: one backup, or a schedule of them.
#pragma once

#include "layers/offsite/repository.hpp"
#include "layers/offsite/retention.hpp"

namespace offsite {

struct BackupPlan {
  Location location;
  aspen::Strings omitted_stores;
  std::optional<aspen::Duration> period;  // that health expects; 0 ends the schedule
  bool repeats = false;                   // this process runs the schedule
  Policy policy;
  bool stale = false;
  bool full = false;
  bool json = false;
};

// An error of `find`, such as a missing key file, is reported to health like any other.
void back_up(const aspen::PluginCommand& command, const std::function<Access()>& find,
             const BackupPlan& plan);

}  // namespace offsite
