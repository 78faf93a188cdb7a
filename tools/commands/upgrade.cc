// aspen upgrade: hold, finish, status.
#include "tools/support/mesh_client.h"

namespace aspen::tools {
namespace {

// Makes the change, if there is one, and prints the state after it.
Result<int> run_upgrade(const Common& common, decltype(&aspen_upgrade_hold) change) {
  MeshClient client(common);
  const aspen_upgrade_options_t options = client.options(aspen_upgrade_options_init);
  if (change != nullptr) TOOLS_CHECK(client.run(Kind::WRITE, change, options));
  TOOLS_TRY(const Op state, client.run(Kind::READ, aspen_upgrade_status, options));
  const auto read_status = [](aspen_node_t* node, const aspen_upgrade_options_t* given, auto... rest) {
    return aspen_node_status(node, given->timeout_ns, rest...);
  };
  TOOLS_TRY(const Op op, client.run(Kind::READ, read_status, options));
  Json status = Json::parse(aspen_op_text(op.get()), nullptr, false);
  if (!status.is_object()) return fail(ASPEN_INTERNAL, "the library's answer is not JSON");

  const bool held = aspen_op_upgrade_state(state.get())->held != 0;
  const std::vector<std::string> columns{"node_id", "address", "release", "release_commit", "version"};
  Json members = Json::array();
  for (Json& member : status["members"]) {
    Json& row = members.emplace_back();
    for (const std::string& column : columns) row[column] = member[column];
  }
  if (common.format == Format::JSON) {
    print_json({{"held", held}, {"cluster_version", status["cluster_version"]}, {"members", members}});
    return kExitOk;
  }
  print_fields({{"cluster version", status["cluster_version"].dump()}, {"held", held ? "yes" : "no"}});
  fmt::print("\n");
  print_rows(common.format, "members", members, columns);
  return kExitOk;
}

}  // namespace

void add_upgrade(Program& program) {
  CLI::App* group = program.group(
      "upgrade", "upgrade so that the previous release can be put back",
      "A member can run any release that supports the cluster version (docs/operating/upgrading.md).");
  const auto add = [&](const std::string& name, const char* description,
                       decltype(&aspen_upgrade_hold) change) {
    program.add_network(
        program.command(group, name, description, "Examples:\n  aspen upgrade " + name,
                        [&program, change] { return run_upgrade(program.common(), change); }));
  };
  add("hold", "keep the cluster version and the stored formats", aspen_upgrade_hold);
  add("finish", "raise the cluster version, once all members are upgraded", aspen_upgrade_finish);
  add("status", "show the hold, and the version that each member supports", nullptr);
}

}  // namespace aspen::tools
