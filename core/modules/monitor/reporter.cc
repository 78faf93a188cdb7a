#include "core/modules/monitor/reporter.h"

#include <ranges>

#include "core/base/limit_settings.h"
#include "core/base/mutant.h"
#include "core/base/release.h"
#include "core/module/peer_table.h"
#include "core/module/usage.h"
#include "core/modules/monitor/limit_use.h"
#include "core/modules/monitor/samples.h"
#include "core/modules/revocation/ids.h"
#include "core/net/limits.h"
#include "core/net/path_mtu.h"
#include "core/net/paths.h"
#include "core/rt/timeout.h"

namespace aspen::monitor {
namespace {

void add_client_expiries(module::PeerTable& peers, module::Counters& into) {
  std::map<WallNs, const crypto::Membership*> by_expiry;
  for (const net::Connection* connection : peers.connections()) {
    const crypto::Membership& ticket = connection->membership();
    if (ticket.not_after != 0) by_expiry[ticket.not_after] = &ticket;
  }
  for (const crypto::TicketPeer& member : peers.members()) {
    if (const net::Connection* connection = peers.find(member.node))
      by_expiry.erase(connection->membership().not_after);
  }
  for (const auto& [expiry, ticket] : by_expiry | std::views::take(kClientTicketsMax))
    into[module::series("client_ticket_expiry_timestamp_ns", "ticket", revocation::ticket_of(*ticket))] =
        expiry;
}

void add_socket(const net::SocketStatus& socket, module::Counters& counters) {
  if (socket.descriptors == 0) return;  // it is simulated
  counters.insert({{"socket_receive_buffer_bytes", socket.receive_buffer_bytes},
                   {"socket_send_buffer_bytes", socket.send_buffer_bytes},
                   {"socket_descriptors", socket.descriptors},
                   {"socket_receive_drops_total", socket.receive_drops},
                   {"socket_send_drops_total", socket.send_drops}});
}

}  // namespace

rt::Task<Result<Report>> Reporter::report(rt::Cx& cx, Ask ask, bool with_names) {
  Report made{.release = fmt::format("{}+{}", release_version(), release_commit()),
              .received_at = context_.executor.env().wall_now(),
              .ticket_expiry = context_.identity.membership.not_after};
  const TimeNs until = cx.after(ask.wait);
  std::map<std::string, module::Counters> further;
  if (ask.topic == Topic::metrics) {
    for (const auto& one : host_.modules().all()) {
      const DurationNs left = std::clamp<DurationNs>(until - cx.now(), ask.wait / 8, ask.wait / 2);
      further[one->name()] = co_await one->measure(cx, left);
    }
    if (host_.vitals())
      further["limit"] =
          co_await count_limited_rows(cx, host_.modules().schema(), *context_.store, ask.wait / 8);
  }
  if (host_.vitals()) {
    ASPEN_CO_TRY(made.vitals, co_await examine(cx, ask));
    // The creation of a log, or an election, is no degradation.
    while (made.vitals->confirmed && host_.degraded_logs() != 0u && cx.now() < until)
      ASPEN_CO_CHECK(co_await cx.sleep(50 * kMillisecond));
    made.vitals->degraded_logs = host_.degraded_logs();
  }
  if (ask.topic == Topic::metrics) made.samples = measure(further, ask, with_names);
  if (ask.topic >= Topic::quorum)
    made.samples = to_samples(host_.modules().schema(), {{"fitness", host_.fitness()}}, false);
  made.sent_at = context_.executor.env().wall_now();
  co_return made;
}

// Tries until it is cancelled, so that an election is not taken for an outage.
rt::Task<Result<>> Reporter::confirm_quorum(rt::Cx& cx) {
  if (ASPEN_MUTANT("monitor-trusts-known-leader") && !host_.lacks_leader()) co_return Result<>();
  while (!co_await host_.read(cx)) ASPEN_CO_CHECK(co_await cx.sleep(50 * kMillisecond));
  co_return Result<>();
}

rt::Task<Result<Vitals>> Reporter::examine(rt::Cx& cx, Ask ask) {
  module::PeerTable& peers = context_.peers;
  const TimeNs until = cx.after(ask.wait);
  std::set<NodeId> dialed;
  for (const crypto::TicketPeer& member : peers.members()) {
    if (ask.topic == Topic::paths && peers.find(member.node) == nullptr && peers.dial(member.node))
      dialed.insert(member.node);
  }
  bool confirmed = false;
  if (ask.topic >= Topic::quorum) {
    confirmed = (co_await rt::timeout(cx, ask.wait, [this](rt::Cx& task) {
                  return confirm_quorum(task);
                })).has_value();
  }
  for (const NodeId& node : dialed) {
    while (peers.find(node) == nullptr && cx.now() < until)
      ASPEN_CO_CHECK(co_await cx.sleep(20 * kMillisecond));
  }
  ASPEN_CO_CHECK(cx.checkpoint());
  Vitals vitals = *host_.vitals();
  vitals.confirmed = confirmed;
  for (MemberView& member : vitals.members) {
    const net::Connection* connection = peers.find(member.node);
    member.connected = connection != nullptr;
    // A new connection has not measured its path yet.
    if (connection == nullptr || dialed.contains(member.node)) continue;
    member.round_trip = connection->round_trip();
    member.packet_bytes = net::packet_bytes(*connection, cx.now());
  }
  co_return vitals;
}

std::vector<Sample> Reporter::measure(const std::map<std::string, module::Counters>& further, const Ask& ask,
                                      bool with_names) const {
  std::map<std::string, module::Counters> all = host_.counters();
  module::Counters& node = all["node"];
  node[module::series("build_info", "version", release_version())] = 1;
  node["uptime_ns"] = context_.executor.now() - opened_;
  if (const WallNs expiry = context_.identity.membership.not_after)
    node["ticket_expiry_timestamp_ns"] = expiry;
  for (const auto& [name, counters] : further) all[name].insert(counters.begin(), counters.end());
  all["net"]["connections"] = context_.peers.connections().size();
  module::note_use(all["net"], "connections", all["net"]["connections"],
                   limit_setting(LimitSetting::connections, limits::kConnectionsMax));
  if (paths != nullptr) add_socket(paths->socket_status(), all["net"]);
  if (host_.vitals()) add_client_expiries(context_.peers, all["net"]);
  gather_limit_use(host_.modules().schema(), all);
  if (ask.store && with_names) keep_store(*ask.store, all);
  return to_samples(host_.modules().schema(), all, with_names);
}

}  // namespace aspen::monitor
