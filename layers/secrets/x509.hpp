// Certificates, requests and revocation lists (RFC 5280), with GnuTLS. Texts are PEM, times are Unix seconds,
// and the keys that this file makes are ECDSA P-256.
#pragma once

#include "layers/secrets/names.hpp"

namespace secrets::x509 {

// Tolerates clocks that are behind.
inline constexpr int64_t kBackdateSeconds = 30;

struct Profile {
  Names names;
  string serial{};
  int64_t expires = 0;
  bool is_ca = false;
  bool server = false;
  bool client = false;
  int64_t begins_min = 0;  // limits the backdating
};

struct Signer {
  string key;
  string certificate;  // empty: the certificate signs itself, as a root
};

struct CaFacts {
  string certificate;
  string chain;  // from that certificate up
};

// What all certificates of a chain allow below its first (RFC 5280, 6.1).
struct ChainLimits {
  int64_t begins = 0;
  int64_t expires = INT64_MAX;
  bool may_have_intermediates = true;
  bool server = true;
  bool client = true;
  std::vector<NameConstraints> names{};
};

struct Revocation {
  string serial;
  int64_t time = 0;
};

// PKCS #8.
string new_key();
string make_request(const string& key, const string& common_name);
// Checks a request's signature and the strength of its key. Throws kInvalidArgument.
Names read_request(const string& request);
// Checks that the first certificate is a CA's, for this key, and that each is signed by the next.
CaFacts read_ca_chain(const string& chain, const string& key);
// Throws kInvalidArgument if nothing that this layer issues would verify under the chain.
ChainLimits limits_of(const string& chain);

// Of a request only the public key is used, never its extensions.
string certify_request(const Profile& profile, const string& request, const Signer& signer);
string certify_key(const Profile& profile, const string& key, const Signer& signer);
string make_crl(const std::vector<Revocation>& revoked, int64_t next_update, const Signer& signer);

}  // namespace secrets::x509
