#include "layers/offsite/report.hpp"

#include "layers/offsite/cadence.hpp"
#include "layers/support/defaults.hpp"

namespace offsite {
namespace {

constexpr std::chrono::seconds kReportTime(5);
constexpr const char* kRunRemedy = "check that `aspen backup` runs, and read its errors";

// A report's texts have at most 512 bytes.
string shortened(const string& text) {
  string cut = layers::safe_message(text).substr(0, 500);
  while (!layers::is_utf8(cut)) cut.pop_back();
  return cut;
}

string label_of(const Location& location) {
  string label = location.last_part().substr(0, 64);
  std::ranges::replace_if(label, [](char c) { return !is_host_word({c}); }, '-');
  return label;
}

}  // namespace

Report::Report(aspen::Node node, const Location& location, std::optional<aspen::Duration> period)
    : node_(std::move(node)),
      first_name_("backups/" + label_of(location)),
      sets_period_(period),
      period_(period.value_or(aspen::Duration())),
      report_{.timeout = kReportTime,
              .title = shortened("the backup to " + location.text()),
              .remedy = kRunRemedy,
              .period = period_} {}

void Report::stamp(Recipe& recipe, int64_t start_ms) const {
  recipe.period_ns = period_.count();
  if (sets_period_) return;
  recipe.starts_ms = starts_ms_;
  recipe.starts_ms.push_back(start_ms);
  while (recipe.starts_ms.size() > kStartsMax) recipe.starts_ms.erase(recipe.starts_ms.begin());
}

bool Report::update(const Repository& repository) {
  int64_t since_ms = layers::unix_ms();
  // Claims first: an upload that ends meanwhile is then in one of the listings.
  const Listing claims = repository.list(kClaims), recipes = repository.list(kRecipes);
  for (const Listing* listing : {&claims, &recipes}) {
    for (const auto& [id, object] : *listing) since_ms = std::min(since_ms, began_ms(id));
  }
  bool knows_period = sets_period_;
  int64_t succeeded_ms = 0;
  for (auto each = recipes.rbegin(); each != recipes.rend() && succeeded_ms == 0; ++each) {
    const std::optional<Recipe> recipe = repository.recipe(each->first);
    if (!recipe) continue;
    if (!std::exchange(knows_period, true)) {
      period_ = aspen::Duration(recipe->period_ns);
      starts_ms_ = recipe->starts_ms;
    }
    if (recipe->confirmed) succeeded_ms = recipe->finished_ms;
  }
  if (name_ == first_name_) static_cast<void>(node_.health_retire(name_, {.timeout = kReportTime}).result());
  const string name = first_name_ + '-' + repository.id();
  if (name_ != first_name_ && name_ != name) report_loss(repository.place());
  name_ = name;
  report_.succeeded_ms = succeeded_ms;
  const bool infers = period_ == aspen::Duration() && layers::has_default("backup_interval", "inferred");
  report_.period = infers ? usual_interval(starts_ms_) : period_;
  report_.remedy = kRunRemedy;
  if (report_.period != period_)
    report_.remedy += "; if its usual interval has changed, give it --expect-every";
  report_.keeps_since_ms = since_ms;
  if (!send()) return false;
  const aspen::HealthReportOptions hold{.timeout = kReportTime, .keeps_since_ms = since_ms};
  return static_cast<bool>(node_.health_report(name_ + "/blobs", hold).result());
}

void Report::failed(const string& reason) {
  report_.problem = shortened("failed: " + reason);
  send();
}

void Report::report_loss(const string& place) {
  aspen::HealthReportOptions lost = report_;
  lost.problem =
      "has lost its earlier backups: the repository vanished, and backups now go to another one there";
  lost.remedy = "check that the storage is mounted, and bring the earlier repository back";
  lost.period = {};
  warn(place + ' ' + lost.problem + "; " + lost.remedy);
  // If this fails, the report keeps its period and becomes overdue.
  static_cast<void>(node_.health_report(name_, lost).result());
}

bool Report::send() {
  const auto sent = node_.health_report(name_, report_).result();
  if (!sent && !warned_) warn(string("health does not learn of this backup: ") + sent.error().what());
  warned_ = !sent;
  return static_cast<bool>(sent);
}

}  // namespace offsite
