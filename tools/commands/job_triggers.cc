// aspen schedule and aspen hook.
#include "tools/support/job_options.h"

namespace aspen::tools {
namespace {

constexpr const char* kScheduleSetHelp = R"(Setting a schedule again with the same times keeps its next tick.

Examples:
  aspen schedule set cleanup --every 10m
  aspen schedule set report '{"to": "ops"}' --cron '0 9 * * mon-fri' --time-zone Europe/Berlin)";

constexpr const char* kHookSetHelp =
    R"(Each job's payload is a JSON description of the change. Needs the permission admin.

Examples:
  aspen hook set reindex --prefix docs/
  aspen hook set alert --members)";

struct TriggerArguments {
  std::string kind;
  std::string name = "default";
  JobPayload payload;
  JobPolicy policy;
  StatedRights rights;
  int64_t every_ns = 0;
  std::string cron;
  std::string time_zone;
  std::string missed;
  std::string overlap;
  uint32_t count = 5;
  std::optional<std::string> prefix;
  bool members = false;
};

int print_trigger_change(const Common& common, const TriggerArguments& arguments, const char* what) {
  common.format == Format::JSON
      ? print_json({{"kind", arguments.kind}, {"name", arguments.name}})
      : print_reply(fmt::format("{} of {} is {}", arguments.name, arguments.kind, what), true);
  return kExitOk;
}

Result<int> schedule_set(const Common& common, TriggerArguments& arguments) {
  if ((arguments.every_ns != 0) == !arguments.cron.empty())
    return fail(kUsage, "give either --every or --cron");
  TOOLS_TRY(const std::string payload, arguments.payload.read());
  MeshClient client(common);
  auto options =
      arguments.rights.apply(arguments.policy.apply(client.options(aspen_jobs_schedule_options_init)));
  options.every_ns = arguments.every_ns;
  options.cron = arguments.cron.c_str();
  options.time_zone = arguments.time_zone.c_str();
  options.missed = arguments.missed.c_str();
  options.overlap = arguments.overlap.c_str();
  TOOLS_CHECK(client.run(Kind::WRITE, aspen_jobs_schedule_set, options, arguments.kind.c_str(),
                         arguments.name.c_str(), payload.data(), payload.size(), !arguments.payload.raw));
  return print_trigger_change(common, arguments, "set");
}

Result<int> schedule_list(const Common& common, TriggerArguments& /*arguments*/) {
  MeshClient client(common);
  Json rows = Json::array();
  std::string kind, name;
  for (size_t before = SIZE_MAX; std::exchange(before, rows.size()) != rows.size();) {
    TOOLS_TRY(const Op op, jobs_call(client, Kind::READ, aspen_jobs_schedules, kind.c_str(), name.c_str()));
    for (const aspen_jobs_schedule_info_t* one : records(aspen_op_jobs_schedule_info_list, op)) {
      kind = one->kind;
      name = one->name;
      const Json every =
          one->every_ns != 0 ? Json(fmt::format("{}s", static_cast<double>(one->every_ns) / 1e9)) : Json();
      rows.push_back({{"kind", kind},
                      {"name", name},
                      {"every", every},
                      {"cron", one->cron},
                      {"time_zone", one->time_zone},
                      {"missed", one->missed},
                      {"next", time_or_null(one->next_ms)},
                      {"last_job", one->last_job},
                      {"refused", one->refused}});
    }
  }
  print_rows(common.format, "schedules", rows,
             {"kind", "name", "every", "cron", "time_zone", "missed", "next", "last_job"});
  return kExitOk;
}

Result<int> schedule_next(const Common& common, TriggerArguments& arguments) {
  MeshClient client(common);
  TOOLS_TRY(const Op op, jobs_call(client, Kind::READ, aspen_jobs_cron_ticks, arguments.cron.c_str(),
                                   arguments.time_zone.c_str(), int64_t{0}, arguments.count));
  Json rows = Json::array();
  for (const aspen_jobs_tick_t* tick : records(aspen_op_jobs_tick_list, op))
    rows.push_back({{"time", time_or_null(tick->time_ms)}});
  print_rows(common.format, "ticks", rows, {"time"});
  return kExitOk;
}

template <auto kRemove>
Result<int> trigger_remove(const Common& common, TriggerArguments& arguments) {
  MeshClient client(common);
  TOOLS_CHECK(jobs_call(client, Kind::WRITE, kRemove, arguments.kind.c_str(), arguments.name.c_str()));
  return print_trigger_change(common, arguments, "removed");
}

