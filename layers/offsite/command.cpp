// `aspen offsite`: its arguments, and the output of its short subcommands.
#include <csignal>

#include "layers/offsite/adapter.hpp"
#include "layers/offsite/backup.hpp"
#include "layers/offsite/histories.hpp"
#include "layers/offsite/prune.hpp"
#include "layers/offsite/source.hpp"
#include "layers/support/cli.hpp"
#include "layers/support/defaults.hpp"

namespace offsite {
namespace {

constexpr const char* kHelp =
    R"(A location is s3://BUCKET/PATH, file:///PATH or a folder. S3 needs AWS_ACCESS_KEY_ID and
AWS_SECRET_ACCESS_KEY, or ~/.aws/credentials, or --credentials. AWS_ENDPOINT_URL names a server
other than AWS.

Examples:
  openssl rand -hex 32 > backup.key
  aspen backup s3://vault/prod --key-file backup.key --every 1h --keep 48 --keep-daily 14
  aspen offsite list s3://vault/prod --key-file backup.key
  aspen verify s3://vault/prod --key-file backup.key
  aspen blob serve cold s3://vault/blobs)";

constexpr string_view kSecret = "secret:";

// An option whose empty value, as from an unset shell variable, must not count as leaving it out.
std::optional<string> single(const string& option, const aspen::Strings& values) {
  if (values.empty()) return std::nullopt;
  if (values.size() > 1 || values[0].empty())
    throw aspen::UsageError(option + " takes one value, which is not empty");
  return values[0];
}

Json describe_backup(const Repository& repository, const string& id, const Listing& data,
                     Lineages& lineages) {
  Json row{{"id", id},
           {"location", repository.place() + '/' + id},
           {"began_ms", began_ms(id)},
           {"state", "damaged"}};
  const std::optional<Recipe> recipe = repository.recipe(id);
  if (!recipe) return row;
  lineages[id] = *recipe;
  row.update({{"finished_ms", recipe->finished_ms},
              {"network_id", recipe->network_id},
              {"parent_history", recipe->parent_history},
              {"revision", recipe->revision},
              {"bytes", recipe->bytes()},
              {"outside_blobs", recipe->outside_blobs}});
  if (!repository.lost_pack(*recipe, data).empty()) return row;
  row["state"] = recipe->consistent && recipe->omitted_count == 0 ? "complete" : "partial";
  if (!recipe->confirmed) row["state"] = "unconfirmed";
  return row;
}

// 0 if the option is left out.
uint64_t count_of(const string& option, const aspen::Strings& values) {
  const std::optional<string> given = single(option, values);
  const uint64_t count = given ? layers::parse_count(*given) : 0;
  if (given && count == 0) throw aspen::UsageError(option + " must be at least 1");
  return count;
}

class Shell {
 public:
  explicit Shell(aspen::PluginCommand& command)
      : command_(command), cli_(command, "keep backups and blobs in S3 or a folder", kHelp) {}

  int run() {
    with_policy(
        on_repository("backup", "add a backup to a repository, then prune its history", &Shell::backup))
        .option("--every", "TIME", every_, "keep running, and back up this often; 0 ends a schedule")
        .option("--expect-every", "TIME", expected_,
                "how often cron runs this; health names a missing backup")
        .option("--without-store", "NAME", plan_.omitted_stores, "leave out a named store; repeatable")
        .flag("--stale", plan_.stale, "take what can be had, also without a quorum")
        .flag("--full", plan_.full, "send everything again")
        .option("--code", "K+M", code_, "only for plain backups");
    on_repository("list", "show a repository's backups", &Shell::list);
    with_policy(on_repository("prune", "delete the old backups of each history", &Shell::prune_now))
        .option("--history", "ID", history_, "only this history; with --keep 0, all its backups");
    on_repository("source", "give a backup's files to a restore, on standard output", &Shell::source)
        .flag("--own", is_for_cluster_, "take a backup of the running cluster's history, if there is one")
        .flag("--newest", takes_newest_, "take the newest backup, of whichever history");
    subcommand("serve", "provide a bucket as outside storage for blobs", &Shell::serve)
        .argument("STORE", store_, "the store's name")
        .argument("LOCATION", location_, "where its objects are");
    return cli_.run();
  }

