#include "layers/dns/health.hpp"

namespace dns {
namespace {

constexpr std::chrono::seconds kReportTimeout(2), kReportRetry(10);

void retire(const aspen::Node& node, const std::string& prefix) {
  static_cast<void>(node.health_retire(prefix, {.timeout = kReportTimeout}).result());
}

}  // namespace

bool report_zone(const aspen::Node& node, const Rows& rows, NameView zone, bool serves) {
  const aspen::HealthReportOptions report{.timeout = kReportTimeout,
                                          .title = "zone " + name_text(zone),
                                          .server = "DNS server",
                                          .remedy = "start one with `aspen dns serve`",
                                          .serves = serves};
  return static_cast<bool>(node.health_report(rows.prefix_of(zone), report).result());
}

void retire_zones(const aspen::Node& node, const Rows& rows, NameView name) try {
  retire(node, rows.prefix_of(name));
  for (const aspen::Entry& entry :
       node.kv_scan({.timeout = kReportTimeout, .prefix = rows.prefix_of(name), .keys_only = true})) {
    if (entry.key.ends_with("/SOA")) retire(node, entry.key.substr(0, entry.key.rfind('/') + 1));
  }
} catch (const aspen::Error&) {  // NOLINT(bugprone-empty-catch): health shows how to retire the rest
}

void report_server(const std::stop_token& stop, const aspen::Node& node, const Rows& rows,
                   const std::vector<Name>& zones) {
  const aspen::Cancellable serving(stop);
  for (std::vector<Name> left = zones; !serving.cancelled(); serving.wait_cancelled(kReportRetry))
    std::erase_if(
        left, [&](const Name& zone) { return !serving.cancelled() && report_zone(node, rows, zone, true); });
  for (const Name& zone : zones) {
    const std::string prefix = rows.prefix_of(zone);
    const auto page =
        node.kv_range({.timeout = kReportTimeout, .prefix = prefix, .limit = 1, .keys_only = true}).result();
    if (page && page->entries.empty()) {
      retire(node, prefix);
    } else if (!page || !report_zone(node, rows, zone, false)) {
      return;
    }
  }
}

}  // namespace dns
