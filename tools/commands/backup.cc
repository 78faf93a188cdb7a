// aspen backup and aspen verify: a copy of a running network's store, and whether a directory is as it was
// written.
#include <unistd.h>

#include <filesystem>

#include "tools/commands/serve.h"
#include "tools/support/backup_source.h"
#include "tools/support/bytes_text.h"
#include "tools/support/output.h"
#include "tools/support/program.h"

namespace aspen::tools {
namespace {

constexpr const char* kBackupExamples =
    R"(Writes the backup to DIR on this machine, as ordinary files. Check it with `aspen verify` and restore
it with `aspen node --restore-from`. An interrupted backup has no manifest.json and cannot be
restored.
A URL, --key-file, --every or --keep makes DIR a repository of many backups, which share their data:
see `aspen offsite backup --help`.

Examples:
  aspen backup /backup/monday
  aspen backup /backup/monday -o json | jq .revision
  aspen backup - | ssh host 'mkdir -p /backup/monday && tar -x -C /backup/monday'
  aspen backup --code 4+2 /backup/monday       6 shards of each file; any 4 restore it
  aspen backup --stale ./last-resort           from one member, when there is no quorum
  aspen backup s3://backups/prod --key-file backup.key --every 1h --keep 48
  aspen verify /backup/monday)";

constexpr const char* kVerifyExamples =
    R"(DIR is a stopped node's data directory, or a backup. Verifies every checksum, and that a backup
has the named stores, logs, blobs and groups that its store refers to. Changes nothing. Exits with 1
if the data is corrupt.

Examples:
  aspen verify /var/lib/a
  aspen verify /backup/monday -o json | jq .problems)";

std::string text(const Json& document, const char* name) {
  const auto found = document.find(name);
  if (found == document.end() || found->is_null()) return "-";
  return found->is_string() ? found->get<std::string>() : found->dump();
}

// "revision", "3" and so on, for those that are there.
std::vector<std::pair<std::string, std::string>> fields_of(const Json& document,
                                                           std::initializer_list<const char*> names) {
  std::vector<std::pair<std::string, std::string>> fields;
  for (const char* name : names) {
    if (document.contains(name)) fields.emplace_back(name, text(document, name));
  }
  return fields;
}

constexpr std::initializer_list<const char*> kBackupFields = {
    "network_id", "history", "revision", "keys",       "key_bytes", "leases",     "quotas",
    "bytes",      "state",   "code",     "blob_bytes", "log_bytes", "total_keys", "total_bytes"};

// The fields before this table, such as `keys`, are the default store's.
void print_stores(const Json& document) {
  const Json stores = document.value("stores", Json::array());
  if (stores.empty()) return;
  Table table({"NAMED STORE", "KEYS", "KEY_BYTES", "BYTES"});
  for (const Json& store : stores) {
    const std::string name = store["name"].is_null() ? "(id " + text(store, "id") + ")" : text(store, "name");
    table.add({display(name, 0), text(store, "keys"), text(store, "key_bytes"), text(store, "bytes")});
  }
  fmt::print("\n");
  table.print(stdout);
}

Result<Json> document_of(const aspen_op_t* op) {
  Json document = Json::parse(aspen_op_text(op), nullptr, false);
  if (!document.is_object()) return fail(ASPEN_INTERNAL, "the library's answer is not JSON");
  return document;
}

// The engine resolves it against its own process, which is this one, but its messages should say where.
std::string absolute(const std::string& dir) {
  std::error_code error;
  const std::filesystem::path path = std::filesystem::absolute(dir, error);
  return error ? dir : path.lexically_normal().string();
}

// What the backup lacks, a line each.
std::vector<std::string> gaps_of(const Json& backup) {
  std::vector<std::string> lines;
  for (const Json& one : backup.value("omitted", Json::array())) {
    lines.push_back(safe_message(fmt::format("the backup lacks {} {}: {}", text(one, "kind"),
                                             text(one, "name"), text(one, "reason"))));
  }
  if (const uint64_t count = backup.value("omitted_count", uint64_t{0}); count > lines.size())
    lines.push_back(fmt::format("the backup lacks {} more objects", count - lines.size()));
  if (!backup.value("consistent", true))
    lines.emplace_back(
        "the backup was made without a quorum or part by part: its parts may differ in age, and "
        "lack acknowledged writes");
  return lines;
}