 private:
  layers::Cli::Command subcommand(const char* name, const char* summary, void (Shell::*action)()) {
    return cli_
        .command(name, summary,
                 [this, action] {
                   (this->*action)();
                   return 0;
                 })
        .footer(kHelp)
        .option("--credentials", "FILE", credentials_, "S3 credentials: a file, or secret:VAULT/NAME");
  }

  layers::Cli::Command on_repository(const char* name, const char* summary, void (Shell::*action)()) {
    return subcommand(name, summary, action)
        .argument("LOCATION", location_, "the repository")
        .option("--key-file", "FILE", key_file_, "the encryption key: at least 32 random bytes");
  }

  layers::Cli::Command with_policy(layers::Cli::Command command) {
    return command.option("--keep", "N", keep_, "keep the newest N backups")
        .option("--keep-daily", "N", daily_, "and the last backup of each of N days")
        .option("--keep-weekly", "N", weekly_, "and the last backup of each of N weeks")
        .option("--keep-monthly", "N", monthly_, "and the last backup of each of N months");
  }

  string read_credentials(const string& given) const {
    if (!given.starts_with(kSecret)) return layers::read_file(given, kCredentialsBytesMax);
    const aspen::Node node = command_.connect();
    node.plugin_load("secrets", {.timeout = command_.timeout}).get();
    return node
        .plugin_call("secrets.read", given.substr(kSecret.size()), false, {.timeout = command_.timeout})
        .get()
        .data;
  }

  // Falls back on the last credentials: a pipe can be read only once, and a keeper's outage must not stop
  // backups.
  Profile load_profile() {
    const std::lock_guard lock(loading_);
    const std::optional<string> given = single("--credentials", credentials_);
    try {
      profile_ = given ? profile_from(*given, read_credentials(*given), !given->starts_with(kSecret))
                       : default_profile();
    } catch (const std::runtime_error& error) {
      const auto* coded = dynamic_cast<const aspen::Error*>(&error);
      const string message = (given ? "--credentials " + *given + ": " : "") + error.what();
      if (!profile_) fail(coded != nullptr ? coded->code : Code::kInvalidArgument, message);
      warn(message + "; using the credentials that were read before");
    }
    return *profile_;
  }

  Access access() {
    std::optional<string> key;
    if (const auto path = single("--key-file", key_file_))
      key = layers::read_file(*path, Seal::kKeyFileBytesMax);
    return {Location::parse(location_), Seal(key), [this] { return load_profile(); }};
  }

  Location whole_repository() const {
    Location location = Location::parse(location_);
    if (is_id(location.last_part())) throw aspen::UsageError("name the repository, without a backup's id");
    return location;
  }

  Repository open_repository() {
    whole_repository();
    return {access(), false};
  }

  Policy policy() const {
    return {count_of("--keep", keep_), count_of("--keep-daily", daily_), count_of("--keep-weekly", weekly_),
            count_of("--keep-monthly", monthly_)};
  }

  void backup() {
    if (!code_.empty())
      throw aspen::UsageError(
          "--code is only for plain backups; a repository relies on its storage's redundancy");
    if (location_ == "-")
      throw aspen::UsageError(
          "an archive on stdout cannot be encrypted, scheduled or pruned; name a folder or s3://BUCKET/PATH");
    if (!every_.empty() && !expected_.empty())
      throw aspen::UsageError("--expect-every is for a backup that cron starts; leave it out with --every");
    const string option = every_.empty() ? "--expect-every" : "--every";
    if (const auto period = single(option, every_.empty() ? expected_ : every_))
      plan_.period = layers::parse_duration(*period);
    const bool has_schedule = plan_.period > aspen::Duration();
    if (has_schedule && plan_.period < std::chrono::seconds(1))
      throw aspen::UsageError(option + " must be at least 1s");
    plan_.repeats = has_schedule && !every_.empty();
    plan_.policy = policy();
    plan_.json = cli_.json();
    plan_.location = whole_repository();
    back_up(command_, [this] { return access(); }, plan_);
  }

