#include "layers/mirror/command.hpp"

#include <iostream>

#include "layers/mirror/report.hpp"
#include "layers/support/basics.hpp"
#include "layers/support/cli.hpp"

namespace mirror {
namespace {

struct KindOption {
  const char *kind, *option, *meta, *help;
};
constexpr std::array<KindOption, 9> kKindOptions{{
    {"keys", "--prefix", "PREFIX", "the keys with this prefix"},
    {"log", "--event-log", "NAME", "an event log"},
    {"blobs", "--blobs", "PREFIX", "the blobs that have a pin with this prefix"},
    {"bundle", "--bundle", "PREFIX", "both keys and blobs, consistent with each other"},
    {"repo", "--repo", "NAME", "a repository of the forge"},
    {"ci", "--ci", "REPO", "a repository's CI runs, with their logs and artifacts"},
    {"docs", "--docs", "PREFIX", "the documents whose names start so"},
    {"channel", "--channel", "PATTERN", "the messages of these channels"},
    {"service", "--service", "NAME", "an RPC service"},
}};

constexpr const char* kExamples = R"(Both clusters need `aspen mirror run`.

Examples:
  aspen mirror ticket --prefix prices/ > prices.ticket                 in the source cluster
  aspen mirror add prices --from @prices.ticket --prefix prices/       in the other one
  aspen mirror list)";

void print_prometheus(const Json& mirrors) {
  const auto family = [&](const string& name, const char* help, auto value) {
    std::cout << "# HELP aspen_mirror_" << name << ' ' << help << "\n# TYPE aspen_mirror_" << name
              << (name.ends_with("_total") ? " counter\n" : " gauge\n");
    for (const Json& each : mirrors) {
      if (const Json sample = value(each); !sample.is_null())
        std::cout << "aspen_mirror_" << name << "{mirror=" << each.at("name").dump() << "} " << sample.dump()
                  << '\n';
    }
  };
  const auto plain = [](const char* field) { return [field](const Json& each) { return each.at(field); }; };
  const auto seconds = [](const char* field) {
    return [field](const Json& each) {
      return each.at(field).is_null() ? Json() : Json(each.at(field).get<double>() / 1000);
    };
  };
  family("healthy", "0 if it has a problem",
         [](const Json& each) { return text(each, "problem").empty() ? 1 : 0; });
  family("lag_seconds", "time since it last had all of its origin's data", seconds("lag_ms"));
  family("last_contact_seconds", "time since it heard from its source", seconds("last_contact_ms"));
  family("behind", "records, blobs or documents that it lacks", plain("behind"));
  family("received_bytes_total", "bytes from its source", plain("received_bytes"));
  family("comparisons_total", "comparisons of range hashes", plain("comparisons"));
  family("repairs_total", "times that it undid the writes of others", plain("repairs"));
  family("dropped_total", "channel messages that were lost", plain("dropped"));
}

void print_mirrors(const Json& mirrors) {
  std::vector<Strings> rows;
  for (const Json& each : mirrors) {
    const Json& contact = each.at("last_contact_ms");
    const Strings path = each.at("path");
    rows.push_back({text(each, "name"), text(each, "kind"), text(each, "into"),
                    path.empty() ? "-" : path[0].substr(0, 8), text(each, "state"),
                    age_text(each.at("lag_ms")), each.at("behind").dump(),
                    contact.is_null() ? "never" : age_text(contact) + " ago"});
  }
  layers::print_table({"NAME", "KIND", "INTO", "ORIGIN", "STATE", "LAG", "BEHIND", "LAST CONTACT"}, rows);
  for (const Json& each : mirrors) {
    if (const string cause = text(each, "cause"); !cause.empty())
      std::cout << layers::display(text(each, "name") + ": " + cause) << '\n';
    if (const int64_t left_ms = each.at("ticket_expires_ms").get<int64_t>() - layers::unix_ms(); left_ms > 0)
      std::cout << layers::display(text(each, "name")) << ": its ticket expires in " << age_text(left_ms)
                << '\n';
  }
}

class MirrorCommand {
 public:
  explicit MirrorCommand(aspen::PluginCommand& command)
      : command_(command),
        cli_(command, "Mirror data from other clusters.", kExamples, {"table", "json", "prometheus"}) {}

  int run() {
    declare_mirrors();
    declare_clusters();
    return cli_.run();
  }

