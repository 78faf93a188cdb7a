// aspen daemon: list, spawn, call, send, subscribe, follow, migrate, stop, info, stats, snapshot, quarantine.
#include "tools/support/mesh_client.h"
#include "tools/support/node_ids.h"

namespace aspen::tools {
namespace {

constexpr const char* kDaemonHelp =
    R"(A daemon is a named, stateful event processor. It runs in a program that has registered its kind, and
restarts in another one when that program dies (docs/guides/daemons.md).)";

struct DaemonArguments {
  std::string name;
  std::string text;  // the command's other argument: a kind, an event, a pattern or a log
  std::string host;
  bool is_volatile = false;
  bool reject_when_full = false;
  bool restart_on_error = false;
  bool wait = false;
  uint32_t mailbox = 0;
  uint32_t attempts_max = 0;
  int64_t checkpoint_interval_ns = 0;
  std::string snapshot;
  std::string parent;
  std::string code;  // of a snapshot's blob, like the pin
  std::string pin;
  std::vector<std::string> tags;
  std::string where;
  std::string spread;
  std::optional<uint64_t> retry;
  std::optional<uint64_t> discard;
  bool retry_all = false;
  bool discard_all = false;
  uint64_t start = 0;
};

Json daemon_text(const char* text) {
  return *text != '\0' ? Json(text) : Json();
}

Json daemon_json(const aspen_daemon_info_t& info) {
  return {{"name", info.name},
          {"kind", info.kind},
          {"phase", info.phase},
          {"epoch", info.epoch},
          {"host", daemon_text(info.host)},
          {"subscriptions", texts(info.subscriptions, info.subscriptions_count)},
          {"target", daemon_text(info.target)},
          {"volatile", info.is_volatile != 0},
          {"group", daemon_text(info.group)},
          {"exit_reason", daemon_text(info.exit_reason)},
          {"parent", daemon_text(info.parent)},
          {"parent_position", info.parent_position},
          {"version", info.version},
          {"problem", daemon_text(info.problem)},
          {"identity", daemon_text(info.identity)}};
}

int daemon_answer(const Common& common, const Json& document, const std::string& text) {
  common.format == Format::JSON ? print_json(document) : print_reply(text, true);
  return kExitOk;
}

Result<int> list_daemons(const Common& common, const DaemonArguments& /*arguments*/) {
  MeshClient client(common);
  Json rows = Json::array();
  for (std::string after;;) {
    TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_daemon_list,
                                      client.options(aspen_daemon_options_init), after.c_str()));
    const auto page = records(aspen_op_daemon_info_list, op);
    if (page.empty()) break;
    for (const aspen_daemon_info_t* info : page) rows.push_back(daemon_json(*info));
    after = page.back()->name;
  }
  print_rows(common.format, "daemons", rows,
             {"name", "kind", "phase", "epoch", "host", "subscriptions", "version", "problem"});
  return kExitOk;
}

Result<int> spawn_daemon(const Common& common, const DaemonArguments& arguments) {
  std::string state;
  if (!arguments.snapshot.empty()) {
    const size_t bytes_max = aspen_limit_get(ASPEN_LIMIT_DAEMON_STATE_BYTES);
    TOOLS_TRY(state, arguments.snapshot == "-" ? read_value("-", bytes_max)
                                               : read_file(arguments.snapshot, bytes_max));
  }
  const aspen_bytes_t snapshot{state.data(), state.size()};
  std::vector<const char*> tags;
  for (const std::string& tag : arguments.tags) tags.push_back(tag.c_str());
  MeshClient client(common);
  aspen_spawn_options_t options = client.options(aspen_spawn_options_init);
  TOOLS_TRY(const std::string host, peer_id(client, arguments.host));
  options.on = host.c_str();
  options.is_volatile = arguments.is_volatile;
  options.mailbox = arguments.mailbox;
  options.reject_when_full = arguments.reject_when_full;
  options.restart_on_error = arguments.restart_on_error;
  options.attempts_max = arguments.attempts_max;
  options.checkpoint_interval_ns = arguments.checkpoint_interval_ns;
  options.snapshot = &snapshot;
  options.snapshot_count = arguments.snapshot.empty() ? 0 : 1;
  options.parent = arguments.parent.c_str();
  options.tags = tags.data();
  options.tags_count = tags.size();
  options.where = arguments.where.c_str();
  options.spread = arguments.spread.c_str();
  options.wait = arguments.wait;
  TOOLS_TRY(const Op op, client.run(Kind::WRITE, aspen_daemon_spawn, options, arguments.text.c_str(),
                                    arguments.name.c_str()));
  const aspen_daemon_info_t& info = *aspen_op_daemon_info(op.get());
  return daemon_answer(common, daemon_json(info), fmt::format("{} runs on {}", info.name, info.host));
}

