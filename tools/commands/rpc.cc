// aspen call and aspen services.
#include "core/base/redact.h"
#include "tools/support/headers.h"
#include "tools/support/json_input.h"
#include "tools/support/mesh_client.h"
#include "tools/support/request_sender.h"

namespace aspen::tools {
namespace {

constexpr const char* kCallHelp =
    R"(Waits for a provider until --timeout. Prints a JSON reply as a line and a raw reply as it is; with
-o json a raw reply is {"data","data_base64"}.

--all and --need print a line for each reply, after its provider's id; with -o json it is {"node"} with
"value", the members of a raw reply, or "error". With --all the exit code is 1 if any provider failed.

Examples:
  aspen call math.add '{"numbers": [1, 2]}'
  aspen call files.digest --raw @photo.jpg
  aspen call files.read '{"path": "a"}' --stream
  aspen call files.write --raw --stream-input -H path=a < photo.jpg
  aspen call shop.buy 7 --idempotency-key order-7 --attempts 3
  aspen call cache.size --all
  aspen call replica.read 7 --need 2)";

constexpr const char* kServicesHelp = R"(Examples:
  aspen services
  aspen services -o json | jq -r '.services[].name')";

struct CallArguments {
  std::string target;
  std::string request;
  bool raw = false;
  bool stream = false;
  bool stream_input = false;
  bool nearest = false;
  bool fail_fast = false;
  bool all = false;
  uint32_t need = 0;
  std::vector<std::string> headers;
  std::vector<std::string> tags;
  std::string where;
  std::string key;
  std::string provider;
  std::string idempotency_key;
  aspen_rpc_call_options_t options = {};
};

Result<std::string> read_request(const CallArguments& arguments) {
  if (arguments.raw) return read_value(arguments.request);
  if (arguments.request.empty()) return "null";
  TOOLS_TRY(std::string request, read_value(arguments.request));
  TOOLS_TRY(request, decode_text_file(request));
  const Result<> valid = check_json(request);
  if (valid) return request;
  return std::unexpected(Failure{ASPEN_INVALID_ARGUMENT,
                                 "the request is not valid JSON: " + valid.error().message, false,
                                 "correct it, or send it as bytes with --raw"});
}

Result<Op> start_call(MeshClient& client, CallArguments arguments) {
  TOOLS_TRY(const std::string request, read_request(arguments));
  client.restart_deadline();
  TOOLS_TRY(const std::vector<aspen_header_t> headers, split_headers(arguments.headers));
  std::vector<const char*> tags(arguments.tags.size());
  std::ranges::transform(arguments.tags, tags.begin(), &std::string::c_str);
  aspen_rpc_call_options_t& options = arguments.options;
  options.headers = headers.data();
  options.headers_count = headers.size();
  options.tags = tags.data();
  options.tags_count = tags.size();
  options.routing = arguments.nearest ? ASPEN_ROUTING_NEAREST : ASPEN_ROUTING_ROUND_ROBIN;
  options.fail_fast = arguments.fail_fast ? 1 : 0;
  options.where = arguments.where.c_str();
  options.key = arguments.key.c_str();
  options.provider = arguments.provider.c_str();
  options.idempotency_key = arguments.idempotency_key.c_str();
  const char* target = arguments.target.c_str();
  if (arguments.stream_input)
    return client.run(Kind::WRITE, aspen_rpc_open, options, target, arguments.stream);
  const int32_t encoding = arguments.raw ? ASPEN_ENCODING_RAW : ASPEN_ENCODING_JSON;
  if (arguments.all || arguments.need > 0) {
    return client.run(Kind::WRITE, aspen_rpc_call_all, options, target, request.data(), request.size(),
                      encoding, arguments.need);
  }
  return client.run(Kind::WRITE, arguments.stream ? aspen_rpc_call_stream : aspen_rpc_call, options, target,
                    request.data(), request.size(), encoding);
}

std::string provider_reply_line(const aspen_rpc_reply_t& reply, Format format) {
  const bool json = reply.encoding == ASPEN_ENCODING_JSON;
  const char* error = reply.code != 0 ? aspen_error_name(static_cast<int32_t>(reply.code)) : nullptr;
  if (format != Format::JSON) {
    if (error != nullptr)
      return fmt::format("{}  error {}: {}", reply.node, error, safe_message(reply.message));
    return fmt::format("{}  {}", reply.node, json ? json_line(data_of(reply)) : display(data_of(reply), 0));
  }
  Json document = {{"node", reply.node}};
  if (error != nullptr) {
    const std::string reason = aspen_error_reason(static_cast<int32_t>(reply.code), reply.message);
    document["error"] = {{"code", error},
                         {"reason", reason.empty() ? Json() : Json(reason)},
                         {"message", redact_tickets(reply.message)},
                         {"applied", reply.maybe_applied != 0 ? "maybe" : "no"}};
    if (reply.application_status != 0) document["error"]["status"] = reply.application_status;
  } else if (json) {  // it is not parsed, which would round large numbers
    return fmt::format(R"({{"node":"{}","value":{}}})", reply.node, json_line(data_of(reply)));
  } else {
    add_bytes(document, "data", data_of(reply));
  }
  return json_text(document);
}

