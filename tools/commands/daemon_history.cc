// aspen daemon certificate and verify.
#include <ranges>

#include "tools/support/json_input.h"
#include "tools/support/offline_node.h"

namespace aspen::tools {
namespace {

constexpr size_t kHistoryBytesMax = size_t{1} << 30U;

constexpr const char* kVerifyHelp =
    R"(It needs no cluster and no ticket. Each line of a file is an output, as `aspen sub -o json` prints it, or a
certificate. Only an output's channel, data and cause are signed. Errors count the outputs from 0.

Examples:
  aspen sub ledger --count 100 -o json > ledger.jsonl
  aspen daemon certificate books >> ledger.jsonl
  aspen daemon verify ledger.jsonl --network NETWORK_ID)";

struct HistoryArguments {
  std::string name;
  std::vector<std::string> files;
  std::vector<std::string> networks;
  bool partial = false;
};

struct HistoryFiles {
  std::vector<std::string> certificates, causes, data;
  Json channels = Json::array();  // null where a line names none
};

Result<int> print_certificate(const Common& common, const std::string& name) {
  MeshClient client(common);
  TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_daemon_certificate,
                                    client.options(aspen_daemon_options_init), name.c_str()));
  size_t size = 0;
  const uint8_t* certificate = aspen_op_reply(op.get(), &size);
  fmt::print("{}\n",
             json_text({{"name", name}, {"certificate_base64", to_base64(bytes_of(certificate, size))}}));
  return kExitOk;
}

Result<std::string> base64_member(const Json& line, const char* name) {
  if (!line.contains(name) || !line[name].is_string())
    return fail(ASPEN_CORRUPT, "it has no \"{}\", so it is neither a daemon's output nor a certificate",
                name);
  return decode(line[name].get<std::string>(), Encoding::BASE64);
}

Result<> add_history_line(HistoryFiles& history, std::string_view text) {
  TOOLS_TRY(const Json line, parse_json(text));
  if (line.contains("certificate_base64")) {
    if (line.contains("data") || line.contains("data_base64"))
      return fail(ASPEN_CORRUPT, "it was changed: a certificate has no data");
    TOOLS_TRY(history.certificates.emplace_back(), base64_member(line, "certificate_base64"));
    return {};
  }
  TOOLS_TRY(history.causes.emplace_back(), base64_member(line, "cause_base64"));
  TOOLS_TRY(history.data.emplace_back(), base64_member(line, "data_base64"));
  history.channels.push_back(line.value("channel", Json()));
  // People read this copy of the data.
  Json expected;
  add_bytes(expected, "data", history.data.back());
  if (line.contains("data") && line["data"] != expected["data"])
    return fail(ASPEN_CORRUPT, R"(output {} was changed: "data" and "data_base64" differ)",
                history.data.size() - 1);
  return {};
}

Result<> read_history(HistoryFiles& history, const std::string& path) {
  TOOLS_TRY(std::string text,
            path == "-" ? read_value("-", kHistoryBytesMax) : read_file(path, kHistoryBytesMax));
  TOOLS_TRY(text, decode_text_file(text));
  size_t number = 0;
  for (const auto& part : std::views::split(text, '\n')) {
    const std::string_view line(part.begin(), part.end());
    ++number;
    if (line.find_first_not_of(" \t\r") == std::string_view::npos) continue;
    if (const Result<> added = add_history_line(history, line); !added)
      return fail(ASPEN_CORRUPT, "{}, line {}: {}", path, number, added.error().message);
  }
  return {};
}

std::vector<aspen_bytes_t> borrowed_bytes(const std::vector<std::string>& all) {
  std::vector<aspen_bytes_t> views;
  views.reserve(all.size());
  for (const std::string& one : all) views.push_back({one.data(), one.size()});
  return views;
}

Json rows_by_identity(std::span<const aspen_signed_link_t* const> links) {
  std::map<std::pair<std::string_view, std::string_view>, std::vector<const aspen_signed_link_t*>> daemons;
  for (const aspen_signed_link_t* link : links) daemons[{link->daemon, link->identity}].push_back(link);
  Json rows = Json::array();
  for (const auto& [daemon, outputs] : daemons) {
    const aspen_signed_link_t& first = *outputs.front();
    const bool is_fork = *first.forked_from != '\0';
    rows.push_back({{"name", first.daemon},
                    {"store", *first.store != '\0' ? Json(first.store) : Json()},
                    {"outputs", outputs.size()},
                    {"identity", first.identity},
                    {"forked_from", is_fork ? Json(first.forked_from) : Json()},
                    {"forked_at", is_fork ? Json(first.forked_at) : Json()}});
  }
  return rows;
}

Result<int> verify_history(const Common& common, const HistoryArguments& arguments) {
  HistoryFiles history;
  for (const std::string& path : arguments.files) TOOLS_CHECK(read_history(history, path));
  std::vector<const char*> networks;
  networks.reserve(arguments.networks.size());
  for (const std::string& network : arguments.networks) networks.push_back(network.c_str());
  aspen_daemon_verify_history_options_t options;
  aspen_daemon_verify_history_options_init(&options, sizeof options);
  options.partial = arguments.partial;

  TOOLS_TRY(const OfflineNode node, OfflineNode::open());
  const auto start = [&](aspen_op_t** out) {
    return aspen_daemon_verify_history(
        node.get(), networks.data(), networks.size(), borrowed_bytes(history.certificates).data(),
        history.certificates.size(), borrowed_bytes(history.causes).data(), history.causes.size(),
        borrowed_bytes(history.data).data(), history.data.size(), &options, nullptr, 0, out);
  };
  TOOLS_TRY(const Op op, call(Kind::READ, start));
  const auto links = records(aspen_op_signed_link_list, op);
  for (size_t i = 0; i < links.size(); ++i) {
    if (!history.channels[i].is_null() && history.channels[i] != links[i]->target)
      return fail(ASPEN_CORRUPT, "output {} was changed: its channel was {:?}", i, links[i]->target);
  }
  print_rows(common.format, "daemons", rows_by_identity(links),
             {"name", "store", "outputs", "identity", "forked_from", "forked_at"});
  return kExitOk;
}

}  // namespace

void add_daemon_history(Program& program, CLI::App* group) {
  auto arguments = std::make_shared<HistoryArguments>();
  CLI::App* certificate =
      program.command(group, "certificate", "print a signed daemon's certificate, as a line of JSON",
                      "Examples:\n  aspen daemon certificate books >> ledger.jsonl",
                      [&program, arguments] { return print_certificate(program.common(), arguments->name); });
  program.add_network(certificate);
  certificate->add_option("NAME", arguments->name, "the daemon's name")->option_text(" ")->required();

  CLI::App* verify = program.command(
      group, "verify", "check signed daemons' outputs, offline", kVerifyHelp, [&program, arguments] {
        Result<int> verified = verify_history(program.common(), *arguments);
        if (!verified && verified.error().code == ASPEN_CORRUPT)
          verified.error().hint = "check the network's id, and get the files again from their source";
        return verified;
      });
  program.add_output(verify);
  verify->add_option("FILE", arguments->files, "outputs and certificates; - for standard input")
      ->option_text(" ")
      ->required();
  verify->add_option("--network", arguments->networks, "the network's id, from `aspen status`; repeatable")
      ->allow_extra_args(false)
      ->option_text("ID")
      ->required();
  verify->add_flag("--partial", arguments->partial,
                   "the history may begin late, end early and leave out targets");
}

}  // namespace aspen::tools