Result<Op> send_event(const Common& common, const DaemonArguments& arguments,
                      decltype(aspen_daemon_call) function) {
  TOOLS_TRY(const std::string event, read_value(arguments.text));
  MeshClient client(common);
  return client.run(Kind::WRITE, function, client.options(aspen_daemon_event_options_init),
                    arguments.name.c_str(), event.data(), event.size());
}

Result<int> call_daemon(const Common& common, const DaemonArguments& arguments) {
  TOOLS_TRY(const Op op, send_event(common, arguments, aspen_daemon_call));
  size_t size = 0;
  const uint8_t* reply = aspen_op_reply(op.get(), &size);
  Json document = {{"name", arguments.name}};
  add_bytes(document, "reply", bytes_of(reply, size));
  common.format == Format::JSON ? print_json(document) : print_reply(bytes_of(reply, size), false);
  return kExitOk;
}

Result<int> send_to_daemon(const Common& common, const DaemonArguments& arguments) {
  TOOLS_CHECK(send_event(common, arguments, aspen_daemon_send));
  return daemon_answer(common, {{"name", arguments.name}}, "the event is stored for " + arguments.name);
}

Result<int> subscribe_daemon(const Common& common, const DaemonArguments& arguments) {
  MeshClient client(common);
  TOOLS_CHECK(client.run(Kind::WRITE, aspen_daemon_subscribe, client.options(aspen_daemon_options_init),
                         arguments.name.c_str(), arguments.text.c_str()));
  return daemon_answer(common, {{"name", arguments.name}, {"pattern", arguments.text}},
                       arguments.name + " is subscribed to " + arguments.text);
}

Result<int> follow_with_daemon(const Common& common, const DaemonArguments& arguments) {
  MeshClient client(common);
  auto options = client.options(aspen_daemon_follow_options_init);
  options.start = arguments.start;
  TOOLS_CHECK(
      client.run(Kind::WRITE, aspen_daemon_follow, options, arguments.name.c_str(), arguments.text.c_str()));
  return daemon_answer(common, {{"name", arguments.name}, {"log", arguments.text}},
                       arguments.name + " follows " + arguments.text);
}

Result<int> migrate_daemon(const Common& common, const DaemonArguments& arguments) {
  MeshClient client(common);
  aspen_migrate_options_t options = client.options(aspen_migrate_options_init);
  TOOLS_TRY(const std::string host, peer_id(client, arguments.host));
  options.to = host.c_str();
  const auto migrate = [&](aspen_node_t* node, const char* name, aspen_migrate_options_t* given,
                           auto... rest) {
    if (!common.timeout_given) given->timeout_ns = 0;  // for each step
    return aspen_daemon_migrate(node, name, given, rest...);
  };
  TOOLS_TRY(const Op op, client.run(Kind::WRITE, migrate, options, arguments.name.c_str()));
  const aspen_migration_t& moved = *aspen_op_migration(op.get());
  return daemon_answer(
      common,
      {{"name", arguments.name}, {"host", moved.host}, {"epoch", moved.epoch}, {"pause_ns", moved.pause_ns}},
      fmt::format("{} runs on {}; it paused for {:.1f} ms", arguments.name, moved.host,
                  static_cast<double>(moved.pause_ns) / 1e6));
}

Result<int> rebalance_daemons(const Common& common, const DaemonArguments& arguments) {
  MeshClient client(common);
  const auto rebalance = [&](aspen_node_t* node, const char* kind, aspen_fleet_options_t* given,
                             auto... rest) {
    if (!common.timeout_given) given->timeout_ns = 0;  // for each step
    return aspen_daemon_rebalance(node, kind, given, rest...);
  };
  TOOLS_TRY(const Op op, client.run(Kind::WRITE, rebalance, client.options(aspen_fleet_options_init),
                                    arguments.text.c_str()));
  const aspen_rebalanced_t& done = *aspen_op_rebalanced(op.get());
  return daemon_answer(common, {{"daemons", done.daemons}, {"moved", done.moved}},
                       fmt::format("moved {} of {} daemons", done.moved, done.daemons));
}

