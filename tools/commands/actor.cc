// aspen actor: call, list, info, delete, set-state, dead, retry, discard.
#include "tools/support/mesh_client.h"

namespace aspen::tools {
namespace {

constexpr const char* kActorHelp =
    R"(An actor is an object with methods, whose state is stored after each call. It runs in a program that has
registered its kind, and its first call creates it (docs/guides/actors.md).)";

struct ActorArguments {
  std::string kind;
  std::string id;
  std::string method;
  std::string params = "[]";
  std::string idempotency_key;
  std::string state;
  std::optional<uint32_t> version;
};

Json actor_json(const aspen_actor_info_t& info) {
  return {{"name", info.name},
          {"kind", info.kind},
          {"id", info.id},
          {"host", *info.host != '\0' ? Json(info.host) : Json()},
          {"version", info.version},
          {"state_bytes", info.state_bytes},
          {"timers", texts(info.timers, info.timers_count)},
          {"outputs_pending", info.outputs_pending}};
}

Result<int> call_actor(const Common& common, const ActorArguments& arguments) {
  TOOLS_TRY(const std::string params, read_value(arguments.params));
  MeshClient client(common);
  aspen_actor_call_options_t options = client.options(aspen_actor_call_options_init);
  options.idempotency_key = arguments.idempotency_key.c_str();
  TOOLS_TRY(const Op op,
            client.run(Kind::WRITE, aspen_actor_call, options, arguments.kind.c_str(), arguments.id.c_str(),
                       arguments.method.c_str(), params.data(), params.size()));
  size_t size = 0;
  const uint8_t* data = aspen_op_reply(op.get(), &size);
  const std::string reply(bytes_of(data, size));
  print_body(reply, Json::accept(reply), common.format);
  return kExitOk;
}

Result<int> list_actors(const Common& common, const ActorArguments& arguments) {
  MeshClient client(common);
  aspen_actor_list_options_t options = client.options(aspen_actor_list_options_init);
  options.kind = arguments.kind.c_str();
  Json rows = Json::array();
  for (std::string after;; client.restart_deadline()) {
    TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_actor_list, options, after.c_str()));
    const auto page = records(aspen_op_actor_info_list, op);
    if (page.empty()) break;
    for (const aspen_actor_info_t* info : page) rows.push_back(actor_json(*info));
    after = page.back()->name;
  }
  print_rows(common.format, "actors", rows, {"kind", "id", "version", "state_bytes", "timers", "host"});
  return kExitOk;
}

Result<int> actor_info(const Common& common, const ActorArguments& arguments) {
  MeshClient client(common);
  TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_actor_get, client.options(aspen_actor_options_init),
                                    arguments.kind.c_str(), arguments.id.c_str()));
  const aspen_actor_info_t& info = *aspen_op_actor_info(op.get());
  Json document = actor_json(info);
  add_bytes(document, "state", bytes_of(static_cast<const uint8_t*>(info.state), info.state_size));
  Json rows = Json::array();
  for (const auto& field : document.items()) {
    if (field.key() != "state_base64" || document.at("state").is_null())
      rows.push_back({{"field", field.key()}, {"value", field.value()}});
  }
  common.format == Format::JSON ? print_json(document)
                                : print_rows(common.format, "fields", rows, {"field", "value"});
  return kExitOk;
}

Result<int> delete_actor(const Common& common, const ActorArguments& arguments) {
  MeshClient client(common);
  TOOLS_CHECK(client.run(Kind::WRITE, aspen_actor_delete, client.options(aspen_actor_options_init),
                         arguments.kind.c_str(), arguments.id.c_str()));
  const std::string name = arguments.kind + '/' + arguments.id;
  common.format == Format::JSON ? print_json({{"name", name}}) : print_reply(name + " is deleted", true);
  return kExitOk;
}

Result<int> set_actor_state(const Common& common, const ActorArguments& arguments) {
  TOOLS_TRY(const std::string state, read_value(arguments.state));
  const std::string name = arguments.kind + '/' + arguments.id;
  MeshClient client(common);
  TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_actor_get, client.options(aspen_actor_options_init),
                                    arguments.kind.c_str(), arguments.id.c_str()));
  const aspen_actor_info_t& info = *aspen_op_actor_info(op.get());
  const std::string_view before = bytes_of(static_cast<const uint8_t*>(info.state), info.state_size);
  if (!arguments.version && before.starts_with('{') && Json::accept(before) && !Json::accept(state))
    return fail(ASPEN_INVALID_ARGUMENT,
                "the stored state is JSON, and the new one is not; correct it, or give --state-version");
  aspen_actor_set_state_options_t options = client.options(aspen_actor_set_state_options_init);
  options.sets_version = arguments.version ? 1 : 0;
  options.version = arguments.version.value_or(0);
  TOOLS_CHECK(client.run(Kind::WRITE, aspen_actor_set_state, options, arguments.kind.c_str(),
                         arguments.id.c_str(), state.data(), state.size()));
  common.format == Format::JSON ? print_json({{"name", name}})
                                : print_reply(name + " has the new state", true);
  return kExitOk;
}

