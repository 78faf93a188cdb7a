#include "layers/secrets/vaults.hpp"

#include "layers/secrets/access_log.hpp"
#include "layers/secrets/client.hpp"
#include "layers/secrets/health.hpp"
#include "layers/secrets/stamp.hpp"

namespace secrets {
namespace {

std::optional<aspen::Entry> read_key(const VaultCall& request, const string& key) {
  return request.call.wait(request.call.node.kv_get(key, {.timeout = request.deadline.left()}));
}

std::optional<string> first_key(const VaultCall& request, const string& start, const string& end) {
  const aspen::Page page = request.call.wait(request.call.node.kv_range(
      {.timeout = request.deadline.left(), .start = start, .end = end, .limit = 1, .keys_only = true}));
  return page.entries.empty() ? std::nullopt : std::optional(page.entries[0].key);
}

void log_change(const VaultCall& request, const char* operation, const string& name,
                bool deferrable = false) {
  const Json record{{"operation", operation},
                    {"name", name},
                    {"result", "OK"},
                    {"caller", request.call.node.id()},
                    {"ticket", request.call.wait(request.call.node.ticket_own_id())}};
  AccessLog(request.call.node, request.place().log()).append(record.dump(), deferrable);
}

aspen::Op<aspen::Outcome> commit(const VaultCall& request, const aspen::Batch& batch) {
  return request.call.node.kv_apply(batch, {.timeout = request.deadline.left()});
}

void rotate_keyring(const VaultCall& request, Keyring& keyring) {
  keyring.rotate(read_version_floor(request.call.node, request.place(), keyring, request.deadline.left()));
}

Json change_keyring(const VaultCall& request, const char* operation, const string& name,
                    const std::function<Json(Keyring&)>& change) {
  const Place place = request.place();
  const HolderKey key = HolderKey::parse(field<string>(request.body, "key"));
  for (;;) {
    const VaultRow row(place, read_key(request, place.vault_key()));
    Keyring keyring(place, row, key, home_of(request.call.node, request.deadline));
    Json reply = change(keyring);
    log_change(request, operation, name);
    const bool rotated = keyring.epoch() != row.epoch();
    aspen::Batch batch;
    batch.check(place.vault_key(), aspen::If::revision(row.revision())).put(place.vault_key(), keyring.row());
    if (rotated && keyring.version_floor(keyring.epoch()) == 0)
      add_stamp(batch, place, keyring.create_revision());
    if (!request.call.wait(commit(request, batch)).succeeded) continue;
    if (rotated) request.call.wait_cancelled(kKeyringLifetime);
    reply["fingerprint"] = keyring.fingerprint();
    reply["epoch"] = keyring.epoch();
    return reply;
  }
}

}  // namespace

Json init_vault(const VaultCall& request) {
  const Place place = request.place();
  const auto exists = [&] { fail(Code::kAlreadyExists, place.title() + " exists already"); };
  if (first_key(request, place.root, end_of(place.root))) {
    if (read_key(request, place.vault_key())) exists();
    fail(Code::kAlreadyExists, "there are keys under " + place.root + "; `aspen secret drop` deletes them");
  }
  Keyring keyring(place, home_of(request.call.node, request.deadline));
  const HolderKey key = keyring.add_holder("keeper"), recovery = keyring.add_holder("recovery");
  request.call.wait(create_access_log(request.call.node, place, request.deadline));
  log_change(request, "init", "");
  aspen::Batch row, stamp;
  row.check(place.vault_key(), aspen::If::absent()).put(place.vault_key(), keyring.row());
  const aspen::Outcome created = request.call.wait(commit(request, row));
  if (!created.succeeded) exists();
  add_stamp(stamp.check(place.vault_key(), aspen::If::revision(created.revision)), place, created.revision);
  static_cast<void>(commit(request, stamp).result());  // the caller must get the keys in any case
  report_vault(request.call.node, place, false);
  return {{"key", key.text()}, {"recovery_key", recovery.text()}, {"fingerprint", keyring.fingerprint()}};
}

Json describe_vault(const VaultCall& request) {
  const Place place = request.place();
  const VaultRow row(place, read_key(request, place.vault_key()));
  return {{"fingerprint", row.fingerprint()},
          {"epoch", row.epoch()},
          {"holders", row.holders()},
          {"log", place.log()}};
}

Json list_vaults(const VaultCall& request) {
  aspen::Strings names;
  string start = request.prefix;
  while (const std::optional<string> key = first_key(request, start, end_of(request.prefix))) {
    const size_t slash = key->find('/', request.prefix.size());
    start = slash == string::npos ? *key + '\0' : key->substr(0, slash) + char{'/' + 1};
    if (slash != string::npos && read_key(request, key->substr(0, slash) + "/vault"))
      names.push_back(layers::display(key->substr(request.prefix.size(), slash - request.prefix.size())));
  }
  return {{"vaults", names}};
}

Json add_holder(const VaultCall& request) {
  const auto name = field<string>(request.body, "name");
  return change_keyring(request, "holder_add", name,
                        [&](Keyring& keyring) { return Json{{"key", keyring.add_holder(name).text()}}; });
}

Json remove_holder(const VaultCall& request) {
  const auto name = field<string>(request.body, "name");
  return change_keyring(request, "holder_remove", name, [&](Keyring& keyring) {
    keyring.remove_holder(name);
    rotate_keyring(request, keyring);
    return Json::object();
  });
}

Json rotate_vault(const VaultCall& request) {
  return change_keyring(request, "rotate", "", [&](Keyring& keyring) {
    rotate_keyring(request, keyring);
    return Json::object();
  });
}

// The vault's row goes first: without it no keeper commits, so nothing is left behind.
Json drop_vault(const VaultCall& request) {
  const Place place = request.place();
  if (!first_key(request, place.root, end_of(place.root)))
    fail(Code::kNotFound, place.title() + " does not exist");
  log_change(request, "drop", "", true);
  const aspen::Node& node = request.call.node;
  request.call.wait(node.kv_delete(place.vault_key(), {.timeout = request.deadline.left()}));
  retire_vault(node, place);
  request.call.wait(
      node.kv_delete_range(place.root, end_of(place.root), {.timeout = request.deadline.left()}));
  return Json::object();
}

}  // namespace secrets
