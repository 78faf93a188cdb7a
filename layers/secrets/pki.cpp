// Certificate authorities, roles, issuing and revocation.
//
//   ca/NAME                 {id, key, common_name, csr or serial}
//                           once signed, also {certificate, chain, expires, signs_cas}, and perhaps {revoked}
//   role/NAME               role.hpp, and the id of its CA
//   issued/CA_ID#SERIAL     {common_name}
//   revoked/CA_ID#SERIAL    the time
//
// A serial number starts with the certificate's expiry. So rows sort by expiry: a CRL is the range from now
// on, and each new row deletes a few that have expired.
#include "layers/secrets/bech32.hpp"
#include "layers/secrets/operation.hpp"
#include "layers/secrets/role.hpp"
#include "layers/support/basics.hpp"

namespace secrets {
namespace {

constexpr size_t kExpiryBytes = 5;
constexpr size_t kSerialBytes = 1 + kExpiryBytes + 12;
constexpr size_t kRevokedAtOnceMax = 1000;
constexpr size_t kExpiredErasedAtOnce = 8;
constexpr int64_t kYearSeconds = int64_t{365} * 86400;
constexpr int64_t kCrlSeconds = int64_t{3} * 86400;

string serial_start(int64_t expires) {
  return '\x01' + number_bytes(static_cast<uint64_t>(expires), kExpiryBytes);
}

string rows_of(const char* area, const Json& ca) {
  return area + ca.at("id").get<string>() + '#';
}

string first_unexpired(const string& rows) {
  return rows + layers::to_hex(serial_start(layers::unix_seconds()));
}

void erase_expired(View& view, const string& rows, size_t count) {
  for (const string& key : view.keys(rows, first_unexpired(rows), count)) view.erase_uncached(key);
}

string ca_title(const Request& request, const string& name) {
  return "the CA `" + request.place.name + '/' + name + '`';
}

Row existing_ca(Request& request, const string& name) {
  Row ca = request.view.get("ca/" + name);
  if (!ca)
    fail(Code::kNotFound, ca_title(request, name) + " does not exist; `aspen secret ca create` makes it");
  return ca;
}

Row certified_ca(Request& request, const string& name) {
  Row ca = existing_ca(request, name);
  if (!ca->contains("certificate"))
    fail(Code::kInvalidArgument,
         ca_title(request, name) + " has no certificate yet; see `aspen secret ca import`");
  return ca;
}

x509::Signer signer_of(const Json& ca) {
  return {ca.at("key"), ca.at("certificate")};
}

// Narrows the profile to what verifies under the chain, or throws.
void fit_to_chain(x509::Profile& profile, const x509::ChainLimits& limits) {
  if (limits.begins > layers::unix_seconds()) fail(Code::kInvalidArgument, "the CA's chain is not valid yet");
  profile.begins_min = limits.begins;
  profile.server &= limits.server;
  profile.client &= limits.client;
  if (!profile.is_ca && !profile.server && !profile.client)
    fail(Code::kPermissionDenied, "the extended key usage of the CA's chain does not allow the role's usage");
  // OpenSSL checks the common name as a DNS name if there is no other, even if it is an IP address.
  if (!profile.is_ca && profile.names.hosts.empty() &&
      std::ranges::any_of(limits.names, &x509::NameConstraints::limits_hosts))
    profile.names.common_name.clear();
  for (const x509::NameConstraints& each : limits.names) each.check(profile.names);
}

// Completes the profile. A default lifetime is cut to the chain's, and one that was asked for is not.
x509::Profile new_profile(Request& request, x509::Profile profile, int64_t ttl, const Json* issuer) {
  const x509::ChainLimits limits =
      issuer != nullptr ? x509::limits_of(issuer->at("chain")) : x509::ChainLimits();
  const string title =
      profile.names.common_name.empty() ? profile.names.hosts.at(0) : profile.names.common_name;
  fit_to_chain(profile, limits);
  const int64_t now = layers::unix_seconds();
  int64_t expires = now + ttl;
  if (const int64_t limit = limits.expires; expires > limit) {
    if (limit <= now) fail(Code::kInvalidArgument, "a certificate of the CA's chain has expired");
    if (field<int64_t>(request.body, "ttl", 0) != 0) {
      fail(Code::kInvalidArgument, "the certificate would outlive its CA's chain, which expires in " +
                                       std::to_string(limit - now) + " s");
    }
    expires = limit;
  }
  profile.expires = expires;
  profile.serial = serial_start(expires);
  profile.serial += random_bytes(kSerialBytes - profile.serial.size());
  request.note("serial", layers::to_hex(profile.serial));
  request.note("common_name", title);
  if (issuer != nullptr) {
    const string rows = rows_of("issued/", *issuer);
    erase_expired(request.view, rows, kExpiredErasedAtOnce);
    request.view.put_uncached(rows + layers::to_hex(profile.serial), {{"common_name", title}});
  }
  return profile;
}

Json store_ca(Request& request, Json ca, const string& chain) {
  if (!chain.empty()) {
    const x509::CaFacts facts = x509::read_ca_chain(chain, ca["key"]);
    const x509::ChainLimits limits = x509::limits_of(facts.chain);
    ca.update(Json{{"certificate", facts.certificate},
                   {"chain", facts.chain},
                   {"expires", limits.expires},
                   {"signs_cas", limits.may_have_intermediates}});
  }
  request.view.put("ca/" + request.name, ca);
  ca.erase("key");
  return ca;
}

Json create_ca(Request& request) {
  const auto common_name = field<string>(request.body, "common_name");
  const auto parent_name = field<string>(request.body, "parent", "");
  if (common_name.empty() || common_name.size() > 64 ||
      std::ranges::any_of(common_name, [](unsigned char c) { return c < ' '; }))
    fail(Code::kInvalidArgument, "a common name is 1 to 64 bytes, without control characters");
  if (request.view.get("ca/" + request.name))
    fail(Code::kAlreadyExists, ca_title(request, request.name) + " exists already");
  const string key = x509::new_key();
  Json ca{{"id", new_id()}, {"key", key}, {"common_name", common_name}};
  if (field(request.body, "external", false)) {
    if (!parent_name.empty())
      fail(Code::kInvalidArgument, "a CA has either a parent in the vault or an external one");
    ca["csr"] = x509::make_request(key, common_name);
    return store_ca(request, ca, "");
  }
  Row parent;
  if (!parent_name.empty()) {
    request.require(kManageCa, checked_name(parent_name));
    parent = certified_ca(request, parent_name);
    if (!x509::limits_of(parent->at("chain")).may_have_intermediates)
      fail(Code::kInvalidArgument, ca_title(request, parent_name) + " may not sign other CAs; use its root");
    if (parent->at("common_name") == common_name)
      fail(Code::kInvalidArgument, "an intermediate needs another common name than its parent");
  }
  const int64_t ttl = lifetime_field(request.body, "ttl", (parent ? 5 : 10) * kYearSeconds);
  const x509::Profile profile =
      new_profile(request, {.names = {common_name}, .is_ca = true}, ttl, parent.get());
  ca["serial"] = layers::to_hex(profile.serial);
  const string certificate =
      x509::certify_key(profile, key, parent ? signer_of(*parent) : x509::Signer{key, ""});
  return store_ca(request, ca, certificate + (parent ? parent->at("chain").get<string>() : ""));
}

Json import_ca(Request& request) {
  const auto chain = field<string>(request.body, "chain");
  if (chain.empty()) fail(Code::kInvalidArgument, "the chain is empty");
  const Row ca = existing_ca(request, request.name);
  if (!ca->contains("csr"))
    fail(Code::kInvalidArgument, ca_title(request, request.name) + " has no external parent");
  return store_ca(request, *ca, chain);
}

Json describe_ca(Request& request) {
  Json ca = *existing_ca(request, request.name);
  ca.erase("key");
  return ca;
}

Json remove_ca(Request& request) {
  request.view.sweep_afterwards(rows_of("issued/", *existing_ca(request, request.name)));
  request.view.sweep_afterwards(rows_of("revoked/", *existing_ca(request, request.name)));
  request.view.erase("ca/" + request.name);
  return Json::object();
}

Row existing_role(Request& request) {
  Row role = request.view.get("role/" + request.name);
  if (!role) {
    fail(Code::kNotFound, "the role `" + request.place.name + '/' + request.name +
                              "` does not exist; `aspen secret role put` makes it");
  }
  return role;
}

Json put_role(Request& request) {
  Json role = make_role(request.body);
  const string ca = role["ca"];
  request.require(kManageCa, ca);
  role["ca_id"] = existing_ca(request, ca)->at("id");
  request.view.put("role/" + request.name, role);
  return role;
}

Json remove_role(Request& request) {
  existing_role(request);
  request.view.erase("role/" + request.name);
  return Json::object();
}

Json issue_certificate(Request& request) {
  const Row role = existing_role(request);
  const Row ca = certified_ca(request, role->at("ca"));
  if (ca->at("id") != role->at("ca_id"))
    fail(Code::kNotFound, "the role's CA was removed and created again; put the role again");
  if (ca->contains("revoked")) {
    fail(Code::kInvalidArgument,
         ca_title(request, role->at("ca")) + " is revoked; create another, and put the role with it");
  }
  const int64_t ttl = lifetime_field(request.body, "ttl", role->at("ttl")), ttl_max = role->at("ttl_max");
  if (ttl > ttl_max)
    fail(Code::kPermissionDenied, "the role allows a lifetime of at most " + std::to_string(ttl_max) + " s");

  const auto csr = field<string>(request.body, "csr", "");
  x509::Names names = csr.empty() ? x509::Names() : requested_names(csr);
  names.common_name = field(request.body, "common_name", names.common_name);
  for (const string& name : field<aspen::Strings>(request.body, "alt_names", {})) add_name(names, name);
  const x509::Profile wanted{.names = allowed_names(*role, std::move(names)),
                             .server = role->at("usage") != "client",
                             .client = role->at("usage") != "server"};
  const x509::Profile profile = new_profile(request, wanted, ttl, ca.get());

  Json reply{
      {"chain", ca->at("chain")}, {"serial", layers::to_hex(profile.serial)}, {"expires", profile.expires}};
  if (csr.empty()) {
    const string key = x509::new_key();
    reply["private_key"] = key;
    reply["certificate"] = x509::certify_key(profile, key, signer_of(*ca));
  } else {
    reply["certificate"] = x509::certify_request(profile, csr, signer_of(*ca));
  }
  return reply;
}

// Accepts the forms in which openssl prints one.
string checked_serial(const string& text) {
  string serial = lower_case(text);
  if (serial.starts_with("serial=")) serial.erase(0, 7);
  std::erase(serial, ':');
  if (serial.size() != 2 * kSerialBytes || !serial.starts_with("01") ||
      serial.find_first_not_of("0123456789abcdef") != string::npos)
    fail(Code::kInvalidArgument,
         "a serial number of this vault is 36 hexadecimal digits, and starts with 01");
  return serial;
}

// In their own rows, because the parent's records end when it is removed. Requires: `serials` is sorted.
void mark_revoked_intermediates(View& view, const Json& parent, const aspen::Strings& serials) {
  if (!parent.at("signs_cas").get<bool>()) return;
  view.scan("ca/", end_of("ca/"), [&](const string& key, const Json& ca) {
    if (!std::ranges::binary_search(serials, ca.value("serial", "")) ||
        ca.at("chain") != ca.at("certificate").get<string>() + parent.at("chain").get<string>())
      return;
    Json marked = *view.get(key);  // so that the commit compares the row
    marked["revoked"] = true;
    view.put(key, marked);
  });
}

Json revoke_certificates(Request& request) {
  const Row ca = certified_ca(request, request.name);
  const string issued = rows_of("issued/", *ca), revoked = rows_of("revoked/", *ca);
  aspen::Strings serials = field<aspen::Strings>(request.body, "serials");
  if (serials.empty() || serials.size() > kRevokedAtOnceMax)
    fail(Code::kInvalidArgument, "give 1 to 1,000 serial numbers");
  for (string& serial : serials) serial = checked_serial(serial);
  std::ranges::sort(serials);
  serials.erase(std::unique(serials.begin(), serials.end()), serials.end());
  const bool force = field(request.body, "force", false);
  const auto exists = [&](const string& key) { return !request.view.keys(key, key + '\0', 1).empty(); };
  const string oldest = first_unexpired("");
  erase_expired(request.view, revoked, serials.size() + kExpiredErasedAtOnce);
  for (const string& serial : serials) {
    if (serial < oldest || (!force && exists(revoked + serial))) continue;
    if (!force && !exists(issued + serial)) {
      fail(Code::kNotFound, ca_title(request, request.name) + " has no record of " + serial +
                                "; if it was issued after the backup that was restored, use --force");
    }
    request.view.put_uncached(revoked + serial, layers::unix_seconds());
  }
  mark_revoked_intermediates(request.view, *ca, serials);
  request.note("serial", serials[0]);
  request.note("count", serials.size());
  return Json::object();
}

Json revocation_list(Request& request) {
  const Row ca = certified_ca(request, request.name);
  const string rows = rows_of("revoked/", *ca);
  const int64_t next_update = layers::unix_seconds() + lifetime_field(request.body, "ttl", kCrlSeconds);
  std::vector<x509::Revocation> revoked;
  request.view.scan(first_unexpired(rows), end_of(rows), [&](const string& key, const Json& time) {
    revoked.push_back({layers::from_hex(key.substr(rows.size())).value_or(""), time.get<int64_t>()});
  });
  return {{"crl", x509::make_crl(revoked, next_update, signer_of(*ca))}, {"count", revoked.size()}};
}

Json list_certificates(Request& request) {
  const Row ca = existing_ca(request, request.name);
  const string issued = rows_of("issued/", *ca), revoked = rows_of("revoked/", *ca);
  const string start =
      std::max(first_unexpired(issued), issued + field<string>(request.body, "after", "") + '\0');
  const aspen::Strings keys = request.view.keys(start, end_of(issued), kPageNames + 1);
  if (keys.empty()) return {{"certificates", Json::array()}, {"more", false}};
  const string first = keys[0].substr(issued.size());
  const string end = keys[std::min(keys.size(), kPageNames) - 1].substr(issued.size()) + '\0';
  const aspen::Strings gone = request.view.keys(revoked + first, revoked + end, 0);
  Json page = Json::array();
  request.view.scan(issued + first, issued + end, [&](const string& key, const Json& row) {
    const string serial = key.substr(issued.size());
    page.push_back({{"serial", serial},
                    {"common_name", row.at("common_name")},
                    {"expires", std::stoll(serial.substr(2, 2 * kExpiryBytes), nullptr, 16)},
                    {"revoked", std::ranges::binary_search(gone, revoked + serial)}});
  });
  return {{"certificates", page}, {"more", keys.size() > kPageNames}};
}

constexpr Operation kPkiOperations[] = {
    {"ca_create", create_ca, kManageCa, kEdits, "common_name parent external ttl",
     "create a root or an intermediate"},
    {"ca_import", import_ca, kManageCa, kEdits, "chain",
     "install the certificate that an external CA signed"},
    {"ca_info", describe_ca, kReadCa, 0, "", "get a CA's certificate and chain"},
    {"ca_remove", remove_ca, kManageCa, kEdits | kFreesSpace, "", "erase a CA with its key and records"},
    {"ca_list", [](Request& request) { return list_names(request, kReadCa); }, kReadCa,
     kListing | kFreesSpace, "prefix after", "list the names of CAs"},
    {"role_put", put_role, kManageRole, kEdits, "ca domains networks subdomains wildcards ttl ttl_max usage",
     "create or replace a role"},
    {"role_info", [](Request& request) { return Json(*existing_role(request)); }, kReadRole, 0, "",
     "describe a role"},
    {"role_remove", remove_role, kManageRole, kEdits | kFreesSpace, "", "delete a role"},
    {"role_list", [](Request& request) { return list_names(request, kReadRole); }, kReadRole,
     kListing | kFreesSpace, "prefix after", "list the names of roles"},
    {"issue", issue_certificate, kIssue, kChanges, "common_name alt_names ttl csr",
     "issue a certificate under a role"},
    {"revoke", revoke_certificates, kManageCa, kChanges, "serials force", "revoke certificates"},
    {"crl", revocation_list, kReadCa, kLargeReply, "ttl", "sign a current revocation list"},
    {"certificates", list_certificates, kReadCa, 0, "after", "list a CA's unexpired certificates"},
};

}  // namespace

std::span<const Operation> pki_operations() {
  return kPkiOperations;
}

}  // namespace secrets
