#include "layers/offsite/retention.hpp"

#include <ranges>

namespace offsite {
namespace {

// The gap of a manifest that lists only some of its omissions.
Gap unlisted_gap() {
  return {"unlisted", ""};
}

// Empty unless it is a log of a named store.
string store_of_log(const Gap& gap) {
  constexpr string_view kMark = "@store=";
  const size_t mark = gap.second.rfind(kMark);
  return gap.first == "log" && mark != string::npos ? gap.second.substr(mark + kMark.size()) : "";
}

bool lacks(const Candidate& backup, const Gap& gap) {
  return !backup.usable || backup.gaps.contains(gap) || backup.gaps.contains(unlisted_gap());
}

// Whether the backup was made when the store of this gap did not exist.
bool predates(const Candidate& backup, const Gap& gap) {
  const string store = gap.first == "store" ? gap.second : store_of_log(gap);
  return !store.empty() && backup.stores && std::ranges::count(*backup.stores, store) == 0 &&
         !backup.gaps.contains({"store", store});
}

void keep_last(const std::vector<Candidate>& backups, uint64_t count, std::set<string>& kept) {
  for (const Candidate& backup : backups | std::views::reverse) {
    if (count == 0) return;
    kept.insert(backup.id);
    if (backup.usable) --count;
  }
}

// `format` is strftime's name of a period.
void keep_periodic(const std::vector<Candidate>& backups, uint64_t count, const char* format,
                   std::set<string>& kept) {
  std::set<string> periods;
  for (const Candidate& backup : backups | std::views::reverse) {
    if (periods.size() == count) return;
    if (backup.usable && periods.insert(time_text(began_ms(backup.id), format)).second)
      kept.insert(backup.id);
  }
}

void keep_last_copies(const std::vector<Candidate>& backups, std::set<string>& kept) {
  std::set<Gap> wanted;
  for (const Candidate& backup : backups | std::views::reverse) {
    const bool by_policy = kept.contains(backup.id);
    std::erase_if(wanted, [&](const Gap& gap) {
      if (lacks(backup, gap) || backup.gaps.contains({"store", store_of_log(gap)})) return false;
      if (!predates(backup, gap)) kept.insert(backup.id);
      return true;
    });
    if (by_policy) wanted.insert(backup.gaps.begin(), backup.gaps.end());
  }
}

}  // namespace

std::set<Gap> gaps_in(const Json& manifest) {
  std::set<Gap> gaps;
  const Json omitted = manifest.value("omitted", Json::array());
  for (const Json& one : omitted) {
    const string kind = one.value("kind", "");
    if (kind != "named group") gaps.emplace(kind, one.value("name", ""));  // no backup has those
  }
  if (manifest.value("omitted_count", size_t{0}) > omitted.size()) gaps.insert(unlisted_gap());
  if (!manifest.value("consistent", true)) gaps.emplace("consistency", "");
  return gaps;
}

std::set<string> choose_kept(const std::vector<Candidate>& backups, const Policy& policy) {
  std::set<string> kept;
  keep_last(backups, policy.keeps_all() ? UINT64_MAX : std::max<uint64_t>(policy.last, 1), kept);
  keep_periodic(backups, policy.daily, "%F", kept);
  keep_periodic(backups, policy.weekly, "%G-%V", kept);
  keep_periodic(backups, policy.monthly, "%Y-%m", kept);
  keep_last_copies(backups, kept);
  return kept;
}

}  // namespace offsite
