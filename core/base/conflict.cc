#include "core/base/conflict.h"

#include <algorithm>
#include <array>
#include <atomic>

#include "core/base/defaults_gen.h"
#include "core/base/loss.h"

namespace aspen {

void warn_of_conflict(Defaults defaults, const defaults::Option& rule, std::string_view behaviour) {
  static std::array<std::atomic<bool>, std::size(defaults::kOptions)> warned;
  if (defaults != Defaults()) return;
  const auto* row =
      std::ranges::find(defaults::kOptions, std::string_view(rule.name), &defaults::Option::name);
  if (warned.at(row - std::begin(defaults::kOptions)).exchange(true)) return;
  report_loss_line(rule.name,
                   fmt::format("{}, unlike in release 0.3; set ASPEN_DEFAULTS=0.3 for a program of "
                               "that release, or else state `defaults`",
                               behaviour));
}

}  // namespace aspen
