// aspen store: create, set, delete, list, move, recover.
#include <fmt/ranges.h>

#include "tools/support/bytes_text.h"
#include "tools/support/node_ids.h"
#include "tools/support/progress.h"
#include "tools/support/recovery.h"

namespace aspen::tools {
namespace {

constexpr const char* kStoreCreateHelp =
    R"(The store is placed on the members that hold the fewest, in different failure domains. It needs the admin
permission.

Examples:
  aspen store create orders
  aspen store create ledger --replicas 5)";

constexpr const char* kStoreSetHelp =
    R"(Stores the number and returns; `aspen store list` shows the moves. It needs the admin permission.

Examples:
  aspen store set orders --replicas 5)";

constexpr const char* kStoreDeleteHelp =
    R"(Deletes all keys, queues, jobs and other objects of the store. It needs the admin permission.

Examples:
  aspen store delete orders)";

constexpr const char* kStoreListHelp =
    R"(MOVING shows the nodes that are getting a replica (+) and those that then lose theirs (-). SIZE is about
the disk space of one replica. LAG counts the Raft log entries that the slowest replica lacks. The table
shortens node ids; -o json does not. The default store is on all voters: see `aspen status`.

Examples:
  aspen store list
  aspen store list --logs -o json)";

constexpr const char* kStoreMoveHelp =
    R"(Pins replicas or the leader to members, and returns; `aspen store list` shows the move. A new replica is
complete before an old one is removed. Replicas that are not pinned are placed as usual. It needs the admin
permission.

Examples:
  aspen store move orders --to 4fjq 7hcd tg63
  aspen store move orders --leader 4fjq
  aspen store move clicks --log --to 7hcd
  aspen store move orders --unpin)";

constexpr const char* kStoreRecoverHelp =
    R"(Restarts a store from its newest surviving replica. The members that held the others must have been
removed (`aspen member remove --force`) or wiped. Writes that only they had are missing. It needs the admin
permission.

Examples:
  aspen store recover orders)";

struct StoreArguments {
  std::string name;
  uint32_t replicas = 0;
  bool logs = false;
  bool groups = false;
  std::vector<std::string> to;
  std::optional<std::string> leader;
  bool unpin = false;

  const char* kind() const { return logs ? "log" : groups ? "group" : "store"; }
};

Result<int> report_store(const Common& common, const StoreArguments& arguments, const char* outcome) {
  common.format == Format::JSON
      ? print_json({{outcome, arguments.name}})
      : fmt::print("{} {} is {}\n", arguments.kind(), display(arguments.name, 0), outcome);
  return kExitOk;
}

Result<int> store_create(const Common& common, const StoreArguments& arguments) {
  MeshClient client(common);
  aspen_store_create_options_t options = client.options(aspen_store_create_options_init);
  options.replicas = arguments.replicas;
  TOOLS_CHECK(client.run(Kind::WRITE, aspen_store_create, options, arguments.name.c_str()));
  return report_store(common, arguments, "created");
}

Result<int> store_set(const Common& common, const StoreArguments& arguments) {
  MeshClient client(common);
  TOOLS_CHECK(client.run(Kind::WRITE, aspen_store_set_replicas, client.options(aspen_store_options_init),
                         arguments.name.c_str(), arguments.replicas));
  return report_store(common, arguments, "changed");
}

Result<int> store_recover(const Common& common, const StoreArguments& arguments) {
  MeshClient client(common);
  TOOLS_TRY(const Op op, client.run(Kind::WRITE, aspen_store_recover,
                                    client.options(aspen_copies_options_init), arguments.name.c_str()));
  print_recovery(common.format, arguments.name, *aspen_op_recovery(op.get()));
  return kExitOk;
}

Result<int> store_delete(const Common& common, const StoreArguments& arguments) {
  MeshClient client(common);
  TOOLS_CHECK(client.run(Kind::WRITE, aspen_store_delete, client.options(aspen_store_options_init),
                         arguments.name.c_str()));
  return report_store(common, arguments, "deleted");
}

Json placement_json(const aspen_placement_t& one) {
  const auto node = [](const char* id) { return *id != '\0' ? Json(id) : Json(nullptr); };
  return {{"name", one.name},
          {"replicas", one.replicas},
          {"nodes", texts(one.nodes, one.nodes_count)},
          {"leader", node(one.leader)},
          {"adding", texts(one.adding, one.adding_count)},
          {"removing", texts(one.removing, one.removing_count)},
          {"pinned_nodes", texts(one.pinned_nodes, one.pinned_nodes_count)},
          {"pinned_leader", node(one.pinned_leader)},
          {"bytes", one.bytes},
          {"lag", one.lag}};
}

// Each of `ids`, which is a list, one id or null, shortened and after `mark`.
void add_short_ids(Json& cell, const char* mark, const Json& ids) {
  for (const Json& id : ids) cell.push_back(fmt::format("{}{:.8}", mark, id.get<std::string>()));
}