Result<int> back_up(const Common& common, const std::string& dir, bool stale, const std::string& code,
                    const Words& omitted) {
  const Deadline deadline(common.timeout_ns);
  if (!has_parent(dir)) {
    return fail_hint(ASPEN_IO, fmt::format("the parent directory of {} does not exist", dir),
                     "check the path, or make it");
  }
  const bool stream = dir == "-";
  if (stream && is_terminal(stdout)) {
    return fail_hint(kUsage, "an archive would be written to the terminal", "send it into a file or a pipe");
  }
  TOOLS_TRY(Node node, open_client(common, deadline));
  aspen_backup_options_t options;
  aspen_backup_options_init(&options, sizeof options);
  if (stream) options.stream = STDOUT_FILENO;
  options.code = code.c_str();
  std::vector<const char*> stores;
  for (const std::string& name : omitted) stores.push_back(name.c_str());
  options.omit_stores = stores.data();
  options.omit_stores_count = stores.size();
  options.consistency = stale ? ASPEN_READ_STALE : ASPEN_READ_LINEARIZABLE;
  TOOLS_TRY(Op op, call(Kind::READ, [&](aspen_op_t** out) {
              const std::string path = absolute(dir);
              return aspen_backup(node.get(), stream ? nullptr : path.c_str(), &options, nullptr, 0, out);
            }));
  TOOLS_TRY(const Json document, document_of(op.get()));
  for (const std::string& line : gaps_of(document)) fmt::print(stderr, "warning: {}\n", line);
  for (const std::string& name : omitted) {
    const auto is_it = [&](const Json& one) { return text(one, "name") == name; };
    if (std::ranges::none_of(document.value("omitted", Json::array()), is_it))
      fmt::print(stderr, "warning: there is no store '{}' to leave out\n", safe_message(name));
  }
  if (stream) return kExitOk;
  if (common.format == Format::JSON) {
    print_json(document);
  } else {
    print_fields(fields_of(document, kBackupFields));
    print_stores(document);
  }
  return kExitOk;
}

void print_report(const Json& report) {
  auto fields = fields_of(report, {"kind", "path", "node_id", "network_id"});
  for (const char* part : {"log", "state", "backup"}) {
    if (!report.contains(part)) continue;
    const auto of_part = part == std::string("backup")
                             ? fields_of(report[part], kBackupFields)
                             : fields_of(report[part], {"first", "last", "term", "revision", "keys",
                                                        "key_bytes", "leases", "quotas", "fingerprint"});
    for (const auto& [name, value] : of_part) fields.emplace_back(std::string(part) + " " + name, value);
  }
  if (report.contains("blobs")) {
    fields.emplace_back("blobs", report["blobs"]["count"].dump());
    fields.emplace_back("blob_bytes", report["blobs"]["bytes"].dump());
  }
  std::ranges::move(fields_of(report, {"event_logs", "event_log_bytes"}), std::back_inserter(fields));
  print_fields(fields);
  print_stores(report.value("backup", report));
  const std::vector<std::string> gaps = gaps_of(report.value("backup", Json::object()));
  if (!gaps.empty()) fmt::print("\n");
  for (const std::string& line : gaps) fmt::print("warning: {}\n", line);
  const Json problems = report.value("problems", Json::array());
  for (const Json& problem : problems) {
    fmt::print("\n{}: {}\n", text(problem, "code"), safe_message(text(problem, "message")));
  }
  fmt::print("\n{}\n", problems.empty() ? "ok" : "damaged");
}

Result<int> verify(const Common& common, const BackupSource::Arguments& arguments) {
  BackupSource source;
  TOOLS_TRY(const std::string dir, source.open(arguments));
  aspen_op_t* raw = nullptr;
  if (const int32_t status = aspen_verify(dir.c_str(), nullptr, 0, &raw); status != ASPEN_OK) {
    return std::unexpected(refused(status));
  }
  const Op op(raw);
  aspen_op_wait(raw, -1);
  // With a report, what is wrong is its answer; without, the question could not be asked.
  if (*aspen_op_text(raw) == '\0') return std::unexpected(failure_of(raw, Kind::READ));
  TOOLS_TRY(Json report, document_of(raw));
  const std::optional<std::string> lost = source.check_outside();
  if (lost) {
    report["ok"] = false;
    report["problems"].push_back({{"code", "CORRUPT"}, {"message", *lost}});
  }
  if (common.format == Format::JSON) {
    print_json(report);
  } else {
    print_report(report);
  }
  return aspen_op_status(raw) == ASPEN_OK && !lost ? kExitOk : kExitFailed;
}

}  // namespace

void add_backup(Program& program) {
  struct Arguments {
    std::string dir;
    bool stale = false;
    std::string code;
    Words omitted;
  };
  auto arguments = std::make_shared<Arguments>();
  CLI::App* command = program.command(program.root(), "backup", "back up a running network", kBackupExamples,
                                      [&program, arguments] {
                                        return back_up(program.common(), arguments->dir, arguments->stale,
                                                       arguments->code, arguments->omitted);
                                      });
  command->add_option("dir", arguments->dir, "a new or empty directory, or - for a tar archive on stdout")
      ->option_text("DIR")
      ->required();
  command->add_flag("--stale", arguments->stale, "back up one member's data, which may be out of date")
      ->option_text(" ");
  command->add_option("--code", arguments->code, "write each file as the shards of an erasure code")
      ->option_text("K+M");
  command
      ->add_option("--without-store", arguments->omitted,
                   "leave out a named store and its logs; may be repeated")
      ->option_text("NAME")
      ->allow_extra_args(false);
  program.add_network(command, "for connecting");
}

void add_verify(Program& program) {
  auto dir = std::make_shared<BackupSource::Arguments>();
  dir->takes_newest = true;
  CLI::App* command =
      program.command(program.root(), "verify", "check a data directory or a backup", kVerifyExamples,
                      [&program, dir] { return verify(program.common(), *dir); });
  command->add_option("dir", dir->location, "a node's data directory, or a backup")
      ->option_text("DIR")
      ->required();
  dir->add_options(command);
  program.add_output(command);
}

}  // namespace aspen::tools
