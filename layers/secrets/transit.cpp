// Transit: encryption, signatures and HMACs with keys that stay in the keeper.
//
//   key/NAME                       {id, type, version, min_version, removed_up_to}
//   key-version/NAME#ID#VERSION    {secret, hmac, public, epoch, created}
//   key-used/NAME                  {version}: the highest under this name; it outlasts the key
//
// Results are written aspen:vVERSION:BASE64.
//
// A removed holder may know every version from before the current epoch, so each epoch adds a version to each
// encryption key. That version is implied: it is derived from the previous one and the epoch's root, and
// stored at its first use. So a backup from before that use has it too.
//
// An encryption key's first version is derived from its name, its number and the epoch's root. So a backup
// from before the key's creation opens its ciphertexts, unless key-used/NAME shows that it was removed.
#include <charconv>

#include "layers/secrets/operation.hpp"
#include "layers/support/basics.hpp"

namespace secrets {
namespace {

constexpr const char* kCipherType = "xchacha20-poly1305";
constexpr const char* kSignerType = "ed25519";
constexpr string_view kTokenStart = "aspen:v";
constexpr uint64_t kVersionsErasedAtOnce = 5000;

struct KeyVersion {
  string bytes(const char* member) const { return stored_bytes(row->at(member)); }
  string token(string_view result) const {
    return string(kTokenStart) + std::to_string(number) + ':' + layers::to_base64(result);
  }

