#include "layers/dns/command.hpp"

#include <iostream>

#include "layers/dns/serving.hpp"
#include "layers/dns/zone_file.hpp"
#include "layers/support/cli.hpp"
#include "layers/support/json.hpp"
#include "layers/support/text.hpp"

namespace dns {
namespace {

using layers::Json;

constexpr const char* kExamples = R"(Examples:
  aspen dns set www.example.com A 192.0.2.1 192.0.2.2
  aspen dns set example.com MX "10 mail.example.com"
  aspen dns import example.com example.com.zone
  aspen dns serve example.com --listen 127.0.0.1:8053)";

// JSON carries only UTF-8. A file in another encoding keeps its bytes, as in other servers.
std::string with_escaped_bytes(std::string_view bytes) {
  std::string text;
  for (bool escaped = false; const char byte : bytes) {
    if (static_cast<uint8_t>(byte) < 128) {
      text += byte;
    } else {
      if (escaped) text.pop_back();
      append_escape(text, byte);
    }
    escaped = !escaped && byte == '\\';
  }
  return text;
}

class DnsCommand {
 public:
  explicit DnsCommand(aspen::PluginCommand& command)
      : command_(command), cli_(command, "serve DNS zones, and edit their records", kExamples) {}

  int run() {
    cli_.command("serve", "answer queries over UDP and TCP, until Ctrl-C", [this] { return serve(); })
        .rest("ZONE", values_, "such as example.com")
        .required()
        .option("--listen", "IP:PORT", listen_, "where to listen (default " + listen_ + ")")
        .option("--services", "PREFIX", service_prefix_, "export only services with this prefix, without it")
        .flag("--no-services", no_services_, "do not export the registry as NAME.service.ZONE");
    cli_.command("set", "replace the records of one name and type", [this] { return set(); })
        .argument("NAME", name_, "the whole name, such as www.example.com")
        .argument("TYPE", type_, "such as A, AAAA, CNAME, TXT, SRV, MX, NS, CAA or HTTPS")
        .rest("VALUE", values_, "one for each record, as in a zone file")
        .required()
        .option("--ttl", "TIME", ttl_, "how long resolvers may cache them (default 5m)")
        .option("--lease", "ID", lease_, "delete them when this lease ends");
    cli_.command("delete", "delete the records of a name", [this] { return erase(); })
        .alias("remove")
        .argument("NAME", name_, "the whole name")
        .optional("TYPE", type_, "only this type")
        .flag("-r,--recursive", recursive_, "also all names below it");
    cli_.command("list", "print the stored records", [this] { return list(); })
        .optional("NAME", name_, "only this name and those below it");
    cli_.command("import", "store the records of a zone file", [this] { return import_zone(); })
        .argument("ZONE", name_, "such as example.com")
        .argument("FILE", file_, "the zone file, or - for standard input")
        .flag("--replace", replace_, "delete the zone's other records, except leased ones");
    cli_.command("export", "print a zone file", [this] { return export_zone(); })
        .argument("ZONE", name_, "such as example.com");
    return cli_.run();
  }

 private:
  // Prints the reply if the format is JSON.
  Json call(const std::string& method, const Json& request) const {
    const aspen::Duration timeout =
        command_.timeout.count() != 0 ? command_.timeout : std::chrono::minutes(1);
    const auto op =
        command_.load().plugin_call("dns." + method, layers::json_text(request), true, {.timeout = timeout});
    Json reply = Json::parse(op.get().data);
    if (cli_.json()) layers::print_json(reply);
    return reply;
  }
  aspen::PluginStream stream(const std::string& method, const Json& request) const {
    return command_.load().plugin_call_stream("dns." + method, layers::json_text(request), true).get();
  }

  int serve() const {
    if (no_services_ && !service_prefix_.empty())
      throw aspen::UsageError("give --services or --no-services, not both");
    aspen::PluginStream parts = stream("serve", {{"zones", values_},
                                                 {"listen", listen_},
                                                 {"services", !no_services_},
                                                 {"service_prefix", service_prefix_}});
    const aspen::Interrupt interrupt;
    const std::stop_callback close(interrupt.stop_token(), [&] { parts.close(); });
    for (const aspen::PluginBody& body : parts) {
      const Json part = Json::parse(body.data);
      if (part.contains("warning")) {
        std::cerr << "aspen dns: " << layers::safe_message(part["warning"].get<std::string>()) << '\n';
      } else if (cli_.json()) {
        layers::print_json(part);
      } else {
        std::cout << "listening on " << part["listen"].get<std::string>() << '\n' << std::flush;
      }
    }
    return 0;
  }

  int set() const {
    if (!std::ranges::all_of(values_, layers::is_utf8))
      refuse("a value is not UTF-8; write such bytes as \\DDD, in quotes");
    call("set", {{"name", name_},
                 {"type", type_},
                 {"values", values_},
                 {"ttl", parse_seconds(ttl_, kTtlMax)},
                 {"lease", layers::parse_count(lease_)}});
    return 0;
  }

  int erase() const {
    if (call("delete", {{"name", name_}, {"type", type_}, {"recursive", recursive_}})["deleted"] != 0)
      return 0;
    if (!cli_.json()) std::cerr << "aspen dns: " << cited(name_) << " has no such records\n";
    return layers::kExitNo;
  }

  int list() const {
    std::vector<aspen::Strings> rows;
    for (const aspen::PluginBody& body : stream("list", {{"name", name_.empty() ? "." : name_}})) {
      const Json set = Json::parse(body.data);
      if (cli_.json()) layers::print_json(set);
      for (const Json& value : set["values"])
        rows.push_back(
            {set["name"], set["type"], set["ttl"].dump(), set["leased"] == true ? "yes" : "no", value});
    }
    if (!cli_.json()) layers::print_table({"NAME", "TYPE", "TTL", "LEASED", "VALUE"}, rows);
    return 0;
  }

  int import_zone() const {
    std::string text =
        layers::decode_text_file(layers::read_value(file_ == "-" ? file_ : "@" + file_, kZoneFileBytesMax));
    if (!layers::is_utf8(text)) text = with_escaped_bytes(text);
    const Json done = call("import", {{"zone", name_}, {"text", text}, {"replace", replace_}});
    if (!cli_.json()) {
      for (const std::string& warning : done.value("warnings", aspen::Strings()))
        std::cerr << "aspen dns: " << warning << '\n';
      std::cout << "record sets: " << done["written"] << " written, " << done["unchanged"] << " unchanged, "
                << done["deleted"] << " deleted\n";
    }
    return 0;
  }

  int export_zone() const {
    const Json reply = call("export", {{"zone", name_}});
    if (!cli_.json()) std::cout << reply["text"].get<std::string>();
    if (!std::cout.flush())
      throw aspen::Error(aspen::Code::kIo, "cannot write the zone file to standard output");
    return 0;
  }

  aspen::PluginCommand& command_;
  layers::Cli cli_;
  std::string name_, type_, file_, service_prefix_;
  std::string listen_ = kListenDefault, ttl_ = std::to_string(kTtlDefault), lease_ = "0";
  aspen::Strings values_;
  bool no_services_ = false, recursive_ = false, replace_ = false;
};

}  // namespace

int run_command(aspen::PluginCommand& command) {
  return DnsCommand(command).run();
}

}  // namespace dns