Result<int> stop_daemon(const Common& common, const DaemonArguments& arguments) {
  MeshClient client(common);
  TOOLS_CHECK(client.run(Kind::WRITE, aspen_daemon_stop, client.options(aspen_daemon_options_init),
                         arguments.name.c_str()));
  return daemon_answer(common, {{"name", arguments.name}}, arguments.name + " is stopped");
}

int print_daemon_fields(const Common& common, const Json& document) {
  Json rows = Json::array();
  for (const auto& field : document.items())
    rows.push_back({{"field", field.key()}, {"value", field.value()}});
  common.format == Format::JSON ? print_json(document)
                                : print_rows(common.format, "fields", rows, {"field", "value"});
  return kExitOk;
}

Result<int> daemon_info(const Common& common, const DaemonArguments& arguments) {
  MeshClient client(common);
  TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_daemon_get, client.options(aspen_daemon_options_init),
                                    arguments.name.c_str()));
  return print_daemon_fields(common, daemon_json(*aspen_op_daemon_info(op.get())));
}

Result<int> daemon_stats(const Common& common, const DaemonArguments& arguments) {
  MeshClient client(common);
  TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_daemon_statistics,
                                    client.options(aspen_daemon_options_init), arguments.name.c_str()));
  const aspen_daemon_stats_t& stats = *aspen_op_daemon_stats(op.get());
  return print_daemon_fields(common, {{"position", stats.position},
                                      {"mailbox", stats.mailbox},
                                      {"mailbox_bytes", stats.mailbox_bytes},
                                      {"processed", stats.processed},
                                      {"failed", stats.failed},
                                      {"refused", stats.refused},
                                      {"busy_ns", stats.busy_ns},
                                      {"outputs", stats.outputs},
                                      {"outputs_pending", stats.outputs_pending},
                                      {"outputs_dropped", stats.outputs_dropped},
                                      {"timers", stats.timers},
                                      {"log_bytes", stats.log_bytes},
                                      {"checkpoint_position", stats.checkpoint_position},
                                      {"state_bytes", stats.state_bytes},
                                      {"quarantined", stats.quarantined},
                                      {"snapshot_error", daemon_text(stats.snapshot_error)}});
}

Result<int> export_to_blob(const Common& common, const DaemonArguments& arguments) {
  MeshClient client(common);
  auto options = client.options(aspen_daemon_snapshot_to_blob_options_init);
  options.code = arguments.code.c_str();
  options.pin = arguments.pin.c_str();
  TOOLS_TRY(const Op op,
            client.run(Kind::WRITE, aspen_daemon_snapshot_to_blob, options, arguments.name.c_str()));
  const aspen_snapshot_blob_t& blob = *aspen_op_snapshot_blob(op.get());
  common.format == Format::JSON ? print_json({{"name", arguments.name},
                                              {"position", blob.position},
                                              {"digest", blob.digest},
                                              {"size", blob.size}})
                                : fmt::print("{}\n", blob.digest);
  return kExitOk;
}

Result<int> export_daemon(const Common& common, const DaemonArguments& arguments) {
  if (!arguments.code.empty() || !arguments.pin.empty()) return export_to_blob(common, arguments);
  MeshClient client(common);
  const aspen_daemon_options_t options = client.options(aspen_daemon_options_init);
  TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_daemon_snapshot, options, arguments.name.c_str()));
  const aspen_saved_snapshot_t& saved = *aspen_op_saved_snapshot(op.get());
  std::string state;
  for (size_t offset = 0, size = 0; offset < saved.size; offset += size) {
    client.restart_deadline();
    TOOLS_TRY(const Op read,
              client.run(Kind::READ, aspen_daemon_snapshot_read, options, saved.id, saved.id_size, offset));
    const uint8_t* part = aspen_op_reply(read.get(), &size);
    state += bytes_of(part, size);
    if (common.format != Format::JSON) print_reply(std::exchange(state, {}), false);
  }
  Json document = {{"name", arguments.name}, {"position", saved.position}};
  add_bytes(document, "state", state);
  if (common.format == Format::JSON) print_json(document);
  return kExitOk;
}

Result<int> leave_quarantine(const Common& common, const DaemonArguments& arguments, uint64_t id) {
  MeshClient client(common);
  const char* name = arguments.name.c_str();
  TOOLS_CHECK(client.run(Kind::WRITE, arguments.retry ? aspen_daemon_retry : aspen_daemon_discard,
                         client.options(aspen_daemon_options_init), name, id));
  return daemon_answer(
      common, {{"name", name}, {"id", id}},
      fmt::format("quarantined event {} is {}", id, arguments.retry ? "sent again" : "discarded"));
}

