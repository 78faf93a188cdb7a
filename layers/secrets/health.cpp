#include "layers/secrets/health.hpp"

namespace secrets {
namespace {

constexpr aspen::Duration kReportTimeout = 2s, kReportRetry = 10s;

aspen::Strings ca_names(const aspen::Node& node, const Place& place) {
  const string rows = place.rows() + "ca/";
  aspen::Strings names;
  for (const aspen::Entry& entry :
       node.kv_scan({.timeout = kReportTimeout, .prefix = rows, .keys_only = true}))
    names.push_back(entry.key.substr(rows.size()));
  return names;
}

void retire(const aspen::Node& node, const string& name) {
  static_cast<void>(node.health_retire(name, {.timeout = kReportTimeout}).result());
}

bool report_all(const std::stop_token& stop, const aspen::Node& node, const Place& place,
                OpenedVault& vault) try {
  return report_vault(node, place, true) &&
         std::ranges::all_of(ca_names(node, place), [&](const string& name) {
           return !stop.stop_requested() && report_ca(node, place, vault, name);
         });
} catch (const aspen::Error&) {
  return false;
}

}  // namespace

bool report_vault(const aspen::Node& node, const Place& place, bool serves) {
  const aspen::HealthReportOptions report{.timeout = kReportTimeout,
                                          .title = "vault " + place.name,
                                          .server = "keeper",
                                          .remedy = "start one with `aspen secret serve`",
                                          .serves = serves};
  return static_cast<bool>(node.health_report(place.root, report).result());
}

void retire_vault(const aspen::Node& node, const Place& place) {
  for (const string& name : ca_names(node, place)) retire(node, place.root + "ca/" + name);
  retire(node, place.root);
}

bool report_ca(const aspen::Node& node, const Place& place, OpenedVault& vault, const string& name) try {
  const Deadline deadline(kReportTimeout);
  const Row ca = View(node, place, vault.snapshot(deadline), &deadline).get("ca/" + name);
  if (!ca) return retire(node, place.root + "ca/" + name), true;
  const aspen::HealthReportOptions report{
      .timeout = kReportTimeout,
      .title = "the CA " + place.name + '/' + name,
      .remedy = "make another with `aspen secret ca create`, and move its roles",
      .expires_ms = 1000 * ca->value("expires", int64_t{0})};
  return static_cast<bool>(node.health_report(place.root + "ca/" + name, report).result());
} catch (const std::exception&) {
  return false;
}

void report_keeper(const std::stop_token& stop, const aspen::Node& node, const Place& place,
                   OpenedVault& vault) {
  const aspen::Cancellable serving(stop);
  for (bool reported = false; !serving.cancelled(); serving.wait_cancelled(kReportRetry))
    reported = reported || report_all(stop, node, place, vault);
  const auto row = node.kv_get(place.vault_key(), {.timeout = kReportTimeout}).result();
  if (row && !*row) return retire(node, place.root);
  report_vault(node, place, false);
}

}  // namespace secrets