// All of the kind, or those of one actor, or one.
Result<Json> find_dead_letters(MeshClient& client, const ActorArguments& arguments) {
  Json rows = Json::array();
  const std::string wanted = arguments.kind + '/' + arguments.id;
  for (std::string after;; client.restart_deadline()) {
    aspen_actor_list_options_t options = client.options(aspen_actor_list_options_init);
    options.kind = arguments.kind.c_str();
    TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_actor_dead_letters, options, after.c_str()));
    const auto page = records(aspen_op_actor_dead_letter_list, op);
    if (page.empty()) return rows;
    for (const aspen_actor_dead_letter_t* one : page) {
      after = one->name;
      if (!arguments.id.empty() && arguments.id != one->id && arguments.id != after && wanted != after)
        continue;
      Json row{{"name", one->name},     {"kind", one->kind},
               {"id", one->id},         {"method", one->method},
               {"timer", one->timer},   {"sender", one->sender},
               {"reason", one->reason}, {"failed_at_ms", one->failed_at_ms}};
      add_bytes(row, "arguments", bytes_of(static_cast<const uint8_t*>(one->params), one->params_size));
      rows.push_back(std::move(row));
    }
  }
}

Result<int> list_dead_letters(const Common& common, const ActorArguments& arguments) {
  MeshClient client(common);
  TOOLS_TRY(const Json rows, find_dead_letters(client, arguments));
  print_rows(common.format, "dead_letters", rows, {"name", "method", "arguments", "reason"});
  return kExitOk;
}

template <bool kDiscard>
Result<int> settle_dead_letters(const Common& common, const ActorArguments& arguments) {
  MeshClient client(common);
  TOOLS_TRY(const Json rows, find_dead_letters(client, arguments));
  if (rows.empty() && !arguments.id.empty())
    return fail(ASPEN_NOT_FOUND, "the kind {:?} has no dead letter for {:?}", arguments.kind, arguments.id);
  size_t settled = 0;
  Result<> first_failure;
  for (const Json& row : rows) {
    client.restart_deadline();
    const Result<Op> done =
        client.run(Kind::WRITE, kDiscard ? aspen_actor_discard : aspen_actor_retry,
                   client.options(aspen_actor_options_init), row.at("name").get<std::string>().c_str());
    settled += done ? 1 : 0;
    if (!done && first_failure) first_failure = std::unexpected(done.error());
    // One letter's failure does not stop the others, but a cluster or a kind that does not answer does.
    if (!done && done.error().maybe_applied.value_or(false)) break;
    if (!done && done.error().code == ASPEN_DEADLINE_EXCEEDED) break;
  }
  const char* verb = kDiscard ? "discarded" : "retried";
  if (common.format == Format::JSON) {
    print_json({{verb, settled}, {"left", rows.size() - settled}});
  } else {
    fmt::print("{} {}{}\n", settled, verb,
               first_failure ? "" : fmt::format(", {} left", rows.size() - settled));
  }
  TOOLS_CHECK(first_failure);
  return kExitOk;
}

}  // namespace

void add_actor(Program& program) {
  CLI::App* group = program.group("actor", "call, inspect, repair and delete actors", kActorHelp);
  auto arguments = std::make_shared<ActorArguments>();
  const auto add = [&](const char* name, const char* description, const char* example,
                       decltype(&call_actor) run, const char* patience = "for the whole command") {
    CLI::App* command = program.command(
        group, name, description, fmt::format("Examples:\n  aspen actor {} {}", name, example),
        [&program, arguments, run] { return run(program.common(), *arguments); });
    program.add_network(command, patience);
    return command;
  };
  const auto named = [&](CLI::App* command) {
    command->add_option("KIND", arguments->kind, "the actor's kind")->option_text(" ")->required();
    command->add_option("ID", arguments->id, "its id within the kind")->option_text(" ")->required();
    return command;
  };
  CLI::App* call =
      named(add("call", "call a method and print its result", R"(cart ada add '["tea", 2]')", call_actor));
  call->add_option("METHOD", arguments->method, "the method's name")->option_text(" ")->required();
  call->add_option("ARGUMENTS", arguments->params, "a JSON array, @FILE, or - for standard input")
      ->option_text(" ");
  call->add_option("--idempotency-key", arguments->idempotency_key,
                   "for a day, another call with this key gets the same reply and does not run")
      ->option_text("KEY");
  add("list", "list actors with their versions, sizes and timers", "cart", list_actors, "for each page")
      ->add_option("KIND", arguments->kind, "default: all kinds")
      ->option_text(" ");
  named(add("info", "show an actor's stored state, timers and host", "cart ada", actor_info));
  named(add("delete", "delete an actor's state, timers and dead letters", "cart ada", delete_actor));
  CLI::App* set = named(add("set-state", "replace an actor's stored state, to repair it",
                            R"(cart ada '{"items": {}}')", set_actor_state));
  set->add_option("STATE", arguments->state, "the whole state, @FILE, or - for standard input")
      ->option_text(" ")
      ->required();
  set->add_option("--state-version", arguments->version,
                  "the kind's version that it is for; default: unchanged")
      ->option_text("N");
  CLI::App* dead = add("dead", "list the one-way calls and timers that failed", "cart", list_dead_letters,
                       "for each page");
  dead->add_option("KIND", arguments->kind, "default: all kinds")->option_text(" ");
  for (CLI::App* command :
       {add("retry", "run dead letters again", "cart", settle_dead_letters<false>, "for each letter"),
        add("discard", "delete dead letters", "cart ada", settle_dead_letters<true>, "for each letter")}) {
    command->add_option("KIND", arguments->kind, "the actors' kind")->option_text(" ")->required();
    command->add_option("WHICH", arguments->id, "an actor's id, or a letter's name; default: all of the kind")
        ->option_text(" ");
  }
}

}  // namespace aspen::tools
