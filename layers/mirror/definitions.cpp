#include "layers/mirror/definitions.hpp"

#include "layers/mirror/log_swap.hpp"
#include "layers/mirror/report.hpp"
#include "layers/support/basics.hpp"

namespace mirror {
namespace {

Error invalid(const string& why) {
  return Error(Code::kInvalidArgument, why);
}

// A repository's name stands for the prefix of its keys and pins.
string full_name(const string& kind, const string& name) {
  if ((kind != "repo" && kind != "ci") || name.empty() || name.ends_with('/')) return name;
  return (name.find('/') != name.npos ? "" : kind == "repo" ? "forge/" : "ci/") + name + "/";
}

string checked_ticket(const Catalog& catalog, const string& ticket, const Definition& definition) {
  const Json facts = Json::parse(catalog.wait(aspen::ticket_inspect(ticket)));
  if (text(facts, "network_id") == catalog.network())
    throw invalid("the ticket is this cluster's own; run `aspen mirror ticket` in the source cluster");
  if (!facts.at("allow").is_array()) return ticket;
  for (const Permission& needed :
       catalog.to_read(definition.subject(definition.source), store_of_ticket(facts))) {
    const auto covers = [&](const string& entry) {
      const auto [has, store] = layers::StoredName::of(entry);
      return (store.empty() || store == needed.store) &&
             (needed.name + ":" + needed.exact().prefix)
                 .starts_with(has.find(':') == has.npos ? has + ":" : has);
    };
    if (std::ranges::none_of(facts.at("allow").get<Strings>(), covers))
      throw invalid("the source's ticket lacks " + ticked(needed.entry()) +
                    "; make one there with `aspen mirror ticket`");
  }
  return ticket;
}

string trusted_origin(const Catalog& catalog, const Definition& definition, const string& given) {
  if (!definition.subject("").relayable())
    throw invalid("a mirror of this kind has its source as its origin");
  string id = cluster_id(given);
  if (catalog.standing(id) != "trusted")
    throw invalid("the origin is not trusted; run `aspen mirror trust " + id + "`");
  return id;
}

bool may_protect(const Catalog& catalog, const Definition& definition) {
  return definition.subject("").has_keys() && catalog.allows(catalog.permission("admin", definition.into));
}

Definition parse_definition(const Catalog& catalog, const Json& request) {
  Definition made;
  made.name = text(request, "name");
  const auto plain = [](unsigned char each) {
    return each < 128 && (std::isalnum(each) != 0 || each == '-' || each == '_');
  };
  if (made.name.empty() || made.name.size() > 64 || !std::ranges::all_of(made.name, plain))
    throw invalid("a mirror's name is 1 to 64 letters, digits, - and _, not " + ticked(made.name));
  made.kind = text(request, "kind");
  made.source = full_name(made.kind, text(request, "source"));
  made.into = full_name(made.kind, layers::field(request, "into", made.source));
  made.origin_name = full_name(made.kind, layers::field(request, "origin_name", made.source));
  made.dht_bootstrap = layers::field(request, "dht_bootstrap", Strings{});
  made.added_ms = layers::unix_ms();
  catalog.check(made.subject(made.into));
  // The source has other rows to protect than this cluster.
  for (const string& name : {made.source, made.origin_name})
    Catalog{catalog.node, "\n", catalog.docs_prefix}.check(made.subject(name));
  if (made.into != made.source && (made.kind == "ci" || made.kind == "docs" || made.kind == "channel"))
    throw invalid("a mirror of the kind " + made.kind + " keeps the source's names");
  if (const string origin = text(request, "origin"); !origin.empty())
    made.origin = trusted_origin(catalog, made, origin);
  made.protects = may_protect(catalog, made);
  return made;
}

bool collide(const Subject& a, const Subject& b) {
  if ((a.has_keys() && b.has_keys()) || (a.has_pins() && b.has_pins())) return overlap(a.name, b.name);
  return a == b && (a.kind == "log" || a.kind == "service");
}

void check_others(const std::vector<Definition>& others, const Definition& made) {
  for (const Definition& other : others) {
    if (other.name == made.name)
      throw Error(Code::kAlreadyExists, "the mirror " + ticked(made.name) + " exists already");
    if (collide(other.subject(other.into), made.subject(made.into)))
      throw Error(Code::kAlreadyExists,
                  "the mirror " + ticked(other.name) + " writes " + ticked(other.into) + " already");
  }
  if (others.size() >= kMirrorsMax) throw Error(Code::kLimitExceeded, "a cluster has at most 64 mirrors");
}

void check_unused(const Catalog& catalog, const Definition& made) {
  const bool used =
      made.subject("").has_keys()
          ? !catalog.wait(catalog.node.kv_range({.prefix = made.into, .limit = 1})).entries.empty()
          : made.kind == "log" && if_found(catalog.node.event_log_get(made.into));
  if (!used) return;
  throw Error(Code::kAlreadyExists,
              ticked(made.into) +
                  " has data, which the mirror would delete; choose another with --into, or pass --replace");
}

// Those layers refuse a prefix in which they find keys before their own first start.
void start_owner(const Catalog& catalog, const Definition& made) {
  if (made.kind != "repo" && made.kind != "ci") return;
  const size_t slash = made.into.rfind('/', made.into.size() - 2);
  if (slash == made.into.npos) throw invalid(ticked(made.into) + " is neither NAME nor PREFIX/NAME");
  const string owner = made.into.substr(0, slash + 1);
  if (catalog.get(owner + ".plugin")) return;
  const string alias = "mirror_" + layers::to_hex(layers::random_bytes(8));
  catalog.wait(catalog.node.plugin_load(made.kind == "repo" ? "forge" : "ci",
                                        {.settings = {{"prefix", owner}}, .alias = alias}));
  catalog.wait(catalog.node.plugin_unload(alias));
}

// Nothing is deleted here: the runner replaces the local data when it has the source's.
void forget_origin(const Catalog& catalog, const Definition& definition, aspen::Batch& batch) {
  const string& name = definition.name;
  const auto key = [&](const char* row) { return catalog.state_key(name, row); };
  if (definition.kind == "log") {
    const std::optional<aspen::Entry> inherited = catalog.get(key("inherited"));  // a swap writes it first
    batch.check(key("inherited"),
                inherited ? aspen::If::revision(inherited->mod_revision) : aspen::If::absent());
    if (stage_of(catalog.state(name, "position")) == Stage::kSwapping)
      throw Error(Code::kUnavailable,
                  "the local log is being replaced; let a runner finish that, and try again");
    batch.put(key("replace"), "");
  }
  // A document that the new origin lacks was not deleted there, and may have been written here.
  for (const char* rows : {"seals/", "docs/"}) {
    delete_rows(catalog, key(rows));
    batch.erase_range(key(rows), layers::prefix_end(key(rows)));
  }
  batch.put(key("former"), catalog.position_of_copy(name).dump());
  batch.erase(key("origin")).erase(key("position")).erase(key("merging"));
}

}  // namespace

// Below cluster version 4 there are no protections, and the mirror only undoes others' writes.
void protect(const Catalog& catalog, const Definition& definition, bool on) {
  try {
    catalog.wait(catalog.node.kv_protect(definition.into, on ? catalog.prefix + definition.name : ""));
  } catch (const Error& error) {
    if (error.code != Code::kUnsupported) throw;
  }
}

void delete_rows(const Catalog& catalog, const string& prefix) {
  catalog.wait(catalog.node.kv_delete_range(prefix, layers::prefix_end(prefix)));
}

string cluster_id(string id) {
  for (char& each : id) each = static_cast<char>(std::tolower(static_cast<unsigned char>(each)));
  if (!is_hex_digest(id))
    throw invalid("a cluster's id is the 64 hex digits that `aspen mirror id` prints there");
  return id;
}

void add_mirror(const Catalog& catalog, const Json& request) {
  const Definition made = parse_definition(catalog, request);
  const string ticket = checked_ticket(catalog, layers::field<string>(request, "ticket"), made);
  catalog.require({catalog.permission("kv-write", catalog.definition_key(made.name))});
  catalog.require(catalog.to_write(made.subject(made.into)));
  check_others(catalog.definitions(), made);
  const bool replaces = layers::field(request, "replace", false);
  if (!replaces) check_unused(catalog, made);
  start_owner(catalog, made);
  delete_rows(catalog, catalog.state_key(made.name, ""));  // of a removal that was interrupted
  catalog.node.transact([&](aspen::Transaction& txn) {
    std::vector<Definition> others;
    for (const aspen::Entry& row : catalog.wait(txn.range({.prefix = catalog.definition_key("")})).entries)
      others.push_back(layers::parse_json(row.value).get<Definition>());
    check_others(others, made);
    txn.put(catalog.definition_key(made.name), Json(made).dump());
    txn.put(catalog.secret_key(made.name, "ticket"), ticket);
    if (replaces) txn.put(catalog.state_key(made.name, "replace"), "");
  });
  if (made.protects) protect(catalog, made, true);
}

void resume_mirror(const Catalog& catalog, const Json& request) {
  Definition definition = catalog.definition(text(request, "name"));
  const string& name = definition.name;
  catalog.require({catalog.permission("kv-write", catalog.definition_key(name))});
  catalog.require(catalog.to_write(definition.subject(definition.into)));
  if (definition.promoting)
    throw invalid("the mirror is being promoted; run `aspen mirror promote " + name + "`");
  Status status = catalog.status(name);
  const bool had_expiry = status.ticket_expires_ms != 0;
  aspen::Batch batch;
  batch.check(catalog.definition_key(name), aspen::If::revision(definition.revision));
  if (layers::field(request, "resync", false)) forget_origin(catalog, definition, batch);
  if (const string origin = text(request, "origin"); !origin.empty())
    definition.origin = trusted_origin(catalog, definition, origin);
  definition.dht_bootstrap = layers::field(request, "dht_bootstrap", definition.dht_bootstrap);
  if (const string ticket = text(request, "ticket"); !ticket.empty()) {
    batch.put(catalog.secret_key(name, "ticket"), checked_ticket(catalog, ticket, definition));
    batch.erase(catalog.secret_key(name, "peers"));
    status.ticket_expires_ms = expiry_of_ticket_ms(Json::parse(catalog.wait(aspen::ticket_inspect(ticket))));
  }
  const bool protects = may_protect(catalog, definition);
  definition.protects |= protects;
  status.state = "connecting";
  status.cause.clear();
  batch.put(catalog.definition_key(name), Json(definition).dump())
      .put(catalog.status_key(name), layers::json_text(status));
  if (!catalog.wait(catalog.node.kv_apply(batch)).succeeded)
    throw Error(Code::kFenced, "the mirror " + ticked(name) + " was changed meanwhile; try again");
  if (had_expiry) announce_expiry(catalog, name, status.ticket_expires_ms);
  if (protects) protect(catalog, definition, true);
}

string make_ticket(const Catalog& catalog, const Json& request) {
  Strings allow{"call:" + catalog.service()};
  for (const Json& each : layers::field<std::vector<Json>>(request, "exports")) {
    Definition exported;
    exported.kind = text(each, "kind");
    const Subject subject = exported.subject(full_name(exported.kind, text(each, "source")));
    catalog.check(subject);
    for (const Permission& needed : catalog.to_read(subject)) {
      if (needed.name == "kv-read" && overlap(needed.prefix, catalog.prefix))
        throw invalid(ticked(needed.prefix) + " overlaps " + ticked(catalog.prefix) +
                      ", which holds the cluster's secret key");
      // Until version 5, runners of a release that knows only prefixes may be put back.
      const bool exact = !needed.only.empty() && catalog.cluster_version() >= 5;
      allow.push_back((exact ? needed.exact() : needed).entry());
    }
  }
  if (allow.size() == 1) throw invalid("name something to export, such as --prefix shared/");
  const std::chrono::seconds valid(layers::field<uint32_t>(request, "valid_seconds", 0));
  return catalog.wait(catalog.node.ticket_new({.valid = valid, .allow = allow}));
}

}  // namespace mirror
