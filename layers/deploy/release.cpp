#include "layers/deploy/release.hpp"

#include <sstream>

#include "layers/support/basics.hpp"
#include "layers/support/text.hpp"

namespace deploy {
namespace {

constexpr std::string_view kKeyTag = "aspendeploykey1", kSecretTag = "aspendeploysecret1";
constexpr size_t kKeyBytes = 32, kNameBytesMax = 64, kLabelBytesMax = 100;

unsigned char* raw(std::string& bytes) {
  return reinterpret_cast<unsigned char*>(bytes.data());
}

// The words of a file without its comments, in lower case and unquoted, each with its line.
std::vector<std::pair<size_t, std::string>> key_words(std::string_view file) {
  std::string text = layers::decode_text_file(file);
  if (text.find('\n') == std::string::npos) std::ranges::replace(text, '\r', '\n');
  for (char& c : text) c = c == '"' || c == '\'' ? ' ' : static_cast<char>(std::tolower(c & 0xFF));
  std::vector<std::pair<size_t, std::string>> words;
  std::istringstream lines(text);
  size_t number = 1;
  for (std::string line; std::getline(lines, line); ++number) {
    std::istringstream rest(line.substr(0, line.find('#')));
    for (std::string word; rest >> word;) words.emplace_back(number, word);
  }
  return words;
}

std::optional<std::string> key_bytes(std::string_view word, std::string_view tag) {
  if (!word.starts_with(tag) || word.size() != tag.size() + 2 * kKeyBytes) return std::nullopt;
  return layers::from_hex(word.substr(tag.size()));
}

// The public key's text, and libsodium's secret key.
std::pair<std::string, std::string> expand_seed(std::string seed) {
  if (sodium_init() < 0) throw aspen::Error(aspen::Code::kInternal, "libsodium cannot start");
  std::string key(crypto_sign_PUBLICKEYBYTES, '\0'), secret(crypto_sign_SECRETKEYBYTES, '\0');
  crypto_sign_seed_keypair(raw(key), raw(secret), raw(seed));
  return {std::string(kKeyTag) + layers::to_hex(key), secret};
}

std::string statement_of(const Release& release) {
  check_name("target", release.target);
  const bool is_digest = release.digest.size() == 64 &&
                         release.digest.find_first_not_of("0123456789abcdef") == std::string::npos;
  if (!is_digest) throw aspen::BadRequest("the release has no SHA-256 digest", aspen::Applied::kNo);
  if (release.size > kArchiveBytesMax)
    throw aspen::Error(aspen::Code::kLimitExceeded, "a release has at most 4 GiB");
  if (release.label.size() > kLabelBytesMax || !layers::is_utf8(release.label))
    throw aspen::BadRequest("a label is text of at most 100 bytes", aspen::Applied::kNo);
  return "aspen/deploy/release/1\n" + release.target + "\n" + release.digest + "\n" +
         std::to_string(release.size) + (release.same_format ? "\n1\n" : "\n0\n") + release.label;
}

}  // namespace

std::string Release::name() const {
  return digest.substr(0, 12) + (label.empty() ? "" : " (" + label + ")");
}

void to_json(Json& json, const Release& release) {
  json = nullptr;
  if (!release) return;
  json["target"] = release.target;
  json["digest"] = release.digest;
  json["size"] = release.size;
  json["label"] = release.label;
  json["same_format"] = release.same_format;
  json["key"] = release.key;
  json["signature"] = release.signature;
  if (!release.blob.empty()) json["blob"] = release.blob;
}

void from_json(const Json& json, Release& release) {
  using layers::field;
  release = {};
  if (json.is_null()) return;
  release = {field<std::string>(json, "target"),
             field<std::string>(json, "digest"),
             field<uint64_t>(json, "size"),
             field<std::string>(json, "label", ""),
             field<bool>(json, "same_format", false),
             field<std::string>(json, "key", ""),
             field<std::string>(json, "signature", ""),
             field<std::string>(json, "blob", "")};
}

void Sha256::add(std::string_view bytes) {
  crypto_hash_sha256_update(&state_, reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size());
}

std::string Sha256::finish() {
  std::string digest(crypto_hash_sha256_BYTES, '\0');
  crypto_hash_sha256_final(&state_, raw(digest));
  return layers::to_hex(digest);
}

void check_name(const std::string& kind, const std::string& name) {
  const auto plain = [](char c) { return c > 0 && std::isalnum(c) != 0; };
  const auto allowed = [&](char c) { return plain(c) || c == '.' || c == '_' || c == '-'; };
  if (!name.empty() && name.size() <= kNameBytesMax && plain(name[0]) && std::ranges::all_of(name, allowed))
    return;
  throw aspen::BadRequest("`" + layers::display(name, 80) + "` cannot name a " + kind +
                              "; use up to 64 letters, digits and ._- and start with a letter or digit",
                          aspen::Applied::kNo);
}

KeyPair generate_key() {
  const std::string seed = layers::random_hex(kKeyBytes);
  return {std::string(kSecretTag) + seed, expand_seed(layers::from_hex(seed).value()).first};
}

aspen::Strings parse_keys(std::string_view text, const std::string& path) {
  aspen::Strings keys;
  for (const auto& [line, word] : key_words(text)) {
    if (!key_bytes(word, kKeyTag)) {
      throw aspen::UsageError(path + ", line " + std::to_string(line) + ": this is " +
                              (word.starts_with(kSecretTag) ? "a secret key" : "not a public key") +
                              "; use the .pub file of `aspen deploy keygen`");
    }
    keys.push_back(word);
  }
  if (keys.empty()) throw aspen::UsageError(path + " has no key; use the .pub file of `aspen deploy keygen`");
  return keys;
}

void sign(Release& release, std::string_view secret) {
  const auto words = key_words(secret);
  const std::optional<std::string> seed = key_bytes(words.size() == 1 ? words[0].second : "", kSecretTag);
  if (!seed) throw aspen::UsageError("--key needs the secret key of `aspen deploy keygen`, without .pub");
  auto [key, expanded] = expand_seed(*seed);
  std::string statement = statement_of(release), signature(crypto_sign_BYTES, '\0');
  crypto_sign_detached(raw(signature), nullptr, raw(statement), statement.size(), raw(expanded));
  release.key = key;
  release.signature = layers::to_hex(signature);
}

void verify(const Release& release, const std::string& target) {
  std::string statement = statement_of(release);
  std::optional<std::string> key = key_bytes(release.key, kKeyTag);
  std::string signature = layers::from_hex(release.signature).value_or("");
  if (!key || signature.size() != crypto_sign_BYTES ||
      crypto_sign_verify_detached(raw(signature), raw(statement), statement.size(), raw(*key)) != 0) {
    throw aspen::Error(aspen::Code::kPermissionDenied,
                       "the release has no valid signature; sign it with `aspen deploy sign`");
  }
  if (release.target != target) {
    throw aspen::Error(aspen::Code::kPermissionDenied,
                       "the release was signed for `" + release.target + "`, not for `" + target + "`");
  }
}

}  // namespace deploy
