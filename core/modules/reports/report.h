// What a program has said about one of its objects. The row's key is Area::report and the object's name.
#pragma once

#include "core/module/codec.h"

namespace aspen::reports {

inline constexpr size_t kTextBytesMax = 512;
inline constexpr size_t kServedMax = 4096;  // by one node in one store
inline constexpr size_t kProblemsMax = 20;  // that one check names

// capi/api/reports.toml documents the fields.
struct Report {
  static constexpr uint64_t kKind = 1;
  std::string title = {};
  std::string server = {};
  std::string problem = {};
  std::string remedy = {};
  int64_t expires_ms = 0;
  bool serves = false;  // not stored
  int64_t succeeded_ms = 0;
  DurationNs period = 0;
  int64_t keeps_since_ms = 0;

  static void fields(auto& self, auto& field) {
    field("title", self.title, {.max = kTextBytesMax, .text = true});
    field("server", self.server, {.max = kTextBytesMax, .text = true});
    field("problem", self.problem, {.max = kTextBytesMax, .text = true});
    field("remedy", self.remedy, {.max = kTextBytesMax, .text = true});
    field("expires_ms", self.expires_ms);
    field("succeeded_ms", self.succeeded_ms);
    field("period", self.period);
    field("keeps_since_ms", self.keeps_since_ms);
  }
};

}  // namespace aspen::reports
