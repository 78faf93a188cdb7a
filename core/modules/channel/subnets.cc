#include "core/modules/channel/subnets.h"

#include <fmt/ranges.h>

#include <charconv>

#include "core/base/utf8.h"

namespace aspen::channel {
namespace {

// `unset` spells a level that is not set.
std::optional<SubnetId> parse_levels(std::string_view text, std::string_view unset) {
  SubnetId id;
  for (uint8_t& level : id.levels) {
    const std::string_view part = text.substr(0, text.find('.'));
    if (part != unset) {
      const auto [end, error] = std::from_chars(part.data(), part.data() + part.size(), level);
      if (error != std::errc() || end != part.data() + part.size() || level == 0) break;
    }
    if (part.size() == text.size()) return id;
    text.remove_prefix(part.size() + 1);
  }
  return std::nullopt;
}

}  // namespace

Result<SubnetId> SubnetId::parse(std::string_view text) {
  if (const std::optional<SubnetId> id = parse_levels(text, "0")) return *id;
  return fail(Code::INVALID_ARGUMENT, "{} is not a subnet; use one to four numbers up to 255, such as 1.2",
              quoted(text, 64));
}

std::string SubnetId::to_string() const {
  return fmt::format("{}", fmt::join(levels, "."));
}

bool SubnetId::contains(const SubnetId& other) const {
  size_t depth = kSubnetLevels;
  while (depth > 0 && levels.at(depth - 1) == 0) --depth;
  return std::equal(levels.begin(), levels.begin() + depth, other.levels.begin());
}

Result<SubnetMap> SubnetMap::parse(const std::vector<std::string>& rules) {
  if (rules.size() > kSubnetRulesMax)
    return fail(Code::LIMIT_EXCEEDED, "{} subnet rules; at most {}", rules.size(), kSubnetRulesMax);
  SubnetMap map;
  for (const std::string& rule : rules) {
    ASPEN_CHECK(module::check_name("subnet rule", rule));
    const size_t colon = rule.rfind(':');
    const std::optional<SubnetId> id = parse_levels(std::string_view(rule).substr(colon + 1), "*");
    if (colon == 0 || colon == std::string::npos || !id || *id == SubnetId{}) {
      return fail(
          Code::INVALID_ARGUMENT,
          "subnet rule {} is not valid; use TAG:LEVELS with one to four numbers from 1 to 255, such as "
          "region=eu:1 or site=a:*.2",
          quoted(rule, 64));
    }
    if (!map.rules_.try_emplace(rule.substr(0, colon), map.rules_.size() + 1, *id).second) {
      return fail(Code::INVALID_ARGUMENT, "two subnet rules have the tag {}; join them into one",
                  quoted(rule.substr(0, colon), 64));
    }
  }
  return map;
}

SubnetId SubnetMap::subnet_of(const std::set<std::string>& tags) const {
  SubnetId id;
  std::array<size_t, kSubnetLevels> set_by = {};
  for (const std::string& tag : tags) {
    const auto rule = rules_.find(tag);
    if (rule == rules_.end()) continue;
    const auto& [position, given] = rule->second;
    for (size_t i = 0; i < kSubnetLevels; ++i) {
      if (given.levels.at(i) == 0 || position < set_by.at(i)) continue;
      id.levels.at(i) = given.levels.at(i);
      set_by.at(i) = position;
    }
  }
  return id;
}

}  // namespace aspen::channel
