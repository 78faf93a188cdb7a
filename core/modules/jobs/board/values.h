// The values that the operations and the rows of jobs are made of.
#pragma once

#include "core/module/codec.h"
#include "core/modules/jobs/board/limits.h"

namespace aspen::coord::board {

inline constexpr codec::Bounds kLabelBounds{.max = kLabelBytesMax, .text = true};
inline constexpr codec::Bounds kTextBounds{.max = kTextBytesMax, .text = true};
inline constexpr codec::Bounds kTagBounds{.max = kLabelBytesMax, .count = kTagsMax, .text = true};
inline constexpr codec::Bounds kDurationBounds{.max = kDurationMax};

using Tags = std::set<std::string>;

// At most the first `size` bytes, without half a character.
std::string_view cut_text(std::string_view text, size_t size);

struct Value {
  Bytes data = {};
  bool json = false;

  static void fields(auto& self, auto& field) {
    field("data", self.data, {.max = kPayloadBytesMax});
    field("json", self.json);
  }
};

struct Policy {
  uint32_t rank = kPriorityMax;  // the priority plus kPriorityMax
  Tags tags = {};
  uint32_t attempts_max = kAttemptsDefault;
  DurationNs backoff = kBackoffDefault;
  DurationNs timeout = 0;  // of an attempt; 0: none
  DurationNs retention = kRetentionDefault;

  // A kind's settings replace only defaults. Older clients decode a Policy, so it can have no flags for that:
  // an odd number of nanoseconds marks a default value that a program has stated.
  bool states_attempts() const { return attempts_max != kAttemptsDefault || backoff % 2 != 0; }
  bool states_retention() const { return retention != kRetentionDefault; }
  static void fields(auto& self, auto& field) {
    field("rank", self.rank, {.max = 2 * kPriorityMax});
    field("tags", self.tags, kTagBounds);
    field("attempts_max", self.attempts_max, {.min = 1});
    field("backoff", self.backoff, kDurationBounds);
    field("timeout", self.timeout, kDurationBounds);
    field("retention", self.retention, kDurationBounds);
  }
};

struct JobRef {
  static constexpr uint64_t kKind = 20;
  std::string kind = {};
  uint64_t id = 0;

  auto operator<=>(const JobRef&) const = default;
  // KIND/NUMBER. Errors: INVALID_ARGUMENT.
  static Result<JobRef> parse(std::string_view text);
  std::string to_string() const;
  static void fields(auto& self, auto& field) {
    field("kind", self.kind, kLabelBounds);
    field("id", self.id);
  }
};

// Identifies one attempt.
struct Receipt {
  uint64_t id = 0;
  uint64_t token = 0;

  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("token", self.token);
  }
};

}  // namespace aspen::coord::board
