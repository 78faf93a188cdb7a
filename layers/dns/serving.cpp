#include "layers/dns/serving.hpp"

#include "layers/dns/health.hpp"
#include "layers/dns/listener.hpp"
#include "layers/dns/mirror.hpp"
#include "layers/support/json.hpp"

namespace dns {
namespace {

constexpr size_t kZonesMax = 64;
constexpr std::chrono::seconds kCheckInterval(1);
constexpr std::chrono::seconds kStaleAfter(5);

std::vector<Name> parse_zones(const aspen::Strings& texts, bool with_services) {
  if (texts.empty() || texts.size() > kZonesMax) refuse("name 1 to 64 zones");
  std::vector<Name> zones;
  for (const std::string& text : texts) {
    Name zone = parse_name(text);
    if (std::ranges::count(zones, zone) != 0) refuse("the zone " + cited(text) + " is named twice");
    if (with_services && zone.size() > Services::kApexBytesMax)
      refuse("the name " + cited(text) + " leaves no space for services; use --no-services");
    zones.push_back(std::move(zone));
  }
  return zones;
}

void send_warning(aspen::PluginCall& call, const std::string& text) {
  call.send(layers::json_reply({{"warning", text}}));
}

}  // namespace

void serve_zones(aspen::PluginCall& call, const Rows& rows) {
  const layers::Json request = layers::request_of(call);
  std::optional<std::string> services;
  if (layers::field(request, "services", true))
    services = layers::field<std::string>(request, "service_prefix", "");
  const std::vector<Name> zones =
      parse_zones(layers::field<aspen::Strings>(request, "zones"), services.has_value());
  Mirror mirror(call.node, rows, zones, services, call.metric("skipped_total"));
  const Listener listener(layers::field<std::string>(request, "listen", kListenDefault),
                          std::bind_front(&Mirror::answer, &mirror), call.metric("queries_total"));

  // A client joins the mesh when it first uses it, and `aspen metrics` asks only the nodes of the mesh.
  const auto joining = call.node.mesh_peers();

  const std::jthread reporter(report_server, call.node, rows, zones);

  auto confirmed = std::chrono::steady_clock::now();
  bool ready = false, stale = false;
  while (!call.wait_cancelled(ready ? kCheckInterval : std::chrono::milliseconds(20))) {
    const Mirror::Status status = mirror.status();
    for (const std::string& warning : status.warnings) send_warning(call, warning);
    if (!status.loaded) continue;
    if (!std::exchange(ready, true)) call.send(layers::json_reply({{"listen", listener.address()}}));
    // A silent watch may have no changes or no quorum. Only a linearizable read tells which.
    const auto read =
        call.node.kv_get(rows.key_of(zones[0], Type::kSoa), {.timeout = kCheckInterval}).result();
    if (!read && Mirror::is_permanent(read.error())) throw read.error();
    if (read && status.following) confirmed = std::chrono::steady_clock::now();
    const aspen::Duration age = std::chrono::steady_clock::now() - confirmed;
    call.metric("data_age_ns") = static_cast<uint64_t>(age.count());
    if (std::exchange(stale, age >= kStaleAfter) == (age >= kStaleAfter)) continue;
    send_warning(
        call, stale ? std::string("answers may be stale: ") + (read ? "a watch is lost" : read.error().what())
                    : "answers are current again");
  }
}

}  // namespace dns
