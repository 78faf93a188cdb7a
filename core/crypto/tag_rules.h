// The tags that a ticket lets its holders claim (docs/guides/capabilities.md, "Tags fixed by a ticket").
//
//   gpu            the holder may claim it
//   role=*         and any tag that starts with role=
//   +tenant=acme   the holder always has it
#pragma once

#include <set>

#include "core/crypto/grant.h"

namespace aspen::crypto {

inline constexpr size_t kTagRulesMax = 16;
inline constexpr size_t kTagRulesBytesMax = 512;  // of all together

// The rules of a ticket made from one with `issuer`: `wanted` and the issuer's required tags, or without
// `wanted` the issuer's rules. Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<TagRules> derive_tag_rules(const TagRules& issuer, const TagRules& wanted);
// How `rules` are malformed or allow more than `issuer`; empty if they are fine.
std::string broken_tag_rule(const TagRules& issuer, const TagRules& rules);

std::set<std::string> required_tags(const TagRules& rules);
// Errors: PERMISSION_DENIED naming a tag that is not allowed, or is missing.
Result<> check_claim(const TagRules& rules, const std::set<std::string>& tags);

}  // namespace aspen::crypto
