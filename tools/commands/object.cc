// aspen object: an administrator's view of everybody's queues, collections, job kinds, services and locks.
#include "tools/support/named_stores.h"

namespace aspen::tools {
namespace {

constexpr const char* kObjectHelp =
    R"(Both commands need the permission admin, and show no items or values. CLAIMS counts an object's holders,
waiters, workers or endpoints. A removal cannot be undone, and does not stop a program that still holds
the lock: only its fenced writes fail.

Examples:
  aspen object list team-a/
  aspen object remove lock team-a/deploy
  aspen object remove job-kind team-a/build      with its jobs and schedules)";

struct ObjectArguments {
  std::string kind;
  std::string name;
};

Result<int> list_objects(const Common& common, const std::string& prefix) {
  MeshClient client(common);
  Json rows = Json::array();
  ObjectArguments last;
  for (size_t before = SIZE_MAX; std::exchange(before, rows.size()) != rows.size();) {
    client.restart_deadline();
    TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_object_list, client.options(aspen_admin_options_init),
                                      prefix.c_str(), last.kind.c_str(), last.name.c_str()));
    for (const aspen_object_info_t* one : records(aspen_op_object_info_list, op)) {
      last = {one->kind, one->name};
      rows.push_back({{"kind", one->kind},
                      {"name", one->name},
                      {"stored_bytes", one->stored_bytes},
                      {"claims", one->claims}});
    }
  }
  print_rows(common.format, "objects", rows, {"kind", "name", "stored_bytes", "claims"});
  mention_named_stores(common, client);
  return kExitOk;
}

Result<int> remove_object(const Common& common, const ObjectArguments& object) {
  MeshClient client(common);
  Result<Op> removed = client.run(Kind::WRITE, aspen_object_remove, client.options(aspen_admin_options_init),
                                  object.kind.c_str(), object.name.c_str());
  if (!removed && removed.error().code == ASPEN_DEADLINE_EXCEEDED)
    removed.error().hint = "a large object takes longer: repeat the command, or raise --timeout";
  TOOLS_CHECK(std::move(removed));
  common.format == Format::JSON
      ? print_json({{"kind", object.kind}, {"name", object.name}})
      : print_reply(fmt::format("{} {} is removed", object.kind, object.name), true);
  return kExitOk;
}

}  // namespace

void add_object(Program& program) {
  auto given = std::make_shared<ObjectArguments>();
  CLI::App* group =
      program.group("object", "list and remove anybody's queues, collections, jobs and locks", kObjectHelp);
  CLI::App* list = program.command(group, "list", "list objects of all kinds", kObjectHelp,
                                   [&program, given] { return list_objects(program.common(), given->name); });
  list->add_option("PREFIX", given->name, "of their names (default: all)")->option_text(" ");
  program.add_network(list);
  CLI::App* remove = program.command(group, "remove", "delete an object with all that it stores", kObjectHelp,
                                     [&program, given] { return remove_object(program.common(), *given); });
  remove->add_option("KIND", given->kind, "as `aspen object list` shows it")->option_text(" ")->required();
  remove->add_option("NAME", given->name, "the object's name")->option_text(" ")->required();
  program.add_network(remove);
}

}  // namespace aspen::tools
