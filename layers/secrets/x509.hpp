// Certificates, requests and revocation lists (RFC 5280), with GnuTLS. Texts are PEM, times are Unix seconds,
// and the keys that this file makes are ECDSA P-256.
#pragma once

#include "layers/secrets/common.hpp"

namespace secrets::x509 {

// Tolerates clocks that are behind.
inline constexpr int64_t kBackdateSeconds = 30;

struct Names {
  string common_name{};
  aspen::Strings hosts{};
  aspen::Strings addresses{};  // 4 or 16 bytes each
};

struct Profile {
  Names names;
  string serial;
  int64_t expires = 0;
  bool is_ca = false;
  bool server = false;
  bool client = false;
};

struct Signer {
  string key;
  string certificate;  // empty: the certificate signs itself, as a root
};

struct CaFacts {
  string certificate;
  string chain;  // from that certificate up
  int64_t expires = 0;
  bool may_have_intermediates = false;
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

// Of a request only the public key is used, never its extensions.
string certify_request(const Profile& profile, const string& request, const Signer& signer);
string certify_key(const Profile& profile, const string& key, const Signer& signer);
string make_crl(const std::vector<Revocation>& revoked, int64_t next_update, const Signer& signer);

}  // namespace secrets::x509
