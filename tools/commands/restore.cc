// aspen store restore and aspen log restore: one object of a backup, into a running cluster.
#include "tools/support/backup_source.h"
#include "tools/support/mesh_client.h"

namespace aspen::tools {
namespace {

constexpr const char* kRestoreHelp =
    R"(Also restores the blobs that it refers to. The name must be free: delete the old {0} first, or use --as.
It needs a member's ticket. `aspen health --strict` succeeds once it has all its replicas.

Examples:
  aspen {0} restore orders --from /backup/monday --as orders-monday
  aspen {0} restore orders --from s3://backups/prod --key-file backup.key)";

struct RestoreArguments {
  std::string name, new_name;
  BackupSource::Arguments from;
};

Result<int> restore_object(const Common& common, const RestoreArguments& arguments, bool is_store) {
  BackupSource source;
  TOOLS_TRY(const std::string backup, source.open(arguments.from, common.ticket));
  MeshClient client(common);
  TOOLS_CHECK(client.run(Kind::READ, aspen_store_list, client.options(aspen_store_options_init)));
  client.restart_deadline(INT64_MAX / 2);
  aspen_restore_options_t options = client.options(aspen_restore_options_init);
  options.new_name = arguments.new_name.c_str();
  Result<Op> op = client.run(Kind::WRITE, is_store ? aspen_store_restore : aspen_event_log_restore, options,
                             arguments.name.c_str(), backup.c_str());
  if (!op && op.error().code == ASPEN_CORRUPT)
    op.error().hint = "`aspen verify` says what is damaged in a backup";
  if (!op) return std::unexpected(op.error());
  const aspen_restored_t& made = *aspen_op_restored(op->get());
  const std::string& name = arguments.new_name.empty() ? arguments.name : arguments.new_name;
  const std::string time = utc_time(static_cast<uint64_t>(made.time_ns) / 1'000'000);
  const std::vector<std::string> omitted = texts(made.omitted, made.omitted_count);
  for (const std::string& one : omitted)
    fmt::print(stderr, "warning: the backup lacks {}\n", safe_message(one));
  if (common.format == Format::JSON) {
    print_json({{"restored", name},
                {"time", time},
                {"logs", made.logs},
                {"blobs", made.blobs},
                {"omitted", omitted}});
  } else {
    print_fields({{"restored", display(name, 0)},
                  {"as of", time},
                  {"logs", std::to_string(made.logs)},
                  {"blobs", std::to_string(made.blobs)}});
  }
  return kExitOk;
}

}  // namespace

void add_restore(Program& program) {
  for (const std::string kind : {"store", "log"}) {
    const auto arguments = std::make_shared<RestoreArguments>();
    CLI::App* command = program.command(
        program.root()->get_subcommand(kind), "restore", "restore one " + kind + " from a backup",
        fmt::format(fmt::runtime(kRestoreHelp), kind), [&program, arguments, kind] {
          return restore_object(program.common(), *arguments, kind == "store");
        });
    command->add_option("NAME", arguments->name, "its name in the backup")->option_text(" ")->required();
    command->add_option("--from", arguments->from.location, "a folder or an s3:// URL")
        ->option_text("BACKUP")
        ->required();
    command->add_option("--as", arguments->new_name, "its new name")->option_text("NEW");
    arguments->from.is_for_cluster = true;
    arguments->from.add_options(command);
    program.add_network(command, "for connecting");
  }
}

}  // namespace aspen::tools
