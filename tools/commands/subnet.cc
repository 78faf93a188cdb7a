// aspen subnet: the rules that give each node its subnet.
#include "tools/support/mesh_client.h"

namespace aspen::tools {
namespace {

constexpr const char* kSubnetSetHelp =
    R"(Replaces all rules. A rule TAG:LEVELS sets some of the four levels for the nodes with that tag;
* skips a level, and a later rule wins. `aspen channel set --visibility` confines channels to subnets.

Examples:
  aspen subnet set region=eu:1 region=us:2 'site=a:*.1' 'site=b:*.2')";

Result<int> set_subnet_rules(const Common& common, const std::vector<std::string>& given) {
  std::vector<const char*> rules;
  for (const std::string& rule : given) rules.push_back(rule.c_str());
  MeshClient client(common);
  TOOLS_CHECK(client.run(Kind::WRITE, aspen_subnet_set_rules, client.options(aspen_channel_options_init),
                         rules.data(), rules.size()));
  if (common.format == Format::JSON) print_json({{"rules", given}});
  return kExitOk;
}

Result<int> list_subnet_rules(const Common& common) {
  MeshClient client(common);
  TOOLS_TRY(const Op op,
            client.run(Kind::READ, aspen_subnet_get_rules, client.options(aspen_channel_options_init)));
  const aspen_subnet_rules_t& stored = *aspen_op_subnet_rules(op.get());
  const std::vector<std::string> rules = texts(stored.rules, stored.rules_count);
  if (common.format == Format::JSON) {
    print_json({{"rules", rules}});
  } else {
    for (const std::string& rule : rules) print_reply(rule, true);
  }
  return kExitOk;
}

Result<int> list_subnet_nodes(const Common& common) {
  MeshClient client(common);
  TOOLS_TRY(const Op op,
            client.run(Kind::READ, aspen_subnet_nodes, client.options(aspen_channel_options_init)));
  Json rows = Json::array();
  for (const aspen_subnet_node_t* one : records(aspen_op_subnet_node_list, op)) {
    if (one->node != client.id()) rows.push_back({{"node_id", one->node}, {"subnet", one->subnet}});
  }
  print_rows(common.format, "nodes", rows, {"node_id", "subnet"});
  return kExitOk;
}

}  // namespace

void add_subnet(Program& program) {
  auto rules = std::make_shared<std::vector<std::string>>();
  CLI::App* group = program.group("subnet", "set the subnet rules and list the nodes' subnets",
                                  "Examples:\n  aspen subnet set region=eu:1 region=us:2");
  CLI::App* set = program.command(group, "set", "replace the rules", kSubnetSetHelp,
                                  [&program, rules] { return set_subnet_rules(program.common(), *rules); });
  set->add_option("RULE", *rules, "TAG:LEVELS")->option_text("...")->required();
  CLI::App* clear = program.command(group, "clear", "remove all rules", "Examples:\n  aspen subnet clear",
                                    [&program] { return set_subnet_rules(program.common(), {}); });
  CLI::App* show = program.command(group, "rules", "print the rules", "Examples:\n  aspen subnet rules",
                                   [&program] { return list_subnet_rules(program.common()); });
  CLI::App* list =
      program.command(group, "list", "list each live node's subnet", "Examples:\n  aspen subnet list -o json",
                      [&program] { return list_subnet_nodes(program.common()); });
  for (CLI::App* command : {set, clear, show, list}) program.add_network(command);
}

}  // namespace aspen::tools
