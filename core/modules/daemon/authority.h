// On whose behalf a daemon acts. Its host has a ticket of its own, which is often wider.
//
// A daemon, each of its subscriptions, and each group has an Authority in a row beside its record. The leader
// makes the writer that row's last principal (core/modules/fleet/attribution.h), so others that a writer
// names can only narrow it. A host names its caller and itself, and the caller then rewrites the row alone.
// What a release without these rows stored has its host's rights.
#pragma once

#include "core/module/access.h"
#include "core/module/area.h"
#include "core/module/belongings.h"
#include "core/module/codec.h"
#include "core/modules/mesh/limits.h"

namespace aspen::daemon {

struct Right {
  crypto::Permission permission = crypto::Permission::daemon;
  Bytes prefix = {};

  bool operator==(const Right&) const = default;
  static void fields(auto& self, auto& field) {
    field("permission", self.permission, {.max = UINT8_MAX});
    field("prefix", self.prefix, {.max = limits::kGrantScopeBytesMax});
  }
};

// A ticket, and the tags of the node that used it.
struct Principal {
  module::Author author = {};
  Share share = kMembersShare;
  Bytes scope = {};  // with `allow`, as in crypto::Membership
  std::vector<Right> allow = {};
  std::optional<std::set<std::string>> tags = {};  // none: unknown, and the ticket allows any

  // Without `tags`, it has those that the ticket requires.
  static Principal of(const module::Authors& authors, const crypto::Membership& ticket,
                      const std::set<std::string>* tags);
  crypto::Membership ticket() const;

  bool operator==(const Principal&) const = default;
  static void fields(auto& self, auto& field) {
    field("author", self.author);
    field("share", self.share);
    field("scope", self.scope, {.max = limits::kGrantScopeBytesMax});
    field("allow", self.allow, {.count = crypto::kAllowEntriesMax});
    field("tags", self.tags, {.max = module::kNameBytesMax, .count = mesh::kTagsMax, .text = true});
  }
};

// Allows what all of its principals may do; without any, nothing.
struct Authority {
  static constexpr uint64_t kKind = 11;
  std::vector<Principal> principals = {};

  // An unreadable row has no principals.
  static Authority parse(BytesView row);
  bool is_revoked(const module::Authors& authors) const;
  bool depends_on(const std::string& ticket_id) const;

  bool operator==(const Authority&) const = default;
  static void fields(auto& self, auto& field) { field("principals", self.principals, {.count = 2}); }
};

// By a subscription's pattern; the daemon's own is under "".
using Authorities = std::map<std::string, Authority>;

// What follows the key of a record or a group in the keys of its authorities. Those end with a zero byte, so
// releases that do not know them skip them like notes.
inline constexpr BytesView kAuthorityMark{"\0\1", 2};
Bytes authority_key(BytesView record_key, std::string_view pattern = {});
// The pattern in such a key.
std::optional<std::string> authority_pattern(BytesView key);

}  // namespace aspen::daemon