  void list() {
    const Repository repository = open_repository();
    const Listing recipes = repository.list(kRecipes), data = repository.list(kData);
    std::map<string, Json> found;
    Lineages lineages;
    for (const auto& [id, object] : recipes) {
      const Json row = describe_backup(repository, id, data, lineages);
      if (row["state"] != "damaged" || repository.has(kRecipes + id)) found[id] = row;  // or pruned meanwhile
    }
    for (const auto& [id, history] : assign_histories(lineages)) {
      if (found.contains(id)) found[id]["history"] = history;
    }
    Json backups = Json::array();
    std::vector<aspen::Strings> rows;
    for (const auto& each : found) {
      const Json& row = each.second;
      backups.push_back(row);
      const auto number = [&](const char* name) { return row.contains(name) ? row[name].dump() : "-"; };
      const auto history = [&](const char* name) {
        return row.value(name, "").empty() ? "-" : short_history(row[name]);
      };
      rows.push_back({each.first, time_text(began_ms(each.first), "%F %T"),
                      row.value("network_id", "-").substr(0, 8), number("revision"), number("bytes"),
                      number("outside_blobs"), row["state"], history("history"), history("parent_history")});
    }
    uint64_t stored = 0;
    for (const auto& [name, object] : data) stored += object.bytes;
    if (cli_.json()) return layers::print_json({{"backups", backups}, {"stored_bytes", stored}});
    layers::print_table(
        {"ID", "BEGAN (UTC)", "NETWORK", "REVISION", "BYTES", "OUTSIDE_BLOBS", "STATE", "HISTORY", "PARENT"},
        rows);
  }

  void prune_now() {
    PrunePlan plan;
    plan.history = single("--history", history_).value_or("");
    plan.deletes_history = !plan.history.empty() && single("--keep", keep_) == "0" && daily_.empty() &&
                           weekly_.empty() && monthly_.empty();
    if (!plan.deletes_history) plan.policy = policy();
    if (!plan.deletes_history && plan.policy.keeps_all())
      throw aspen::UsageError("--keep, --keep-daily, --keep-weekly or --keep-monthly is required");
    if (!plan.history.empty() && plan.history.size() < kShortHistoryBytes)
      throw aspen::UsageError("--history takes at least the 8 characters that `aspen offsite list` shows");
    Repository repository = open_repository();
    const Pruned pruned = prune(repository, plan);
    if (const string hint = layers::release_hint("applied it to all of them together");
        pruned.histories > 1 && plan.policy.last > 0 && !hint.empty())
      warn("--keep applies to each of the " + std::to_string(pruned.histories) + " histories" + hint);
    if (cli_.json()) return layers::print_json({{"pruned", pruned.backups}, {"freed_bytes", pruned.bytes}});
    layers::print_table({"PRUNED", "FREED_BYTES"},
                        {{std::to_string(pruned.backups), std::to_string(pruned.bytes)}});
  }

  void source() {
    serve_source({[this] { return access(); }, [this] { return command_.connect().store(""); },
                  is_for_cluster_, takes_newest_});
  }

  void serve() {
    const Location location = Location::parse(location_);
    const auto storage = open_storage(location, [this] { return load_profile(); }, false);
    aspen::Server server = serve_adapter(command_.connect(), store_, *storage);
    const aspen::Interrupt interrupt;
    const std::stop_callback closing(interrupt.stop_token(), [&] { server.close(); });
    std::puts((cli_.json() ? layers::json_text({{"store", store_}}) : "serving " + store_).c_str());
    std::fflush(stdout);
    server.wait();
  }

  aspen::PluginCommand& command_;
  layers::Cli cli_;
  string location_, store_, code_;
  aspen::Strings key_file_, credentials_, every_, expected_, history_, keep_, daily_, weekly_, monthly_;
  bool is_for_cluster_ = false;
  bool takes_newest_ = false;
  BackupPlan plan_;
  std::mutex loading_;
  std::optional<Profile> profile_;
};

int run_command(aspen::PluginCommand& command) {
  std::signal(SIGPIPE, SIG_IGN);  // a server may close its connection at any time
  return Shell(command).run();
}

struct Stateless {};

}  // namespace
}  // namespace offsite

ASPEN_PLUGIN(aspen::Plugin<offsite::Stateless>("offsite", "1.0.0", "backups and blobs in S3 or a folder")
                 .command("offsite", offsite::run_command, "keep backups and blobs in S3 or a folder"))
