#include "core/modules/jobs/time_zone.h"

#include <chrono>
#include <cstdio>
#include <cstdlib>

#include "core/base/utf8.h"
#include "core/modules/jobs/board/limits.h"

namespace aspen::jobs {
namespace {

using coord::board::kDaySeconds;
using coord::board::Shift;

constexpr size_t kZoneFileBytesMax = 256U << 10;
constexpr size_t kZoneHeaderBytes = 44;
constexpr int kZoneYears = 100;

// Big-endian and signed; 0 beyond the end.
int64_t zone_number(BytesView bytes, size_t at, size_t size) {
  if (at + size > bytes.size()) return 0;
  uint64_t number = static_cast<int8_t>(bytes[at]) < 0 ? UINT64_MAX : 0;
  for (const char byte : bytes.substr(at, size)) number = (number << 8U) | static_cast<uint8_t>(byte);
  return static_cast<int64_t>(number);
}

struct ZoneBlock {
  size_t transitions, types, size;
};

ZoneBlock zone_block(BytesView file, size_t time_bytes) {
  const auto count = [file](size_t index) -> size_t {
    return static_cast<uint32_t>(zone_number(file, 20 + (4 * index), 4));
  };
  return {count(3), count(4),
          kZoneHeaderBytes + count(0) + count(1) + (count(2) * (time_bytes + 4)) +
              (count(3) * (time_bytes + 1)) + (count(4) * 6) + count(5)};
}

// The file's last line, which gives the shifts after those it lists: CET-1CEST,M3.5.0,M10.5.0/3.
class ZoneRule {
 public:
  explicit ZoneRule(BytesView text) : rest_(text) {
    skip_name();
    standard_ = -clock();
    skip_name();
    summer_ = rest_.starts_with(',') ? standard_ + 3600 : -clock();
    for (Day& day : days_) {
      valid_ = valid_ && take(',') && take('M');
      day.month = digits();
      day.week = take('.') ? digits() : 0;
      day.weekday = take('.') ? digits() : 0;
      day.seconds = take('/') ? clock() : 7200;
      valid_ =
          valid_ && day.month >= 1 && day.month <= 12 && day.week >= 1 && day.week <= 5 && day.weekday <= 6;
    }
  }

  void add_year(int year, std::map<int64_t, int64_t>& offsets) const {
    if (!valid_) return;
    offsets[local_time(days_[0], year) - standard_] = summer_;
    offsets[local_time(days_[1], year) - summer_] = standard_;
  }

 private:
  struct Day {
    unsigned month, week, weekday;
    int64_t seconds;
  };

  static int64_t local_time(const Day& day, int year) {
    using namespace std::chrono;
    const year_month in{std::chrono::year(year), month(day.month)};
    const weekday name(day.weekday);
    const sys_days date = day.week == 5 ? sys_days(in / name[last]) : sys_days(in / name[day.week]);
    return (date.time_since_epoch().count() * kDaySeconds) + day.seconds;
  }
  bool take(char character) { return rest_.starts_with(character) && (rest_.remove_prefix(1), true); }
  void skip_name() {
    const size_t end = rest_.starts_with('<') ? rest_.find('>') + 1 : rest_.find_first_of("+-0123456789,");
    rest_.remove_prefix(std::min(end, rest_.size()));
  }
  unsigned digits() {
    unsigned number = 0;
    for (; !rest_.empty() && rest_[0] >= '0' && rest_[0] <= '9'; rest_.remove_prefix(1))
      number = std::min((number * 10) + static_cast<unsigned>(rest_[0] - '0'), 1000U);
    return number;
  }
  int64_t clock() {
    const bool negative = !take('+') && take('-');
    int64_t seconds = int64_t{digits()} * 3600;
    if (take(':')) seconds += int64_t{digits()} * 60;
    if (take(':')) seconds += digits();
    return negative ? -seconds : seconds;
  }

  BytesView rest_;
  int64_t standard_ = 0;
  int64_t summer_ = 0;
  Day days_[2] = {};
  bool valid_ = true;
};

}  // namespace

std::vector<Shift> parse_time_zone(BytesView file, int64_t from) {
  const size_t skipped = zone_block(file, 4).size;  // the data with 32-bit times
  if (!file.starts_with("TZif") || skipped >= file.size()) return {};
  file.remove_prefix(skipped);
  const ZoneBlock block = zone_block(file, 8);
  if (!file.starts_with("TZif") || block.size >= file.size() || block.types == 0) return {};
  const size_t indexes = kZoneHeaderBytes + (8 * block.transitions), types = indexes + block.transitions;

  std::map<int64_t, int64_t> offsets{{INT64_MIN, zone_number(file, types, 4)}};
  for (size_t i = 0; i < block.transitions; ++i) {
    const size_t type = static_cast<uint8_t>(file[indexes + i]);
    offsets[zone_number(file, kZoneHeaderBytes + (8 * i), 8)] = zone_number(file, types + (6 * type), 4);
  }
  std::map<int64_t, int64_t> ruled;
  const ZoneRule rule(file.substr(block.size + 1));
  const int first_year = 1969 + static_cast<int>(from / (366 * kDaySeconds));
  for (int year = first_year; year <= first_year + kZoneYears + 2; ++year) rule.add_year(year, ruled);
  offsets.insert(ruled.upper_bound(offsets.rbegin()->first), ruled.end());

  std::vector<Shift> shifts;
  // Two days back, because a shift just before `from` may have repeated local times that follow it.
  for (auto at = std::prev(offsets.upper_bound(std::max<int64_t>(from - (2 * kDaySeconds), 0)));
       at != offsets.end(); ++at) {
    if (at->first > kNever / kSecond || shifts.size() == coord::board::kShiftsMax) break;
    if (std::abs(at->second) > kDaySeconds) return {};
    shifts.push_back({shifts.empty() ? 0 : at->first, at->second + kDaySeconds});
  }
  return shifts;
}

Result<std::vector<Shift>> load_time_zone(const std::string& name, int64_t from) {
  if (name.empty() || name == "UTC") return std::vector<Shift>();
  const char* configured = std::getenv("TZDIR");
  const std::string directory =
      configured != nullptr && *configured != '\0' ? configured : "/usr/share/zoneinfo";
  const bool plain =
      name.size() <= coord::board::kLabelBytesMax && !name.starts_with('/') && !name.contains('.');
  std::vector<Shift> shifts;
  if (FILE* file = plain ? std::fopen((directory + "/" + name).c_str(), "rbe") : nullptr) {
    Bytes contents(kZoneFileBytesMax, '\0');
    contents.resize(std::fread(contents.data(), 1, contents.size(), file));
    std::fclose(file);
    shifts = parse_time_zone(contents, from);
  }
  if (!shifts.empty()) return shifts;
  return fail(
      Code::INVALID_ARGUMENT,
      "the time zone {} is not in {}; use a name such as Europe/Berlin, and install the package tzdata",
      quoted(name, coord::board::kLabelBytesMax), directory);
}

}  // namespace aspen::jobs