int print_provider_replies(const Op& op, Format format) {
  int exit_code = kExitOk;
  const auto replies = records(aspen_op_rpc_reply_list, op);
  if (!replies.empty() && replies.front()->maybe_incomplete != 0)
    fmt::print(stderr, "warning: the members did not answer in time, so new providers may be missing\n");
  for (const aspen_rpc_reply_t* reply : replies) {
    std::puts(provider_reply_line(*reply, format).c_str());
    if (reply->code != 0) exit_code = kExitFailed;
  }
  return exit_code;
}

Result<int> print_parts(MeshClient& client, aspen_rpc_stream_t* stream, Format format) {
  while (std::ferror(stdout) == 0) {
    if (client.interrupted()) return fail(ASPEN_CANCELLED, "the stream was ended by a signal");
    TOOLS_TRY(const Op op, client.next(aspen_rpc_stream_next, stream));
    const auto parts = records(aspen_op_rpc_body_list, op);
    if (parts.empty()) break;
    for (const aspen_rpc_body_t* part : parts)
      print_body(data_of(*part), part->encoding == ASPEN_ENCODING_JSON, format);
  }
  return kExitOk;
}

Result<int> call_method(const Common& common, const CallArguments& arguments) {
  MeshClient client(common);
  TOOLS_TRY(const Op op, start_call(client, arguments));
  if (arguments.all || arguments.need > 0) return print_provider_replies(op, common.format);
  const auto stream = owned(aspen_op_take_rpc_stream(op.get()), aspen_rpc_stream_free);
  if (!stream) {
    const aspen_rpc_body_t& reply = *aspen_op_rpc_body(op.get());
    print_body(data_of(reply), reply.encoding == ASPEN_ENCODING_JSON, common.format);
    return kExitOk;
  }
  if (!arguments.stream_input) return print_parts(client, stream.get(), common.format);
  RequestSender sender(stream.get(), arguments.raw);
  Result<int> printed = print_parts(client, stream.get(), common.format);
  TOOLS_CHECK(sender.stop());
  return printed;
}

void add_call_options(CLI::App* command, CallArguments& arguments) {
  const auto add = [command](const char* name, auto& value, const char* text, const char* description) {
    return command->add_option(name, value, description)->option_text(text)->allow_extra_args(false);
  };
  aspen_rpc_call_options_t& options = arguments.options;
  aspen_rpc_call_options_init(&options, sizeof options);
  add("-H,--header", arguments.headers, "NAME=VALUE", "a header for the handler; repeatable");
  add("--provider", arguments.provider, "NODE", "use only the node with this id");
  add("--tag", arguments.tags, "TAG", "use only nodes with this tag; repeatable");
  add("--where", arguments.where, "PREDICATE", "use only nodes that match; see `aspen find`");
  add("--key", arguments.key, "KEY", "calls with the same key go to the same provider");
  command->add_flag("--nearest", arguments.nearest, "prefer the shortest round-trip time");
  command->add_flag("--fail-fast", arguments.fail_fast, "fail at once if there is no provider");
  add("--idempotency-key", arguments.idempotency_key, "KEY", "allow repeating a call that may have run");
  add("--attempts", options.attempts_max, "N", "attempts, including the first; default: 1")
      ->transform(Program::whole_number());
  Program::add_time(command, "--attempt-timeout", options.attempt_timeout_ns, "limit of each attempt");
  Program::add_time(command, "--backoff", options.backoff_ns,
                    "longest wait before the first retry; default: 50ms");
  Program::add_time(command, "--hedge-after", options.hedge_after_ns, "when to ask a second provider");
}

Result<int> list_services(const Common& common) {
  MeshClient client(common);
  TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_rpc_services, client.options(aspen_rpc_options_init)));
  Json rows = Json::array();
  for (const aspen_service_info_t* service : records(aspen_op_service_info_list, op)) {
    rows.push_back({{"name", service->name},
                    {"methods", texts(service->methods, service->methods_count)},
                    {"providers", texts(service->providers, service->providers_count)}});
  }
  print_rows(common.format, "services", rows, {"name", "methods", "providers"});
  return kExitOk;
}

}  // namespace

void add_rpc(Program& program) {
  auto arguments = std::make_shared<CallArguments>();
  CLI::App* command =
      program.command(program.root(), "call", "call a method of a service", kCallHelp,
                      [&program, arguments] { return call_method(program.common(), *arguments); });
  command->add_option("TARGET", arguments->target, "SERVICE.METHOD")->option_text(" ")->required();
  command
      ->add_option("JSON", arguments->request,
                   "the request: text, @FILE, or - for standard input; default: null")
      ->option_text(" ");
  command->add_flag("--raw", arguments->raw, "send the request as bytes, not as JSON");
  command->add_flag("--stream", arguments->stream, "the method replies in parts; print each");
  command
      ->add_flag("--stream-input", arguments->stream_input,
                 "send standard input in parts: lines, or --raw chunks")
      ->excludes("JSON");
  command->add_flag("--all", arguments->all, "call every provider")->excludes("--stream", "--stream-input");
  command->add_option("--need", arguments->need, "call every provider, and keep the first M replies")
      ->option_text("M")
      ->transform(Program::whole_number())
      ->check(CLI::Range(1U, UINT32_MAX))
      ->excludes("--all", "--stream", "--stream-input");
  add_call_options(command, *arguments);
  program.add_network(command, "until the reply or a stream's start");

  program.add_network(program.command(program.root(), "services",
                                      "list services, their methods and providers", kServicesHelp,
                                      [&program] { return list_services(program.common()); }));
}

}  // namespace aspen::tools
