#include "core/base/limit_settings.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <charconv>
#include <utility>

namespace aspen {
namespace {

struct LimitRange {
  std::string_view name;
  uint64_t least;
  uint64_t most;
};

constexpr std::array kLimitRanges = {
#define ASPEN_LIMIT(name, least, most) LimitRange{#name, least, most},
#include "core/base/limit_settings.def"
#undef ASPEN_LIMIT
};

// One more than each value, so that 0 is a limit that is not set.
std::array<std::atomic<uint64_t>, kLimitRanges.size()> set_values;

std::string_view without_blanks(std::string_view text) {
  constexpr std::string_view kBlanks = " \t\r\n";
  text.remove_prefix(std::min(text.find_first_not_of(kBlanks), text.size()));
  return text.substr(0, text.find_last_not_of(kBlanks) + 1);
}

// Removes the part before the separator from `text`.
std::string_view take_until(std::string_view& text, char separator) {
  const std::string_view part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(part.size() + 1, text.size()));
  return without_blanks(part);
}

std::unexpected<Error> unknown_limit(std::string_view name) {
  std::string known;
  for (const LimitRange& range : kLimitRanges) known.append(known.empty() ? "" : ", ").append(range.name);
  return fail(Code::INVALID_ARGUMENT, "ASPEN_LIMITS has no limit \"{}\"; there are {}", name, known);
}

}  // namespace

uint64_t limit_setting(LimitSetting setting, uint64_t usual) {
  const uint64_t value = set_values[std::to_underlying(setting)].load(std::memory_order_relaxed);
  return value == 0 ? usual : value - 1;
}

Result<> set_limits(std::string_view text) {
  std::array<uint64_t, kLimitRanges.size()> values{};
  while (!text.empty()) {
    std::string_view setting = take_until(text, ',');
    if (setting.empty()) continue;
    const std::string_view name = take_until(setting, '=');
    const auto* range = std::ranges::find(kLimitRanges, name, &LimitRange::name);
    if (range == kLimitRanges.end()) return unknown_limit(name);
    const std::string_view digits = without_blanks(setting);
    uint64_t value = 0;
    const auto [end, error] = std::from_chars(digits.begin(), digits.end(), value);
    if (error != std::errc() || end != digits.end() || value < range->least || value > range->most) {
      return fail(Code::INVALID_ARGUMENT,
                  "ASPEN_LIMITS sets {} to \"{}\"; give a whole number from {} to {}, and separate settings "
                  "with commas",
                  name, digits, range->least, range->most);
    }
    values.at(static_cast<size_t>(range - kLimitRanges.begin())) = value + 1;
  }
  for (size_t i = 0; i < values.size(); ++i) set_values.at(i) = values.at(i);
  return {};
}

}  // namespace aspen