// The ids are listed first, because an event that fails again returns with a new one.
Result<int> empty_quarantine(const Common& common, const DaemonArguments& arguments) {
  MeshClient client(common);
  const aspen_daemon_options_t options = client.options(aspen_daemon_options_init);
  const char* name = arguments.name.c_str();
  std::vector<uint64_t> ids;
  for (uint64_t after = 0;; after = ids.back()) {
    TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_daemon_quarantined, options, name, after));
    client.restart_deadline();
    const auto page = records(aspen_op_quarantined_event_list, op);
    if (page.empty()) break;
    for (const aspen_quarantined_event_t* event : page) ids.push_back(event->id);
  }
  const char* done = arguments.retry_all ? "sent again" : "discarded";
  std::optional<Failure> failure;
  size_t count = 0;
  for (const uint64_t id : ids) {
    const Result<Op> left = client.run(
        Kind::WRITE, arguments.retry_all ? aspen_daemon_retry : aspen_daemon_discard, options, name, id);
    client.restart_deadline();
    count += left ? 1 : 0;
    if (left) continue;
    failure = left.error();
    // A refused output must not hold back the others.
    if (failure->code != ASPEN_NOT_FOUND && failure->code != ASPEN_PERMISSION_DENIED) break;
  }
  const std::string text = fmt::format("{} of {} quarantined events are {}", count, ids.size(), done);
  if (!failure) return daemon_answer(common, {{"name", name}, {"count", count}}, text);
  failure->message = text + ": " + failure->message;
  return std::unexpected(*failure);
}

Result<int> daemon_quarantine(const Common& common, const DaemonArguments& arguments) {
  if (arguments.retry_all || arguments.discard_all) return empty_quarantine(common, arguments);
  if (const auto id = arguments.retry ? arguments.retry : arguments.discard)
    return leave_quarantine(common, arguments, *id);
  constexpr std::array kKinds{"message", "timer", "exit", "down"};
  MeshClient client(common);
  Json rows = Json::array();
  for (uint64_t after = 0;;) {
    TOOLS_TRY(const Op op,
              client.run(Kind::READ, aspen_daemon_quarantined, client.options(aspen_daemon_options_init),
                         arguments.name.c_str(), after));
    const auto page = records(aspen_op_quarantined_event_list, op);
    if (page.empty()) break;
    for (const aspen_quarantined_event_t* event : page) {
      rows.push_back({{"id", event->id},
                      {"position", event->position},
                      {"kind", kKinds.at(event->event)},
                      {"source", daemon_text(event->source)},
                      {"channel", daemon_text(event->channel)},
                      {"time_ns", event->time_ns},
                      {"attempts", event->attempts},
                      {"reason", event->reason},
                      {"target", daemon_text(event->target)}});
      add_bytes(rows.back(), "data",
                common.format == Format::JSON ? std::string(data_of(*event)) : display(data_of(*event), 40));
    }
    after = page.back()->id;
  }
  print_rows(common.format, "events", rows, {"id", "position", "kind", "attempts", "data", "reason"});
  return kExitOk;
}

void add_quarantine_options(CLI::App* quarantine, DaemonArguments& arguments) {
  quarantine->add_option("--retry", arguments.retry, "deliver this event or output again")
      ->transform(Program::whole_number())
      ->option_text("ID");
  quarantine->add_option("--discard", arguments.discard, "delete this event")
      ->transform(Program::whole_number())
      ->excludes("--retry")
      ->option_text("ID");
  quarantine->add_flag("--retry-all", arguments.retry_all, "deliver all again, oldest first")
      ->excludes("--retry", "--discard")
      ->option_text(" ");
  quarantine->add_flag("--discard-all", arguments.discard_all, "delete all")
      ->excludes("--retry", "--discard", "--retry-all")
      ->option_text(" ");
}

void add_snapshot_options(CLI::App* snapshot, DaemonArguments& arguments) {
  snapshot
      ->add_option("--code", arguments.code,
                   "store the state as a blob with this erasure code, and print its digest")
      ->option_text("K+M");
  snapshot
      ->add_option("--pin", arguments.pin, "store the state as a blob with this pin, and print its digest")
      ->option_text("NAME");
}