  uint64_t number;
  Row row;
};

string key_title(const Request& request) {
  return "the key `" + request.place.name + '/' + request.name + '`';
}

string version_rows(const Request& request, const Json& key) {
  return "key-version/" + request.name + '#' + key.at("id").get_ref<const string&>() + '#';
}

// Any type fits a null `type`.
Row existing_key(Request& request, const char* type = nullptr) {
  Row key = request.view.get("key/" + request.name);
  if (!key) fail(Code::kNotFound, key_title(request) + " does not exist; `aspen secret key create` makes it");
  if (const auto& actual = key->at("type").get_ref<const string&>(); type != nullptr && actual != type)
    fail(Code::kWrongKind, key_title(request) + " has the type " + actual + ", and this needs " + type);
  return key;
}

uint64_t highest_used(Request& request) {
  const Row used = request.view.get("key-used/" + request.name);
  return used ? used->at("version").get<uint64_t>() : 0;
}

Json new_key(Request& request, const string& type) {
  Json key{{"id", new_id()}, {"type", type}, {"version", 0}, {"min_version", 1}};
  if (const uint64_t used = highest_used(request)) key["removed_up_to"] = used;
  return key;
}

// The versions that follow the last stored one, oldest first.
std::vector<KeyVersion> implied_versions(Request& request, const Json& key) {
  KeyVersion last{key.at("version"), nullptr};
  if (key.at("type") != kCipherType || last.number == 0) return {};
  last.row = request.view.get(version_rows(request, key) + padded(last.number));
  if (!last.row) return {};
  const Keyring& keyring = request.view.keyring();
  std::vector<KeyVersion> implied;
  for (uint32_t epoch = last.row->at("epoch").get<uint32_t>() + 1; epoch <= keyring.epoch(); ++epoch) {
    Json row{{"epoch", epoch}, {"created", layers::unix_seconds()}};
    for (const char* member : {"secret", "hmac"})
      row[member] = layers::to_base64(keyring.successor_of(last.bytes(member), epoch));
    last = {std::max(last.number + 1, keyring.version_floor(epoch)),
            std::make_shared<const Json>(std::move(row))};
    implied.push_back(last);
  }
  return implied;
}

// Returns the last. Requires: there is one.
KeyVersion store_versions(Request& request, Json key, const std::vector<KeyVersion>& versions) {
  for (const KeyVersion& each : versions)
    request.view.put(version_rows(request, key) + padded(each.number), *each.row);
  key["version"] = versions.back().number;
  request.view.put("key/" + request.name, key);
  request.view.put("key-used/" + request.name, {{"version", versions.back().number}});
  request.note("new_version", versions.back().number);
  return versions.back();
}

KeyVersion add_version(Request& request, const Json& key) {
  using layers::to_base64;
  Json row{{"secret", to_base64(random_bytes(kKeyBytes))},
           {"hmac", to_base64(random_bytes(kKeyBytes))},
           {"epoch", request.view.keyring().epoch()},
           {"created", layers::unix_seconds()}};
  if (key["type"] == kSignerType) {
    const KeyPair pair = signing_pair(random_bytes(kKeyBytes));
    row["secret"] = to_base64(pair.secret_key);
    row["public"] = to_base64(pair.public_key);
  }
  std::vector<KeyVersion> versions = implied_versions(request, key);
  const uint64_t last = versions.empty() ? key.at("version").get<uint64_t>() : versions.back().number;
  uint64_t number = std::max(last + 1, request.view.floor_of_new_version());
  // The removed key may have implied versions, which a restore would bring into use.
  if (last == 0 && key.contains("removed_up_to"))
    number = std::max<uint64_t>(key["removed_up_to"].get<uint64_t>() + 1, layers::unix_ms());
  if (last == 0 && key["type"] == kCipherType)
    row["secret"] = to_base64(request.view.keyring().first_material(request.name, number, row["epoch"]));
  versions.push_back({number, std::make_shared<const Json>(std::move(row))});
  return store_versions(request, key, versions);
}

// 0 is the latest.
KeyVersion key_version(Request& request, const Json& key, uint64_t number) {
  if (number == 0) number = key.at("version");
  if (const uint64_t oldest = key.at("min_version"); number < oldest) {
    fail(Code::kPermissionDenied, "version " + std::to_string(number) + " of " + key_title(request) +
                                      " is retired; its minimum version is " + std::to_string(oldest));
  }
  if (Row row = request.view.get(version_rows(request, key) + padded(number)))
    return {number, std::move(row)};
  for (const KeyVersion& each : implied_versions(request, key)) {
    if (each.number == number) return each;
  }
  if (number <= key.value("removed_up_to", uint64_t{0})) {
    fail(Code::kNotFound, key_title(request) + " was removed and created again, and so has no version " +
                              std::to_string(number));
  }
  const bool restored = request.view.version_floor() != 0;
  fail(Code::kNotFound,
       key_title(request) + " has no version " + std::to_string(number) +
           (restored ? "; if it was made after the backup that was restored, only a later backup has it"
                     : ""));
}

// A caller that may create the key does so by using it.
KeyVersion version_to_use(Request& request, const char* type) {
  const auto number = field<uint64_t>(request.body, "version", 0);
  if (number == 0 && !request.view.get("key/" + request.name) && request.allows(kManageKey, request.name))
    return add_version(request, new_key(request, type != nullptr ? type : kCipherType));
  return key_version(request, *existing_key(request, type), number);
}

string encrypted(Request& request, string_view plaintext) {
  KeyVersion version = version_to_use(request, kCipherType);
  if (version.row->at("epoch") < request.view.keyring().epoch()) {
    const Row key = existing_key(request);
    version = store_versions(request, *key, implied_versions(request, *key));
  }
  request.note("version", version.number);
  return version.token(seal(version.bytes("secret"), plaintext, field<string>(request.body, "context", "")));
}

// The version that made the request's `member`, and its bytes.
std::pair<uint64_t, string> read_token(const Request& request, const string& member) {
  const auto text = field<string>(request.body, member);
  const size_t colon = text.find(':', kTokenStart.size());
  uint64_t number = 0;
  std::optional<string> bytes;
  if (text.starts_with(kTokenStart) && colon != string::npos &&
      std::from_chars(&text[kTokenStart.size()], &text[colon], number).ptr == &text[colon])
    bytes = layers::from_base64(string_view(text).substr(colon + 1));
  if (!bytes || number == 0)
    fail(Code::kInvalidArgument, "the " + member + " must have the form aspen:v1:BASE64");
  return {number, *std::move(bytes)};
}

// Opens a ciphertext of a key that was created after the backup that this vault comes from.
std::optional<string> unseal_with_lost_key(Request& request, uint64_t number, string_view sealed,
                                           string_view context) {
  const Row key = request.view.get("key/" + request.name);
  if (key ? number <= key->value("removed_up_to", uint64_t{0}) || number < key->at("min_version")
          : number <= highest_used(request))
    return std::nullopt;
  const Keyring& keyring = request.view.keyring();
  for (uint32_t epoch = keyring.epoch(); epoch > 0; --epoch) {
    if (auto plaintext = unseal(keyring.first_material(request.name, number, epoch), sealed, context))
      return plaintext;
    // A removed holder knows the earlier roots. They count only for what precedes a restored vault's
    // rotation.
    if (number >= keyring.version_floor(epoch)) break;
  }
  return std::nullopt;
}

string decrypted(Request& request, const char* noted_as) {
  const auto [number, sealed] = read_token(request, "ciphertext");
  const auto context = field<string>(request.body, "context", "");
  request.note(noted_as, number);
  std::optional<string> plaintext;
  try {
    const KeyVersion version = key_version(request, *existing_key(request, kCipherType), number);
    plaintext = unseal(version.bytes("secret"), sealed, context);
  } catch (const aspen::Error& error) {
    if (error.code == Code::kNotFound || error.code == Code::kWrongKind)
      plaintext = unseal_with_lost_key(request, number, sealed, context);
    if (!plaintext) throw;
  }
  if (!plaintext) {
    fail(Code::kInvalidArgument,
         "the ciphertext is damaged, has another context, or was not made by " + key_title(request));
  }
  return *std::move(plaintext);
}

Json one_member(const char* name, Json value) {
  Json reply;
  reply[name] = std::move(value);
  return reply;
}

Json transit_encrypt(Request& request) {
  return one_member("ciphertext", encrypted(request, bytes_field(request.body, "plaintext")));
}

Json transit_decrypt(Request& request) {
  return one_member("plaintext", layers::to_base64(decrypted(request, "version")));
}

Json transit_rewrap(Request& request) {
  return one_member("ciphertext", encrypted(request, decrypted(request, "old_version")));
}

Json transit_data_key(Request& request) {
  const string key = random_bytes(kKeyBytes);
  return {{"plaintext", layers::to_base64(key)}, {"ciphertext", encrypted(request, key)}};
}

Json transit_sign(Request& request) {
  const string data = bytes_field(request.body, "data");
  const KeyVersion version = version_to_use(request, kSignerType);
  request.note("version", version.number);
  return one_member("signature", version.token(sign_with(version.bytes("secret"), data)));
}

Json transit_hmac(Request& request) {
  const string data = bytes_field(request.body, "data");
  const KeyVersion version = version_to_use(request, nullptr);
  request.note("version", version.number);
  return one_member("hmac", version.token(hmac_sha256(version.bytes("hmac"), data)));
}

Json transit_verify(Request& request) {
  const string data = bytes_field(request.body, "data");
  const bool is_hmac = request.body.contains("hmac");
  if (is_hmac == request.body.contains("signature"))
    fail(Code::kBadRequest, "give either `signature` or `hmac`");
  const auto [number, given] = read_token(request, is_hmac ? "hmac" : "signature");
  const KeyVersion version =
      key_version(request, *existing_key(request, is_hmac ? nullptr : kSignerType), number);
  const bool valid = is_hmac ? equal_in_constant_time(given, hmac_sha256(version.bytes("hmac"), data))
                             : is_signed_by(version.bytes("public"), data, given);
  request.note("version", version.number);
  request.note("valid", valid);
  return one_member("valid", valid);
}

Json create_key(Request& request) {
  const auto type = field<string>(request.body, "type", kCipherType);
  if (type != kCipherType && type != kSignerType)
    fail(Code::kInvalidArgument, "the type of a key is xchacha20-poly1305 or ed25519");
  if (request.view.get("key/" + request.name))
    fail(Code::kAlreadyExists, key_title(request) + " exists already");
  return one_member("version", add_version(request, new_key(request, type)).number);
}

Json rotate_key(Request& request) {
  return one_member("version", add_version(request, *existing_key(request)).number);
}

Json configure_key(Request& request) {
  Json key = *existing_key(request);
  const uint64_t oldest = field<uint64_t>(request.body, "min_version"), latest = key["version"];
  if (oldest == 0 || oldest > latest)
    fail(Code::kInvalidArgument, "the minimum version must be 1 to " + std::to_string(latest));
  key["min_version"] = oldest;
  request.view.put("key/" + request.name, key);
  request.note("min_version", oldest);
  return Json::object();
}

Json remove_key(Request& request) {
  const uint64_t floor = request.view.version_floor();
  // To succeed here would hide a mistyped name.
  if (floor != 0 && !request.view.get("key/" + request.name)) {
    fail(Code::kNotFound, key_title(request) +
                              " does not exist; to refuse the ciphertexts of a key that a restore or a "
                              "failover has lost, create the key, and then remove it");
  }
  const Row key = existing_key(request);
  const string rows = version_rows(request, *key);
  request.view.erase("key/" + request.name);
  // In a restored vault, this also covers the keys of that name that the backup lacked.
  const Json used{{"version", std::max(key->at("version").get<uint64_t>(), floor)}};
  if (highest_used(request) == 0) {
    request.view.put("key-used/" + request.name, used);  // an earlier release made the key
  } else if (floor != 0) {
    request.view.try_put_afterwards("key-used/" + request.name, used);
  }
  request.view.erase_range(rows, rows + padded(kVersionsErasedAtOnce + 1));
  if (key->at("version") > kVersionsErasedAtOnce) request.view.sweep_afterwards(rows);
  return Json::object();
}

Json describe_key(Request& request) {
  Json key = *existing_key(request);
  const KeyVersion version = key_version(request, key, field<uint64_t>(request.body, "version", 0));
  key.erase("removed_up_to");
  key["created"] = version.row->at("created");
  if (key["type"] == kSignerType) {
    // The base64 of the 12 bytes that start every SubjectPublicKeyInfo of Ed25519 (RFC 8410).
    key["public_key"] = "-----BEGIN PUBLIC KEY-----\nMCowBQYDK2VwAyEA" +
                        version.row->at("public").get<string>() + "\n-----END PUBLIC KEY-----\n";
  }
  return key;
}

constexpr Operation kTransitOperations[] = {
    {"encrypt", transit_encrypt, kEncrypt, 0, "plaintext context", "encrypt with a key's latest version"},
    {"decrypt", transit_decrypt, kDecrypt, 0, "ciphertext context", "decrypt"},
    {"rewrap", transit_rewrap, kEncrypt, 0, "ciphertext context", "encrypt again with the latest version"},
    {"data_key", transit_data_key, kEncrypt, 0, "context", "make 32 random bytes, plain and encrypted"},
    {"sign", transit_sign, kSign, 0, "data version", "sign with Ed25519"},
    {"hmac", transit_hmac, kSign, 0, "data version", "compute an HMAC-SHA256"},
    {"verify", transit_verify, kVerify, 0, "data signature hmac", "check a signature or an HMAC"},
    {"key_create", create_key, kManageKey, kEdits, "type", "create a key"},
    {"key_rotate", rotate_key, kManageKey, kEdits, "", "add a version to a key"},
    {"key_configure", configure_key, kManageKey, kEdits, "min_version", "retire a key's older versions"},
    {"key_remove", remove_key, kManageKey, kEdits | kFreesSpace, "", "erase a key with all its versions"},
    {"key_info", describe_key, kReadKey, 0, "version", "describe a key, with its public key"},
    {"key_list", [](Request& request) { return list_names(request, kReadKey); }, kReadKey,
     kListing | kFreesSpace, "prefix after", "list the names of keys"},
};

}  // namespace

std::span<const Operation> transit_operations() {
  return kTransitOperations;
}

}  // namespace secrets
