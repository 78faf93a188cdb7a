// The results of monitoring.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "core/base/node_id.h"
#include "core/module/access.h"
#include "core/modules/monitor/limits.h"

namespace aspen::monitor {

enum class HealthState : uint8_t { healthy = 0, degraded = 1, unhealthy = 2 };

struct Health {
  HealthState state = HealthState::healthy;
  std::vector<std::string> problems;  // the cause of `unhealthy` comes first
};

enum class Verdict : uint8_t { ok = 0, warning = 1, failure = 2 };

struct Finding {
  std::string check;
  Verdict verdict = Verdict::ok;
  std::optional<NodeId> node;
  std::string detail;
  std::string remedy;
};

struct Sample {
  std::string name;  // MODULE_KEY, as core/module/series.h describes it
  std::string label;
  std::string label_value;
  uint64_t value = 0;
  NodeId node = {};  // set by the receiver

  static void fields(auto& self, auto& field) {
    field("name", self.name, {.max = kMetricNameBytesMax, .text = true});
    field("label", self.label, {.max = kMetricNameBytesMax, .text = true});
    field("label_value", self.label_value, {.max = module::kNameBytesMax, .text = true});
    field("value", self.value);
  }
};

}  // namespace aspen::monitor
