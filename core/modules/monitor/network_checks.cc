#include "core/modules/monitor/network_checks.h"

#include <fmt/ranges.h>

#include "core/module/series.h"
#include "core/net/datagram_socket.h"

namespace aspen::monitor {
namespace {

constexpr size_t kNamedMax = 10;     // nodes, or pairs
constexpr uint64_t kDropsMin = 100;  // for a warning

struct Socket {
  uint64_t receive_bytes = 0;
  uint64_t send_bytes = 0;
  uint64_t drops = 0;
};

std::map<NodeId, Socket> sockets_of(const std::vector<Sample>& samples) {
  std::map<NodeId, Socket> sockets;
  for (const Sample& one : samples) {
    if (one.name == "net_socket_receive_buffer_bytes") sockets[one.node].receive_bytes = one.value;
    if (one.name == "net_socket_send_buffer_bytes") sockets[one.node].send_bytes = one.value;
    if (one.name == "net_socket_receive_drops_total") sockets[one.node].drops = one.value;
  }
  return sockets;
}

// Small buffers are the stock setting, so they are a problem only where they have cost packets.
module::Diagnosis diagnose_sockets(const std::vector<Sample>& samples) {
  constexpr uint64_t kWantedBytes = net::kSocketBufferBytes;
  const std::string remedy =
      fmt::format("raise net.core.rmem_max and net.core.wmem_max to {}, and restart", kWantedBytes);
  const std::map<NodeId, Socket> sockets = sockets_of(samples);
  module::Diagnosis found{"socket buffers", ""};
  if (sockets.empty()) return found;
  uint64_t least = UINT64_MAX;
  uint64_t drops = 0;
  size_t small = 0;
  for (const auto& [node, socket] : sockets) {
    const uint64_t bytes = std::min(socket.receive_bytes, socket.send_bytes);
    least = std::min(least, bytes);
    drops += socket.drops;
    small += bytes < kWantedBytes ? 1 : 0;
    if (socket.drops < kDropsMin || socket.receive_bytes >= kWantedBytes ||
        found.problems.size() == kNamedMax)
      continue;
    found.problems.push_back(
        {false,
         fmt::format("node {} has dropped {} packets at its socket, whose buffer has only {} KiB",
                     node.short_string(), socket.drops, socket.receive_bytes >> 10),
         remedy});
  }
  found.summary = fmt::format("the smallest has {} KiB; {} packets were dropped", least >> 10, drops);
  if (small > 0)
    found.summary += fmt::format("; they are small on {} of {} nodes: for fast transfers, {}", small,
                                 sockets.size(), remedy);
  return found;
}

module::Diagnosis diagnose_forwarding(const std::vector<Sample>& samples) {
  std::vector<std::string> members;
  std::vector<Sample> listed;
  for (const Sample& one : samples) {
    if (one.name == "up" && one.label_value == "member") members.push_back(one.node.short_string());
    if (one.name == "relay_pair_bytes") listed.push_back(one);
  }
  // Pairs of clients first.
  std::ranges::partition(listed, [&](const Sample& one) {
    return std::ranges::none_of(members, [&](const std::string& id) { return one.label_value.contains(id); });
  });
  std::vector<std::string> pairs;
  for (const Sample& one : listed) {
    pairs.push_back(fmt::format(
        "{} forwards between {}", one.node.short_string(),
        one.label_value == module::kOtherSeries ? "nodes that it does not name" : one.label_value));
  }
  if (const size_t count = pairs.size(); count > kNamedMax) {
    pairs.resize(kNamedMax);
    pairs.push_back(fmt::format("`aspen metrics` has {} more as aspen_relay_pair_bytes", count - kNamedMax));
  }
  return {"forwarding", fmt::format("{}", fmt::join(pairs, "; "))};
}

}  // namespace

std::vector<module::Diagnosis> diagnose_network(const std::vector<Sample>& samples) {
  std::vector all{diagnose_sockets(samples), diagnose_forwarding(samples)};
  std::erase_if(all, [](const module::Diagnosis& one) { return one.summary.empty(); });
  return all;
}

}  // namespace aspen::monitor
