#include "core/crypto/tag_rules.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "core/base/utf8.h"

namespace aspen::crypto {
namespace {

constexpr size_t kRuleBytesMax = 255;

std::string_view without_plus(std::string_view rule) {
  return rule.substr(rule.starts_with('+') ? 1 : 0);
}

// `tag` may itself end in `*`, and is then covered if all that it stands for are.
bool covers(const std::vector<std::string>& rules, std::string_view tag) {
  return std::ranges::any_of(rules, [tag](std::string_view rule) {
    return rule.ends_with('*') ? tag.starts_with(rule.substr(0, rule.size() - 1)) : tag == without_plus(rule);
  });
}

Result<> check_rules(const std::vector<std::string>& rules) {
  size_t bytes = 0;
  for (const std::string& rule : rules) {
    bytes += rule.size();
    const bool plain =
        is_utf8(rule) && std::ranges::none_of(rule, [](uint8_t c) { return c <= ' ' || c == 0x7f; });
    const bool star_fits =
        !rule.contains('*') || (rule.find('*') == rule.size() - 1 && !rule.starts_with('+'));
    const std::string_view tag = without_plus(rule);
    if (plain && star_fits && !tag.empty() && !tag.starts_with('+') && rule.size() <= kRuleBytesMax) continue;
    return fail(Code::INVALID_ARGUMENT,
                "the tag rule {} is not valid; use TAG, PREFIX* or +TAG, of at most {} bytes without spaces",
                quoted(rule, 64), kRuleBytesMax);
  }
  if (rules.size() > kTagRulesMax || bytes > kTagRulesBytesMax) {
    return fail(Code::LIMIT_EXCEEDED, "{} tag rules in {} bytes; at most {} in {} bytes: use PREFIX*",
                rules.size(), bytes, kTagRulesMax, kTagRulesBytesMax);
  }
  if (std::ranges::adjacent_find(rules, std::greater_equal()) == rules.end()) return {};
  return fail(Code::INVALID_ARGUMENT, "the tag rules are not ascending");
}

}  // namespace

Result<TagRules> derive_tag_rules(const TagRules& issuer, const TagRules& wanted) {
  if (!wanted) return issuer;
  std::set<std::string> all(wanted->begin(), wanted->end());
  for (const std::string& tag : required_tags(issuer)) all.insert("+" + tag);
  const std::vector<std::string> rules(all.begin(), all.end());
  ASPEN_CHECK(check_rules(rules));
  return TagRules(rules);
}

std::string broken_tag_rule(const TagRules& issuer, const TagRules& rules) {
  if (!rules) return issuer ? "has no tag rules, although its issuer does" : "";
  if (Result<> valid = check_rules(*rules); !valid) return "is malformed: " + valid.error().message;
  if (!issuer) return {};
  for (const std::string& rule : *rules) {
    if (!covers(*issuer, without_plus(rule)))
      return fmt::format("allows the tag {}, which its issuer may not claim", quoted(rule, 64));
  }
  for (const std::string& tag : required_tags(issuer)) {
    if (std::ranges::count(*rules, "+" + tag) == 0)
      return fmt::format("drops the tag {}, which its issuer must have", quoted(tag, 64));
  }
  return {};
}

std::set<std::string> required_tags(const TagRules& rules) {
  std::set<std::string> tags;
  if (!rules) return tags;
  for (const std::string& rule : *rules) {
    if (rule.starts_with('+')) tags.insert(rule.substr(1));
  }
  return tags;
}

Result<> check_claim(const TagRules& rules, const std::set<std::string>& tags) {
  if (!rules) return {};
  for (const std::string& tag : tags) {
    if (covers(*rules, tag)) continue;
    return fail(Code::PERMISSION_DENIED, "the ticket does not allow the tag {}; it allows {}",
                quoted(tag, 64), rules->empty() ? "none" : fmt::format("only {}", fmt::join(*rules, ", ")));
  }
  for (const std::string& tag : required_tags(rules)) {
    if (!tags.contains(tag))
      return fail(Code::PERMISSION_DENIED, "the ticket requires the tag {}", quoted(tag, 64));
  }
  return {};
}

}  // namespace aspen::crypto
