// Subnets: ids of four levels that follow from nodes' tags, and the channels' visibility between them
// (docs/guides/capabilities.md, "Subnets").
#pragma once

#include <array>
#include <map>
#include <set>

#include "core/module/access.h"

namespace aspen::channel {

inline constexpr size_t kSubnetLevels = 4;
inline constexpr size_t kSubnetRulesMax = 256;
inline constexpr size_t kExportsMax = 32;

struct SubnetId {
  std::array<uint8_t, kSubnetLevels> levels = {};  // 0: not set

  // "1.2" is 1.2.0.0. Errors: INVALID_ARGUMENT.
  static Result<SubnetId> parse(std::string_view text);
  std::string to_string() const;
  // Whether `other` is this subnet or lies below it.
  bool contains(const SubnetId& other) const;
  bool operator==(const SubnetId&) const = default;
};

// The stored form of a SubnetMap. Each rule is TAG:LEVELS, such as region=eu:1 or rack=a:*.*.7.
struct SubnetRules {
  static constexpr uint64_t kKind = 10;
  std::vector<std::string> rules = {};

  static void fields(auto& self, auto& field) {
    field("rules", self.rules, {.max = module::kNameBytesMax, .count = kSubnetRulesMax, .text = true});
  }
};

class SubnetMap {
 public:
  // Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
  static Result<SubnetMap> parse(const std::vector<std::string>& rules);
  // Each level comes from the last rule that sets it and whose tag the node has.
  SubnetId subnet_of(const std::set<std::string>& tags) const;
  bool operator==(const SubnetMap&) const = default;

 private:
  std::map<std::string, std::pair<size_t, SubnetId>> rules_;  // by tag, with their positions from 1
};

struct SubnetNode {
  NodeId node;
  std::string subnet;
};

}  // namespace aspen::channel
