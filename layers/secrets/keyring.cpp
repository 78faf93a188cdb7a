#include "layers/secrets/keyring.hpp"

#include <sstream>

#include "layers/secrets/bech32.hpp"
#include "layers/support/basics.hpp"

namespace secrets {
namespace {

constexpr string_view kKeyLabel = "ASPEN-SECRET-KEY-";
constexpr size_t kFingerprintBytes = 20;
constexpr size_t kEpochBytes = 4;
constexpr size_t kEpochsMax = 1000;
constexpr size_t kHoldersMax = 64;
constexpr const char* kNextEpoch = "aspen secrets epoch ";
constexpr const char* kWholeRow = "aspen secrets vault ";

string fingerprint_of(const string& signing_key) {
  return layers::to_hex(derive(signing_key, "fingerprint").substr(0, kFingerprintBytes));
}

KeyPair signing_keys(const string& root) {
  return signing_pair(derive(root, "signing"));
}

}  // namespace

HolderKey HolderKey::parse(string_view text) {
  string joined;
  std::istringstream lines{string(text)};
  for (string line; std::getline(lines, line);) joined += line.substr(0, line.find('#'));
  std::erase_if(joined, [](char c) { return string_view(" \t\r\"'").find(c) != string_view::npos; });
  const std::optional<string> bytes = from_bech32(kKeyLabel, joined);
  if (!bytes || bytes->size() != kFingerprintBytes + kKeyBytes) {
    fail(Code::kInvalidArgument, upper_case(joined).starts_with(kKeyLabel)
                                     ? "the key is mistyped or incomplete: its checksum does not match"
                                     : "that is not a vault's key, which starts with ASPEN-SECRET-KEY-1");
  }
  return {layers::to_hex(bytes->substr(0, kFingerprintBytes)), bytes->substr(kFingerprintBytes)};
}

string HolderKey::text() const {
  return to_bech32(kKeyLabel, layers::from_hex(fingerprint).value_or("") + seed);
}

VaultRow::VaultRow(const Place& place, const std::optional<aspen::Entry>& entry) {
  if (!entry) fail(Code::kNotFound, place.title() + " does not exist; create it with `aspen secret init`");
  revision_ = entry->mod_revision;
  create_revision_ = entry->create_revision;
  try {
    const Json document = layers::parse_json(entry->value);
    body_ = document.at("vault");
    bool valid = body_.at("name") == place.name && body_.at("epochs").size() <= kEpochsMax;
    string signer;
    for (const Json& epoch : body_.at("epochs")) {
      const string key = stored_bytes(epoch.at("key"));
      valid =
          valid && (signer.empty() || is_signed_by(signer, kNextEpoch + key, stored_bytes(epoch.at("link"))));
      fingerprints_.push_back(fingerprint_of(signer = key));
    }
    if (valid && is_signed_by(signer, kWholeRow + body_.dump(), stored_bytes(document.at("signature"))))
      return;
  } catch (const std::exception&) {  // NOLINT(bugprone-empty-catch): reported below
  }
  fail(Code::kCorrupt, "the key `" + place.vault_key() + "` is damaged or forged; restore it from a backup");
}

aspen::Strings VaultRow::holders() const {
  aspen::Strings names;
  for (const auto& holder : body_.at("holders").items()) names.push_back(holder.key());
  return names;
}

string home_of(const aspen::Node& node, const Deadline& deadline) {
  const Json status = layers::parse_json(node.status({.timeout = deadline.left()}).get());
  return status.at("network_id").get<string>() + '/' + node.store_name();
}

Keyring::Keyring(const Place& place, const string& home) : vault_(place.name) {
  rotate();
  epochs_[0]["home"] = home;
}

Keyring::Keyring(const Place& place, const VaultRow& row, const HolderKey& key, const string& home)
    : vault_(place.name), create_revision_(row.create_revision_), epochs_(row.body_.at("epochs")) {
  if (!row.follows(key.fingerprint)) {
    fail(Code::kPermissionDenied,
         "the key does not belong to " + place.title() +
             ": it is another vault's, or was made after the backup that was restored");
  }
  copied_ = *epochs_[0].emplace("home", home).first != home;
  const KeyPair own = exchange_pair(key.seed);
  std::optional<string> root;
  for (const auto& holder : row.body_.at("holders").items()) {
    const string& public_key = holders_[holder.key()] = stored_bytes(holder.value().at("key"));
    if (public_key == own.public_key) root = unseal_as(own, stored_bytes(holder.value().at("root")));
  }
  if (!root) {
    fail(Code::kPermissionDenied,
         "the key is not that of a holder of " + place.title() + "; `aspen secret info` lists them");
  }
  const std::optional<string> all = unseal(derive(*root, "roots"), stored_bytes(row.body_.at("roots")), "");
  if (!all || all->size() != row.epoch() * kKeyBytes)
    fail(Code::kCorrupt, place.title() + " has a damaged keyring");
  for (size_t at = 0; at < all->size(); at += kKeyBytes) roots_.push_back(all->substr(at, kKeyBytes));
}

string Keyring::fingerprint() const {
  return fingerprint_of(stored_bytes(epochs_.back().at("key")));
}

KeyPair Keyring::exchange_keys(uint32_t epoch) const {
  return exchange_pair(derive(roots_.at(epoch - 1), "exchange"));
}

string Keyring::first_material(const string& name, uint64_t number, uint32_t epoch) const {
  return derive(derive(roots_.at(epoch - 1), "first version"), name + '#' + std::to_string(number));
}

string Keyring::successor_of(string_view material, uint32_t epoch) const {
  return derive(derive(roots_.at(epoch - 1), "transit"), material);
}

uint64_t Keyring::version_floor(uint32_t epoch) const {
  return epochs_.at(epoch - 1).value("version_floor", uint64_t{0});
}

uint64_t Keyring::version_floor_at(uint64_t revision) const {
  // A restore raises the revision of a named store by 2^36, and that of the default store by 2^40.
  constexpr uint64_t kRestoreGap = uint64_t{1} << 36U;
  return !copied_ && revision < create_revision_ + kRestoreGap ? 0 : static_cast<uint64_t>(layers::unix_ms());
}

string Keyring::seal_row(string_view key, string_view plaintext) const {
  return number_bytes(epoch(), kEpochBytes) + seal(derive(roots_.back(), "rows"), plaintext, key);
}

std::optional<string> Keyring::open_row(string_view key, string_view sealed) const {
  const uint64_t sealed_in = number_of(sealed.substr(0, kEpochBytes));
  if (sealed.size() < kEpochBytes || sealed_in == 0 || sealed_in > epoch()) return std::nullopt;
  return unseal(derive(roots_[sealed_in - 1], "rows"), sealed.substr(kEpochBytes), key);
}

HolderKey Keyring::add_holder(const string& name) {
  if (holders_.contains(checked_word(name, "a holder")))
    fail(Code::kAlreadyExists, "the holder `" + name + "` exists already");
  if (holders_.size() == kHoldersMax) fail(Code::kLimitExceeded, "a vault has at most 64 holders");
  HolderKey key{fingerprint(), random_bytes(kKeyBytes)};
  holders_[name] = exchange_pair(key.seed).public_key;
  return key;
}

void Keyring::remove_holder(const string& name) {
  if (holders_.erase(checked_word(name, "a holder")) == 0)
    fail(Code::kNotFound, "there is no holder `" + name + "`; `aspen secret info` lists them");
  if (holders_.empty()) fail(Code::kInvalidArgument, "`" + name + "` is the last holder; add another first");
}

void Keyring::rotate(uint64_t version_floor) {
  if (roots_.size() == kEpochsMax) fail(Code::kLimitExceeded, "a vault has at most 1,000 epochs");
  const string root = random_bytes(kKeyBytes), key = signing_keys(root).public_key;
  Json epoch{{"key", layers::to_base64(key)}};
  if (!roots_.empty())
    epoch["link"] = layers::to_base64(sign_with(signing_keys(roots_.back()).secret_key, kNextEpoch + key));
  if (version_floor != 0) epoch["version_floor"] = version_floor;
  epochs_.push_back(std::move(epoch));
  roots_.push_back(root);
}

string Keyring::row() const {
  using layers::to_base64;
  const string& root = roots_.back();
  string all;
  for (const string& each : roots_) all += each;
  Json body{{"name", vault_},
            {"epochs", epochs_},
            {"exchange", to_base64(exchange_keys(epoch()).public_key)},
            {"roots", to_base64(seal(derive(root, "roots"), all, ""))}};
  for (const auto& [name, key] : holders_)
    body["holders"][name] = {{"key", to_base64(key)}, {"root", to_base64(seal_to(key, root))}};
  const string signature = sign_with(signing_keys(root).secret_key, kWholeRow + body.dump());
  return Json{{"vault", body}, {"signature", to_base64(signature)}}.dump();
}

}  // namespace secrets
