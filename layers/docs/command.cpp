#include "layers/docs/command.hpp"

#include <unistd.h>

#include <iostream>

#include "layers/support/cli.hpp"
#include "layers/support/json.hpp"
#include "layers/support/text.hpp"

namespace layers::docs {
namespace {

constexpr const char* kExamples = R"(Examples:
  aspen doc set notes /title '"Shopping"'
  aspen doc get notes --json
  aspen doc get notes > notes.automerge
  aspen doc put notes notes.automerge)";

constexpr aspen::Duration kCallTimeout = std::chrono::seconds(60);

class DocCommand {
 public:
  explicit DocCommand(aspen::PluginCommand& command)
      : command_(command), cli_(command, "store, merge and read Automerge documents", kExamples) {}

  int run() {
    named("put", "merge a saved document or changes; creates the document", &DocCommand::put)
        .argument("FILE", file_, "the file, or - for standard input");
    named("get", "write the document in Automerge's format, or print its value", &DocCommand::get)
        .flag("--json", json_, "print the value as JSON")
        .option("--since", "HEAD", since_, "only the changes after this head; may be repeated");
    named("set", "set one value; creates the document", &DocCommand::set)
        .argument("PATH", path_, "a JSON pointer, such as /tasks/0/title; /tasks/- appends")
        .argument("VALUE", value_, "JSON, @FILE, or - for standard input")
        .flag("--text", text_, "the value is plain text");
    named("unset", "remove one value", &DocCommand::unset).argument("PATH", path_, "a JSON pointer");
    named("watch", "print the value as JSON, now and after each change", &DocCommand::watch)
        .count("--count", count_, "exit after this many lines");
    named("info", "show a document's heads and size", &DocCommand::info);
    named("compact", "replace the stored changes with a snapshot, keeping the history", &DocCommand::compact)
        .flag("--drop-waiting", drop_waiting_, "discard the changes that lack their dependencies");
    named("remove", "delete a document and its history", &DocCommand::remove).alias("delete");
    cli_.command("list", "list documents", [this] { return list(); })
        .optional("PREFIX", name_, "only the names that start with this");
    return cli_.run();
  }

 private:
  Cli::Command named(const char* verb, const char* summary, int (DocCommand::*action)()) {
    const auto run = [this, action] {
      // json_text would repair the name, and so address another document.
      if (!is_utf8(name_ + path_)) throw aspen::UsageError("the name and the path must be UTF-8");
      try {
        return (this->*action)();
      } catch (const aspen::Error& error) {
        if (error.code != aspen::Code::kNotFound) throw;
        return missing();
      }
    };
    return cli_.command(verb, summary, run).argument("NAME", name_, "the document");
  }

  int missing() const {
    std::cerr << "aspen: there is no document `" << display(name_) << "`\n";
    return kExitNo;
  }

  std::string call_text(const std::string& method, Json request) const {
    request["name"] = name_;
    const aspen::Duration timeout =
        command_.timeout == aspen::Duration::zero() ? kCallTimeout : command_.timeout;
    return command_.load()
        .plugin_call("docs." + method, json_text(request), true, {.timeout = timeout})
        .get()
        .data;
  }
  Json call(const std::string& method, Json request = {}) const {
    return Json::parse(call_text(method, std::move(request)));
  }

  int report_write(const Json& reply) const {
    if (cli_.json()) {
      print_json(reply);
    } else if (reply["waiting"] != 0) {
      std::cerr << "aspen: " << reply["waiting"]
                << " of the document's changes wait for earlier ones; put the whole document\n";
    }
    return 0;
  }

  int put() {
    const std::string data =
        file_ == "-" ? read_value("-", kInputBytesMax) : read_file(file_, kInputBytesMax);
    if (data.empty())
      throw aspen::UsageError("the file is empty; it must hold an Automerge document or changes");
    return report_write(call("apply", {{"data", to_base64(data)}}));
  }

  int get() {
    if (json_ || cli_.json()) {
      if (!since_.empty()) throw aspen::UsageError("--since gives changes, which have no JSON form");
      std::cout << call_text("json", {}) << '\n';
    } else {
      if (isatty(STDOUT_FILENO) != 0)
        throw aspen::UsageError("a document is binary; redirect it to a file, or add --json");
      std::cout << from_base64(call("changes", {{"since", since_}})["data"].get<std::string>()).value_or("");
    }
    if (!std::cout.flush()) throw aspen::Error(aspen::Code::kIo, "cannot write to standard output");
    return 0;
  }

  int set() {
    std::string text = read_value(value_, kInputBytesMax);
    if (value_ == "-" || value_.starts_with('@')) text = decode_text_file(text);
    if (!is_utf8(text)) throw aspen::UsageError("the value must be UTF-8");
    Json value;
    try {
      value = text_ ? Json(text) : parse_json(text);
    } catch (const aspen::BadRequest& error) {
      throw aspen::UsageError(error.what() + std::string("; for plain text, add --text"));
    }
    return report_write(call("set", {{"path", path_}, {"value", value}}));
  }

  int unset() { return report_write(call("unset", {{"path", path_}})); }
  int compact() { return report_write(call("compact", {{"drop_waiting", drop_waiting_}})); }

  int remove() {
    const Json reply = call("delete");
    if (cli_.json()) print_json(reply);
    return reply["existed"] ? 0 : missing();
  }

  int watch() {
    const aspen::Node node = command_.load();
    aspen::PluginStream updates =
        node.plugin_call_stream("docs.watch", json_text({{"name", name_}, {"json", true}}), true).get();
    const aspen::Interrupt interrupt;
    const std::stop_callback stop(interrupt.stop_token(), [&] { updates.close(); });
    uint64_t printed = 0;
    try {
      for (const aspen::PluginBody& update : updates) {
        print_json(Json::parse(update.data)["value"]);
        if (++printed == count_ || !std::cout) break;
      }
    } catch (const aspen::Error&) {
      if (!interrupt.cancelled()) throw;
    }
    return 0;
  }

  int info() {
    const Json reply = call("info");
    if (cli_.json()) return print_json(reply), 0;
    std::vector<aspen::Strings> rows = {{"name", name_}, {"id", reply["id"].get<std::string>()}};
    for (const char* count : {"changes", "waiting", "bytes"}) rows.push_back({count, reply[count].dump()});
    for (const Json& head : reply["heads"]) rows.push_back({"head", head.get<std::string>()});
    print_table({"FIELD", "VALUE"}, rows);
    return 0;
  }

  int list() const {
    Json documents = Json::array(), request = {{"prefix", name_}};
    for (bool more = true; more;) {
      const Json page = call("list", request);
      for (const Json& document : page["documents"])
        documents.push_back(document), request["after"] = document["name"];
      more = page["more"];
    }
    if (cli_.json()) return print_json(documents), 0;
    std::vector<aspen::Strings> rows;
    for (const Json& each : documents)
      rows.push_back({each["name"].get<std::string>(), each["changes"].dump(), each["waiting"].dump(),
                      each["bytes"].dump()});
    print_table({"NAME", "CHANGES", "WAITING", "BYTES"}, rows);
    return 0;
  }

  aspen::PluginCommand& command_;
  Cli cli_;
  std::string name_, file_, path_, value_;
  aspen::Strings since_;
  bool json_ = false, text_ = false, drop_waiting_ = false;
  uint64_t count_ = 0;
};

}  // namespace

int run_command(aspen::PluginCommand& command) {
  return DocCommand(command).run();
}

}  // namespace layers::docs
