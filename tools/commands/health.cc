// aspen health, aspen doctor and aspen metrics.
#include "tools/commands/plugin_command.h"
#include "tools/support/metrics_server.h"
#include "tools/support/node_ids.h"

namespace aspen::tools {
namespace {

constexpr const char* kHealthHelp =
    R"(Asks every member to confirm the quorum, and prints one of these with the causes:
  healthy     every member works, and every replica has caught up (exit 0)
  degraded    the store works, but a member (exit 0; with --strict, 1) or a layer (exit 0) needs attention
  unhealthy   a store or a log has no quorum, the default store cannot store data, or data is lost (exit 1)

Examples:
  aspen health
  aspen health --strict && systemctl restart aspen
  aspen health --retire secrets/old/)";

constexpr const char* kDoctorHelp =
    R"(Checks the quorum, reachability, replication, copies, daemons, jobs, dead letters and quotas of all stores,
the paths between members and their MTU, clock skew, sync latency, free space, versions and ticket expiry.
It says how much of each limit is used, how long results last, and what the loss of each failure domain
would cost. Each problem comes with a remedy.
Exits with 1 if a check fails. It changes nothing.

Examples:
  aspen doctor
  aspen doctor -o json | jq '.findings[] | select(.verdict != "ok")')";

constexpr const char* kMetricsHelp =
    R"(Prints the metrics of every member and live peer, each with a node_id label. aspen_up is 0 for a node
that did not answer. For Prometheus to scrape a member, use `aspen node --metrics-listen`.

Examples:
  aspen metrics | grep aspen_raft_has_leader
  aspen metrics --node wv5jlkpq)";

bool nobody_answered(const Result<Op>& op) {
  return !op && (op.error().code == ASPEN_DEADLINE_EXCEEDED || op.error().code == ASPEN_UNAVAILABLE);
}

std::string silence(const Failure& failure) {
  return "no member that the ticket names is reachable: " + safe_message(failure.message);
}

Result<int> check_health(Common common, bool strict) {
  common.store.clear();  // the check covers all stores
  constexpr const char* kStates[] = {"healthy", "degraded", "unhealthy"};
  MeshClient client(common);
  const Result<Op> op = client.run(Kind::READ, aspen_health_check, client.options(aspen_health_options_init));
  if (!op && !nobody_answered(op)) return std::unexpected(op.error());
  const aspen_health_t* health = op ? aspen_op_health(op->get()) : nullptr;
  int32_t state = op ? health->state : ASPEN_HEALTH_STATE_UNHEALTHY;
  std::vector<std::string> problems =
      op ? texts(health->problems, health->problems_count) : std::vector{silence(op.error())};
  // Restarts wait for --strict, and must not wait for a layer, such as a mirror of a cluster that is down.
  const bool passes =
      state == ASPEN_HEALTH_STATE_HEALTHY || (state == ASPEN_HEALTH_STATE_DEGRADED && !strict);
  if (op && (problems.empty() || !problems.front().starts_with("no quorum"))) {
    for (auto& [plugin, problem] : plugin_problems(client, problems)) problems.push_back(std::move(problem));
    if (!problems.empty()) state = std::max<int32_t>(state, ASPEN_HEALTH_STATE_DEGRADED);
  }
  if (common.format == Format::JSON) {
    print_json({{"state", kStates[state]}, {"problems", problems}});
  } else {
    fmt::print("{}\n", kStates[state]);
    for (const std::string& problem : problems) fmt::print("  {}\n", problem);
  }
  if (passes) return kExitOk;
  return fail_hint(ASPEN_UNAVAILABLE, problems.front(), "`aspen doctor` suggests remedies");
}

Result<int> retire_object(const Common& common, const std::string& name) {
  MeshClient client(common);
  const Result<Op> op = client.run(Kind::WRITE, aspen_health_retire,
                                   client.options(aspen_health_retire_options_init), name.c_str());
  if (!op) return std::unexpected(op.error());
  if (common.format == Format::JSON) print_json({{"retired", name}});
  return kExitOk;
}

