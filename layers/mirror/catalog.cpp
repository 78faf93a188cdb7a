#include "layers/mirror/catalog.hpp"

#include "layers/support/basics.hpp"

namespace mirror {
namespace {

Definition definition_of(const aspen::Entry& row) {
  auto definition = layers::parse_json(row.value).get<Definition>();
  definition.revision = row.mod_revision;
  return definition;
}

string literal_start(const string& pattern) {
  return pattern.substr(0, pattern.find_first_of("*>"));
}

}  // namespace

std::vector<Definition> Catalog::definitions() const {
  std::vector<Definition> all;
  for (const aspen::Entry& row :
       wait(node.kv_range({.prefix = definition_key(""), .limit = kMirrorsMax})).entries)
    all.push_back(definition_of(row));
  return all;
}

Definition Catalog::definition(const string& name) const {
  if (const std::optional<aspen::Entry> row = get(definition_key(name))) return definition_of(*row);
  throw Error(Code::kNotFound, "there is no mirror " + ticked(name) + "; see `aspen mirror list`");
}

Status Catalog::status(const string& name) const {
  const std::optional<aspen::Entry> row = get(status_key(name));
  return row ? layers::parse_json(row->value).get<Status>() : Status{};
}

Json Catalog::state(const string& name, const string& row) const {
  const std::optional<aspen::Entry> found = get(state_key(name, row));
  return found ? layers::parse_json(found->value) : Json::object();
}

Json Catalog::position_of_copy(const string& name) const {
  const Json position = state(name, "position");
  return position.empty() || position.contains("staging") ? state(name, "former") : position;
}

uint64_t Catalog::cluster_version() const {
  const Json status = Json::parse(wait(node.status())), members = status.value("members", Json::array());
  // A sole member raises the cluster's version only when the engine needs it.
  const uint64_t version =
      std::max(layers::field<uint64_t>(status, "cluster_version", 0),
               members.size() == 1 ? layers::field<uint64_t>(members[0], "version", 0) : 0);
  if (version == 0) throw Error(Code::kUnavailable, "no member has reported the cluster's version");
  return version;
}

string Catalog::standing(const string& id) const {
  const std::optional<aspen::Entry> row = get(cluster_key(id));
  return row ? row->value : "";
}

string Catalog::network() const {
  return text(Json::parse(wait(node.status())), "network_id");
}

Identity Catalog::identity(bool renew) const {
  const string key = prefix + "secret/key";
  if (const std::optional<aspen::Entry> row = get(key); row && !renew) return {row->value, network()};
  const string seed = layers::random_bytes(32);
  aspen::Batch batch;
  if (!renew) batch.check(key, aspen::If::absent());
  wait(node.kv_apply(batch.put(key, seed).put(prefix + "config/id", Identity(seed, "").id())));
  return identity();
}

Permissions Catalog::to_read(const Subject& subject, const string& store) const {
  // A user may also name a log, channel or service of a store.
  const layers::StoredName named = layers::StoredName::of(subject.name);
  Permissions all;
  if (subject.has_keys()) all.push_back({"kv-read", subject.name, store});
  if (subject.has_pins()) all.push_back({"blob-read", subject.name, subject.in_store() ? store : ""});
  if (subject.kind == "log") all.push_back({"log-read", named.name, named.store, named.name});
  if (subject.kind == "docs") all.push_back({"kv-read", docs_prefix + subject.name, store});
  if (subject.kind == "channel") {
    const string start = literal_start(named.name);
    all.push_back({"subscribe", start, named.store, named.name == start + ">" ? "" : named.name});
  }
  if (subject.kind == "service") all.push_back({"call", named.name, named.store, named.name});
  return all;
}

Permissions Catalog::to_write(const Subject& subject) const {
  const bool stored = subject.kind != "channel" && subject.kind != "service";
  Permissions all = stored ? to_read(subject) : Permissions();
  for (Permission each : to_read(subject)) {
    each.name = stored                      ? each.name.substr(0, each.name.find('-')) + "-write"
                : subject.kind == "channel" ? "publish"
                                            : "serve";
    all.push_back(std::move(each));
  }
  return all;
}

bool Catalog::allows(const Permission& needed) const {
  const auto covers = [&](const aspen::AllowedPrefix& own) { return needed.prefix.starts_with(own.prefix); };
  return std::ranges::any_of(wait(node.ticket_prefixes(needed.in_store())), covers);
}

void Catalog::require(const Permissions& permissions) const {
  for (const Permission& needed : permissions) {
    if (!allows(needed)) throw Error(Code::kPermissionDenied, "the ticket lacks " + ticked(needed.entry()));
  }
}

void Catalog::check(const Subject& subject) const {
  const auto refuse = [](const string& why) { throw Error(Code::kInvalidArgument, why); };
  if (to_read(subject).empty()) {
    refuse("there is no kind " + ticked(subject.kind) +
           "; use keys, log, blobs, bundle, repo, ci, docs, channel or service");
  }
  const bool spaces = subject.kind == "keys" || subject.kind == "docs";
  const auto odd = [&](char each) { return static_cast<unsigned char>(each) < (spaces ? ' ' : '!'); };
  if (subject.name.empty() || subject.name.size() > 200 || !layers::is_utf8(subject.name) ||
      std::ranges::any_of(subject.name, odd)) {
    refuse(ticked(subject.name) + " must be 1 to 200 bytes of UTF-8, without control characters" +
           (spaces ? "" : " or spaces"));
  }
  if ((subject.in_store() || subject.has_pins()) && subject.name.find(layers::kStoreMark) != string::npos)
    refuse(ticked(subject.name) + " names a store; choose the store with --store");
  if (subject.has_keys() && overlap(subject.name, prefix))
    refuse(ticked(subject.name) + " overlaps " + ticked(prefix) + ", which holds the cluster's secret key");
  if (subject.kind == "service" && layers::StoredName::of(subject.name).name == prefix + "source")
    refuse(ticked(subject.name) + " is the mirrors' own service");
}

string store_of_ticket(const Json& facts) {
  if (!facts.at("allow").is_array()) return "";
  for (const string& entry : facts.at("allow").get<Strings>()) {
    const layers::StoredName service = layers::StoredName::of(entry);
    if (service.name.starts_with("call:") && service.name.ends_with("/source")) return service.store;
  }
  return "";
}

}  // namespace mirror
