// aspen wasm: host, run, deploy, remove, list.
#include <filesystem>

#include "tools/support/bytes_text.h"
#include "tools/support/job_options.h"
#include "tools/support/streams.h"

namespace aspen::tools {
namespace {

struct WasmArguments {
  std::string name, module, input, entry, pool, library, role, cache;
  std::vector<std::string> allow, names, args, env, directories;
  uint64_t memory_bytes = 0, fuel = 0;
  uint32_t children = 0, concurrency = 0, instances = 0, version = 0;
  int64_t time_limit_ns = 0, compile_time_limit_ns = 0;
  std::vector<const char*> allow_pointers, arg_pointers, env_pointers, directory_pointers;

  template <typename Options>
  Options grant(Options options) {
    allow_pointers = c_strings(allow);
    options.pool = pool.c_str();
    options.allow = allow_pointers.data();
    options.allow_count = allow_pointers.size();
    options.memory_bytes = memory_bytes;
    options.fuel = fuel;
    options.children = children;
    options.time_limit_ns = time_limit_ns;
    directory_pointers = c_strings(directories);
    options.directories = directory_pointers.data();
    options.directories_count = directory_pointers.size();
    if constexpr (requires { options.arguments; }) {
      arg_pointers = c_strings(args);
      options.arguments = arg_pointers.data();
      options.arguments_count = arg_pointers.size();
      env_pointers = c_strings(env);
      options.environment = env_pointers.data();
      options.environment_count = env_pointers.size();
    }
    return options;
  }

