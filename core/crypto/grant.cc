#include "core/crypto/grant.h"

#include <sodium.h>

#include <algorithm>

#include "core/base/hash.h"
#include "core/base/limits.h"
#include "core/base/utf8.h"
#include "core/crypto/store_name.h"
#include "core/crypto/tag_rules.h"

namespace aspen::crypto {
namespace {

// The root may grant anything, to roles that are yet to be named as well.
constexpr Roles kRootRoles = ~Roles{0};
// Added to the encoded kind of a link of version 2. Releases that know only version 1 refuse such a kind.
constexpr uint64_t kVersion2Bit = 16;
// Likewise for a link with tag rules, which has kVersion2Bit too if it lists permissions.
constexpr uint64_t kVersion3Bit = 32;
constexpr uint64_t kVersion4Bit = 64;  // likewise

const char* kind_name(GrantKind kind) {
  switch (kind) {
    case GrantKind::admin:
      return "admin";
    case GrantKind::invitation:
      return "invitation";
    case GrantKind::node:
      return "node";
  }
  return "unknown";
}

uint64_t encoded_kind(const Grant& grant) {
  return static_cast<uint64_t>(grant.kind) | (grant.allow.empty() ? 0 : kVersion2Bit) |
         (grant.tags ? kVersion3Bit : 0) | (grant.heritage ? kVersion4Bit : 0);
}

void encode_texts(wire::Writer& writer, const std::vector<std::string>& texts) {
  writer.u64(texts.size());
  for (const std::string& text : texts) writer.bytes(text);
}

std::vector<std::string> decode_texts(wire::Reader& reader, size_t count_max, size_t bytes_max,
                                      const char* plural, const char* singular) {
  std::vector<std::string> texts(reader.count(count_max, plural));
  for (std::string& text : texts) text = reader.text(bytes_max, singular);
  return texts;
}

void encode_fields(wire::Writer& writer, const Grant& grant) {
  writer.fixed(grant.subject.view());
  writer.u64(grant.roles);
  grant.allow.empty() ? writer.bytes(grant.scope) : encode_allow(writer, grant.allow);
  writer.u64(static_cast<uint64_t>(grant.not_after));
  writer.fixed(as_bytes(grant.revocation_id.data(), grant.revocation_id.size()));
  if (grant.tags) encode_texts(writer, *grant.tags);
  if (!grant.heritage) return;
  encode_texts(writer, grant.heritage->submitter);
  encode_texts(writer, grant.heritage->paths);
}

// What a link's signature is over.
Hash signed_hash(const NetworkId& network, const Grant& grant) {
  wire::Writer link;
  link.u8(grant.tags || grant.heritage ? static_cast<uint8_t>(encoded_kind(grant))
                                       : static_cast<uint8_t>(grant.kind));
  encode_fields(link, grant);
  if (grant.heritage) return hash("aspen/grant/4", {network.view(), link.view()});
  if (grant.tags) return hash("aspen/grant/3", {network.view(), link.view()});
  return hash(grant.allow.empty() ? "aspen/grant/1" : "aspen/grant/2", {network.view(), link.view()});
}

// What may be granted onward at one point of a chain: the root's powers, then each link's.
struct Issuer {
  NodeId key;
  GrantKind kind = GrantKind::admin;
  Membership powers{kRootRoles, {}, 0};
};

Membership powers_of(const Grant& grant) {
  return {.roles = grant.roles,
          .scope = grant.scope,
          .not_after = grant.not_after,
          .allow = grant.allow,
          .tags = grant.tags};
}

std::string broken_permission_rule(const Membership& powers, const Grant& grant) {
  if (grant.allow.empty()) {
    if (!powers.allow.empty()) return "lists no permissions, although its issuer does";
    return grant.scope.starts_with(powers.scope) ? "" : "has a scope outside its issuer's";
  }
  if (grant.roles != kRoleClient || !grant.scope.empty()) {
    return "lists permissions together with a scope or a role other than client";
  }
  if (Result<> valid = check_allow(grant.allow); !valid) return "is malformed: " + valid.error().message;
  for (const Allow& allow : grant.allow) {
    const bool held = has_right(powers, allow);
    if (held && (grant.kind == GrantKind::node || powers.allows(Permission::invite, allow.prefix))) continue;
    return fmt::format("allows {}, {}", quoted(format_allow(allow), 64),
                       held ? "for which its issuer lacks the permission invite" : "which its issuer lacks");
  }
  return {};
}

// The rule `grant` would break as the next link after `issuer`, or empty. Signatures are judged elsewhere.
std::string broken_rule(const Issuer& issuer, const Grant& grant) {
  const Membership& powers = issuer.powers;
  if (issuer.kind == GrantKind::node) return "is issued by a node; nodes issue nothing";
  if (issuer.kind == GrantKind::invitation && grant.kind == GrantKind::admin) {
    return "is of kind admin; an invitation issues nodes and invitations";
  }
  if ((grant.roles & ~powers.roles) != 0) {
    return fmt::format("has more roles ({}) than its issuer ({})", role_names(grant.roles),
                       role_names(powers.roles));
  }
  if (grant.scope.size() > limits::kGrantScopeBytesMax) {
    return fmt::format("has a scope of {} bytes; at most {}", grant.scope.size(),
                       limits::kGrantScopeBytesMax);
  }
  if (std::string rule = broken_permission_rule(powers, grant); !rule.empty()) return rule;
  if (std::string rule = broken_tag_rule(powers.tags, grant.tags); !rule.empty()) return rule;
  if (grant.heritage && (powers.heritage || grant.allow.empty()))
    return "is made for a job without listing permissions, or by another job";
  if (grant.not_after < 0) return "expires before the epoch";
  if (powers.not_after != 0 && (grant.not_after == 0 || grant.not_after > powers.not_after)) {
    return "outlives its issuer";
  }
  return {};
}

Share share_of(const NodeId& subject, bool admin) {
  Share share = 1;  // never kMembersShare
  for (size_t i = 0; i < 7; ++i) share = share << 8 | subject.key[i];
  return share << 1 | (admin ? 1 : 0);
}

Issuer next_issuer(Membership before, const Grant& grant) {
  Membership powers = powers_of(grant);
  const bool admin = powers.allows(Permission::admin, {});
  const bool same = powers.is_member() == before.is_member() && admin == before.allows(Permission::admin, {});
  powers.share = same ? before.share : share_of(grant.subject, admin);
  powers.share_holder = same ? std::move(before.share_holder) : std::make_shared<Membership>(powers);
  powers.from_plain_client = before.from_plain_client || (!powers.is_member() && powers.allow.empty());
  powers.heritage = grant.heritage ? grant.heritage : std::move(before.heritage);
  powers.links = std::move(before.links);
  powers.links.push_back({grant.subject, grant.revocation_id});
  return {grant.subject, grant.kind, std::move(powers)};
}

// Every rule but expiry and those about the last link.
Result<Issuer> follow(const NetworkId& network, const GrantChain& chain, size_t known_links = 0) {
  if (chain.size() > limits::kGrantChainMax) {
    return fail(Code::NOT_A_MEMBER, "membership chain has {} links; at most {}", chain.size(),
                limits::kGrantChainMax);
  }
  Issuer issuer{.key = network};
  for (size_t i = 0; i < chain.size(); ++i) {
    const Grant& grant = chain[i];
    if (std::string rule = broken_rule(issuer, grant); !rule.empty()) {
      return fail(Code::NOT_A_MEMBER, "link {} of the membership chain {}", i + 1, rule);
    }
    if (i >= known_links && !verify(issuer.key, hash_view(signed_hash(network, grant)),
                                    as_bytes(grant.signature.data(), grant.signature.size()))) {
      return fail(Code::NOT_A_MEMBER, "link {} of the membership chain is not signed by {} of network {}",
                  i + 1, i == 0 ? "the root key" : "the link before it", network.short_string());
    }
    issuer = next_issuer(std::move(issuer.powers), grant);
  }
  return issuer;
}

Result<> check_expiry(const GrantChain& chain, WallNs now) {
  for (const Grant& grant : chain) {
    if (grant.not_after != 0 && grant.not_after <= now) {
      return fail(Code::GRANT_EXPIRED,
                  "the ticket expired {} s ago; make a new one with `aspen ticket create`",
                  (now - grant.not_after) / kSecond);
    }
  }
  return {};
}

}  // namespace

std::string role_names(Roles roles) {
  std::string names;
  if ((roles & kRoleClient) != 0) names += ", client";
  if ((roles & kRoleMember) != 0) names += ", member";
  if ((roles & ~kRolesAll) != 0) names += fmt::format(", unknown {:#x}", roles & ~kRolesAll);
  return names.empty() ? "none" : names.substr(2);
}

std::vector<Bytes> Membership::share_prefixes(Permission permission) const {
  if (allows(permission, {})) return {};
  std::vector<Bytes> all;
  for (const Allow& entry : (share_holder ? *share_holder : *this).permissions()) {
    if (entry.permission == permission) all.emplace_back(split_store(entry.prefix).name);
  }
  return all;
}

Result<Grant> issue(const NetworkId& network, const GrantChain& chain, const KeyPair& issuer, Grant grant) {
  Result<Issuer> powers = follow(network, chain);
  if (!powers) return fail(Code::INVALID_ARGUMENT, "cannot issue a grant: {}", powers.error().message);
  if (powers->key != issuer.id()) {
    return fail(Code::INVALID_ARGUMENT,
                "cannot issue a grant: the chain leads to key {}, not to the issuer's {}",
                powers->key.short_string(), issuer.id().short_string());
  }
  if (chain.size() >= limits::kGrantChainMax) {
    return fail(Code::INVALID_ARGUMENT, "cannot issue a grant: the chain has {} links already", chain.size());
  }
  if (std::string rule = broken_rule(*powers, grant); !rule.empty()) {
    return fail(Code::INVALID_ARGUMENT, "cannot issue a grant that {}", rule);
  }
  if (std::ranges::all_of(grant.revocation_id, [](uint8_t byte) { return byte == 0; })) {
    randombytes_buf(grant.revocation_id.data(), grant.revocation_id.size());
  }
  grant.signature = issuer.sign(hash_view(signed_hash(network, grant)));
  return grant;
}

Result<Membership> verify_links(const NetworkId& network, const GrantChain& chain, WallNs now) {
  ASPEN_TRY(Issuer last, follow(network, chain));
  ASPEN_CHECK(check_expiry(chain, now));
  return std::move(last.powers);
}

size_t VerifiedChains::known_links(const GrantChain& chain) const {
  ptrdiff_t most = 0;
  for (const GrantChain& known : chains_)
    most = std::max(most, std::ranges::mismatch(chain, known).in1 - chain.begin());
  return static_cast<size_t>(most);
}

void VerifiedChains::add(const GrantChain& chain) {
  constexpr size_t kChainsMax = 16;
  if (known_links(chain) + 1 >= chain.size()) return;
  if (chains_.size() == kChainsMax) chains_.erase(chains_.begin());
  chains_.push_back(chain);
}

Result<Membership> verify_chain(const NetworkId& network, const GrantChain& chain, const NodeId& subject,
                                WallNs now, VerifiedChains* verified) {
  if (chain.empty()) return fail(Code::NOT_A_MEMBER, "the membership chain is empty");
  ASPEN_TRY(Issuer last, follow(network, chain, verified != nullptr ? verified->known_links(chain) : 0));
  if (verified != nullptr) verified->add(chain);
  if (last.kind != GrantKind::node) {
    return fail(Code::NOT_A_MEMBER, "the last link of the membership chain is of kind {}, not node",
                kind_name(last.kind));
  }
  if (last.key != subject) {
    return fail(Code::NOT_A_MEMBER, "the membership chain was issued to node {}, not to {}",
                last.key.short_string(), subject.short_string());
  }
  ASPEN_CHECK(check_expiry(chain, now));
  return std::move(last.powers);
}

void encode(wire::Writer& writer, const GrantChain& chain) {
  writer.u64(chain.size());
  for (const Grant& grant : chain) {
    writer.begin(encoded_kind(grant));
    encode_fields(writer, grant);
    writer.fixed(as_bytes(grant.signature.data(), grant.signature.size()));
    writer.end();
  }
}

GrantChain decode_chain(wire::Reader& reader) {
  GrantChain chain;
  size_t count = reader.count(limits::kGrantChainMax, "grants in a chain");
  for (size_t i = 0; i < count && reader.ok(); ++i) {
    Grant grant;
    const uint64_t encoded = reader.begin();
    const uint64_t kind = encoded & ~(kVersion2Bit | kVersion3Bit | kVersion4Bit);
    if (kind < 1 || kind > 3) reader.refuse(fmt::format("grant is of unknown kind {}", encoded));
    grant.kind = static_cast<GrantKind>(kind);
    auto fixed = [&reader](auto& out) {
      BytesView bytes = reader.fixed(out.size());
      std::copy(bytes.begin(), bytes.end(), out.begin());
    };
    fixed(grant.subject.key);
    grant.roles = reader.u64();
    if ((encoded & kVersion2Bit) == 0) {
      grant.scope = Bytes(reader.bytes(limits::kGrantScopeBytesMax, "grant scope"));
    } else {
      grant.allow = decode_allow(reader);
    }
    grant.not_after = static_cast<WallNs>(reader.u64_max(std::numeric_limits<WallNs>::max(), "grant expiry"));
    fixed(grant.revocation_id);
    if ((encoded & kVersion3Bit) != 0)
      grant.tags = decode_texts(reader, kTagRulesMax, kTagRulesBytesMax, "tag rules", "tag rule");
    if ((encoded & kVersion4Bit) != 0) {
      grant.heritage = {
          decode_texts(reader, Heritage::kTicketsMax, NodeId::kTextSize, "submitter's tickets", "ticket id"),
          decode_texts(reader, Heritage::kPathsMax, Heritage::kPathBytesMax, "paths", "path")};
    }
    fixed(grant.signature);
    reader.end();
    chain.push_back(std::move(grant));
  }
  if (!reader.ok()) chain.clear();
  return chain;
}

}  // namespace aspen::crypto
