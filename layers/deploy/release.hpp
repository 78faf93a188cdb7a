// A release is a tar archive with a signed manifest. Hosts trust keys on their own disks, because otherwise
// whoever can write the store could run code on all of them.
#pragma once

#include <sodium.h>

#include "layers/support/json.hpp"

namespace deploy {

using layers::Json;

inline constexpr uint64_t kArchiveBytesMax = uint64_t{4} << 30U;
inline constexpr size_t kArchivePartBytes = size_t{4} << 20U;

struct Release {
  // Signed:
  std::string target;
  std::string digest;  // SHA-256 of the archive, in hex; empty: there is no release
  uint64_t size = 0;
  std::string label;
  bool same_format = false;  // the release before it can open a member's directory after this one has

  std::string key;
  std::string signature;
  std::string blob;  // where the cluster keeps the archive

  explicit operator bool() const { return !digest.empty(); }
  // For people.
  std::string name() const;
};

// No release is null.
void to_json(Json& json, const Release& release);
void from_json(const Json& json, Release& release);

class Sha256 {
 public:
  Sha256() { crypto_hash_sha256_init(&state_); }
  void add(std::string_view bytes);
  std::string finish();  // in hex

 private:
  crypto_hash_sha256_state state_;
};

// Of targets and hosts. Throws aspen::BadRequest.
void check_name(const std::string& kind, const std::string& name);

struct KeyPair {
  std::string secret;
  std::string key;
};
KeyPair generate_key();
// The public keys in a file's text, one a line, with # comments. `path` is for errors.
aspen::Strings parse_keys(std::string_view text, const std::string& path);

// Sets `key` and `signature`. `secret` is the text of a key file.
void sign(Release& release, std::string_view secret);
// Throws unless the release is well-formed, is for `target` and was signed by its own `key`.
void verify(const Release& release, const std::string& target);

}  // namespace deploy
