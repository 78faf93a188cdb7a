// aspen inspect: what the programs of a cluster are doing, and what they wait for.
#include "tools/support/command_defaults.h"
#include "tools/support/mesh_client.h"

namespace aspen::tools {
namespace {

constexpr const char* kInspectHelp =
    R"(Lists pending operations, running handlers and held locks, in all stores. What a handler has started is indented
below it. It needs no quorum and shows no payloads. Nodes with other teams' tickets need the admin permission.
`aspen doctor` finds deadlocks and hung steps in the same listing.

Examples:
  aspen inspect
  aspen inspect 3f9a1c2e --engine
  aspen inspect -o json | jq '.activities[] | select(.kind == "handler" and .age_ms > 5000)')";

constexpr size_t kIndentsMax = 16;

struct InspectArguments {
  std::string node;
  bool engine = false;
  bool idle = false;
};

// A wait for work, or the keeping of something, that no handler has started.
bool is_idle(const aspen_activity_t& row) {
  const std::string_view name = row.name;
  return row.parent == 0 && row.kind == std::string_view("operation") && row.time_left_ns == 0 &&
         ((name.ends_with("_next") && !name.ends_with("stream_next") && name != "sequence_next") ||
          name == "queue_take" || name == "keep_lease" || name == "held_wait_lost");
}

Json activity_json(const aspen_activity_t& row) {
  const auto known = [](bool is_known, Json value) { return is_known ? std::move(value) : Json(); };
  return {{"id", row.id},
          {"parent", known(row.parent != 0, row.parent)},
          {"kind", row.kind},
          {"name", row.name},
          {"object", row.object},
          {"store", row.store},
          {"age_ms", row.age_ns / 1'000'000},
          {"time_left_ms", known(row.time_left_ns != 0, row.time_left_ns / 1'000'000)},
          {"awaits", row.awaits},
          {"task", known(row.task != 0, std::to_string(row.task))},
          {"caller", known(*row.caller != '\0', row.caller)},
          {"node_id", row.node},
          {"host", row.host},
          {"program", row.program},
          {"pid", row.pid},
          {"idle", is_idle(row)}};
}

std::string short_duration(int64_t time_ns) {
  const int64_t seconds = time_ns / 1'000'000'000;
  if (seconds >= 3600) return fmt::format("{}h{:02}m", seconds / 3600, seconds / 60 % 60);
  if (seconds >= 60) return fmt::format("{}m{:02}s", seconds / 60, seconds % 60);
  return time_ns == 0 ? "" : fmt::format("{:.1f}s", static_cast<double>(time_ns) / 1e9);
}

Json activity_cells(const aspen_activity_t& row, size_t depth) {
  Json cells = activity_json(row);
  cells["node"] = std::string_view(row.node).substr(0, 8);
  cells["program"] = row.pid != 0 ? fmt::format("{}[{}]", row.program, row.pid) : "";
  cells["activity"] = fmt::format("{:{}}{} {}", "", 2 * std::min(depth, kIndentsMax), row.kind, row.name);
  cells["object"] = display(row.object, 60) + (*row.store != '\0' ? fmt::format(" (in {})", row.store) : "");
  cells["age"] = short_duration(row.age_ns);
  cells["left"] = short_duration(row.time_left_ns);
  return cells;
}

Result<int> inspect_nodes(const Common& common, const InspectArguments& arguments) {
  MeshClient client(common);
  auto options = client.options(aspen_inspect_options_init);
  options.of = arguments.node.empty() ? "all" : arguments.node.c_str();
  options.engine = arguments.engine ? 1 : 0;
  TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_inspect, options));
  Json rows = Json::array();
  const bool hides_idle =
      common.format != Format::JSON && !arguments.idle && has_default("idle_waits", "hide");
  size_t hidden = 0;
  std::vector<size_t> depths{0};  // of a row's children, by its id
  for (const aspen_activity_t* row : records(aspen_op_activity_list, op)) {
    const size_t depth = depths[row->parent];
    depths.push_back(depth + 1);
    if (row->node == client.id()) continue;
    if (hides_idle && is_idle(*row)) {
      ++hidden;
      continue;
    }
    rows.push_back(common.format == Format::JSON ? activity_json(*row) : activity_cells(*row, depth));
  }
  print_rows(common.format, "activities", rows,
             {"node", "program", "activity", "object", "age", "left", "awaits"});
  if (hidden > 0)
    fmt::print(stderr, "{} idle wait{} hidden; see --idle\n", hidden, hidden == 1 ? " is" : "s are");
  return kExitOk;
}

}  // namespace

void add_inspect(Program& program) {
  auto arguments = std::make_shared<InspectArguments>();
  CLI::App* command =
      program.command(program.root(), "inspect", "list what programs are doing and waiting for", kInspectHelp,
                      [&program, arguments] { return inspect_nodes(program.common(), *arguments); });
  command->add_option("NODE", arguments->node, "a node id or its beginning; default: all nodes")
      ->option_text(" ");
  command->add_flag("--engine", arguments->engine,
                    "list the engine's regions, tasks and obligations instead");
  command->add_flag("--idle", arguments->idle,
                    "also list waits for work and for messages; JSON always has them");
  program.add_network(command, "for the listing");
}

}  // namespace aspen::tools
