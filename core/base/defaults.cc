#include "core/base/defaults.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <cstdlib>

#include "core/base/defaults_gen.h"
#include "core/base/utf8.h"

namespace aspen {
namespace {

constexpr size_t kShownSettingBytes = 40;

constexpr size_t column_of(std::string_view release) {
  return std::find(std::begin(defaults::kColumns), std::end(defaults::kColumns), release) -
         std::begin(defaults::kColumns);
}

constexpr size_t kUnstatedIndex = column_of("");

std::string_view without_blanks(const char* setting) {
  constexpr std::string_view kBlanks = " \t\r\n";
  std::string_view text = setting != nullptr ? setting : "";
  text = text.substr(0, text.find_last_not_of(kBlanks) + 1);
  return text.substr(std::min(text.find_first_not_of(kBlanks), text.size()));
}

}  // namespace

Defaults::Defaults() : index_(kUnstatedIndex) {}

Result<Defaults> Defaults::of(std::string_view release, std::string_view source) {
  const size_t index = column_of(release);
  if (index < std::size(defaults::kColumns) && index != kUnstatedIndex) return Defaults(index);
  return fail(Code::INVALID_ARGUMENT, "{} is {}; name one of the releases {}", source,
              aspen::quoted(release, kShownSettingBytes), fmt::join(defaults::kReleases, ", "));
}

Result<Defaults> Defaults::of_program(const char* release) {
  if (const std::string_view given = without_blanks(release); !given.empty()) return of(given);
  // NOLINTNEXTLINE(concurrency-mt-unsafe): it is only read
  const std::string_view variable = without_blanks(std::getenv("ASPEN_DEFAULTS"));
  return variable.empty() ? Defaults() : of(variable, "ASPEN_DEFAULTS");
}

const char* Defaults::release() const {
  return index_ == kUnstatedIndex ? defaults::kUnstated : defaults::kColumns[index_];
}

const char* Defaults::value(const defaults::Option& option) const {
  return option.by_column[index_];
}

Defaults Defaults::for_unmarked_work() const {
  return Defaults(std::min(index_, kUnstatedIndex));
}

Result<bool> is_switched_on(const char* variable) {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): it is only read
  const std::string_view value = without_blanks(std::getenv(variable));
  if (value.empty() || value == "on" || value == "1") return true;
  if (value == "off" || value == "0") return false;
  return fail(Code::INVALID_ARGUMENT, "{} is {}; use `on` or `off`", variable,
              aspen::quoted(value, kShownSettingBytes));
}

Result<> check_value(const defaults::Option& option, std::string_view value) {
  const auto* begin = std::begin(option.values);
  const auto* end = std::find(begin, std::end(option.values), nullptr);
  if (value.empty() || std::find(begin, end, value) != end) return {};
  return fail(Code::INVALID_ARGUMENT, "{} is {}; use one of {}", option.name,
              aspen::quoted(value, kShownSettingBytes), fmt::join(begin, end, ", "));
}

}  // namespace aspen
