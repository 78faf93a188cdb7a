// aspen daemon: list, spawn, call, send, subscribe, migrate, stop.
#include "tools/mesh_client.h"
#include "tools/node_ids.h"

namespace aspen::tools {
namespace {

constexpr const char* kDaemonHelp =
    R"(A daemon is a named, stateful event processor. It runs in a program that has registered its kind, and
restarts in another one when that program dies (docs/daemons.md).)";

struct DaemonArguments {
  std::string name;
  std::string text;  // the command's other argument: a kind, an event or a pattern
  std::string host;
};

Json daemon_json(const aspen_daemon_info_t& info) {
  return {{"name", info.name},
          {"kind", info.kind},
          {"phase", info.phase},
          {"epoch", info.epoch},
          {"host", *info.host != '\0' ? Json(info.host) : Json()},
          {"subscriptions", texts(info.subscriptions, info.subscriptions_count)}};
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
  print_rows(common.format, "daemons", rows, {"name", "kind", "phase", "epoch", "host", "subscriptions"});
  return kExitOk;
}

Result<int> spawn_daemon(const Common& common, const DaemonArguments& arguments) {
  MeshClient client(common);
  aspen_spawn_options_t options = client.options(aspen_spawn_options_init);
  TOOLS_TRY(const std::string host, peer_id(client, arguments.host));
  options.on = host.c_str();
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

Result<int> migrate_daemon(const Common& common, const DaemonArguments& arguments) {
  MeshClient client(common);
  aspen_migrate_options_t options = client.options(aspen_migrate_options_init);
  TOOLS_TRY(const std::string host, peer_id(client, arguments.host));
  options.to = host.c_str();
  TOOLS_TRY(const Op op, client.run(Kind::WRITE, aspen_daemon_migrate, options, arguments.name.c_str()));
  const aspen_migration_t& moved = *aspen_op_migration(op.get());
  return daemon_answer(
      common,
      {{"name", arguments.name}, {"host", moved.host}, {"epoch", moved.epoch}, {"pause_ns", moved.pause_ns}},
      fmt::format("{} runs on {}; it paused for {:.1f} ms", arguments.name, moved.host,
                  static_cast<double>(moved.pause_ns) / 1e6));
}

Result<int> stop_daemon(const Common& common, const DaemonArguments& arguments) {
  MeshClient client(common);
  TOOLS_CHECK(client.run(Kind::WRITE, aspen_daemon_stop, client.options(aspen_daemon_options_init),
                         arguments.name.c_str()));
  return daemon_answer(common, {{"name", arguments.name}}, arguments.name + " is stopped");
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
  add("list", "list daemons and their hosts", "-o json", list_daemons);
  CLI::App* spawn = add("spawn", "start a daemon", "counter visits", spawn_daemon);
  spawn->add_option("KIND", arguments->text, "a kind that a running program has registered")
      ->option_text(" ")
      ->required();
  named(spawn)
      ->add_option("--on", arguments->host, "the host's id or a unique prefix; default: any host of the kind")
      ->option_text("NODE_ID");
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
  named(add("migrate", "move a running daemon to another host", "visits", migrate_daemon))
      ->add_option("NODE_ID,--to", arguments->host,
                   "the new host's id or a unique prefix; default: any other host")
      ->option_text("NODE_ID");
  named(add("stop", "stop a daemon and delete its state", "visits", stop_daemon));
}

}  // namespace aspen::tools