  // A file's bytes, or a digest.
  Result<std::string> code() const {
    std::error_code error;
    if (module.size() == 64 && module.find_first_not_of("0123456789abcdefABCDEF") == std::string::npos &&
        !std::filesystem::exists(module, error))
      return module;
    return read_file(module, aspen_limit_get(ASPEN_LIMIT_WASM_MODULE_BYTES));
  }
};

Json deployment_json(const aspen_wasm_deployment_t& row) {
  const auto or_null = [](auto limit) { return limit != 0 ? Json(limit) : Json(); };
  return {{"name", row.name},
          {"role", row.role},
          {"pool", row.pool},
          {"digest", row.digest},
          {"hosts", row.hosts},
          {"allow", texts(row.allow, row.allow_count)},
          {"memory_bytes", or_null(row.memory_bytes)},
          {"fuel", or_null(row.fuel)},
          {"children", row.children},
          {"time_limit_ms", or_null(row.time_limit_ns / 1'000'000)},
          {"methods", texts(row.methods, row.methods_count)},
          {"version", row.version},
          {"directories", texts(row.directories, row.directories_count)}};
}

Result<int> wasm_host(const Common& common, WasmArguments& arguments) {
  MeshClient client(common);
  aspen_wasm_start_host_options_t options =
      arguments.grant(client.options(aspen_wasm_start_host_options_init));
  options.concurrency = arguments.concurrency;
  options.instances = arguments.instances;
  options.library = arguments.library.c_str();
  options.cache = arguments.cache.c_str();
  options.compile_time_limit_ns = arguments.compile_time_limit_ns;
  const std::vector<const char*> names = c_strings(arguments.names);
  options.names = names.data();
  options.names_count = names.size();
  TOOLS_TRY(const Op started, client.run(Kind::READ, aspen_wasm_start_host, options));
  const auto host = owned(aspen_op_take_wasm_host(started.get()), aspen_wasm_host_free);
  const std::string pool = arguments.pool.empty() ? "wasm" : arguments.pool;
  common.format == Format::JSON ? print_json({{"pool", pool}, {"node", client.id()}})
                                : print_reply(fmt::format("{} hosts the pool {}", client.id(), pool), true);
  TOOLS_CHECK(client.wait_for_signal());
  return kExitOk;
}

Result<int> wasm_run(const Common& common, WasmArguments& arguments) {
  TOOLS_TRY(const std::string code, arguments.code());
  TOOLS_TRY(const std::string input, read_value(arguments.input));
  MeshClient client(common);
  aspen_wasm_run_options_t options = arguments.grant(client.options(aspen_wasm_run_options_init));
  options.entry = arguments.entry.c_str();
  TOOLS_TRY(const Op op, client.run(Kind::WRITE, aspen_wasm_run, options, code.data(), code.size(),
                                    input.data(), input.size()));
  const aspen_wasm_result_t& result = *aspen_op_wasm_result(op.get());
  const std::string_view output(static_cast<const char*>(result.output), result.output_size);
  if (common.format != Format::JSON) {
    print_reply(output, result.json != 0);
    TOOLS_CHECK(flush_answer());
    if (is_terminal(stderr)) fmt::print(stderr, "job {} used {} units of fuel\n", result.job, result.fuel);
    return kExitOk;
  }
  Json document{{"job", result.job}, {"fuel", result.fuel}};
  add_bytes(document, "output", output);
  print_json(document);
  return kExitOk;
}

Result<int> wasm_deploy(const Common& common, WasmArguments& arguments) {
  TOOLS_TRY(const std::string code, arguments.code());
  MeshClient client(common);
  aspen_wasm_deploy_options_t options = arguments.grant(client.options(aspen_wasm_deploy_options_init));
  options.version = arguments.version;
  TOOLS_TRY(const Op op, client.run(Kind::WRITE, aspen_wasm_deploy, options, arguments.name.c_str(),
                                    code.data(), code.size(), arguments.role.c_str()));
  const aspen_wasm_deployment_t& row = *aspen_op_wasm_deployment(op.get());
  if (common.format == Format::JSON) {
    print_json(deployment_json(row));
  } else {
    print_reply(fmt::format("{} is deployed as a {} on {} host{}", row.name, row.role, row.hosts,
                            row.hosts == 0   ? "s; start one with `aspen wasm host`"
                            : row.hosts == 1 ? ""
                                             : "s"),
                true);
  }
  return kExitOk;
}

Result<int> wasm_remove(const Common& common, WasmArguments& arguments) {
  MeshClient client(common);
  TOOLS_TRY(const Op op, client.run(Kind::WRITE, aspen_wasm_remove, client.options(aspen_wasm_options_init),
                                    arguments.name.c_str()));
  const bool existed = aspen_op_wasm_removed(op.get())->existed != 0;
  common.format == Format::JSON
      ? print_json({{"name", arguments.name}, {"existed", existed}})
      : print_reply(arguments.name + (existed ? " is removed" : " was not deployed"), true);
  return kExitOk;
}

Result<int> wasm_list(const Common& common, WasmArguments& /*arguments*/) {
  MeshClient client(common);
  TOOLS_TRY(const Op op,
            client.run(Kind::READ, aspen_wasm_deployments, client.options(aspen_wasm_options_init)));
  Json rows = Json::array();
  for (const aspen_wasm_deployment_t* row : records(aspen_op_wasm_deployment_list, op))
    rows.push_back(deployment_json(*row));
  print_rows(common.format, "deployments", rows,
             {"name", "role", "pool", "hosts", "allow", "digest", "version"});
  return kExitOk;
}

// The texts are the defaults.
void add_grant_options(CLI::App* command, WasmArguments& arguments, const char* memory, const char* fuel,
                       const char* children, const char* time) {
  const auto described = [](const char* text, const char* usual) {
    return fmt::format("{}; default: {}", text, usual);
  };
  command->add_option("--pool", arguments.pool, "the group of hosts; default: wasm")->option_text("NAME");
  command->add_option("--allow", arguments.allow, "such as kv-read:app/; may be repeated; default: nothing")
      ->option_text("PERMISSION[:PREFIX]")
      ->allow_extra_args(false);
  command->add_option("--memory", arguments.memory_bytes, described("of each instance", memory))
      ->option_text("SIZE")
      ->transform(Program::byte_size());
  for (CLI::Option* count : {command->add_option("--fuel", arguments.fuel,
                                                 described("instructions of each job, call or event", fuel)),
                             command->add_option("--children", arguments.children,
                                                 described("instances that a guest may spawn", children))})
    count->option_text("N")->transform(Program::whole_number());
  Program::add_time(command, "--time-limit", arguments.time_limit_ns, described("of each job or call", time));
}

}  // namespace

void add_wasm(Program& program) {
  CLI::App* group = program.group("wasm", "run sandboxed WebAssembly guests",
                                  "A guest runs on a host of its pool, and may do only what --allow grants "
                                  "(docs/guides/webassembly.md).");
  auto arguments = std::make_shared<WasmArguments>();
  const auto add = [&](const char* name, const char* description, decltype(&wasm_run) run,
                       const char* examples, const char* timeout = "for the whole command") {
    CLI::App* command =
        program.command(group, name, description, fmt::format("Examples:\n  {}", examples),
                        [&program, arguments, run] { return run(program.common(), *arguments); });
    program.add_network(command, timeout);
    return command;
  };
  const auto word = [](CLI::App* command, const char* name, std::string& value, const char* description) {
    return command->add_option(name, value, description)->option_text(" ");
  };
  const auto repeated = [](CLI::App* command, const char* name, std::vector<std::string>& values,
                           const char* text, const char* description) {
    command->add_option(name, values, fmt::format("{}; may be repeated", description))
        ->option_text(text)
        ->allow_extra_args(false);
  };
  CLI::App* host = add("host", "run a pool's guests, with at most these permissions and limits", wasm_host,
                       "aspen wasm host --allow kv-read:app/ --allow publish:app/", "for starting");
  add_grant_options(host, *arguments, "256MiB", "10^12", "64", "1h");
  for (CLI::Option* count : {host->add_option("--concurrency", arguments->concurrency,
                                              "of each job kind and service; default: 32"),
                             host->add_option("--instances", arguments->instances, "in all; default: 1024")})
    count->option_text("N")->transform(Program::whole_number());
  host->add_option("--library", arguments->library, "Wasmtime's; default: $ASPEN_WASMTIME, or libwasmtime.so")
      ->option_text("FILE");
  repeated(host, "--names", arguments->names, "PREFIX", "host only daemons whose names start with it");
  repeated(host, "--dir", arguments->directories, "[NAME=]PATH[:rw]", "a directory that guests can ask for");
  host->add_option("--cache", arguments->cache, "for compiled modules, or off; default: ~/.cache/aspen/wasm")
      ->option_text("DIR");
  Program::add_time(host, "--compile-time-limit", arguments->compile_time_limit_ns,
                    "of one module; default: 5m");
  program.add_log(host);

  CLI::App* run =
      add("run", "run a module once and print its output", wasm_run,
          "aspen wasm run greet.wasm Ada\n  aspen wasm run sum.wasm @numbers.bin --allow kv-write:sums/\n"
          "  aspen wasm run wc.wasm --arg=-l --arg /data/words --dir /data");
  CLI::App* deploy = add("deploy", "provide a module as a job kind, a service or a daemon kind", wasm_deploy,
                         "aspen wasm deploy counter counter.wasm --as daemon --version 2");
  CLI::App* remove = add("remove", "remove a deployment", wasm_remove, "aspen wasm remove counter");
  add("list", "show the deployments", wasm_list, "aspen wasm list");
  for (CLI::App* command : {deploy, remove})
    word(command, "NAME", arguments->name, "the deployment's")->required();
  for (CLI::App* command : {run, deploy}) {
    word(command, "MODULE", arguments->module, "a .wasm file, or a blob's digest")->required();
    add_grant_options(command, *arguments, "64MiB", "10^10", "0", "10m");
    repeated(command, "--arg", arguments->args, "WORD", "an argument of a WASI program");
    repeated(command, "--env", arguments->env, "NAME=VALUE", "an environment variable");
    repeated(command, "--dir", arguments->directories, "NAME[:rw]", "one of the host's directories");
  }
  word(run, "INPUT", arguments->input, "text, @FILE, or - for standard input; default: empty");
  run->add_option("--entry", arguments->entry, "the exported function; default: run, or _start")
      ->option_text("NAME");
  deploy->add_option("--as", arguments->role, "job, service or daemon")->option_text("ROLE")->required();
  deploy->add_option("--version", arguments->version, "of a daemon kind; another module needs another one")
      ->transform(Program::whole_number())
      ->option_text("N");
}

}  // namespace aspen::tools