Result<int> run_doctor(const Common& common, bool strict) {
  constexpr const char* kVerdicts[] = {"ok", "warning", "failure"};
  MeshClient client(common);
  const Result<Op> op =
      client.run(Kind::READ, aspen_health_diagnose, client.options(aspen_health_options_init));
  if (!op && !nobody_answered(op)) return std::unexpected(op.error());
  Json rows = Json::array();
  std::vector<std::string> details;
  int problems = 0;
  const auto add = [&](const char* check, int32_t verdict, const char* node, const std::string& detail,
                       const char* remedy) {
    if (verdict >= (strict ? ASPEN_VERDICT_WARNING : ASPEN_VERDICT_FAILURE)) ++problems;
    details.push_back(detail);
    rows.push_back({{"check", check},
                    {"verdict", kVerdicts[verdict]},
                    {"node_id", node},
                    {"detail", detail},
                    {"remedy", remedy}});
    if (common.format == Format::JSON) return;
    fmt::print("{:<9}{:<14} {}\n", kVerdicts[verdict], check, detail);
    if (*remedy != '\0') fmt::print("{:24}remedy: {}\n", "", remedy);
  };
  if (op) {
    for (const aspen_finding_t* one : records(aspen_op_finding_list, *op))
      add(one->check, one->verdict, one->node, one->detail, one->remedy);
    // Without a quorum they would only wait.
    const bool failed = std::ranges::any_of(
        rows, [](const Json& row) { return row["check"] == "quorum" && row["verdict"] == "failure"; });
    if (!failed) {
      for (const auto& [plugin, problem] : plugin_problems(client, details))
        add(plugin.c_str(), ASPEN_VERDICT_WARNING, "", problem,
            ("see `aspen " + plugin + " --help`").c_str());
    }
  } else {
    add("reachability", ASPEN_VERDICT_FAILURE, "", silence(op.error()),
        "start the members and open their UDP ports, or use a ticket that names a running member; where UDP "
        "is blocked, a member needs --listen-tcp");
  }
  if (common.format == Format::JSON) print_json({{"findings", rows}});
  if (problems == 0) return kExitOk;
  return std::unexpected(
      Failure{.code = ASPEN_UNAVAILABLE,
              .message = fmt::format("found {} problem{}", problems, problems == 1 ? "" : "s"),
              .hint = "each is listed with its remedy",
              .is_finding = true});
}

Result<int> print_metrics(const Common& common, const std::string& node, bool members) {
  MeshClient client(common);
  TOOLS_TRY(std::string of, peer_id(client, node));
  uint8_t id[32];
  if (of.empty()) {
    of = members ? "members" : "peers";
  } else if (aspen_node_id_parse(of.c_str(), id) != ASPEN_OK) {
    return fail(kUsage, "--node takes a node id, or at least its first 4 characters");
  }
  aspen_metrics_options_t options = client.options(aspen_metrics_options_init);
  options.of = of.c_str();
  const bool json = common.format == Format::JSON;
  TOOLS_TRY(const Op op, client.run(Kind::READ, json ? aspen_metrics_samples : aspen_metrics_text, options));
  if (!json) {
    fmt::print("{}", reply_text(op));
    return kExitOk;
  }
  Json rows = Json::array();
  for (const aspen_metric_sample_t* sample : records(aspen_op_metric_sample_list, op)) {
    Json labels = Json::object();
    if (*sample->label != '\0') labels[sample->label] = sample->label_value;
    rows.push_back(
        {{"node_id", sample->node}, {"name", sample->name}, {"labels", labels}, {"value", sample->value}});
  }
  print_json({{"samples", rows}});
  return kExitOk;
}

}  // namespace

void add_health(Program& program) {
  struct Arguments {
    bool strict = false, members = false;
    std::string node;
    std::optional<std::string> retire;
  };
  auto given = std::make_shared<Arguments>();
  CLI::App* health = program.command(program.root(), "health", "check that the cluster works", kHealthHelp,
                                     [&program, given] {
                                       return given->retire ? retire_object(program.common(), *given->retire)
                                                            : check_health(program.common(), given->strict);
                                     });
  health->add_flag("--strict", given->strict, "also exit with 1 if a member needs attention");
  health->add_option("--retire", given->retire, "stop naming this object of a layer; its data stays")
      ->option_text("NAME")
      ->excludes("--strict");
  CLI::App* doctor =
      program.command(program.root(), "doctor", "find problems and suggest remedies", kDoctorHelp,
                      [&program, given] { return run_doctor(program.common(), given->strict); });
  doctor->add_flag("--strict", given->strict, "also exit with 1 on a warning");
  CLI::App* metrics = program.command(
      program.root(), "metrics", "print metrics in Prometheus's format", kMetricsHelp,
      [&program, given] { return print_metrics(program.common(), given->node, given->members); });
  metrics->add_option("--node", given->node, "only this node")->option_text("NODE_ID");
  metrics->add_flag("--members", given->members, "only the members")->excludes("--node")->option_text(" ");
  for (CLI::App* command : {health, doctor, metrics}) program.add_network(command);
  program.add_store(health);
  health->get_option("--store")->needs("--retire");
}

}  // namespace aspen::tools
