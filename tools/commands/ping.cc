// aspen ping and aspen nat: how this host reaches other nodes.
#include <fmt/ranges.h>

#include "tools/support/node_ids.h"

namespace aspen::tools {
namespace {

constexpr const char* kPingHelp =
    R"(Prints a line for each round trip from this host. A path may begin on a relay or TCP and then become direct.

Examples:
  aspen ping tg63d4he
  aspen ping tg63d4he --count 1 -o json | jq -r .path)";

constexpr const char* kNatHelp =
    R"(Asks the members and relays from which address they get this host's packets. The class is open (no NAT),
cone (one public port for all peers), symmetric (a port per peer), or unknown if fewer than two answered.

Examples:
  aspen nat
  aspen nat -o json | jq -r .nat)";

struct PingArguments {
  std::string node;
  uint64_t count = 3;
  int64_t interval_ns = 200'000'000;
};

void print_ping(Format format, const aspen_ping_t& ping) {
  const bool relayed = ping.path == ASPEN_PATH_KIND_RELAYED;
  const char* unrelayed = ping.path == ASPEN_PATH_KIND_TCP ? "tcp" : "direct";
  std::vector<std::string> relays = texts(ping.relays, ping.relays_count);
  const double round_trip_ms = static_cast<double>(ping.round_trip_ns) / 1e6;
  if (format == Format::JSON) {
    return print_json({{"node_id", ping.node},
                       {"round_trip_ms", round_trip_ms},
                       {"path", relayed ? "relayed" : unrelayed},
                       {"address", ping.address},
                       {"relays", relays}});
  }
  constexpr size_t kShortId = 8;
  for (std::string& relay : relays) relay.resize(kShortId);
  const std::string tunnel = *ping.address != '\0' ? fmt::format(", over tcp to {}", ping.address) : "";
  fmt::print("{:.{}}  {:.3f} ms  {}\n", ping.node, kShortId, round_trip_ms,
             relayed ? fmt::format("relayed by {}{}", fmt::join(relays, " and "), tunnel)
                     : fmt::format("{} to {}", unrelayed, ping.address));
  std::fflush(stdout);
}

Result<int> ping_node(const Common& common, const PingArguments& arguments) {
  MeshClient client(common);
  TOOLS_TRY(const std::string node, peer_id(client, arguments.node));
  for (uint64_t sent = 0; sent < arguments.count; ++sent) {
    if (sent > 0 && !client.pause(arguments.interval_ns)) break;
    client.restart_deadline();
    Result<Op> op =
        client.run(Kind::READ, aspen_mesh_ping, client.options(aspen_mesh_path_options_init), node.c_str());
    if (!op) {
      if (op.error().code == ASPEN_UNAVAILABLE) {
        op.error().hint = "see `aspen peers`; nodes behind NATs need a reachable node with --relay";
      }
      return std::unexpected(op.error());
    }
    print_ping(common.format, *aspen_op_ping(op->get()));
  }
  return kExitOk;
}

Result<int> show_nat(const Common& common) {
  constexpr const char* kClasses[] = {"unknown", "open", "cone", "symmetric"};
  MeshClient client(common);
  TOOLS_TRY(const Op op,
            client.run(Kind::READ, aspen_mesh_nat, client.options(aspen_mesh_path_options_init)));
  const aspen_nat_status_t& status = *aspen_op_nat_status(op.get());
  const auto local = texts(status.local_addresses, status.local_addresses_count);
  const auto observed = texts(status.observed_addresses, status.observed_addresses_count);
  const auto relays = texts(status.relays, status.relays_count);
  if (common.format == Format::JSON) {
    print_json({{"nat", kClasses[status.nat]},
                {"manual", status.manual != 0},
                {"local_addresses", local},
                {"observed_addresses", observed},
                {"relays", relays},
                {"port_mapping", status.port_mapping},
                {"mapped_address", status.mapped_address}});
    return kExitOk;
  }
  auto list = [](const std::vector<std::string>& items) {
    return items.empty() ? std::string("none") : fmt::format("{}", fmt::join(items, ", "));
  };
  const std::string mapped = status.mapped_address;
  print_fields({{"nat", std::string(kClasses[status.nat]) + (status.manual != 0 ? " (set by --nat)" : "")},
                {"local", list(local)},
                {"observed", list(observed)},
                {"relays", list(relays)},
                {"port mapping", status.port_mapping + (mapped.empty() ? "" : ", " + mapped)}});
  return kExitOk;
}

}  // namespace

void add_ping(Program& program) {
  auto arguments = std::make_shared<PingArguments>();
  CLI::App* ping =
      program.command(program.root(), "ping", "measure the round trip to a node, and show the path",
                      kPingHelp, [&program, arguments] { return ping_node(program.common(), *arguments); });
  ping->add_option("NODE", arguments->node, "a node id, or a unique prefix of one")->required();
  ping->add_option("--count", arguments->count, "round trips (default: 3)")
      ->transform(Program::whole_number())
      ->check(CLI::PositiveNumber)
      ->option_text("N");
  Program::add_time(ping, "--interval", arguments->interval_ns, "between round trips (default: 200ms)");
  program.add_network(ping, "for each round trip");
  program.add_network(program.command(program.root(), "nat", "classify this host's NAT", kNatHelp,
                                      [&program] { return show_nat(program.common()); }));
}

}  // namespace aspen::tools
