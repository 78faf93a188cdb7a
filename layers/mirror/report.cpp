#include "layers/mirror/report.hpp"

#include "layers/support/basics.hpp"

namespace mirror {
namespace {

constexpr int64_t kRunnerSilenceMaxMs = 10'000;

}  // namespace

Report::Report(Definition of, Status last, int64_t now_ms)
    : definition(std::move(of)), status(std::move(last)) {
  const auto since = [&](int64_t ms) {
    return std::max<int64_t>(now_ms - (ms != 0 ? ms : definition.added_ms), 0);
  };
  lag_ms = since(status.synced_ms);
  silence_ms = since(status.contact_ms);
  if (definition.promoting) {
    status.state = "stopped";
    status.cause = "its promotion has not finished; run `aspen mirror promote " + definition.name + "`";
    return;
  }
  if (status.written_ms != 0 && since(status.written_ms) <= kRunnerSilenceMaxMs) return;
  status.state = "waiting";
  status.runner.clear();
  status.cause =
      "no runner reports on it; start `aspen mirror run`, or see its output, as a full disk blocks reports";
}

string Report::problem(Duration lag_max) const {
  if (status.cause.empty() && lag_ms <= lag_max / 1ms) return "";
  return "mirror " + definition.name + " is " + status.state + ", with a lag of " + age_text(lag_ms) +
         (status.contact_ms == 0 ? " and no contact yet"
                                 : " and the last contact " + age_text(silence_ms) + " ago") +
         (status.cause.empty() ? "" : ": " + status.cause);
}

Json Report::json(Duration lag_max) const {
  Json all = definition;
  all.update(status);
  all.update({{"lag_ms", lag_ms},
              {"last_contact_ms", status.contact_ms == 0 ? Json() : Json(silence_ms)},
              {"problem", problem(lag_max)}});
  return all;
}

std::vector<Report> report_all(const Catalog& catalog) {
  std::map<string, Status> statuses;
  const string rows = catalog.status_key("");
  for (const aspen::Entry& row : catalog.wait(catalog.node.kv_range({.prefix = rows})).entries)
    statuses[row.key.substr(rows.size())] = layers::parse_json(row.value).get<Status>();
  std::vector<Report> reports;
  for (const Definition& each : catalog.definitions())
    reports.emplace_back(each, statuses[each.name], layers::unix_ms());
  return reports;
}

bool announce_expiry(const Catalog& catalog, const string& name, int64_t expires_ms) {
  const string key = catalog.definition_key(name);
  const string remedy =
      "make another at the source, and pass it to `aspen mirror resume " + name + " --from`";
  const aspen::Op<> told = expires_ms == 0
                               ? catalog.node.health_retire(key, {.timeout = 3s})
                               : catalog.node.health_report(key, {.timeout = 3s,
                                                                  .title = "the ticket of mirror " + name,
                                                                  .remedy = remedy,
                                                                  .expires_ms = expires_ms});
  const aspen::Result<> result = told.result();
  return result || result.error().code == Code::kNotFound;
}

string age_text(int64_t ms) {
  const int64_t seconds = ms / 1000;
  if (seconds < 10) return std::to_string(seconds) + "." + std::to_string(ms % 1000 / 100) + "s";
  if (seconds < 120) return std::to_string(seconds) + "s";
  if (seconds < 7200) return std::to_string(seconds / 60) + "m";
  return seconds < 172'800 ? std::to_string(seconds / 3600) + "h" : std::to_string(seconds / 86'400) + "d";
}

}  // namespace mirror
