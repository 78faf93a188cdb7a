// The plug-in's manifest and methods. README.md is the guide.
#include "layers/dns/command.hpp"
#include "layers/dns/serving.hpp"
#include "layers/dns/zone_file.hpp"
#include "layers/support/json.hpp"
#include "layers/support/text.hpp"

namespace dns {
namespace {

using layers::field;
using layers::Json;

Name name_field(const Json& request, const std::string& member) {
  const auto text = field<std::string>(request, member);
  if (text == "@") refuse("only a zone file has @; write the whole name");
  return parse_name(text);
}

std::optional<Type> type_field(const Json& request) {
  const auto text = field<std::string>(request, "type", "");
  return text.empty() ? std::nullopt : std::optional(parse_type(text));
}

class Dns {
 public:
  explicit Dns(aspen::PluginCall& start) : rows_(start.claim_prefix(start.setting("prefix"))) {}

  aspen::Body set(aspen::PluginCall& call) const {
    const Json request = layers::request_of(call);
    Row row{name_field(request, "name"),
            {parse_type(field<std::string>(request, "type")), field(request, "ttl", kTtlDefault)}};
    if (row.set.ttl > kTtlMax) refuse("the TTL is at most " + std::to_string(kTtlMax) + " s");
    // As text too, because JavaScript's numbers cannot hold every id.
    row.lease = request.contains("lease") && request["lease"].is_string()
                    ? layers::parse_count(field<std::string>(request, "lease"))
                    : field<uint64_t>(request, "lease", 0);
    for (const std::string& text : field<aspen::Strings>(request, "values"))
      row.set.values.push_back(parse_value(row.set.type, text));
    row.set.check();
    return layers::json_reply({{"revision", rows_.put(call, row)}});
  }

  aspen::Body erase(aspen::PluginCall& call) const {
    const Json request = layers::request_of(call);
    const uint64_t deleted = rows_.erase(call, name_field(request, "name"), type_field(request),
                                         field(request, "recursive", false));
    return layers::json_reply({{"deleted", deleted}});
  }

  void list(aspen::PluginCall& call) const {
    const Json request = layers::request_of(call);
    for (const Row& row : rows_.list(call, parse_name(field<std::string>(request, "name", ".")))) {
      aspen::Strings values;
      for (const std::string& value : row.set.values) values.push_back(value_text(row.set.type, value));
      call.send(layers::json_reply({{"name", name_text(row.name)},
                                    {"type", type_text(row.set.type)},
                                    {"ttl", row.set.ttl},
                                    {"values", values},
                                    {"leased", row.lease != 0}}));
    }
  }

  aspen::Body import_zone(aspen::PluginCall& call) const {
    const Json request = layers::request_of(call);
    const Name zone = name_field(request, "zone");
    ZoneFile file = parse_zone_file(field<std::string>(request, "text"), zone);
    if (file.records.empty())
      refuse("the zone file has no records; `aspen dns delete --recursive` empties a zone");
    const Imported done = rows_.write_zone(call, zone, file, field(request, "replace", false));
    Json reply{{"written", done.written}, {"unchanged", done.unchanged}, {"deleted", done.deleted}};
    if (!file.warnings.empty()) reply["warnings"] = file.warnings;
    return layers::json_reply(reply);
  }

  aspen::Body export_zone(aspen::PluginCall& call) const {
    const Name zone = name_field(layers::request_of(call), "zone");
    Records records = rows_.read_zone(call, zone);
    if (records.empty())
      throw aspen::Error(aspen::Code::kNotFound, "the zone " + name_text(zone) + " has no records");
    records[zone].try_emplace(Type::kSoa, default_soa(zone));
    records[zone].try_emplace(Type::kNs, default_servers(records[zone][Type::kSoa]));
    return layers::json_reply({{"text", zone_file_text(records, zone)}});
  }

  void serve(aspen::PluginCall& call) const { serve_zones(call, rows_); }

 private:
  const Rows rows_;
};

// A request is checked before anything is written, which only BadRequest can tell the caller.
template <auto Method>
auto checked(const Dns& dns, aspen::PluginCall& call) {
  try {
    return (dns.*Method)(call);
  } catch (const aspen::Error& error) {
    if (error.code != aspen::Code::kInvalidArgument) throw;
    throw aspen::BadRequest(error.what(), aspen::Applied::kNo);
  }
}

}  // namespace
}  // namespace dns

ASPEN_PLUGIN(aspen::Plugin<dns::Dns>("dns", "1.0.0", "serve DNS zones from the store and the registry")
                 .setting("prefix", "dns/", "where the keys are")
                 .method("set", dns::checked<&dns::Dns::set>, "replace the records of one name and type")
                 .method("delete", dns::checked<&dns::Dns::erase>, "delete records")
                 .stream("list", dns::checked<&dns::Dns::list>, "send the records at and below a name")
                 .method("import", dns::checked<&dns::Dns::import_zone>, "store the records of a zone file")
                 .method("export", dns::checked<&dns::Dns::export_zone>, "reply with a zone file")
                 .stream("serve", dns::checked<&dns::Dns::serve>,
                         "answer queries until the call is cancelled")
                 .metric("queries_total", "queries received")
                 .metric("skipped_total", "keys and endpoints that could not be served")
                 .metric("data_age_ns", "time since the served data was known to be current")
                 .command("dns", dns::run_command, "serve DNS zones, and edit their records"))
