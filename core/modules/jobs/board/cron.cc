#include "core/modules/jobs/board/cron.h"

#include <charconv>
#include <chrono>

#include "core/base/utf8.h"
#include "core/modules/jobs/board/limits.h"

namespace aspen::coord::board {
namespace {

constexpr uint64_t kEveryHour = (1U << 24U) - 1;
constexpr uint64_t kEveryDay = (uint64_t{1} << 32U) - 2;
constexpr uint64_t kEveryWeekday = (1U << 7U) - 1;
constexpr int64_t kHorizonSeconds = kDaySeconds * 366 * 9;  // 29 February can be eight years away

struct CronField {
  const char* name;
  int first;
  int last;
  std::string_view words = {};  // of three letters each, from `first` on
};

constexpr CronField kCronFields[] = {{"minute", 0, 59},
                                     {"hour", 0, 23},
                                     {"day of the month", 1, 31},
                                     {"month", 1, 12, "janfebmaraprmayjunjulaugsepoctnovdec"},
                                     {"day of the week", 0, 7, "sunmontuewedthufrisat"}};

constexpr std::pair<std::string_view, std::string_view> kCronNames[] = {
    {"@yearly", "0 0 1 1 *"}, {"@annually", "0 0 1 1 *"}, {"@monthly", "0 0 1 * *"}, {"@weekly", "0 0 * * 0"},
    {"@daily", "0 0 * * *"},  {"@midnight", "0 0 * * *"}, {"@hourly", "0 * * * *"}};

std::vector<std::string_view> split_at(std::string_view text, std::string_view separators) {
  std::vector<std::string_view> parts;
  for (size_t at = 0; at <= text.size(); at += parts.back().size() + 1)
    parts.push_back(text.substr(at, text.find_first_of(separators, at) - at));
  return parts;
}

std::optional<int> cron_value(std::string_view text, const CronField& field) {
  for (size_t at = 0; at < field.words.size(); at += 3) {
    if (text == field.words.substr(at, 3)) return field.first + static_cast<int>(at / 3);
  }
  int value = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), value);
  if (error != std::errc() || end != text.end() || value < field.first || value > field.last) return {};
  return value;
}

// *, A or A-B, each with an optional /STEP.
std::optional<uint64_t> cron_term(std::string_view text, const CronField& field) {
  const std::vector<std::string_view> parts = split_at(text, "/");
  const std::vector<std::string_view> ends = split_at(parts[0], "-");
  const bool is_week = field.last == 7;
  const int highest = is_week ? 6 : field.last;
  const std::optional<int> step = parts.size() == 2 ? cron_value(parts[1], {"step", 1, field.last + 1}) : 1;
  const std::optional<int> low = parts[0] == "*" ? field.first : cron_value(ends[0], field);
  if (parts.size() > 2 || ends.size() > 2 || !step || !low) return {};
  std::optional<int> high = parts[0] == "*" || parts.size() == 2 ? std::max(highest, *low) : *low;
  if (ends.size() == 2) high = cron_value(ends[1], field);
  if (is_week && high == 0 && *low > 0) high = 7;  // mon-sun
  if (!high || *high < *low) return {};
  uint64_t bits = 0;
  for (int value = *low; value <= *high; value += *step) bits |= uint64_t{1} << (is_week ? value % 7 : value);
  return bits;
}

Result<uint64_t> cron_field(std::string_view text, const CronField& field) {
  uint64_t bits = 0;
  for (const std::string_view term : split_at(text, ",")) {
    const std::optional<uint64_t> matched = cron_term(term, field);
    if (!matched) {
      return fail(Code::INVALID_ARGUMENT,
                  "the {} in the cron expression is {}; use *, a number from {} to {} or an ascending range, "
                  "each with an optional /STEP, or a list of those",
                  field.name, quoted(text, kLabelBytesMax), field.first, field.last);
    }
    bits |= *matched;
  }
  return bits;
}

bool has_bit(uint64_t bits, uint64_t number) {
  return ((bits >> number) & 1U) != 0;
}

