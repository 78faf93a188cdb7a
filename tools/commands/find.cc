// aspen find: the nodes that match a predicate.
#include "tools/support/mesh_client.h"

namespace aspen::tools {
namespace {

constexpr const char* kFindHelp =
    R"help(Lists the live nodes that match, without the command's own. Exits with 3 if there is none.
A predicate joins tests with and, or, not and parentheses. The tests are NAME, tag("TAG"),
NAME == VALUE (also != < <= > >=), NAME in [VALUE, ...], NAME contains VALUE and NAME matches "a*".

Examples:
  aspen find 'gpu and memory_gib >= 16'
  aspen find 'models contains "llama"' --region eu --ranked --limit 1 -o json
  aspen find 'gpu.vram_gib >= 40' --explain)help";

struct FindArguments {
  std::string predicate, tenant, region;
  bool ranked = false;
  bool explain = false;
  uint32_t limit = 0;
};

Result<int> explain_nodes(const Common& common, MeshClient& client,
                          const aspen_mesh_find_options_t& options) {
  TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_mesh_explain, options, nullptr, size_t{0}));
  Json rows = Json::array();
  bool some = false;
  for (const aspen_peer_verdict_t* verdict : records(aspen_op_peer_verdict_list, op)) {
    if (verdict->id == client.id() || verdict->reason == std::string_view("has left")) continue;
    some |= verdict->matches != 0;
    rows.push_back(
        {{"node_id", verdict->id}, {"matches", verdict->matches != 0}, {"reason", verdict->reason}});
  }
  print_rows(common.format, "peers", rows, {"node_id", "matches", "reason"});
  return some ? kExitOk : kExitNo;
}

Result<int> find_nodes(const Common& common, const FindArguments& arguments) {
  MeshClient client(common);
  aspen_mesh_find_options_t options = client.options(aspen_mesh_find_options_init);
  options.where = arguments.predicate.c_str();
  options.tenant = arguments.tenant.c_str();
  options.region = arguments.region.c_str();
  options.ranked = arguments.ranked;
  if (arguments.explain) return explain_nodes(common, client, options);
  TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_mesh_find, options, nullptr, size_t{0}));
  Json rows = Json::array();
  for (const aspen_peer_t* peer : records(aspen_op_peer_list, op)) {
    if (peer->id == client.id() || (arguments.limit > 0 && rows.size() == arguments.limit)) continue;
    Json capabilities = Json::parse(peer->capabilities, nullptr, false);
    if (common.format != Format::JSON) {
      Json words = Json::array();
      for (const auto& item : capabilities.items())
        words.push_back(item.key() + "=" +
                        (item.value().is_string() ? item.value().get<std::string>() : item.value().dump()));
      capabilities = std::move(words);
    }
    rows.push_back({{"node_id", peer->id},
                    {"addresses", texts(peer->addresses, peer->addresses_count)},
                    {"tags", texts(peer->tags, peer->tags_count)},
                    {"capabilities", std::move(capabilities)},
                    {"round_trip_us", peer->round_trip_ns > 0 ? Json(peer->round_trip_ns / 1000) : Json()}});
  }
  std::vector<std::string> columns = {"node_id", "tags", "capabilities"};
  if (arguments.ranked) columns.insert(columns.begin() + 1, "round_trip_us");
  print_rows(common.format, "peers", rows, columns);
  return rows.empty() ? kExitNo : kExitOk;
}

}  // namespace

void add_find(Program& program) {
  auto arguments = std::make_shared<FindArguments>();
  CLI::App* command =
      program.command(program.root(), "find", "list the nodes that match a predicate", kFindHelp,
                      [&program, arguments] { return find_nodes(program.common(), *arguments); });
  command->add_option("PREDICATE", arguments->predicate, "on tags and capabilities (default: every node)")
      ->option_text(" ");
  command->add_option("--tenant", arguments->tenant, "leave out the nodes of other tenants")
      ->option_text("NAME");
  command->add_option("--region", arguments->region, "leave out the nodes of other regions")
      ->option_text("NAME");
  command->add_flag("--ranked", arguments->ranked, "the best first, by load and round-trip time");
  command->add_option("--limit", arguments->limit, "list at most N nodes")
      ->option_text("N")
      ->transform(Program::whole_number());
  command->add_flag("--explain", arguments->explain, "list every node, and why it does not match")
      ->excludes("--ranked")
      ->excludes("--limit");
  program.add_network(command);
}

}  // namespace aspen::tools
