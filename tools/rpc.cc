// aspen call and aspen services.
#include "tools/json_input.h"
#include "tools/mesh_client.h"

namespace aspen::tools {
namespace {

constexpr const char* kCallHelp =
    R"(Waits for a provider until --timeout. Prints a JSON reply as a line and a raw reply as it is; with
-o json a raw reply is {"data","data_base64"}.

Examples:
  aspen call math.add '{"numbers": [1, 2]}'
  aspen call files.digest --raw @photo.jpg
  aspen call files.read '{"path": "a"}' --stream)";

constexpr const char* kServicesHelp = R"(Examples:
  aspen services
  aspen services -o json | jq -r '.services[].name')";

struct CallArguments {
  std::string target;
  std::string request;
  bool raw = false;
  bool stream = false;
};

void print_body(const aspen_rpc_body_t& body, Format format) {
  if (body.encoding == ASPEN_ENCODING_JSON) {
    // The engine has validated it. It is not parsed here, which would round large numbers.
    std::puts(json_line(data_of(body)).c_str());
    std::fflush(stdout);
  } else if (format == Format::JSON) {
    Json document;
    add_bytes(document, "data", data_of(body));
    print_json(document);
  } else {
    print_reply(data_of(body), false);
  }
}

Result<int> call_method(const Common& common, const CallArguments& arguments) {
  TOOLS_TRY(std::string request, read_value(arguments.request));
  if (!arguments.raw && arguments.request.empty()) request = "null";
  if (!arguments.raw) {
    TOOLS_TRY(request, decode_text_file(request));
    if (const Result<> valid = check_json(request); !valid) {
      return std::unexpected(Failure{ASPEN_INVALID_ARGUMENT,
                                     "the request is not valid JSON: " + valid.error().message, false,
                                     "correct it, or send it as bytes with --raw"});
    }
  }
  MeshClient client(common);
  const auto start = [&](auto function, auto init) {
    return client.run(Kind::WRITE, function, client.options(init), arguments.target.c_str(), request.data(),
                      request.size(), arguments.raw ? ASPEN_ENCODING_RAW : ASPEN_ENCODING_JSON);
  };
  if (!arguments.stream) {
    TOOLS_TRY(const Op op, start(aspen_rpc_call, aspen_rpc_call_options_init));
    print_body(*aspen_op_rpc_body(op.get()), common.format);
    return kExitOk;
  }
  TOOLS_TRY(const Op accepted, start(aspen_rpc_call_stream, aspen_rpc_stream_options_init));
  const auto stream = owned(aspen_op_take_rpc_stream(accepted.get()), aspen_rpc_stream_free);
  while (std::ferror(stdout) == 0) {
    if (client.interrupted()) return fail(ASPEN_CANCELLED, "the stream was ended by a signal");
    TOOLS_TRY(const Op op, client.next(aspen_rpc_stream_next, stream.get()));
    const auto parts = records(aspen_op_rpc_body_list, op);
    if (parts.empty()) break;
    for (const aspen_rpc_body_t* part : parts) print_body(*part, common.format);
  }
  return kExitOk;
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
  program.add_network(command, "until the reply or a stream's start");

  program.add_network(program.command(program.root(), "services",
                                      "list services, their methods and providers", kServicesHelp,
                                      [&program] { return list_services(program.common()); }));
}

}  // namespace aspen::tools
