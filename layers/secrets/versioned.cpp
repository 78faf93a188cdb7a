// Versioned secrets.
//
//   secret/NAME            {id, version, versions: [{version, created, deleted}]}, oldest first
//   value/NAME#VERSION     the value, as base64. A destroyed version has no such row, so destroying only
//   deletes.
#include "layers/secrets/operation.hpp"
#include "layers/support/basics.hpp"

namespace secrets {
namespace {

constexpr size_t kVersionsKept = 10;

string value_rows(const Request& request) {
  return "value/" + request.name + '#';
}

string secret_title(const Request& request) {
  return "the secret `" + request.place.name + '/' + request.name + '`';
}

Row find_secret(Request& request) {
  Row secret = request.view.get("secret/" + request.name);
  const auto id = field<string>(request.body, "id", "");
  if (!id.empty() && (!secret || secret->at("id") != id))
    fail(Code::kNotFound, secret_title(request) + " was removed since it had that id");
  return secret;
}

Row existing_secret(Request& request) {
  Row secret = find_secret(request);
  if (!secret) fail(Code::kNotFound, secret_title(request) + " does not exist");
  return secret;
}

size_t index_of_version(const Request& request, const Json& secret, uint64_t version) {
  const uint64_t first = secret.at("versions").front().at("version"), last = secret.at("version");
  if (version < first || version > last) {
    fail(Code::kNotFound, secret_title(request) + " has no version " + std::to_string(version) + "; it has " +
                              std::to_string(first) + " to " + std::to_string(last));
  }
  return version - first;
}

std::vector<uint64_t> chosen_versions(Request& request, const Json& secret, bool latest_by_default) {
  const auto given = request.body.find("versions");
  std::vector<uint64_t> versions;
  if (given != request.body.end() && !given->is_null()) {
    if (!given->is_array() || given->size() > kVersionsKept ||
        !std::ranges::all_of(*given, [](const Json& each) { return each.is_number_unsigned(); }))
      fail(Code::kBadRequest, "`versions` must be a list of at most 10 version numbers");
    given->get_to(versions);
  }
  if (versions.empty() && !latest_by_default) fail(Code::kInvalidArgument, "name the versions to destroy");
  if (versions.empty()) versions.push_back(secret.at("version"));
  std::ranges::sort(versions);
  versions.erase(std::unique(versions.begin(), versions.end()), versions.end());
  for (const uint64_t version : versions) index_of_version(request, secret, version);
  request.note("versions", versions);
  return versions;
}

Row undestroyed_value(Request& request, uint64_t version) {
  Row value = request.view.get(value_rows(request) + padded(version));
  if (!value)
    fail(Code::kNotFound,
         "version " + std::to_string(version) + " of " + secret_title(request) + " is destroyed");
  return value;
}

Json get_secret(Request& request) {
  const Row secret = existing_secret(request);
  auto version = field<uint64_t>(request.body, "version", 0);
  if (version == 0) version = secret->at("version");
  request.note("version", version);
  const Json& entry = secret->at("versions").at(index_of_version(request, *secret, version));
  const Row value = undestroyed_value(request, version);
  if (entry.at("deleted").get<bool>()) {
    fail(Code::kNotFound, "version " + std::to_string(version) + " of " + secret_title(request) +
                              " is deleted; `aspen secret undelete` restores it");
  }
  Json reply;
  reply["value"] = *value;
  reply["version"] = version;
  reply["created"] = entry.at("created");
  reply["id"] = secret->at("id");
  return reply;
}

Json put_secret(Request& request) {
  const string value = layers::to_base64(bytes_field(request.body, "value"));
  const Row old = find_secret(request);
  Json secret = old ? *old : Json{{"id", new_id()}, {"version", 0}, {"versions", Json::array()}};
  const uint64_t current = secret["version"], version = current + 1;
  if (const auto expected = field<uint64_t>(request.body, "cas", current); expected != current) {
    fail(Code::kFenced, secret_title(request) + " is at version " + std::to_string(current) + ", not " +
                            std::to_string(expected));
  }
  secret["version"] = version;
  secret["versions"].push_back(
      {{"version", version}, {"created", layers::unix_seconds()}, {"deleted", false}});
  if (secret["versions"].size() > kVersionsKept) {
    request.view.erase(value_rows(request) + padded(version - kVersionsKept));
    secret["versions"].erase(0);
  }
  request.view.put("secret/" + request.name, secret);
  request.view.put(value_rows(request) + padded(version), value);
  request.note("version", version);
  return {{"version", version}, {"id", secret["id"]}};
}

Json mark_deleted(Request& request, bool deleted) {
  Json secret = *existing_secret(request);
  for (const uint64_t version : chosen_versions(request, secret, true)) {
    if (!deleted) undestroyed_value(request, version);
    secret["versions"][index_of_version(request, secret, version)]["deleted"] = deleted;
  }
  request.view.put("secret/" + request.name, secret);
  return Json::object();
}

Json destroy_versions(Request& request) {
  for (const uint64_t version : chosen_versions(request, *existing_secret(request), false))
    request.view.erase(value_rows(request) + padded(version));
  return Json::object();
}

Json remove_secret(Request& request) {
  existing_secret(request);
  request.view.erase("secret/" + request.name);
  request.view.erase_range(value_rows(request), end_of(value_rows(request)));
  return Json::object();
}

Json secret_metadata(Request& request) {
  Json secret = *existing_secret(request);
  const string rows = value_rows(request);
  const aspen::Strings kept = request.view.keys(rows, end_of(rows), kPageNames);
  for (Json& entry : secret["versions"]) {
    const bool destroyed = std::ranges::count(kept, rows + padded(entry["version"])) == 0;
    const char* state = entry["deleted"].get<bool>() ? "deleted" : "live";
    entry["state"] = destroyed ? "destroyed" : state;
    entry.erase("deleted");
  }
  return secret;
}

constexpr Operation kSecretOperations[] = {
    {"get", get_secret, kReadSecret, 0, "version id", "read a secret"},
    {"put", put_secret, kWriteSecret, kEdits, "value cas id", "write a new version of a secret"},
    {"delete", [](Request& request) { return mark_deleted(request, true); }, kWriteSecret, kEdits,
     "versions id", "hide versions of a secret"},
    {"undelete", [](Request& request) { return mark_deleted(request, false); }, kWriteSecret, kEdits,
     "versions id", "restore deleted versions"},
    {"destroy", destroy_versions, kWriteSecret, kEdits | kFreesSpace, "versions id",
     "erase versions for good"},
    {"remove", remove_secret, kWriteSecret, kEdits | kFreesSpace, "id",
     "erase a secret with all its versions"},
    {"metadata", secret_metadata, kReadSecret, kFreesSpace, "id", "list the versions of a secret"},
    {"list", [](Request& request) { return list_names(request, kReadSecret); }, kReadSecret,
     kListing | kFreesSpace, "prefix after", "list the names of secrets"},
};

}  // namespace

std::span<const Operation> secret_operations() {
  return kSecretOperations;
}

}  // namespace secrets
