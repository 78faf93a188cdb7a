#include "layers/secrets/x509.hpp"

#include <gnutls/abstract.h>
#include <gnutls/x509.h>

#include <array>

#include "layers/secrets/crypto.hpp"
#include "layers/support/basics.hpp"

namespace secrets::x509 {
namespace {

constexpr unsigned kChainCertificatesMax = 8;
constexpr unsigned kRequestNamesMax = 100;
constexpr size_t kPemBytesMax = size_t{64} << 10U;
constexpr const char* kSerialNumberOid = "2.5.4.5";

void must(int status, const char* what = "GnuTLS failed", Code code = Code::kInternal) {
  if (status < 0) fail(code, string(what) + ": " + gnutls_strerror(status));
}

template <class Handle, int (*Init)(Handle*), void (*Free)(Handle)>
class Owned {
 public:
  Owned() { must(Init(&handle_)); }
  Owned(Owned&& other) noexcept : handle_(std::exchange(other.handle_, nullptr)) {}
  ~Owned() {
    if (handle_ != nullptr) Free(handle_);
  }
  operator Handle() const { return handle_; }

 private:
  Handle handle_ = nullptr;
};

using Certificate = Owned<gnutls_x509_crt_t, gnutls_x509_crt_init, gnutls_x509_crt_deinit>;
using SigningRequest = Owned<gnutls_x509_crq_t, gnutls_x509_crq_init, gnutls_x509_crq_deinit>;
using KeyFile = Owned<gnutls_x509_privkey_t, gnutls_x509_privkey_init, gnutls_x509_privkey_deinit>;
using PrivateKey = Owned<gnutls_privkey_t, gnutls_privkey_init, gnutls_privkey_deinit>;
using PublicKey = Owned<gnutls_pubkey_t, gnutls_pubkey_init, gnutls_pubkey_deinit>;

gnutls_datum_t datum_of(const string& bytes) {
  return {reinterpret_cast<unsigned char*>(const_cast<char*>(bytes.data())),
          static_cast<unsigned>(bytes.size())};
}

// The bytes that `write` allocates.
template <class Write>
string allocated(Write write) {
  gnutls_datum_t datum{};
  must(write(&datum));
  string bytes(reinterpret_cast<const char*>(datum.data), datum.size);
  gnutls_free(datum.data);
  return bytes;
}

// The bytes that `write` puts into a buffer; nothing if there is no such field.
template <class Write>
std::optional<string> buffered(Write write) {
  string bytes(512, '\0');
  size_t size = bytes.size();
  const int status = write(bytes.data(), &size);
  if (status == GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE) return std::nullopt;
  must(status, "a field of the certificate or request cannot be read", Code::kInvalidArgument);
  bytes.resize(size);
  return bytes;
}

PrivateKey load_key(const string& pem) {
  PrivateKey key;
  const gnutls_datum_t datum = datum_of(pem);
  must(gnutls_privkey_import_x509_raw(key, &datum, GNUTLS_X509_FMT_PEM, nullptr, GNUTLS_PKCS_PLAIN),
       "that is not an unencrypted private key in PEM form", Code::kInvalidArgument);
  return key;
}

PublicKey public_half(const PrivateKey& key) {
  PublicKey half;
  must(gnutls_pubkey_import_privkey(half, key, 0, 0));
  return half;
}

Certificate load_certificate(const string& pem) {
  Certificate certificate;
  const gnutls_datum_t datum = datum_of(pem);
  must(gnutls_x509_crt_import(certificate, &datum, GNUTLS_X509_FMT_PEM), "that is not a PEM certificate",
       Code::kInvalidArgument);
  return certificate;
}

SigningRequest load_request(const string& pem) {
  if (pem.size() > kPemBytesMax) fail(Code::kLimitExceeded, "a CSR has at most 64 KiB");
  SigningRequest request;
  const gnutls_datum_t datum = datum_of(pem);
  must(gnutls_x509_crq_import(request, &datum, GNUTLS_X509_FMT_PEM), "that is not a CSR in PEM form",
       Code::kInvalidArgument);
  return request;
}

string pem_of(const Certificate& certificate) {
  return allocated(
      [&](gnutls_datum_t* out) { return gnutls_x509_crt_export2(certificate, GNUTLS_X509_FMT_PEM, out); });
}

string key_id(const Certificate& certificate) {
  return buffered([&](char* out, size_t* size) {
           return gnutls_x509_crt_get_key_id(certificate, 0, reinterpret_cast<unsigned char*>(out), size);
         })
      .value_or("");
}

string subject_key_id(const Certificate& certificate) {
  std::optional<string> id = buffered([&](char* out, size_t* size) {
    return gnutls_x509_crt_get_subject_key_id(certificate, out, size, nullptr);
  });
  if (!id) fail(Code::kInvalidArgument, "the CA's certificate has no subject key identifier");
  return *std::move(id);
}

void set_usage(const Certificate& made, const Profile& profile, bool is_root) {
  unsigned usage =
      profile.is_ca ? GNUTLS_KEY_KEY_CERT_SIGN | GNUTLS_KEY_CRL_SIGN : GNUTLS_KEY_DIGITAL_SIGNATURE;
  if (gnutls_x509_crt_get_pk_algorithm(made, nullptr) == GNUTLS_PK_RSA) usage |= GNUTLS_KEY_KEY_ENCIPHERMENT;
  must(gnutls_x509_crt_set_key_usage(made, usage));
  must(
      gnutls_x509_crt_set_basic_constraints(made, profile.is_ca ? 1 : 0, profile.is_ca && !is_root ? 0 : -1));
  if (profile.server) must(gnutls_x509_crt_set_key_purpose_oid(made, GNUTLS_KP_TLS_WWW_SERVER, 0));
  if (profile.client) must(gnutls_x509_crt_set_key_purpose_oid(made, GNUTLS_KP_TLS_WWW_CLIENT, 0));
}

string certify(const Profile& profile, const PublicKey& subject, const Signer& signer) {
  const Certificate made;
  const bool is_root = signer.certificate.empty();
  const Names& names = profile.names;
  must(gnutls_x509_crt_set_version(made, 3));
  must(gnutls_x509_crt_set_serial(made, profile.serial.data(), profile.serial.size()));
  must(gnutls_x509_crt_set_activation_time(
      made, std::max(profile.begins_min, layers::unix_seconds() - kBackdateSeconds)));
  must(gnutls_x509_crt_set_expiration_time(made, profile.expires));
  must(gnutls_x509_crt_set_pubkey(made, subject));
  const bool named = !names.common_name.empty();
  const string title = named ? names.common_name : layers::to_hex(profile.serial);
  must(gnutls_x509_crt_set_dn_by_oid(made, named ? GNUTLS_OID_X520_COMMON_NAME : kSerialNumberOid, 0,
                                     title.data(), static_cast<unsigned>(title.size())));
  const auto add_name = [&](gnutls_x509_subject_alt_name_t type, const string& name) {
    must(gnutls_x509_crt_set_subject_alt_name(made, type, name.data(), static_cast<unsigned>(name.size()),
                                              GNUTLS_FSAN_APPEND));
  };
  for (const string& host : names.hosts) add_name(GNUTLS_SAN_DNSNAME, host);
  for (const string& address : names.addresses) add_name(GNUTLS_SAN_IPADDRESS, address);
  set_usage(made, profile, is_root);
  const string own_id = key_id(made);
  must(gnutls_x509_crt_set_subject_key_id(made, own_id.data(), own_id.size()));

  const Certificate issuer = is_root ? Certificate() : load_certificate(signer.certificate);
  const string issuer_id = is_root ? own_id : subject_key_id(issuer);
  must(gnutls_x509_crt_set_authority_key_id(made, issuer_id.data(), issuer_id.size()));
  must(gnutls_x509_crt_privkey_sign(made, is_root ? made : issuer, load_key(signer.key), GNUTLS_DIG_SHA256,
                                    0));
  return pem_of(made);
}

std::vector<Certificate> load_chain(const string& chain) {
  constexpr string_view kBegin = "-----BEGIN CERTIFICATE-----";
  if (chain.size() > kPemBytesMax) fail(Code::kLimitExceeded, "a chain has at most 64 KiB");
  std::vector<Certificate> all;
  for (size_t at = chain.find(kBegin); at != string::npos; at = chain.find(kBegin, at + 1))
    all.push_back(load_certificate(chain.substr(at)));
  if (all.empty() || all.size() > kChainCertificatesMax)
    fail(Code::kInvalidArgument, "a chain is 1 to 8 certificates in PEM form");
  return all;
}

NameConstraints name_constraints(const Certificate& ca) {
  const Owned<gnutls_x509_name_constraints_t, gnutls_x509_name_constraints_init,
              gnutls_x509_name_constraints_deinit>
      all;
  const int status = gnutls_x509_crt_get_name_constraints(ca, all, 0, nullptr);
  if (status == GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE) return {};
  must(status, "the chain's name constraints cannot be read", Code::kInvalidArgument);
  const auto subtrees = [&](auto get) {
    Subtrees found;
    gnutls_datum_t name{};
    for (unsigned i = 0, type = 0; get(all, i, &type, &name) >= 0; ++i) {
      const string bytes(name.data, name.data + name.size);
      if (type == GNUTLS_SAN_DNSNAME) found.domains.push_back(bytes);
      if (type == GNUTLS_SAN_IPADDRESS) found.networks.push_back(bytes);
      if (type == GNUTLS_SAN_DN) found.subjects.push_back(bytes);
    }
    return found;
  };
  return {subtrees(gnutls_x509_name_constraints_get_permitted),
          subtrees(gnutls_x509_name_constraints_get_excluded)};
}

// TLS libraries apply a CA's extended key usage to the certificates below it.
bool allows_purpose(const Certificate& ca, string_view purpose) {
  for (unsigned i = 0;; ++i) {
    const auto oid = buffered([&](char* out, size_t* size) {
      return gnutls_x509_crt_get_key_purpose_oid(ca, i, out, size, nullptr);
    });
    if (!oid) return i == 0;
    if (oid->substr(0, oid->find('\0')) == purpose) return true;
  }
}

void check_extensions(const Certificate& ca) {
  if (unsigned usage = 0;
      gnutls_x509_crt_get_key_usage(ca, &usage, nullptr) >= 0 && (usage & GNUTLS_KEY_KEY_CERT_SIGN) == 0)
    fail(Code::kInvalidArgument, "a CA of the chain lacks the key usage keyCertSign");
  // Those that a verifier recognizes (RFC 5280, 4.2), and CRL distribution points.
  constexpr string_view kKnown[] = {"2.5.29.15", "2.5.29.17", "2.5.29.19", "2.5.29.30", "2.5.29.31",
                                    "2.5.29.32", "2.5.29.33", "2.5.29.36", "2.5.29.37", "2.5.29.54"};
  constexpr string_view kPolicyConstraints = "2.5.29.36";
  for (unsigned i = 0, critical = 0;; ++i) {
    const auto found = buffered([&](char* out, size_t* size) {
      return gnutls_x509_crt_get_extension_info(ca, i, out, size, &critical);
    });
    if (!found) return;
    const string oid = found->substr(0, found->find('\0'));
    if (critical != 0 && std::ranges::count(kKnown, oid) == 0)
      fail(Code::kInvalidArgument,
           "the chain has the unknown critical extension " + oid + ", which verifiers refuse");
    if (oid != kPolicyConstraints) continue;
    const string fields =
        allocated([&](gnutls_datum_t* out) { return gnutls_x509_crt_get_extension_data2(ca, i, out); });
    if (fields.size() > 2 && fields[2] == '\x80')  // requireExplicitPolicy
      fail(Code::kInvalidArgument,
           "the chain requires a certificate policy, and this CA's certificates name none");
  }
}

bool is_self_issued(const Certificate& ca) {
  return allocated([&](gnutls_datum_t* out) { return gnutls_x509_crt_get_raw_dn(ca, out); }) ==
         allocated([&](gnutls_datum_t* out) { return gnutls_x509_crt_get_raw_issuer_dn(ca, out); });
}

enum Tag : uint8_t {
  kInteger = 0x02,
  kBitString = 0x03,
  kOctetString = 0x04,
  kObjectId = 0x06,
  kUtcTime = 0x17,
  kGeneralizedTime = 0x18,
  kSequence = 0x30,
  kImplicit0 = 0x80,
  kExplicit0 = 0xa0,
};

string der(Tag tag, const string& content) {
  string length = number_bytes(content.size(), 4);
  length.erase(0, std::min<size_t>(length.find_first_not_of('\0'), 3));
  if (content.size() >= 0x80) length.insert(0, 1, static_cast<char>(0x80 + length.size()));
  return static_cast<char>(tag) + length + content;
}

string der_time(time_t time) {
  tm parts{};
  gmtime_r(&time, &parts);
  std::array<char, 32> text{};
  strftime(text.data(), text.size(), "%Y%m%d%H%M%SZ", &parts);
  return parts.tm_year + 1900 < 2050 ? der(kUtcTime, text.data() + 2) : der(kGeneralizedTime, text.data());
}

}  // namespace

string new_key() {
  const KeyFile key;
  must(gnutls_x509_privkey_generate(key, GNUTLS_PK_ECDSA, GNUTLS_CURVE_TO_BITS(GNUTLS_ECC_CURVE_SECP256R1),
                                    0));
  return allocated([&](gnutls_datum_t* out) {
    return gnutls_x509_privkey_export2_pkcs8(key, GNUTLS_X509_FMT_PEM, nullptr, GNUTLS_PKCS_PLAIN, out);
  });
}

string make_request(const string& key, const string& common_name) {
  const SigningRequest request;
  const PrivateKey own = load_key(key);
  must(gnutls_x509_crq_set_version(request, 1));
  must(gnutls_x509_crq_set_dn_by_oid(request, GNUTLS_OID_X520_COMMON_NAME, 0, common_name.data(),
                                     static_cast<unsigned>(common_name.size())));
  must(gnutls_x509_crq_set_pubkey(request, public_half(own)));
  gnutls_digest_algorithm_t digest = GNUTLS_DIG_SHA256;
  must(gnutls_pubkey_get_preferred_hash_algorithm(public_half(own), &digest, nullptr));
  must(gnutls_x509_crq_privkey_sign(request, own, digest, 0));
  return allocated(
      [&](gnutls_datum_t* out) { return gnutls_x509_crq_export2(request, GNUTLS_X509_FMT_PEM, out); });
}

Names read_request(const string& pem) {
  const SigningRequest request = load_request(pem);
  unsigned bits = 0;
  const int algorithm = gnutls_x509_crq_get_pk_algorithm(request, &bits);
  if (!((algorithm == GNUTLS_PK_RSA || algorithm == GNUTLS_PK_RSA_PSS) && bits >= 2048 && bits <= 8192) &&
      !(algorithm == GNUTLS_PK_ECDSA && bits >= 256) && algorithm != GNUTLS_PK_EDDSA_ED25519 &&
      algorithm != GNUTLS_PK_EDDSA_ED448)
    fail(Code::kInvalidArgument,
         "a CSR's key must be RSA of 2,048 to 8,192 bits, ECDSA of 256 or more, Ed25519 or Ed448");
  must(gnutls_x509_crq_verify(request, GNUTLS_VERIFY_ALLOW_SIGN_WITH_SHA1),
       "the CSR's signature is not valid", Code::kInvalidArgument);

  Names names;
  names.common_name =
      buffered([&](char* out, size_t* size) {
        return gnutls_x509_crq_get_dn_by_oid(request, GNUTLS_OID_X520_COMMON_NAME, 0, 0, out, size);
      }).value_or("");
  for (unsigned i = 0; i <= kRequestNamesMax; ++i) {
    unsigned type = 0;
    const std::optional<string> name = buffered([&](char* out, size_t* size) {
      return gnutls_x509_crq_get_subject_alt_name(request, i, out, size, &type, nullptr);
    });
    if (!name) return names;
    if (type != GNUTLS_SAN_DNSNAME && type != GNUTLS_SAN_IPADDRESS)
      fail(Code::kInvalidArgument, "a CSR may ask only for DNS names and IP addresses");
    (type == GNUTLS_SAN_DNSNAME ? names.hosts : names.addresses).push_back(*name);
  }
  fail(Code::kLimitExceeded, "a certificate has at most 100 names");
}

CaFacts read_ca_chain(const string& chain, const string& key) {
  const std::vector<Certificate> all = load_chain(chain);
  const Certificate own;
  must(gnutls_x509_crt_set_pubkey(own, public_half(load_key(key))));
  if (key_id(own) != key_id(all[0]))
    fail(Code::kInvalidArgument, "the first certificate is not for this CA's key; have its CSR signed");
  unsigned is_ca = 0, usage = 0;
  int path_length = 0;
  constexpr unsigned kNeeded = GNUTLS_KEY_KEY_CERT_SIGN | GNUTLS_KEY_CRL_SIGN;
  if (gnutls_x509_crt_get_basic_constraints(all[0], nullptr, &is_ca, &path_length) < 0 || is_ca == 0 ||
      gnutls_x509_crt_get_key_usage(all[0], &usage, nullptr) < 0 || (usage & kNeeded) != kNeeded)
    fail(Code::kInvalidArgument, "the certificate needs CA:TRUE and the key usages keyCertSign and cRLSign");
  subject_key_id(all[0]);

  CaFacts facts{pem_of(all[0]), ""};
  for (size_t i = 0; i < all.size(); ++i) {
    facts.chain += pem_of(all[i]);
    if (i == 0) continue;
    gnutls_x509_crt_t issuer = all[i];
    unsigned problems = 0;
    // limits_of checks the extensions. GnuTLS refuses some valid chains that have name constraints.
    constexpr unsigned kOnlyConstraints = GNUTLS_CERT_INVALID | GNUTLS_CERT_SIGNER_CONSTRAINTS_FAILURE;
    must(gnutls_x509_crt_verify(all[i - 1], &issuer, 1, GNUTLS_VERIFY_IGNORE_UNKNOWN_CRIT_EXTENSIONS,
                                &problems));
    if (problems != 0 && problems != kOnlyConstraints)
      fail(Code::kInvalidArgument, "each certificate must be valid now, and signed by the next");
  }
  return facts;
}

ChainLimits limits_of(const string& chain) {
  ChainLimits limits;
  int below = 0;
  for (const Certificate& ca : load_chain(chain)) {
    check_extensions(ca);
    limits.begins = std::max<int64_t>(limits.begins, gnutls_x509_crt_get_activation_time(ca));
    limits.expires = std::min<int64_t>(limits.expires, gnutls_x509_crt_get_expiration_time(ca));
    limits.server &= allows_purpose(ca, GNUTLS_KP_TLS_WWW_SERVER);
    limits.client &= allows_purpose(ca, GNUTLS_KP_TLS_WWW_CLIENT);
    limits.names.push_back(name_constraints(ca));
    unsigned is_ca = 0;
    if (int length = -1;
        gnutls_x509_crt_get_basic_constraints(ca, nullptr, &is_ca, &length) >= 0 && length >= 0) {
      if (length < below)
        fail(Code::kInvalidArgument, "the chain is longer than the path length that one of its CAs allows");
      limits.may_have_intermediates &= length > below;
    }
    below += is_self_issued(ca) ? 0 : 1;
  }
  return limits;
}

string certify_request(const Profile& profile, const string& request, const Signer& signer) {
  const PublicKey subject;
  must(gnutls_pubkey_import_x509_crq(subject, load_request(request), 0));
  return certify(profile, subject, signer);
}

string certify_key(const Profile& profile, const string& key, const Signer& signer) {
  return certify(profile, public_half(load_key(key)), signer);
}

// Encoded here (RFC 5280, 5.1), because GnuTLS walks the whole list to add each entry.
string make_crl(const std::vector<Revocation>& revoked, int64_t next_update, const Signer& signer) {
  const Certificate issuer = load_certificate(signer.certificate);
  const auto extension = [](const char* id, const string& value) {
    return der(kSequence, der(kObjectId, id) + der(kOctetString, value));
  };
  const string ecdsa_with_sha256 = der(kSequence, der(kObjectId, "\x2a\x86\x48\xce\x3d\x04\x03\x02"));
  const auto number = std::chrono::system_clock::now().time_since_epoch() / 1ns;
  const string authority_key_id =
      extension("\x55\x1d\x23", der(kSequence, der(kImplicit0, subject_key_id(issuer))));
  const string crl_number =
      extension("\x55\x1d\x14", der(kInteger, number_bytes(static_cast<uint64_t>(number), 8)));
  string entries;
  for (const Revocation& each : revoked)
    entries += der(kSequence, der(kInteger, each.serial) + der_time(each.time));

  const string list =
      der(kSequence, der(kInteger, "\x01") + ecdsa_with_sha256 + allocated([&](gnutls_datum_t* out) {
                       return gnutls_x509_crt_get_raw_dn(issuer, out);
                     }) + der_time(layers::unix_seconds() - kBackdateSeconds) +
                         der_time(next_update) + (entries.empty() ? "" : der(kSequence, entries)) +
                         der(kExplicit0, der(kSequence, authority_key_id + crl_number)));
  const gnutls_datum_t unsigned_list = datum_of(list);
  const string signature = allocated([&](gnutls_datum_t* out) {
    return gnutls_privkey_sign_data(load_key(signer.key), GNUTLS_DIG_SHA256, 0, &unsigned_list, out);
  });
  const string whole = der(kSequence, list + ecdsa_with_sha256 + der(kBitString, '\0' + signature));
  const gnutls_datum_t encoded = datum_of(whole);
  return allocated([&](gnutls_datum_t* out) { return gnutls_pem_base64_encode2("X509 CRL", &encoded, out); });
}

}  // namespace secrets::x509