 private:
  void declare_mirrors() {
    auto add = cli_.command("add", "define a mirror of one thing in another cluster",
                            [this] { return add_mirror(); });
    add.argument("NAME", name_, "of the mirror")
        .option("--from", "TICKET", from_, "the source's ticket, or @FILE")
        .required();
    declare_kinds(add);
    add.option("--into", "NAME", into_, "the local prefix or name (default: the source's)")
        .flag("--replace", replace_, "replace the local data, once the source's has arrived")
        .option("--origin-name", "NAME", origin_name_,
                "the origin's prefix or name, if the source has another");
    declare_source(add);

    auto resume =
        cli_.command("resume", "restart a mirror that has stopped", [this] { return resume_mirror(); });
    resume.argument("NAME", name_, "of the mirror")
        .option("--from", "TICKET", from_, "a new ticket of the source, or @FILE")
        .flag("--resync", resync_,
              "follow an origin that was restored or recreated; replaces the local data");
    declare_source(resume);

    cli_.command("remove", "end a mirror, and keep its data", [this] { return end_mirror("remove"); })
        .argument("NAME", name_, "of the mirror");
    cli_.command("promote", "make a mirror's copy the origin, with its offsets, cursors and expiries",
                 [this] { return end_mirror("promote"); })
        .argument("NAME", name_, "of the mirror")
        .flag("--force", force_, "do not wait for the source, and accept an incomplete copy");
    cli_.command("run", "serve other clusters, and pull this one's mirrors", [this] { return run_mirrors(); })
        .flag("--no-serve", no_serve_, "only pull")
        .flag("--no-pull", no_pull_, "only serve");
    cli_.command("list", "show the mirrors, with their lag and last contact", [this] { return list(); });
    cli_.command("health", "show the mirrors' problems; exits with 1 if there are any",
                 [this] { return health(); })
        .duration("--lag-max", lag_max_, "the lag that is a problem (default: 30s)");
    cli_.command("wait", "wait until a mirror has what its origin has now; exits with 3 if it has stopped",
                 [this] { return wait(); })
        .argument("NAME", name_, "of the mirror");
  }

  void declare_clusters() {
    auto ticket = cli_.command("ticket", "make a ticket with which another cluster mirrors these",
                               [this] { return make_ticket(); });
    declare_kinds(ticket);
    ticket.duration("--valid", valid_, "lifetime, such as 90d (default: until yours expires)");
    cli_.command("id", "print this cluster's id", [this] { return print_field("id", {{"renew", renew_}}); })
        .flag("--renew", renew_, "replace the cluster's key; other clusters' mirrors then stop");
    const auto standing = [&](const char* verb, const char* summary, const char* result) {
      cli_.command(verb, summary,
                   [this, verb, result] { return say(verb, {{"id", name_}}, name_ + " is " + result); })
          .argument("ID", name_, "what `aspen mirror id` prints in that cluster");
    };
    standing("trust", "accept a cluster as the --origin of mirrors", "trusted");
    standing("block", "take nothing from or through a cluster, and do not serve it", "blocked");
    standing("forget", "neither trust nor block a cluster", "forgotten");
    cli_.command("clusters", "show the trusted and blocked clusters", [this] { return clusters(); });
  }

  void declare_kinds(layers::Cli::Command& command) {
    for (const KindOption& each : kKindOptions)
      command.option(each.option, each.meta, kinds_[each.kind], each.help);
  }

  void declare_source(layers::Cli::Command& command) {
    command
        .option("--origin", "ID", origin_,
                "the trusted cluster that must have signed the data (default: the source)")
        .option("--source-dht", "ADDRESS", dht_,
                "find the source through this BitTorrent DHT node; may be repeated");
  }

  Json call(const string& method, const Json& request, Duration by_default = 30s) const {
    const Duration timeout = command_.timeout == Duration::zero() ? by_default : command_.timeout;
    if (cli_.format() == "prometheus" && method != "list")
      throw aspen::UsageError("only `list` has -o prometheus");
    return Json::parse(
        command_.load()
            .plugin_call("mirror." + method, layers::json_text(request), true, {.timeout = timeout})
            .get()
            .data);
  }

  int say(const string& method, const Json& request, const string& line) const {
    const Json reply = call(method, request);
    cli_.json() ? layers::print_json(reply) : static_cast<void>(std::cout << layers::display(line) << '\n');
    return 0;
  }

  int print_field(const char* method, const Json& request) const {
    const Json reply = call(method, request);
    cli_.json() ? layers::print_json(reply) : static_cast<void>(std::cout << text(reply, method) << '\n');
    return 0;
  }

  Json exports() const {
    Json all = Json::array();
    for (const auto& [kind, names] : kinds_) {
      for (const string& name : names) all.push_back({{"kind", kind}, {"source", checked(name)}});
    }
    return all;
  }

  // JSON would replace the bytes, and so name something else.
  static const string& checked(const string& name) {
    if (!layers::is_utf8(name)) throw aspen::UsageError(ticked(name) + " is not UTF-8");
    return name;
  }

  Json source_request() const {
    Json request{{"name", name_}, {"origin", origin_}};
    if (!from_.empty()) request["ticket"] = layers::decode_text_file(layers::read_value(from_, 64 << 10));
    if (!dht_.empty()) request["dht_bootstrap"] = dht_;
    return request;
  }

