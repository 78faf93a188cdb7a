// aspen registry: the addresses of services outside the mesh.
#include <fmt/ranges.h>

#include "tools/support/mesh_client.h"

namespace aspen::tools {
namespace {

constexpr const char* kRegistryHelp =
    R"(An endpoint is listed while its `register` command runs. `list` exits with 3 if it finds none.

Examples:
  aspen registry register postgres 10.0.0.5:5432 --meta role=primary --probe tcp
  aspen registry list postgres -o json | jq -r '.endpoints[].address'
  aspen registry watch postgres)";

struct RegistryArguments {
  std::string service;
  std::string address;
  std::vector<std::string> metadata;
  int64_t ttl_ns = 0;
  std::string probe;
  int64_t probe_interval_ns = 0;
  bool unhealthy = false;
  bool local = false;
};

Json endpoint_json(const aspen_endpoint_t& endpoint, Format format) {
  Json metadata = format == Format::JSON ? Json::object() : Json::array();
  for (const aspen_header_t& pair : std::span(endpoint.metadata, endpoint.metadata_count)) {
    if (format == Format::JSON) {
      metadata[pair.name] = pair.value;
    } else {
      metadata.push_back(fmt::format("{}={}", pair.name, pair.value));
    }
  }
  const char* health = endpoint.healthy != 0 ? "healthy" : "unhealthy";
  return {{"address", endpoint.address},
          {"state", endpoint.removed != 0 ? "removed" : health},
          {"metadata", metadata}};
}

// Prints the changes of the service, or of the given address, until a signal arrives.
Result<int> watch_endpoints(MeshClient& client, Format format, const RegistryArguments& given) {
  TOOLS_TRY(const Op opened, client.run(Kind::READ, aspen_registry_watch_open,
                                        client.options(aspen_registry_options_init), given.service.c_str()));
  const auto watch = owned(aspen_op_take_registry_watch(opened.get()), aspen_registry_watch_free);
  while (std::fflush(stdout) == 0 && std::ferror(stdout) == 0 && !client.interrupted()) {
    const Result<Op> batch = client.next(aspen_registry_watch_next, watch.get());
    if (!batch) return client.interrupted() ? Result<int>(kExitOk) : std::unexpected(batch.error());
    for (const aspen_endpoint_t* endpoint : records(aspen_op_endpoint_list, *batch)) {
      if (!given.address.empty() && given.address != endpoint->address) continue;
      const Json row = endpoint_json(*endpoint, format);
      if (format == Format::JSON) {
        print_json(row);
        continue;
      }
      const auto pairs = row["metadata"].get<std::vector<std::string>>();
      const std::string line = fmt::format("{}  {}  {}", endpoint->address, row["state"].get<std::string>(),
                                           fmt::join(pairs, ","));
      std::puts(display(trimmed(line), 0).c_str());
    }
  }
  return kExitOk;
}

Result<int> register_endpoint(MeshClient& client, Format format, const RegistryArguments& given) {
  std::vector<std::string> pairs = given.metadata;
  std::vector<aspen_header_t> metadata;
  for (std::string& pair : pairs) {
    const size_t equals = pair.find('=');
    if (equals == std::string::npos) return fail(kUsage, "--meta {}: expected NAME=VALUE", pair);
    pair[equals] = '\0';
    metadata.push_back({pair.c_str(), pair.c_str() + equals + 1});
  }
  auto options = client.options(aspen_registry_register_options_init);
  options.metadata = metadata.data();
  options.metadata_count = metadata.size();
  options.unhealthy = given.unhealthy ? 1 : 0;
  options.ttl_ns = given.ttl_ns;
  options.probe = given.probe.c_str();
  options.probe_interval_ns = given.probe_interval_ns;
  TOOLS_CHECK(client.run(Kind::WRITE, aspen_registry_register, options, given.service.c_str(),
                         given.address.c_str()));
  for (;;) {
    client.restart_deadline();
    Result<int> ended = watch_endpoints(client, format, given);
    // A long outage ends the watch, but not the registration.
    if (ended || (ended.error().code != ASPEN_COMPACTED && ended.error().code != ASPEN_DEADLINE_EXCEEDED))
      return ended;
  }
}

Result<int> lookup_endpoints(MeshClient& client, Format format, const RegistryArguments& given) {
  auto options = client.options(aspen_registry_lookup_options_init);
  options.include_unhealthy = given.unhealthy ? 1 : 0;
  options.local = given.local ? 1 : 0;
  TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_registry_lookup, options, given.service.c_str()));
  Json rows = Json::array();
  for (const aspen_endpoint_t* endpoint : records(aspen_op_endpoint_list, op))
    rows.push_back(endpoint_json(*endpoint, format));
  print_rows(format, "endpoints", rows, {"address", "state", "metadata"});
  return rows.empty() ? kExitNo : kExitOk;
}

}  // namespace

void add_registry(Program& program) {
  auto given = std::make_shared<RegistryArguments>();
  CLI::App* group = program.group("registry", "addresses of services outside the mesh", kRegistryHelp);
  const auto add = [&](const char* name, const char* description, decltype(&lookup_endpoints) run) {
    CLI::App* command = program.command(group, name, description, kRegistryHelp, [&program, given, run] {
      MeshClient client(program.common());
      return run(client, program.common().format, *given);
    });
    command->add_option("SERVICE", given->service, "the service's name")->option_text(" ")->required();
    program.add_network(command, "until the first answer");
    return command;
  };
  CLI::App* enter = add("register", "list an endpoint until Ctrl-C", register_endpoint);
  enter->add_option("ADDRESS", given->address, "such as host:port or a URL")->option_text(" ")->required();
  enter->add_option("--meta", given->metadata, "metadata; may be repeated")
      ->option_text("NAME=VALUE")
      ->allow_extra_args(false);
  enter->add_flag("--unhealthy", given->unhealthy, "hide it from lookups");
  Program::add_time(enter, "--ttl", given->ttl_ns, "how long it outlasts a killed command (default 10s)");
  enter->add_option("--probe", given->probe, "check its health: tcp, http, or a tcp:// or http:// URL")
      ->option_text("HOW");
  Program::add_time(enter, "--probe-interval", given->probe_interval_ns, "between probes (default 5s)");
  program.add_log(enter);
  CLI::App* lookup = add("list", "print the healthy endpoints", lookup_endpoints);
  lookup->add_flag("--all", given->unhealthy, "include unhealthy endpoints");
  lookup->add_flag("--local", given->local, "read without a quorum; may be stale");
  add("watch", "print the endpoints and every change, until Ctrl-C", watch_endpoints);
}

}  // namespace aspen::tools