void add_spawn_options(CLI::App* spawn, DaemonArguments& arguments) {
  spawn->add_flag("--wait", arguments.wait, "wait until a host fits, for at most --timeout");
  spawn->add_flag("--volatile", arguments.is_volatile,
                  "log no events; a crash returns to the last checkpoint");
  Program::add_time(spawn, "--checkpoint-interval", arguments.checkpoint_interval_ns,
                    "from an event to the next checkpoint; 5s if volatile");
  spawn->add_option("--mailbox", arguments.mailbox, "unprocessed events at which senders wait; default: 4096")
      ->transform(Program::whole_number())
      ->option_text("N");
  spawn->add_flag("--reject-when-full", arguments.reject_when_full, "senders fail instead of waiting");
  spawn->add_flag("--restart-on-error", arguments.restart_on_error, "an exception crashes the daemon");
  spawn->add_option("--attempts-max", arguments.attempts_max, "crashes until an event is quarantined")
      ->transform(Program::whole_number())
      ->option_text("N");
  spawn->add_option("--snapshot", arguments.snapshot, "the initial state; - for standard input")
      ->option_text("FILE");
  spawn->add_option("--parent", arguments.parent, "copy the initial state from this daemon")
      ->option_text("NAME");
  spawn->add_option("--tag", arguments.tags, "a tag that its host must have; repeatable")
      ->allow_extra_args(false)
      ->option_text("TAG");
  spawn->add_option("--where", arguments.where, "its host must match; see `aspen find`")
      ->option_text("PREDICATE");
  spawn->add_option("--spread", arguments.spread, "spread over the values of the hosts' tags KEY=VALUE")
      ->option_text("KEY");
}

}  // namespace

void add_daemon(Program& program) {
  CLI::App* group = program.group("daemon", "start, call, migrate and stop daemons", kDaemonHelp);
  auto arguments = std::make_shared<DaemonArguments>();
  const auto add = [&](const char* name, const char* description, const char* example,
                       decltype(&stop_daemon) run) {
    CLI::App* command = program.command(
        group, name, description, fmt::format("Examples:\n  aspen daemon {} {}", name, example),
        [&program, arguments, run] { return run(program.common(), *arguments); });
    program.add_network(command);
    return command;
  };
  const auto named = [&](CLI::App* command) {
    command->add_option("NAME", arguments->name, "the daemon's name")->option_text(" ")->required();
    return command;
  };
  add("list", "list daemons with their hosts, versions and problems", "-o json", list_daemons);
  CLI::App* spawn = add("spawn", "start a daemon", "counter visits", spawn_daemon);
  spawn->add_option("KIND", arguments->text, "a kind that a running program has registered")
      ->option_text(" ")
      ->required();
  named(spawn)
      ->add_option("--on", arguments->host, "the host's id or a unique prefix; default: any host of the kind")
      ->option_text("NODE_ID");
  add_spawn_options(spawn, *arguments);
  for (CLI::App* command :
       {add("call", "send an event and print the reply", "visits 1", call_daemon),
        add("send", "send an event without waiting for the reply", "visits 1", send_to_daemon)}) {
    named(command)
        ->add_option("DATA", arguments->text, "the event: text, @FILE, or - for standard input")
        ->option_text(" ");
  }
  named(add("subscribe", "deliver a channel's messages to a daemon", "visits 'pages/>'", subscribe_daemon))
      ->add_option("PATTERN", arguments->text, "as for `aspen sub`")
      ->option_text(" ")
      ->required();
  CLI::App* follow = named(add("follow", "deliver each record of an event log to a daemon once",
                               "index orders", follow_with_daemon));
  follow->add_option("LOG", arguments->text, "the log's name")->option_text(" ")->required();
  follow->add_option("--start", arguments->start, "the first offset; default: the oldest record")
      ->transform(Program::whole_number())
      ->option_text("OFFSET");
  named(add("migrate", "move a running daemon to another host", "visits", migrate_daemon))
      ->add_option("NODE_ID,--to", arguments->host,
                   "the new host's id or a unique prefix; default: any other host")
      ->option_text("NODE_ID");
  add("rebalance", "move daemons to hosts that have fewer", "counter", rebalance_daemons)
      ->add_option("KIND", arguments->text, "default: all kinds");
  named(add("info", "show where a daemon runs, its problem and its last exit", "visits", daemon_info));
  named(add("stats", "show a daemon's mailbox, outputs, timers and log", "visits", daemon_stats));
  add_snapshot_options(
      named(add("snapshot", "take a checkpoint and print the state", "visits > visits.state", export_daemon)),
      *arguments);
  add_quarantine_options(
      named(add("quarantine", "list, retry or discard a daemon's failed events and outputs", "visits",
                daemon_quarantine)),
      *arguments);
  add_daemon_history(program, group);
  named(add("stop", "stop a daemon and delete its state", "visits", stop_daemon));
}

}  // namespace aspen::tools
