// Membership. A network is its root key; a node belongs when a chain of signed grants leads from the root
// to the node's key. A link names a subject key and what it may do; it is signed by the subject of the link
// before it (the first by the root), and can only narrow: roles, scope and time. There is no shared secret.
//
//   root --admin--> ops key --invitation--> ticket key --node--> a node's key
//
// Rules a verifier holds, each with its own error text: at most limits::kGrantChainMax links; every signature
// good, over the domain "aspen/grant/1", the network id and the link; the last link is of kind node and its
// subject is the peer's key, no other link is of kind node; an invitation issues nodes and narrower
// invitations; roles are a subset of the issuer's; the scope extends the issuer's; no link outlives its
// issuer; none has expired.
//
// A link of version 2 lists permissions in place of a scope, is signed over "aspen/grant/2", and has only the
// client role. Every permission of a link is one of its issuer's, and unless the link is a node's, its issuer
// has `invite` on the same prefix.
//
// A link of version 3 also lists tag rules, is signed over "aspen/grant/3", and can only narrow its issuer's.
//
// A link of version 4 is made for an attempt of a job, and is signed over "aspen/grant/4". A chain has at
// most one.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/base/share.h"
#include "core/base/time.h"
#include "core/base/wire.h"
#include "core/crypto/key.h"
#include "core/crypto/permission.h"

namespace aspen::crypto {

enum class GrantKind : uint8_t { admin = 1, invitation = 2, node = 3 };

// What the holder may do. A bit set.
using Roles = uint64_t;
inline constexpr Roles kRoleClient = 1;  // use the network's services
inline constexpr Roles kRoleMember = 2;  // hold replicas and vote
inline constexpr Roles kRolesAll = kRoleClient | kRoleMember;
// For messages: "client, member".
std::string role_names(Roles roles);

using RevocationId = std::array<uint8_t, 16>;

// The tags that a holder may claim (tag_rules.h); no list: any.
using TagRules = std::optional<std::vector<std::string>>;

// What an attempt's ticket passes on to the work that it makes (core/module/job_rights.h).
struct Heritage {
  static constexpr size_t kTicketsMax = 12;
  static constexpr size_t kPathsMax = 16;
  static constexpr size_t kPathBytesMax = 1024;

  std::vector<std::string> submitter = {};  // the ids of the tickets whose revocation ends that work
  std::vector<std::string> paths = {};      // PATH or PATH:rw
  bool operator==(const Heritage&) const = default;
};

struct Grant {
  GrantKind kind = GrantKind::node;
  NodeId subject{};
  Roles roles = 0;
  Bytes scope{};         // keys and names the holder may touch start with it; empty: all
  WallNs not_after = 0;  // 0: no expiry
  RevocationId revocation_id{};
  Signature signature{};
  AllowList allow{};                   // not empty: the link has version 2, and no scope
  TagRules tags{};                     // present: the link has version 3
  std::optional<Heritage> heritage{};  // present: it has version 4
  bool operator==(const Grant&) const = default;
};

using GrantChain = std::vector<Grant>;

// Makes the next link. Fills the signature, and revocation_id (random) unless the caller has set one.
// `chain` leads to `issuer`'s key and is empty when the issuer is the root.
// Errors: INVALID_ARGUMENT naming the rule the link would break; every rule but expiry is held.
Result<Grant> issue(const NetworkId& network, const GrantChain& chain, const KeyPair& issuer, Grant grant);

// What a verified chain amounts to.
struct Membership {
  Roles roles = 0;
  Bytes scope;           // empty when `allow` is not: ask allows(), which knows both
  WallNs not_after = 0;  // the earliest of the chain; 0: none
  AllowList allow = {};  // empty: everything under `scope`, but admin only without a scope
  struct Link {
    NodeId subject;
    RevocationId revocation_id{};
  };
  std::vector<Link> links = {};  // from the root on; a node's own is the last
  // That of the chain's first link without admin, or else of its first that is not a member's. So a holder
  // without admin gets no further share by delegating or by making node keys.
  Share share = kMembersShare;
  // A link is a client's without an allow list. Such tickets predate revocation, so their admin excludes it.
  bool from_plain_client = false;
  TagRules tags = {};
  std::shared_ptr<const Membership> share_holder = {};  // the powers of the link that `share` is of
  std::string store = {};                 // the named store whose keys it is asked about (store_name.h)
  std::optional<Heritage> heritage = {};  // it is the ticket of a job's attempt, or was made from one

  // An empty `name` asks for the permission on all names.
  bool allows(Permission permission, BytesView name) const;
  // Sorted, and none begins with another.
  std::vector<Bytes> prefixes(Permission permission) const;
  AllowList permissions() const;
  // For a table of named things: those under these prefixes count against the share. None for a ticket with
  // the permission on all names, which could remove what the others hold.
  std::vector<Bytes> share_prefixes(Permission permission) const;
  // May hold replicas and change the members. Such a ticket has every permission.
  bool is_member() const { return (roles & kRoleMember) != 0 && scope.empty() && allow.empty(); }

  // PERMISSION_DENIED, naming the permission and the prefixes on which the ticket has it.
  Error denial(Permission permission) const;
  Result<> require(Permission permission, BytesView name) const;
  // On at least one prefix.
  Result<> require_some(Permission permission) const;
};

// Has exactly these permissions: none for an empty list.
inline Membership holder_of(AllowList allow) {
  return {.roles = allow.empty() ? 0 : kRoleClient, .scope = {}, .allow = std::move(allow)};
}

// The chains of one network that were verified last. Nodes with the same ticket differ only in their last
// link, so the signatures before it need one check for all of them.
class VerifiedChains {
 public:
  // How many of its first links are those of a verified chain.
  size_t known_links(const GrantChain& chain) const;
  void add(const GrantChain& chain);

 private:
  std::vector<GrantChain> chains_;
};

// Errors: NOT_A_MEMBER naming the link and the rule it breaks; GRANT_EXPIRED.
Result<Membership> verify_chain(const NetworkId& network, const GrantChain& chain, const NodeId& subject,
                                WallNs now, VerifiedChains* verified = nullptr);

// The same for a chain that empowers an issuer: its last link may be of any kind and subject. An empty chain
// stands for the root itself. Errors: NOT_A_MEMBER, GRANT_EXPIRED.
Result<Membership> verify_links(const NetworkId& network, const GrantChain& chain, WallNs now);

void encode(wire::Writer& writer, const GrantChain& chain);
// Refuses (in the reader) more than limits::kGrantChainMax links, unknown kinds and scopes over the limit;
// says nothing about the chain's validity.
GrantChain decode_chain(wire::Reader& reader);

}  // namespace aspen::crypto
