#include "layers/sql/command.hpp"

#include <unistd.h>

#include <iostream>

#include "layers/sql/tokens.hpp"
#include "layers/support/cli.hpp"
#include "layers/support/text.hpp"

namespace sql {
namespace {

constexpr size_t kScriptBytesMax = 16 << 20;
constexpr int kExitInterrupted = 130;
constexpr const char* kExamples =
    R"(Without QUERY, it reads statements from standard input, or prompts for them.

Examples:
  aspen sql 'select * from tables'
  aspen sql "select key, value ->> 'email' from kv where key glob ?" --params '["user/*"]'
  aspen sql 'select kind, state, count(*) from jobs group by 1, 2' -o csv
  aspen sql "explain select * from records where log = 'orders' and offset > 100")";

void print_summary(const Json& summary) {
  std::cerr << summary.at("rows") << (summary.at("rows") == 1 ? " row; " : " rows; ")
            << summary.at("rows_read") << " read";
  if (!summary.at("revision").is_null()) std::cerr << " at revision " << summary.at("revision");
  if (summary.at("cached") == true) std::cerr << "; from the cache";
  if (!summary.at("servers").empty())
    std::cerr << "; " << summary.at("bytes_received") << " bytes from " << summary.at("servers").size()
              << " of the servers";
  std::cerr << '\n';
}

class Shell {
 public:
  explicit Shell(aspen::PluginCommand& command)
      : command_(command), cli_(command, "query the cluster with SQL", kExamples, {"table", "json", "csv"}) {}

  int run() {
    cli_.root()
        .optional("QUERY", text_, "a SELECT, @FILE, or - for standard input")
        .option("--params", "JSON", parameters_, "the parameters: a list, or an object by name")
        .count("--revision", revision_, "read the store as it was at this revision")
        .count("--rows-max", rows_max_, "fail after reading or giving this many rows")
        .size("--memory-max", memory_max_, "the memory budget")
        .option("--federate", "WHEN", federate_, "use servers: auto, always or never")
        .flag("--stats", stats_, "print the number of rows read on standard error")
        .action([this] { return query(); });
    cli_.command("serve", "run the queries of other nodes; start it on each member's machine",
                 [this] { return serve(); });
    cli_.command("keep", "store the causes of daemons' outputs on these channels, for the table lineage",
                 [this] { return keep(); })
        .argument("PATTERN", pattern_, "a channel or a pattern");
    return cli_.run();
  }

 private:
  int query() {
    if (federate_ != "auto" && federate_ != "always" && federate_ != "never")
      throw aspen::UsageError("--federate must be auto, always or never");
    request_ = {{"federate", federate_}, {"revision", revision_}};
    if (!parameters_.empty()) request_["params"] = layers::parse_json(read_text(parameters_));
    if (rows_max_ != 0) request_["rows_max"] = rows_max_;
    if (memory_max_ != 0) request_["memory_max"] = memory_max_;
    if (text_.empty() && isatty(STDIN_FILENO) != 0) {
      const aspen::Node node = command_.load();
      stats_ = true;
      prompt([&](const std::string& statement) { print_result(node, statement); });
      return 0;
    }
    std::string script = read_text(text_.empty() ? "-" : text_);
    Strings statements = take_statements(script);
    if (!script.empty()) statements.push_back(script);
    if (statements.empty()) throw aspen::UsageError("the query is empty");
    const aspen::Node node = command_.load();
    std::string before;  // blank lines, so that an error has its line in the whole input
    for (const std::string& statement : statements) {
      if (!print_result(node, before + statement)) return kExitInterrupted;
      if (before.size() < 10'000)
        before.append(static_cast<size_t>(std::ranges::count(statement, '\n')), '\n');
    }
    return 0;
  }

  static std::string read_text(const std::string& argument) {
    std::string text = layers::decode_text_file(layers::read_value(argument, kScriptBytesMax));
    if (!layers::is_utf8(text)) throw aspen::UsageError("the input is not UTF-8; save it as UTF-8");
    return text;
  }

  // False after Ctrl-C.
  bool print_result(const aspen::Node& node, const std::string& statement) {
    constexpr std::string_view kSubject = "plug-in sql, method stream: ";
    try {
      return print_parts(node, statement);
    } catch (const Error& error) {
      // The new error also says that nothing was applied, which holds for every query.
      const std::string message = error.what();
      throw Error(error.code, message.substr(message.starts_with(kSubject) ? kSubject.size() : 0));
    }
  }

  bool print_parts(const aspen::Node& node, const std::string& statement) {
    request_["query"] = statement;
    const aspen::Interrupt interrupt;
    aspen::PluginStream parts = node.plugin_call_stream("sql.stream", layers::json_text(request_), true,
                                                        {.duration_max = command_.timeout})
                                    .get();
    const std::stop_callback cancel(interrupt.stop_token(), [&] { parts.close(); });
    std::optional<Printer> printer;
    for (const aspen::PluginBody& body : parts) {
      const Json part = Json::parse(body.data);
      if (!printer) printer.emplace(cli_.format(), part.at("columns").get<Strings>());
      for (const Json& row : part.at("rows")) printer->row(row);
      printer->flush();
      if (!part.contains("summary")) continue;
      printer->finish();
      if (stats_) print_summary(part["summary"]);
      return true;
    }
    std::cerr << "the query was cancelled\n";
    return false;
  }

  void announce(const aspen::Node& node, const std::string& text) const {
    if (cli_.json()) return layers::print_json({{"node_id", node.id()}});
    std::cout << text << std::endl;
  }

  int serve() {
    const aspen::Interrupt interrupt;
    const aspen::Node node = command_.load();
    node.plugin_call("sql.serve", "").get();
    announce(node, "serving SQL as " + node.id());
    const aspen::Op<> revoked = node.wait_revoked({.timeout = aspen::kForever});
    const std::stop_callback cancel(interrupt.stop_token(), [&] { revoked.cancel(); });
    const aspen::Result<> ended = revoked.result();
    if (!interrupt.cancelled()) ended.value();
    return 0;
  }

  int keep() {
    const aspen::Interrupt interrupt;
    const aspen::Node node = command_.load();
    aspen::Subscription messages = node.channel_subscribe(pattern_).get();
    const std::stop_callback cancel(interrupt.stop_token(), [&] { messages.close(); });
    announce(node, "keeping the causes on " + layers::display(pattern_));
    for (const aspen::ChannelMessage& message : messages) {
      if (message.missed != 0) std::cerr << "warning: up to " << message.missed << " messages were missed\n";
      if (message.cause.empty()) continue;
      const Json request = {{"cause", layers::to_hex(message.cause)}, {"data", layers::to_hex(message.data)}};
      const auto kept = node.plugin_call("sql.keep", request.dump(), true).result();
      if (!kept && kept.error().code != Code::kCorrupt) throw kept.error();
      if (!kept) std::cerr << "warning: " << layers::safe_message(kept.error().what()) << '\n';
    }
    return 0;
  }

  aspen::PluginCommand& command_;
  layers::Cli cli_;
  std::string text_, parameters_, federate_ = "auto", pattern_;
  uint64_t revision_ = 0, rows_max_ = 0, memory_max_ = 0;
  bool stats_ = false;
  Json request_;
};

}  // namespace

int run_command(aspen::PluginCommand& command) {
  return Shell(command).run();
}

}  // namespace sql