Json placement_cells(const Json& row) {
  Json cells = {{"name", row["name"]}, {"replicas", row["replicas"]}};
  add_short_ids(cells["nodes"], "", row["nodes"]);
  add_short_ids(cells["leader"], "", row["leader"]);
  add_short_ids(cells["moving"], "+", row["adding"]);
  add_short_ids(cells["moving"], "-", row["removing"]);
  add_short_ids(cells["pinned"], "", row["pinned_nodes"]);
  add_short_ids(cells["pinned"], "leader=", row["pinned_leader"]);
  const bool measured = !row["leader"].is_null();
  cells["size"] = measured ? Json(human_bytes(row["bytes"].get<uint64_t>())) : Json();
  cells["lag"] = measured ? row["lag"] : Json();
  for (Json& cell : cells) {
    if (cell.is_null()) cell = "-";
  }
  return cells;
}

Result<int> store_list(const Common& common, const StoreArguments& arguments) {
  MeshClient client(common);
  Json rows = Json::array();
  std::string after;
  for (size_t before = SIZE_MAX; std::exchange(before, rows.size()) != rows.size();) {
    client.restart_deadline();
    TOOLS_TRY(const Op op,
              client.run(Kind::READ, aspen_placement_list, client.options(aspen_placement_options_init),
                         arguments.kind(), after.c_str()));
    for (const aspen_placement_t* one : records(aspen_op_placement_list, op)) {
      after = one->name;
      const Json row = placement_json(*one);
      rows.push_back(common.format == Format::JSON ? row : placement_cells(row));
    }
  }
  print_rows(common.format, fmt::format("{}s", arguments.kind()), rows,
             {"name", "replicas", "nodes", "leader", "moving", "pinned", "size", "lag"});
  return kExitOk;
}

Result<int> store_move(const Common& common, const StoreArguments& arguments) {
  if (arguments.to.empty() && !arguments.leader && !arguments.unpin)
    return fail(kUsage, "give --to, --leader or --unpin");
  if (arguments.leader && arguments.leader->empty()) return fail(kUsage, "--leader is empty; give a node id");
  MeshClient client(common);
  std::vector<std::string> ids = arguments.to;
  ids.push_back(arguments.leader.value_or(""));
  std::vector<const char*> pointers;
  for (std::string& id : ids) {
    TOOLS_TRY(id, peer_id(client, id));
    pointers.push_back(id.c_str());
  }
  aspen_placement_move_options_t options = client.options(aspen_placement_move_options_init);
  options.to = pointers.data();
  options.to_count = arguments.to.size();
  options.leader = pointers.back();
  options.unpin = arguments.unpin ? 1 : 0;
  Result<Op> moved =
      client.run(Kind::WRITE, aspen_placement_move, options, arguments.kind(), arguments.name.c_str());
  if (!moved && moved.error().code == ASPEN_NOT_FOUND)
    moved.error().hint =
        arguments.logs ? "see `aspen store list --logs`" : "see `aspen store list`; for a log, add --log";
  TOOLS_CHECK(std::move(moved));
  return report_store(common, arguments, arguments.to.empty() && !arguments.leader ? "unpinned" : "pinned");
}

}  // namespace

void add_stores(Program& program) {
  CLI::App* group = program.group(
      "store", "manage named stores, and place them and logs on members",
      "A named store has its own Raft group on some of the members (docs/operating/placement.md).");
  auto arguments = std::make_shared<StoreArguments>();
  const auto add = [&](const char* name, const char* description, auto run, const char* help) {
    CLI::App* command = program.command(group, name, description, help, [&program, arguments, run] {
      return run(program.common(), *arguments);
    });
    if (run != store_list)
      command->add_option("NAME", arguments->name, "its name")->option_text(" ")->required();
    program.add_network(command);
    return command;
  };
  const auto add_replicas = [&](CLI::App* command, const char* description) {
    return command->add_option("--replicas", arguments->replicas, description)
        ->option_text("N")
        ->transform(Program::whole_number())
        ->check(CLI::Range(1, 7));
  };
  add_replicas(add("create", "create a named store", store_create, kStoreCreateHelp),
               "copies, from 1 to 7 (default: 3)");
  add_replicas(add("set", "change a store's number of replicas", store_set, kStoreSetHelp),
               "copies, from 1 to 7")
      ->required();
  add("remove", "delete a named store with all its data", store_delete, kStoreDeleteHelp);
  CLI::App* list = add("list", "show where stores, logs or Raft groups are", store_list, kStoreListHelp);
  CLI::Option* logs = list->add_flag("--logs", arguments->logs, "list event logs instead of stores");
  list->add_flag("--groups", arguments->groups, "list programs' Raft groups instead of stores")
      ->excludes(logs);
  CLI::App* move = add("move", "pin a store or a log to members", store_move, kStoreMoveHelp);
  move->add_flag("--log", arguments->logs, "NAME is an event log");
  move->add_option("--to", arguments->to, "the members that must hold a replica")
      ->delimiter(',')
      ->option_text("NODE...");
  move->add_option("--leader", arguments->leader, "the member that leads while it can")->option_text("NODE");
  move->add_flag("--unpin", arguments->unpin, "remove all earlier pins");
  add("recover", "restart a store that has lost its majority", store_recover, kStoreRecoverHelp);
}

}  // namespace aspen::tools
