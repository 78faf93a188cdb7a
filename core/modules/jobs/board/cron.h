// Cron expressions, and the times at which they match in a time zone.
//
// A schedule stores the parsed expression and a copy of its zone's offsets, so every member computes the same
// ticks whatever its release and its time zone database.
#pragma once

#include "core/base/time.h"
#include "core/module/codec.h"

namespace aspen::coord::board {

inline constexpr int64_t kDaySeconds = 86'400;
inline constexpr size_t kShiftsMax = 1024;

// From `at` on, local time is UTC plus offset(). Both are in seconds.
struct Shift {
  int64_t at = 0;
  int64_t biased_offset = kDaySeconds;  // the codec has no negative numbers

  int64_t offset() const { return biased_offset - kDaySeconds; }
  static void fields(auto& self, auto& field) {
    field("at", self.at, {.max = kNever / kSecond});
    field("biased_offset", self.biased_offset, {.max = 2 * kDaySeconds});
  }
};

struct Cron {
  // Bit n is set if the value n matches. Sunday is 0.
  uint64_t minutes = 0;
  uint64_t hours = 0;
  uint64_t days = 0;
  uint64_t months = 0;
  uint64_t weekdays = 0;
  bool either_day = false;       // a date matches by `days` or by `weekdays`; otherwise by both
  std::vector<Shift> zone = {};  // ascending; UTC before the first

  // Five fields, or a name such as @daily. Errors: INVALID_ARGUMENT naming the field.
  static Result<Cron> parse(std::string_view text);

  // The first match after `time`, or 0 if there is none within nine years. Unless every hour matches, a local
  // time that a shift skips matches at the shift, and one that it repeats matches only the first time.
  WallNs next_after(WallNs time) const;

  static void fields(auto& self, auto& field) {
    field("minutes", self.minutes);
    field("hours", self.hours);
    field("days", self.days);
    field("months", self.months);
    field("weekdays", self.weekdays);
    field("either_day", self.either_day);
    field("zone", self.zone, {.count = kShiftsMax});
  }
};

}  // namespace aspen::coord::board