Result<int> hook_set(const Common& common, TriggerArguments& arguments) {
  if (arguments.prefix.has_value() == arguments.members)
    return fail(kUsage, "give either --prefix or --members");
  MeshClient client(common);
  const std::string prefix = arguments.prefix.value_or("");
  TOOLS_CHECK(client.run(
      Kind::WRITE, aspen_jobs_hook_set, arguments.policy.apply(client.options(aspen_jobs_hook_options_init)),
      arguments.kind.c_str(), arguments.name.c_str(), prefix.data(), prefix.size(), arguments.members));
  return print_trigger_change(common, arguments, "set");
}

Result<int> hook_list(const Common& common, TriggerArguments& /*arguments*/) {
  MeshClient client(common);
  TOOLS_TRY(const Op op, jobs_call(client, Kind::READ, aspen_jobs_hooks));
  Json rows = Json::array();
  for (const aspen_jobs_hook_info_t* hook : records(aspen_op_jobs_hook_info_list, op)) {
    Json row = {{"kind", hook->kind}, {"name", hook->name}, {"members", hook->members != 0}};
    add_bytes(row, "prefix", {static_cast<const char*>(hook->prefix), hook->prefix_size});
    rows.push_back(std::move(row));
  }
  print_rows(common.format, "hooks", rows, {"kind", "name", "members", "prefix"});
  return kExitOk;
}

}  // namespace

void add_job_triggers(Program& program) {
  auto arguments = std::make_shared<TriggerArguments>();
  CLI::App* group = nullptr;
  const auto add = [&](const char* name, const char* description, decltype(&hook_set) run,
                       const std::string& help) {
    CLI::App* command = program.command(group, name, description, help, [&program, arguments, run] {
      return run(program.common(), *arguments);
    });
    program.add_network(command);
    return command;
  };
  const auto named = [&](CLI::App* command) {
    command->add_option("KIND", arguments->kind, "the kind of its jobs")->option_text(" ")->required();
    command->add_option("--name", arguments->name, "among those of the kind; default: default")
        ->option_text("NAME");
    return command;
  };
  const auto add_zone = [&](CLI::App* command) {
    command->add_option("--time-zone", arguments->time_zone, "of the cron expression; default: UTC")
        ->option_text("ZONE");
  };

  group = program.group("schedule", "submit jobs by interval or cron expression",
                        "The cluster fires each tick once, whichever member leads (docs/guides/jobs.md).");
  CLI::App* set = named(add("set", "create or replace a schedule", schedule_set, kScheduleSetHelp));
  arguments->payload.add_to(set);
  Program::add_time(set, "--every", arguments->every_ns, "the interval");
  set->add_option("--cron", arguments->cron, "five fields, or a name such as @daily")
      ->option_text("EXPRESSION");
  add_zone(set);
  set->add_option("--overlap", arguments->overlap,
                  "a tick while the last job is unfinished: allow (default) or skip")
      ->option_text("RULE");
  set->add_option("--missed", arguments->missed,
                  "how the ticks of an outage fire: once (default), skip or all")
      ->option_text("RULE");
  arguments->policy.add_to(set);
  arguments->rights.add_to(set);
  add("list", "list schedules with their next ticks", schedule_list, "Examples:\n  aspen schedule list");
  named(add("remove", "remove a schedule", trigger_remove<aspen_jobs_schedule_remove>,
            "Examples:\n  aspen schedule remove cleanup"));
  CLI::App* next = add("next", "show when a cron expression matches", schedule_next,
                       "Examples:\n  aspen schedule next '0 9 * * mon-fri' --time-zone Europe/Berlin");
  next->add_option("EXPRESSION", arguments->cron, "five fields, or a name such as @daily")
      ->option_text(" ")
      ->required();
  add_zone(next);
  next->add_option("--count", arguments->count, "default: 5")
      ->option_text("N")
      ->transform(Program::whole_number());

  group =
      program.group("hook", "submit jobs when keys or members change",
                    "The cluster submits one job per change, whichever member leads (docs/guides/jobs.md).");
  set = named(add("set", "create or replace a hook", hook_set, kHookSetHelp));
  set->add_option_function<std::string>(
         "--prefix", [arguments](const std::string& text) { arguments->prefix = text; },
         "watch the keys with this prefix")
      ->option_text("PREFIX");
  set->add_flag("--members", arguments->members, "watch the store's members");
  arguments->policy.add_to(set);
  add("list", "list hooks", hook_list, "Examples:\n  aspen hook list");
  named(add("remove", "remove a hook", trigger_remove<aspen_jobs_hook_remove>,
            "Examples:\n  aspen hook remove reindex"));
}

}  // namespace aspen::tools