bool matches_day(const Cron& cron, int64_t day) {
  const std::chrono::sys_days date{std::chrono::days(day)};
  const std::chrono::year_month_day civil(date);
  const bool by_month = has_bit(cron.days, static_cast<unsigned>(civil.day()));
  const bool by_week = has_bit(cron.weekdays, std::chrono::weekday(date).c_encoding());
  return has_bit(cron.months, static_cast<unsigned>(civil.month())) &&
         (cron.either_day ? by_month || by_week : by_month && by_week);
}

// The first match in [from, until), in seconds of local time.
std::optional<int64_t> first_match(const Cron& cron, int64_t from, int64_t until) {
  for (int64_t at = (std::max<int64_t>(from, 0) + 59) / 60 * 60; at < until;) {
    if (!matches_day(cron, at / kDaySeconds)) {
      at = next_multiple(at, kDaySeconds);
    } else if (!has_bit(cron.hours, at % kDaySeconds / 3600)) {
      at = next_multiple(at, 3600);
    } else if (!has_bit(cron.minutes, at % 3600 / 60)) {
      at += 60;
    } else {
      return at;
    }
  }
  return {};
}

}  // namespace

Result<Cron> Cron::parse(std::string_view text) {
  if (text.size() > kLabelBytesMax)
    return fail(Code::INVALID_ARGUMENT, "the cron expression is {} bytes; at most {}", text.size(),
                kLabelBytesMax);
  std::string lower(text);
  for (char& letter : lower)
    letter = letter >= 'A' && letter <= 'Z' ? static_cast<char>(letter - 'A' + 'a') : letter;
  std::vector<std::string_view> parts = split_at(lower, " \t\r\n");
  std::erase(parts, "");
  for (const auto& [name, meaning] : kCronNames) {
    if (parts.size() == 1 && parts[0] == name) parts = split_at(meaning, " ");
  }
  if (parts.size() != std::size(kCronFields)) {
    return fail(Code::INVALID_ARGUMENT,
                "the cron expression {} needs five fields (minute, hour, day of the month, month, day of the "
                "week), or a name such as @daily",
                quoted(text, kLabelBytesMax));
  }
  Cron cron;
  uint64_t* const bits[] = {&cron.minutes, &cron.hours, &cron.days, &cron.months, &cron.weekdays};
  for (size_t i = 0; i < parts.size(); ++i) {
    ASPEN_TRY(*bits[i], cron_field(parts[i], kCronFields[i]));
  }
  const bool any_day = parts[2] == "*" || (cron.days == kEveryDay && parts[4].contains('*'));
  const bool any_weekday = parts[4] == "*" || (cron.weekdays == kEveryWeekday && parts[2].contains('*'));
  cron.either_day = !any_day && !any_weekday;
  if (cron.next_after(0) == 0)
    return fail(Code::INVALID_ARGUMENT, "the cron expression {} matches no date",
                quoted(text, kLabelBytesMax));
  return cron;
}

WallNs Cron::next_after(WallNs time) const {
  if ((minutes & ((uint64_t{1} << 60U) - 1)) == 0 || (hours & kEveryHour) == 0) return 0;
  int64_t from = (time / kSecond) + 1;
  const int64_t horizon = std::min(from + kHorizonSeconds, kNever / kSecond);
  const bool fixed_hours = hours != kEveryHour;
  Shift shift;
  int64_t offset_before = 0;
  for (size_t next = 0; from < horizon; ++next) {
    const int64_t end = next < zone.size() ? std::min(zone[next].at, horizon) : horizon;
    if (from < end) {
      const int64_t offset = shift.offset(), clock_before = shift.at + offset_before;
      if (fixed_hours && from == shift.at && first_match(*this, clock_before, from + offset))
        return from * kSecond;
      const int64_t first = fixed_hours ? std::max(from + offset, clock_before) : from + offset;
      if (const auto match = first_match(*this, first, end + offset)) return (*match - offset) * kSecond;
      from = end;
    }
    if (next == zone.size()) break;
    offset_before = std::exchange(shift, zone[next]).offset();
  }
  return 0;
}

}  // namespace aspen::coord::board