  int add_mirror() const {
    const Json chosen = exports();
    if (chosen.size() != 1)
      throw aspen::UsageError("name exactly one thing to mirror, such as --prefix shared/");
    Json request = source_request();
    request.update(chosen[0]);
    request["replace"] = replace_;
    if (!into_.empty()) request["into"] = checked(into_);
    if (!origin_name_.empty()) request["origin_name"] = checked(origin_name_);
    return say("add", request, name_ + " is added");
  }

  int resume_mirror() const {
    Json request = source_request();
    request["resync"] = resync_;
    return say("resume", request, name_ + " is resumed");
  }

  int end_mirror(const string& method) const {
    const Json reply = call(method, {{"name", name_}, {"force", force_}}, 10min);
    if (cli_.json()) {
      layers::print_json(reply);
      return 0;
    }
    std::cout << layers::display(name_) << " is " << method << "d\n";
    if (!reply.value("caught_up", true))
      std::cout << "it may lack what its origin wrote in the last " << age_text(reply.at("lag_ms")) << '\n';
    if (reply.contains("end")) std::cout << "the next record gets the offset " << reply.at("end") << '\n';
    for (const string& warning : reply.at("warnings").get<Strings>())
      std::cerr << "warning: " << layers::display(warning) << '\n';
    return 0;
  }

  int make_ticket() const {
    return print_field(
        "ticket",
        {{"exports", exports()}, {"valid_seconds", std::chrono::ceil<std::chrono::seconds>(valid_).count()}});
  }

  int list() const {
    const Json reply = call("list", Json::object());
    if (cli_.json()) {
      layers::print_json(reply);
    } else {
      (cli_.format() == "table" ? print_mirrors : print_prometheus)(reply.at("mirrors"));
    }
    return 0;
  }

  int health() const {
    const Json reply = call("health", {{"lag_max_ms", lag_max_ / 1ms}});
    const Strings problems = reply.at("problems");
    if (cli_.json()) {
      layers::print_json(reply);
    } else {
      std::cout << (problems.empty() ? "healthy" : "degraded") << '\n';
      for (const string& problem : problems) std::cout << "  " << layers::display(problem) << '\n';
    }
    return problems.empty() ? 0 : 1;
  }

  int wait() const {
    const Json reply = call("wait", {{"name", name_}}, 10min);
    const bool stopped = text(reply, "state") == "stopped";
    if (cli_.json()) {
      layers::print_json(reply);
    } else if (stopped) {
      std::cerr << layers::display(text(reply, "problem")) << '\n';
    }
    return stopped ? layers::kExitNo : 0;
  }

  int clusters() const {
    const Json reply = call("clusters", Json::object());
    std::vector<Strings> rows;
    for (const Json& each : reply.at("clusters")) rows.push_back({text(each, "id"), text(each, "standing")});
    cli_.json() ? layers::print_json(reply) : layers::print_table({"ID", "STANDING"}, rows);
    return 0;
  }

  int run_mirrors() const {
    if (no_serve_ && no_pull_) throw aspen::UsageError("--no-serve and --no-pull leave nothing to do");
    const aspen::Node node = command_.load();
    const aspen::Interrupt interrupt;
    const Json request{{"serve", !no_serve_}, {"pull", !no_pull_}};
    const aspen::PluginStream events = node.plugin_call_stream("mirror.run", request.dump(), true).get();
    try {
      for (;;) {
        const std::vector<aspen::PluginBody> batch =
            events.next({aspen::kForever}).get(interrupt.stop_token());
        if (batch.empty()) return 0;
        for (const aspen::PluginBody& each : batch) print_event(Json::parse(each.data));
      }
    } catch (const Error&) {
      if (!interrupt.cancelled()) throw;
      return 0;
    }
  }

  void print_event(const Json& event) const {
    if (cli_.json()) return layers::print_json(event);
    if (event.contains("ready")) {
      std::cout << "running as the cluster " << text(event, "id") << std::endl;
      return;
    }
    const string cause = text(event, "cause");
    (cause.empty() ? std::cout : std::cerr)
        << layers::display(text(event, "mirror") + " is " + text(event, "state") +
                           (cause.empty() ? "" : ": " + cause))
        << std::endl;
  }

  aspen::PluginCommand& command_;
  layers::Cli cli_;
  string name_, from_, into_, origin_, origin_name_;
  std::map<string, Strings> kinds_;
  Strings dht_;
  Duration valid_{}, lag_max_ = kLagMax;
  bool replace_ = false, force_ = false, resync_ = false, renew_ = false, no_serve_ = false, no_pull_ = false;
};

}  // namespace

int mirror_command(aspen::PluginCommand& command) {
  return MirrorCommand(command).run();
}

}  // namespace mirror
